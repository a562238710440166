//! [`Storage`] over the control API of an engine: HTTP/1.1 and JSON.
//!
//! Every call has a deadline and a bound on the size of the answer. Only a request that lacked the engine's
//! own token is repeated here; the reconcile loop retries the others, with back-off.
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::stream::{self, BoxStream, Stream, StreamExt as _, TryStreamExt as _};
use http::{Method, Request, StatusCode, Uri, header};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use parking_lot::Mutex;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tidemark_core::capacity::{AllTopics, TopicOnVolume};
use tidemark_core::contract::{
    DeleteTopic, DesiredTopic, EngineEvent, ObservedTopic, OwnedTopic, Problem, ProblemCode, TopicList,
    Verdict,
};
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::storage::{Backend, Storage, StorageError, UNREPORTED_EVENTS};
use tidemark_net::http_client::{HttpClient, http_client};
use tokio_util::codec::{FramedRead, LinesCodec};
use tokio_util::io::StreamReader;

use super::control_token::{Bearer, ControlToken};

/// The longest that a call may take.
pub(crate) const DEADLINE: Duration = Duration::from_secs(10);
/// The longest that observing a topic may take, which the engine does from memory: it hangs if it does not.
const OBSERVED_WITHIN: Duration = Duration::from_secs(5);
/// The longest that the one call may take that finds out whether an engine that was silent answers again.
const PROBED_WITHIN: Duration = Duration::from_secs(2);
/// How long its failure counts for every other topic, so that however many there are, each status is put
/// right within seconds.
const HANGS_FOR: Duration = Duration::from_secs(2);
/// The longest until the event stream begins.
const LISTENED_WITHIN: Duration = Duration::from_secs(2);
/// The longest silence on the event stream before it counts as dead; the engine sends a comment every 2 s.
pub(crate) const SILENCE: Duration = Duration::from_secs(5);
/// The largest answer that is read.
const MOST_BYTES: usize = 64 << 20;
/// The longest line of the event stream.
const MAX_LINE_BYTES: usize = 1 << 20;
/// What to do about a route that the server lacks.
const UPGRADE: &str = "the server is older than this program, so upgrade the server";
/// What is escaped in a path segment; `.` too, because `..` would be another path.
const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

#[derive(Debug, Clone)]
pub struct ControlClient {
    base: String,
    token: ControlToken,
    /// The flag by which the user names a token file.
    token_flag: &'static str,
    deadline: Duration,
    observed_within: Duration,
    listened_within: Duration,
    hang: Arc<Hang>,
    /// The demand of the latest request which brought one, with the time at which the request began.
    volume_demand: Arc<Mutex<Option<(Instant, AllTopics)>>>,
    http: HttpClient,
    /// What the API answers for, as far as the console is concerned.
    pub(super) kind: StorageKind,
    pub(super) records_events: bool,
}

/// The URL that paths are appended to, of `HOST:PORT` or of an HTTP or HTTPS URL.
///
/// # Errors
/// It is none of them.
pub fn base_url(address: &str) -> Result<String, String> {
    let base = match address.contains("://") {
        true => address.to_owned(),
        false => format!("http://{address}"),
    };
    let has_host = base.parse::<Uri>().is_ok_and(|uri| uri.authority().is_some());
    if !has_host || !(base.starts_with("http://") || base.starts_with("https://")) {
        return Err(format!(
            "control address {address:?} must be http://HOST:PORT or https://HOST:PORT"
        ));
    }
    Ok(base.trim_end_matches('/').to_owned())
}

/// Whether the engine answers in time.
#[derive(Debug, Default)]
struct Hang {
    state: Mutex<Responsiveness>,
    /// Held by the one call that finds out.
    probe: tokio::sync::Mutex<()>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
enum Responsiveness {
    #[default]
    InTime,
    /// The event stream did not begin: the engine may hang.
    Unclear,
    /// Not the last time that a topic was observed, which was then.
    Late(Instant),
}

impl ControlClient {
    /// A client for the control API at `address`: `127.0.0.1:9097`, or an HTTP or HTTPS URL.
    ///
    /// The token is read from its file for each call. Without a file, an engine on this machine gets the token that it
    /// keeps in its data directory, if this user can read that.
    ///
    /// # Errors
    /// An address that is no HTTP URL.
    pub fn new(address: &str, token_file: Option<PathBuf>) -> Result<Self, StorageError> {
        Self::trusting(address, token_file, None).map_err(StorageError::InvalidAnswer)
    }

    /// This client, trusting the PEM certificates of `roots` instead of those of the system.
    ///
    /// # Errors
    /// An invalid address; no usable certificate; `roots` for an address without TLS.
    pub fn trusting(
        address: &str,
        token_file: Option<PathBuf>,
        roots: Option<&[u8]>,
    ) -> Result<Self, String> {
        let base = base_url(address)?;
        if roots.is_some() && !base.starts_with("https://") {
            return Err(format!("{base} does not use TLS; write https://"));
        }
        let url = base.parse::<Uri>().map_err(|error| error.to_string())?;
        let http = http_client(&url, roots)?;
        Ok(Self {
            base,
            token: ControlToken::new(token_file),
            token_flag: "--control-token-file",
            deadline: DEADLINE,
            observed_within: OBSERVED_WITHIN,
            listened_within: LISTENED_WITHIN,
            hang: Arc::default(),
            volume_demand: Arc::default(),
            http,
            kind: StorageKind::Engine,
            records_events: true,
        })
    }

    /// This client for a Kafka cluster behind the read-only API of an operator, which has events only if it leads.
    #[doc(hidden)]
    #[must_use]
    pub fn of_cluster(mut self, is_leader: bool) -> Self {
        (self.kind, self.records_events) = (StorageKind::Kafka, is_leader);
        self
    }

    pub fn url(&self) -> &str {
        &self.base
    }

    #[doc(hidden)]
    pub fn token(&self) -> &ControlToken {
        &self.token
    }

    #[doc(hidden)]
    #[must_use]
    pub fn with_token(self, token: ControlToken) -> Self {
        Self { token, ..self }
    }

    /// This client for a command that takes its token file by another flag.
    #[must_use]
    pub fn with_token_flag(self, token_flag: &'static str) -> Self {
        Self { token_flag, ..self }
    }

    /// This client with another deadline for each call.
    #[must_use]
    pub fn with_deadline(mut self, deadline: Duration) -> Self {
        self.deadline = deadline;
        self.observed_within = deadline;
        self.listened_within = deadline;
        self
    }

    /// `GET`s a path of the control API and reads the answer.
    ///
    /// # Errors
    /// As every call.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, StorageError> {
        self.call(Method::GET, path, None::<&()>).await
    }

    /// `GET`s a path of the control API and gives the text of a good answer.
    ///
    /// # Errors
    /// As every call.
    pub async fn text(&self, path: &str) -> Result<String, StorageError> {
        let body = self
            .in_time(self.exchange(Method::GET, path, None::<&()>))
            .await?;
        Ok(String::from_utf8_lossy(&body).into_owned())
    }

    /// `GET`s a path of the control API and gives the body of a good answer as it comes, of any length.
    ///
    /// # Errors
    /// As every call, until the body begins.
    pub async fn stream(&self, path: &str, accept: &'static str) -> Result<Incoming, StorageError> {
        let response = self
            .in_time(self.send(Method::GET, path, None::<&()>, accept))
            .await?;
        if response.status().is_success() {
            return Ok(response.into_body());
        }
        Err(self.refusal_of_stream(response).await)
    }

    async fn refusal_of_stream(&self, response: http::Response<Incoming>) -> StorageError {
        let status = response.status();
        let body = Limited::new(response.into_body(), MAX_LINE_BYTES).collect();
        let body = tokio::time::timeout(self.listened_within, body).await;
        let body = body.ok().and_then(Result::ok).map(|body| body.to_bytes());
        self.refusal(status, &body.unwrap_or_default())
    }

    /// The server says where its token is. Only the client knows which file it has read.
    fn refusal(&self, status: StatusCode, body: &[u8]) -> StorageError {
        if status != StatusCode::UNAUTHORIZED {
            return refusal(status, body);
        }
        let needed = serde_json::from_slice::<Problem>(body).map(|problem| problem.detail);
        let detail = match (&self.token, needed) {
            (ControlToken::File(file), needed) => {
                let needed =
                    needed.unwrap_or_else(|_| format!("{status}; ask for the token of this address"));
                format!("the token in {} is refused: {needed}", file.display())
            }
            (_, Ok(needed)) => needed,
            (_, Err(_)) => format!(
                "this needs a token ({status}); name the file that holds it with {}",
                self.token_flag
            ),
        };
        StorageError::refused(ProblemCode::Unauthorized, detail)
    }

    /// `POST`s to a path of the control API and reads the answer.
    ///
    /// # Errors
    /// As every call.
    pub async fn post<B: Serialize + Sync, T: DeserializeOwned>(
        &self,
        path: &str,
        body: Option<&B>,
    ) -> Result<T, StorageError> {
        self.call(Method::POST, path, body).await
    }

    async fn call<B: Serialize + Sync, T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&B>,
    ) -> Result<T, StorageError> {
        self.in_time(self.ask(method, path, body)).await
    }

    async fn in_time<T>(
        &self,
        call: impl Future<Output = Result<T, StorageError>>,
    ) -> Result<T, StorageError> {
        let late = || StorageError::Unreachable(format!("no answer within {} s", self.deadline.as_secs()));
        tokio::time::timeout(self.deadline, call)
            .await
            .unwrap_or_else(|_| Err(late()))
    }

    /// [`Self::call`] without a deadline.
    async fn ask<B: Serialize + Sync, T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&B>,
    ) -> Result<T, StorageError> {
        let body = self.exchange(method, path, body).await?;
        serde_json::from_slice(&body).map_err(|error| StorageError::InvalidAnswer(error.to_string()))
    }

    /// The body of a successful response.
    async fn exchange<B: Serialize + Sync>(
        &self,
        method: Method,
        path: &str,
        body: Option<&B>,
    ) -> Result<Bytes, StorageError> {
        let response = self.send(method, path, body, "application/json").await?;
        let status = response.status();
        let body = Limited::new(response.into_body(), MOST_BYTES)
            .collect()
            .await
            .map_err(|error| StorageError::Unreachable(error.to_string()))?
            .to_bytes();
        if status.is_success() {
            Ok(body)
        } else {
            Err(self.refusal(status, &body))
        }
    }

    async fn send<B: Serialize + Sync>(
        &self,
        method: Method,
        path: &str,
        body: Option<&B>,
        accept: &'static str,
    ) -> Result<http::Response<Incoming>, StorageError> {
        let body = match body {
            Some(body) => {
                serde_json::to_vec(body).map_err(|error| StorageError::InvalidAnswer(error.to_string()))?
            }
            None => Vec::new(),
        };
        self.relay(method, path, body.into(), accept).await
    }

    /// Sends a request whose body is JSON already, and returns the answer whatever it is, before its body has
    /// arrived.
    ///
    /// # Errors
    /// The engine cannot be reached, or the token cannot be read.
    pub async fn relay(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        accept: &'static str,
    ) -> Result<http::Response<Incoming>, StorageError> {
        let bearer = self.token.bearer(&self.base);
        let bearer = bearer.map_err(|problem| {
            StorageError::refused(
                ProblemCode::Unauthorized,
                format!("{}: {problem}", self.token_flag),
            )
        })?;
        let response = self.request(&method, path, body.clone(), accept, bearer).await?;
        if response.status() == StatusCode::UNAUTHORIZED
            && let Some(bearer) = self.token.after_refusal(response.headers(), &self.base)
        {
            return self.request(&method, path, body, accept, Some(bearer)).await;
        }
        Ok(response)
    }

    async fn request(
        &self,
        method: &Method,
        path: &str,
        body: Bytes,
        accept: &'static str,
        bearer: Option<Bearer>,
    ) -> Result<http::Response<Incoming>, StorageError> {
        let base = bearer.as_ref().map_or(&self.base, |bearer| &bearer.base);
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{base}{path}"))
            .header(header::ACCEPT, accept);
        if let Some(Bearer { token, .. }) = &bearer {
            request = request.header(header::AUTHORIZATION, format!("Bearer {}", token.expose()));
        }
        if !body.is_empty() {
            request = request.header(header::CONTENT_TYPE, "application/json");
        }
        let request = request
            .body(Full::new(body))
            .map_err(|error| StorageError::InvalidAnswer(error.to_string()))?;
        self.http
            .request(request)
            .await
            .map_err(|error| StorageError::Unreachable(format!("{:#}", anyhow::Error::new(error))))
    }

    async fn event_stream(
        &self,
        path: &str,
    ) -> Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError> {
        let asked = self.send(Method::GET, path, None::<&()>, "text/event-stream");
        let Ok(response) = tokio::time::timeout(self.listened_within, asked).await else {
            self.hang.suspect();
            return Err(StorageError::Unreachable("no event stream in time".to_owned()));
        };
        self.hang.set(Responsiveness::InTime);
        let response = response?;
        if response.status() == StatusCode::UNAUTHORIZED {
            return Err(self.refusal_of_stream(response).await);
        }
        if !response.status().is_success() {
            let status = response.status();
            return Err(StorageError::Unreachable(format!("event stream: {status}")));
        }
        Ok(events(response.into_body()).boxed())
    }
}

impl Hang {
    fn state(&self) -> Responsiveness {
        *self.state.lock()
    }

    fn set(&self, state: Responsiveness) {
        *self.state.lock() = state;
    }

    fn suspect(&self) {
        let mut state = self.state.lock();
        if *state == Responsiveness::InTime {
            *state = Responsiveness::Unclear;
        }
    }
}

/// A problem document, or whatever a proxy in between has answered.
fn refusal(status: StatusCode, body: &[u8]) -> StorageError {
    match serde_json::from_slice::<Problem>(body) {
        Ok(mut problem) if problem.code == ProblemCode::RouteNotFound => {
            problem.detail = format!("{}: {UPGRADE}", problem.detail);
            StorageError::Refused(Box::new(problem))
        }
        Ok(problem) => StorageError::Refused(Box::new(problem)),
        // The read-only API of an operator has no problem document for it.
        Err(_) if status == StatusCode::NOT_FOUND && body.is_empty() => {
            StorageError::Unreachable(format!("{status}: {UPGRADE}"))
        }
        Err(_) => {
            let text: String = String::from_utf8_lossy(body).chars().take(200).collect();
            StorageError::Unreachable(format!("{status}: {text}"))
        }
    }
}

/// A topic name as a path segment.
pub fn segment(topic: &str) -> PercentEncode<'_> {
    utf8_percent_encode(topic, SEGMENT)
}

impl Backend for ControlClient {}

impl Storage for ControlClient {
    async fn observe(&self, topic: &str) -> Result<Option<ObservedTopic>, StorageError> {
        // In the same words for every topic and time, else each repetition would change a status.
        let late = || {
            let within = self.observed_within.as_secs();
            Err(StorageError::Unreachable(format!("no answer within {within} s")))
        };
        let _probe = match self.hang.state() {
            Responsiveness::InTime => None,
            Responsiveness::Unclear | Responsiveness::Late(_) => Some(self.hang.probe.lock().await),
        };
        let within = match self.hang.state() {
            Responsiveness::InTime => self.observed_within,
            Responsiveness::Late(at) if at.elapsed() < HANGS_FOR => return late(),
            Responsiveness::Unclear | Responsiveness::Late(_) => PROBED_WITHIN.min(self.observed_within),
        };
        let path = format!("/v1/topics/{}", segment(topic));
        let asked_at = Instant::now();
        let answer = tokio::time::timeout(within, self.ask(Method::GET, &path, None::<&()>)).await;
        self.hang.set(match &answer {
            Ok(_) => Responsiveness::InTime,
            Err(_) => Responsiveness::Late(Instant::now()),
        });
        let Ok(answer) = answer else { return late() };
        match answer {
            Ok(TopicOnVolume {
                topic,
                volume_demand,
                largest_topic: largest,
            }) => {
                // Topics are observed side by side, so an outdated sum can arrive after the present one.
                let mut latest = self.volume_demand.lock();
                if let Some(demand) = volume_demand
                    && latest.as_ref().is_none_or(|(at, _)| *at <= asked_at)
                {
                    *latest = Some((asked_at, AllTopics { demand, largest }));
                }
                Ok(Some(topic))
            }
            Err(error) if error.code() == Some(ProblemCode::TopicNotFound) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn volume_demand(&self) -> Option<AllTopics> {
        self.volume_demand.lock().as_ref().map(|(_, all)| all.clone())
    }

    async fn plan(&self, topic: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError> {
        self.post(&format!("/v1/topics/{}/plan", segment(topic)), Some(desired))
            .await
    }

    async fn apply(&self, topic: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError> {
        self.call(
            Method::PUT,
            &format!("/v1/topics/{}", segment(topic)),
            Some(desired),
        )
        .await
    }

    async fn raise(&self, topic: &str, desired: &DesiredTopic) -> Result<bool, StorageError> {
        Box::pin(super::engine_raises::raise(self, topic, desired)).await
    }

    async fn delete(&self, topic: &str, request: &DeleteTopic) -> Result<Verdict, StorageError> {
        let query = serde_urlencoded::to_string(request)
            .map_err(|error| StorageError::InvalidAnswer(error.to_string()))?;
        let path = format!("/v1/topics/{}?{query}", segment(topic));
        self.call(Method::DELETE, &path, request.readers.as_ref()).await
    }

    async fn owned_topics(&self) -> Result<Vec<OwnedTopic>, StorageError> {
        self.get("/v1/owners").await
    }

    async fn due_deletions(&self) -> Result<Vec<OwnedTopic>, StorageError> {
        self.get("/v1/deletions").await
    }

    async fn pending_deletions(&self) -> Result<Vec<ObservedTopic>, StorageError> {
        let mut topics = self.get::<TopicList>("/v1/topics").await?.topics;
        topics.retain(|topic| topic.deletion_due_ms.is_some());
        Ok(topics)
    }

    async fn watch(&self) -> Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError> {
        self.event_stream("/v1/events").await
    }

    async fn watch_unreported(
        &self,
    ) -> Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError> {
        self.event_stream(&format!("/v1/events?{UNREPORTED_EVENTS}"))
            .await
    }
}

/// Reads server-sent events. The engine writes each as one `data:` line; comments and other fields are
/// skipped. An error ends the stream.
fn events(body: Incoming) -> impl Stream<Item = Result<EngineEvent, StorageError>> + Send + 'static {
    let bytes = StreamReader::new(body.into_data_stream().map_err(io::Error::other));
    let lines = FramedRead::new(bytes, LinesCodec::new_with_max_length(MAX_LINE_BYTES));
    stream::try_unfold(lines, |mut lines| async move {
        loop {
            let line = tokio::time::timeout(SILENCE, lines.next())
                .await
                .map_err(|_| StorageError::Unreachable("the event stream is silent".to_owned()))?;
            let Some(line) = line else { return Ok(None) };
            let line = line.map_err(|error| StorageError::Unreachable(format!("event stream: {error}")))?;
            if let Some(event) = line.strip_prefix("data:") {
                let event = serde_json::from_str(event)
                    .map_err(|error| StorageError::InvalidAnswer(error.to_string()))?;
                return Ok(Some((event, lines)));
            }
        }
    })
}

#[cfg(test)]
mod tests;
