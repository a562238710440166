//! The HTTP server of the console.
use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, HeaderName, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri};
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Extension, Form, Router, middleware};
use quick_cache::sync::Cache;
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_net::accept::accept;
use tidemark_net::http;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::inspect::Storages;
use tidemark_operator::read_api;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::access::{self, BrowserSessions, ConsoleAccess, HasSession};
use super::address::PageAddress;
use super::assets;
use super::live::{self, Live};
use super::load::{PageKind, PageLoader};
use super::manifests::ManifestFolder;
use super::pages::{self, Freshness, Page, PageFrame, error_pages};
use super::sandbox::{self, Sandbox, SandboxForm};
use super::topic_states::TopicStates;

/// Connections at one time.
const MAX_CONNECTIONS: usize = 512;
/// Pages that are loaded at one time. The operator needs connections to the same engine.
const MOST_LOADS: usize = 8;
/// A form holds a token, or a manifest of the sandbox.
const MOST_BODY_BYTES: usize = 16 << 10;
/// Pages that are kept for the time that a storage does not answer.
const KEPT_PAGES: usize = 64;
/// The request header by which the script asks for a fragment.
const FRAGMENT: &str = "tidemark-fragment";

const HEADERS: [(HeaderName, &str); 4] = [
    (
        CONTENT_SECURITY_POLICY,
        "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (REFERRER_POLICY, "no-referrer"),
    (CACHE_CONTROL, "no-store"),
];

/// What a console shows.
#[derive(Debug, Default)]
pub struct ConsoleContent {
    pub storages: Storages,
    /// An engine: it becomes the main storage, and its read-only API is served below `/api`.
    pub engine: Option<Arc<ControlClient>>,
    /// The sandbox, whose engine is the main one of `storages`.
    pub sandbox: Option<Arc<Sandbox>>,
}

impl ConsoleContent {
    /// One engine.
    pub fn of(engine: Arc<ControlClient>) -> Self {
        Self {
            engine: Some(engine),
            ..Self::default()
        }
    }
}

/// What a console has besides its storages.
#[derive(Debug, Default)]
pub struct ConsoleExtras {
    /// More routes of the read-only API.
    pub api: Router,
    /// The directory that declares the topics of the main storage.
    pub manifests: Option<Arc<ManifestFolder>>,
    /// The states of its Topics, where this process applies them.
    pub states: Option<Arc<TopicStates>>,
    /// The flags by which `tidemark plan` reaches the main storage, as shell words.
    pub plan_flags: Option<String>,
}

/// What the pages share.
#[derive(Debug)]
struct Console {
    content: ConsoleContent,
    manifests: Option<Arc<ManifestFolder>>,
    states: Option<Arc<TopicStates>>,
    plan_flags: Option<String>,
    /// The last version of pages by address, with its time in ms.
    kept: Cache<String, Arc<(i64, Page)>>,
    engine_loads: Semaphore,
    /// Apart, so that a Kafka cluster that does not answer delays no page of the engine.
    cluster_loads: Semaphore,
}

type Served = State<Arc<Console>>;
type Session = Extension<HasSession>;

/// Serves until `stop`.
pub async fn serve(
    listener: TcpListener,
    content: ConsoleContent,
    extras: ConsoleExtras,
    mut access: ConsoleAccess,
    stop: CancellationToken,
) {
    if let Some(engine) = &content.engine {
        content.storages.insert("", engine, &stop);
        access.control_token = Some(engine.token().clone());
    }
    let live = Live::follow(content.storages.clone(), stop.clone());
    let routes = routes(content, extras, live, Arc::new(BrowserSessions::new(access)));
    let serve = |stream: TcpStream, peer: SocketAddr| {
        let served = http::serve_connection(stream, routes.clone().layer(Extension(peer)), stop.clone());
        async move {
            if let Err(error) = served.await {
                tracing::debug!(%peer, %error, "connection to the console ended");
            }
        }
    };
    let rejected =
        |peer| tracing::debug!(%peer, "too many connections to the console; closing the new connection");
    accept(listener, MAX_CONNECTIONS, stop.clone(), serve, rejected).await;
}

fn routes(
    content: ConsoleContent,
    extras: ConsoleExtras,
    live: Live,
    sessions: Arc<BrowserSessions>,
) -> Router {
    let api = content.engine.clone().map(read_api::routes);
    let console = Console {
        content,
        manifests: extras.manifests,
        states: extras.states,
        plan_flags: extras.plan_flags,
        kept: Cache::new(KEPT_PAGES),
        engine_loads: Semaphore::new(MOST_LOADS),
        cluster_loads: Semaphore::new(MOST_LOADS),
    };
    Router::new()
        .route("/", get(list))
        .route("/findings", get(list))
        .route("/disks", get(list))
        .route("/readers", get(list))
        .route("/groups/{name}", get(group))
        .route("/events", get(list))
        .route("/topics/{topic}", get(topic))
        .route("/topics/{topic}/{partition_or_what_if}", get(topic))
        .route("/reasons/{reason}", get(reason))
        .route("/live", get(live::stream).with_state(live))
        .route("/sandbox", post(act))
        .route(
            access::SIGN_IN,
            get(access::sign_in_page)
                .post(access::sign_in)
                .with_state(Arc::clone(&sessions)),
        )
        .route(
            access::SIGN_OUT,
            post(access::sign_out).with_state(Arc::clone(&sessions)),
        )
        .route("/assets/{name}", get(assets::serve))
        .fallback(no_page)
        .layer(DefaultBodyLimit::max(MOST_BODY_BYTES))
        .with_state(Arc::new(console))
        .merge(api.unwrap_or_default())
        .merge(extras.api)
        .layer(middleware::from_fn_with_state(sessions, access::check))
        .layer(middleware::map_response(add_headers))
}

async fn add_headers(mut response: Response) -> Response {
    for (name, value) in HEADERS {
        // An asset has its own Cache-Control.
        response
            .headers_mut()
            .entry(name)
            .or_insert(HeaderValue::from_static(value));
    }
    response
}

impl Console {
    fn now_ms(&self) -> i64 {
        let sandbox = self.content.sandbox.as_ref();
        sandbox.map_or_else(|| SystemClock::new().wall_ms(), |sandbox| sandbox.now_ms())
    }

    async fn show(&self, kind: PageKind, mut address: PageAddress, session: HasSession) -> Response {
        if address.get("cluster").is_empty() {
            // Without an engine, the first cluster takes its place.
            address = address.with(
                "cluster",
                self.content.storages.names().first().map_or("", String::as_str),
            );
        }
        let Some(storage) = self.content.storages.get(address.get("cluster")) else {
            return self.framed(&error_pages::no_cluster(&address), address, None, session);
        };
        let (loads, engine) = match storage.kind() {
            StorageKind::Engine => (&self.engine_loads, self.content.engine.as_deref()),
            StorageKind::Kafka => (&self.cluster_loads, None),
        };
        let _permit = loads.acquire().await;
        let folder = match &self.manifests {
            Some(manifests) => Some(manifests.read().await),
            None => None,
        };
        let now_ms = self.now_ms();
        let loader = PageLoader {
            states: self.states.as_deref(),
            folder: folder.as_deref(),
            storage: &*storage,
            engine,
            plan_flags: self.plan_flags.as_deref(),
            address: &address,
            now_ms,
        };
        let key = address.to_string();
        let (shown, error) = match loader.load(&kind).await {
            Ok(page) if page.status.is_success() && matches!(kind, PageKind::Fragment(_)) => {
                return Html(page.content.into_string()).into_response();
            }
            Ok(page) => {
                let shown = Arc::new((page.polled_ms.unwrap_or(now_ms), page));
                self.kept.insert(key, Arc::clone(&shown));
                (shown, None)
            }
            Err(error) => match self.kept.get(&key) {
                Some(kept) => (kept, Some(error.to_string())),
                None => return self.framed(&error_pages::unreachable(&error), address, None, session),
            },
        };
        let (at_ms, page) = (shown.0, &shown.1);
        // A load that fails may have taken a minute.
        let age_ms = self.now_ms().saturating_sub(at_ms).max(0);
        self.framed(page, address, Some(Freshness { at_ms, age_ms, error }), session)
    }

    fn framed(
        &self,
        page: &Page,
        address: PageAddress,
        freshness: Option<Freshness>,
        session: HasSession,
    ) -> Response {
        let storages = self.content.storages.names();
        let html = pages::document(
            page,
            &PageFrame {
                address,
                storages,
                freshness,
                has_session: session.0,
            },
        );
        (page.status, Html(html.into_string())).into_response()
    }
}

fn address(uri: &Uri) -> PageAddress {
    PageAddress::new(uri.path(), uri.query().unwrap_or_default())
}

async fn list(State(console): Served, Extension(session): Session, uri: Uri) -> Response {
    let kind = match uri.path() {
        "/findings" => PageKind::Findings,
        "/disks" => PageKind::Disks,
        "/readers" => PageKind::Readers,
        "/events" => PageKind::Events,
        _ => PageKind::Topics,
    };
    console.show(kind, address(&uri), session).await
}

async fn topic(
    State(console): Served,
    Extension(session): Session,
    Path(path): Path<Vec<String>>,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    let mut path = path.into_iter();
    let (name, mut address) = (path.next().unwrap_or_default(), address(&uri));
    if let Some(partition) = path.next().filter(|below| below != "what-if") {
        address = address.with("partition", &partition);
    }
    let mut controls = None;
    if let Some(sandbox) = &console.content.sandbox {
        // Its clock is stopped, so segments may have no width on the time axis.
        if address.get("axis").is_empty() {
            address = address.with("axis", "offset");
        }
        controls = Some(pages::sandbox::controls(&sandbox.state().await, &address));
    }
    let kind = match headers.contains_key(FRAGMENT) {
        true => PageKind::Fragment(name),
        false => PageKind::Topic(name, controls),
    };
    console.show(kind, address, session).await
}

async fn group(
    State(console): Served,
    Extension(session): Session,
    Path(name): Path<String>,
    uri: Uri,
) -> Response {
    console.show(PageKind::Group(name), address(&uri), session).await
}

async fn reason(
    State(console): Served,
    Extension(session): Session,
    Path(name): Path<String>,
    uri: Uri,
) -> Response {
    let page = pages::reason::page(&name).unwrap_or_else(error_pages::no_page);
    console.framed(&page, address(&uri), None, session)
}

async fn no_page(State(console): Served, Extension(session): Session) -> Response {
    console.framed(&error_pages::no_page(), PageAddress::default(), None, session)
}

/// The only route that changes anything, and only where there is a sandbox.
async fn act(State(console): Served, session: Session, uri: Uri, Form(form): Form<SandboxForm>) -> Response {
    let Some(sandbox) = console.content.sandbox.clone() else {
        return no_page(State(console), session).await;
    };
    // In a task of its own: a browser that leaves must not end a step halfway.
    if tokio::spawn(async move { sandbox.submit(form).await })
        .await
        .is_err()
    {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    }
    let address = address(&uri);
    Redirect::to(
        &address
            .topic(sandbox::TOPIC, None)
            .keeping(&address, &["axis"])
            .to_string(),
    )
    .into_response()
}
