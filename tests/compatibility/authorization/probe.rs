//! Sends requests, and keeps of each response what authorization decides.
use std::fmt::Debug;
use std::sync::LazyLock;

use kafka_protocol::protocol::Request;
use regex::Regex;
use tidemark_protocol::client::{Client, ClientError};

use super::brokers::{Connection, Side};

/// Error codes, authorized operations, committed offsets, ACLs, and names of topics, groups,
/// transactional ids and users.
static DECIDED: LazyLock<Regex> = LazyLock::new(|| {
    let fields = r"(?:authorized_operations|committed_offset|operation|pattern_type): -?\d+";
    Regex::new(&format!(
        r#"error_code: (-?\d+)|({fields})|"((?:t-|g-|x-|User:)[^"]*)""#
    ))
    .unwrap()
});

/// API key, request and answer.
pub type Answers = Vec<(i16, String, String)>;

pub struct Probe<'a> {
    side: &'a Side,
    /// Without one, each request comes on a connection that has not authenticated, and must not be served.
    client: Option<Connection>,
    /// What the next requests are about.
    pub case: String,
    pub answers: Answers,
}

impl<'a> Probe<'a> {
    pub fn new(side: &'a Side, client: Option<Connection>) -> Self {
        Self {
            side,
            client,
            case: String::new(),
            answers: Vec::new(),
        }
    }

    /// Returns the last response.
    pub async fn ask<R: Request<Response: Debug>>(
        &mut self,
        versions: &[i16],
        request: R,
    ) -> Option<R::Response> {
        let mut last = None;
        let api = std::any::type_name::<R>().rsplit("::").next().unwrap();
        for version in versions {
            let asked = format!("{api} v{version} {}", self.case);
            let Some(client) = &mut self.client else {
                let mut client = Client::new(self.side.encrypt().await, "unauthenticated");
                let response = client.call(*version, &request).await;
                assert!(
                    matches!(response, Err(ClientError::Io(_))),
                    "{asked}: {response:?}"
                );
                self.answers.push((R::KEY, asked, String::new()));
                return None;
            };
            let response = client.call(*version, &request).await.expect(&asked);
            self.answers.push((R::KEY, asked, decided(&response)));
            last = Some(response);
        }
        last
    }
}

/// In a fixed order: Kafka's is that of its hash maps.
fn decided(response: &dyn Debug) -> String {
    let printed = format!("{response:?}");
    let found = DECIDED
        .captures_iter(&printed)
        .map(|found| found.extract::<1>().1[0]);
    let mut found: Vec<_> = found.collect();
    found.sort_unstable();
    found.join(", ")
}
