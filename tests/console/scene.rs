//! A topic with ten days of records, and two readers.
use std::path::Path;

use tidemark_protocol::client::{Client, ClientRecord};

use crate::support::ports::free_port;
use crate::support::process::{ProcessGuard, Start};
use crate::support::temp::TempDir;
use crate::support::tidemark::{Reply, Tidemark, request, tidemark};
use crate::support::wait::{TIMEOUT, eventually, until};

pub const DAY_MS: i64 = 24 * 60 * 60 * 1000;

#[derive(Debug)]
pub struct Scene {
    pub tidemark: Tidemark,
    pub console: String,
    pub home: TempDir,
    runtime: tokio::runtime::Runtime,
}

impl Scene {
    /// A console without a topic.
    #[track_caller]
    pub fn open(flags: &[&str]) -> Self {
        let home = TempDir::new("console");
        let console = format!("127.0.0.1:{}", free_port());
        let mut all = vec!["--console", &console];
        all.extend(flags);
        Self {
            tidemark: Tidemark::run(home.path(), &all),
            console,
            home,
            runtime: tokio::runtime::Runtime::new().unwrap(),
        }
    }

    /// `orders` keeps 30 days; `billing` has read 250 of its 1,000 records and `audit-copy` 810.
    #[track_caller]
    pub fn build() -> Self {
        let scene = Self::open(&[]);
        scene.declare("30d");
        scene.eventually("/topics/orders", "Applied");
        let now = jiff::Timestamp::now().as_millisecond();
        scene.runtime.block_on(async {
            let mut client = scene.client().await;
            for day in (1..=10).rev() {
                let written = now - day * DAY_MS - DAY_MS / 2;
                let record = |number| ClientRecord::new(written + number, "x");
                let records: Vec<ClientRecord> = (0..100).map(record).collect();
                client.produce("orders", 0, &records).await.unwrap();
            }
        });
        scene.commit("billing", 250);
        scene.commit("audit-copy", 810);
        scene
    }

    /// Runs requests on a new connection.
    pub fn with_client<T>(&self, requests: impl AsyncFnOnce(&mut Client) -> T) -> T {
        self.runtime
            .block_on(async { requests(&mut self.client().await).await })
    }

    async fn client(&self) -> Client {
        Client::connect(self.tidemark.bootstrap(), "console-test")
            .await
            .unwrap()
    }

    pub fn declare(&self, retention: &str) {
        self.declare_with(retention, "");
    }

    /// With another field of `spec`.
    pub fn declare_with(&self, retention: &str, field: &str) {
        let manifest = format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: orders}}\n\
             spec: {{partitions: 1, config: {{retention.ms: {retention}, segment.ms: 12h}}, {field}}}\n"
        );
        std::fs::write(self.home.path().join("topics/orders.yaml"), manifest).unwrap();
    }

    pub fn produce(&self, records: &[ClientRecord]) {
        self.runtime.block_on(async {
            let mut client = self.client().await;
            client.produce("orders", 0, records).await.unwrap();
        });
    }

    pub fn commit(&self, group: &str, offset: i64) {
        self.runtime.block_on(async {
            let mut client = self.client().await;
            client.commit(group, "orders", 0, offset).await.unwrap();
        });
    }

    #[track_caller]
    pub fn get(&self, path: &str) -> Reply {
        request(&self.console, "GET", path, self.tidemark.token().as_deref(), None).unwrap()
    }

    /// Waits until a page has this text.
    #[track_caller]
    pub fn eventually(&self, path: &str, text: &str) {
        until(text, TIMEOUT, || self.get(path).body.contains(text));
    }
}

/// Markup, a control character and one that turns the text after it.
pub const HOSTILE: &str = "<script>alert(1)</script>\u{7}\u{202e}x";

/// Starts a process and waits until its console answers at `address`.
#[track_caller]
pub fn serving(command: &Start, address: &str, logs: &Path) -> ProcessGuard {
    let mut process = command.spawn(logs);
    until("the console", TIMEOUT, || {
        process.must_run().unwrap();
        request(address, "GET", "/assets/icon.svg", None, None).is_ok()
    });
    process
}

/// `tidemark console` for the engine at `control`, and its address.
#[track_caller]
pub fn console_of(control: &str, logs: &Path) -> (ProcessGuard, String) {
    let address = format!("127.0.0.1:{}", free_port());
    let command = tidemark([
        "console",
        "--control",
        &format!("http://{control}"),
        "--console",
        &address,
    ]);
    (serving(&command.named("console"), &address, logs), address)
}

/// A page that is not the kept copy of a console that still waits for its storage, as it may on a busy machine.
#[track_caller]
pub fn fresh(address: &str, path: &str) -> Reply {
    eventually(path, TIMEOUT, || {
        let reply = request(address, "GET", path, None, None).unwrap();
        let is_late = reply.body.contains("class=\"late old\"") && !reply.body.contains("class=\"stale\"");
        if is_late { Err(reply.body) } else { Ok(reply) }
    })
}

/// Checks the status, the security headers and these texts of a page; returns the page.
#[track_caller]
pub fn assert_shows(address: &str, path: &str, status: u16, texts: &[&str]) -> String {
    let Reply {
        status: found,
        head,
        body,
    } = fresh(address, path);
    assert_eq!(found, status, "{path}: {body}");
    for header in [
        "content-security-policy: default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; \
         img-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
        "x-content-type-options: nosniff",
        "referrer-policy: no-referrer",
    ] {
        assert!(head.contains(header), "{path}: {head}");
    }
    for text in texts {
        assert!(body.contains(text), "{path}: no {text:?} in {body}");
    }
    body
}

/// The target of the link to the lowest safe value in a page.
pub fn lowest_safe(page: &str) -> String {
    let link = page.split("id=\"lowest-safe\" href=\"").nth(1).expect(page);
    link.split('"').next().unwrap().replace("&amp;", "&")
}
