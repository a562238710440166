//! Answers the request for each page: it loads, or takes the kept copy, and has the page drawn.
use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::FormRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::{Extension, Form};
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::storage::StorageError;
use tidemark_core::storage::inspect::{InspectStorage, StorageSurvey};
use tidemark_core::survey::TopicSurvey;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tokio::sync::Semaphore;

use super::access::HasSession;
use super::address::PageAddress;
use super::content::{ConsoleContent, ConsoleExtras};
use super::kept::{Kept, KeptReads, PATIENCE};
use super::load;
use super::manifests::ManifestFolder;
use super::pages::{self, Freshness, Page, PageFrame, error_pages};
use super::precision::Precision;
use super::sandbox::{self, SandboxForm};
use super::statuses::StatusSource;
use super::storage_view::{CommandWords, StorageView};
use super::what_if::WhatIf;

/// Pages that are loaded at one time. The operator needs connections to the same engine.
const MOST_LOADS: usize = 8;
/// The largest form of the sandbox, which holds a manifest.
pub(super) const MAX_SANDBOX_BYTES: usize = 1 << 20;
/// With more partitions and positions, pages share the survey of an engine for some seconds.
const MAX_FRESH_ENTRIES: usize = 1_000;
/// The request header by which the script asks for a fragment.
const FRAGMENT: &str = "tidemark-fragment";

/// What the pages share.
#[derive(Debug)]
pub(super) struct Console {
    content: ConsoleContent,
    manifests: Option<Arc<ManifestFolder>>,
    statuses: StatusSource,
    commands: CommandWords,
    /// By storage.
    surveys: KeptReads<Arc<StorageSurvey>>,
    /// By address, the pages that need more than a survey, each with the time of its data in ms.
    pages: KeptReads<(i64, Page)>,
    engine_loads: Semaphore,
    /// Apart, so that a Kafka cluster that does not answer delays no page of the engine.
    cluster_loads: Semaphore,
}

type Served = State<Arc<Console>>;
type Session = Extension<HasSession>;

impl Console {
    pub fn new(content: ConsoleContent, extras: ConsoleExtras) -> Self {
        Self {
            content,
            manifests: extras.manifests,
            statuses: extras.statuses,
            commands: extras.commands,
            surveys: KeptReads::new(|surveyed| {
                let entries = surveyed.survey.topics.iter().map(TopicSurvey::entries);
                surveyed.cluster_id.is_empty() && entries.sum::<usize>() > MAX_FRESH_ENTRIES
            }),
            pages: KeptReads::new(|_| false),
            engine_loads: Semaphore::new(MOST_LOADS),
            cluster_loads: Semaphore::new(MOST_LOADS),
        }
    }

    fn now_ms(&self) -> i64 {
        let sandbox = self.content.sandbox.as_ref();
        sandbox.map_or_else(|| SystemClock::new().wall_ms(), |sandbox| sandbox.now_ms())
    }

    /// The storage that an address names. Without an engine, the first cluster takes its place.
    fn storage(&self, address: &mut PageAddress) -> Option<Arc<dyn InspectStorage>> {
        if address.get("cluster").is_empty() {
            *address = address.with(
                "cluster",
                self.content.storages.names().first().map_or("", String::as_str),
            );
        }
        self.content.storages.get(address.get("cluster"))
    }

    async fn in_turn<T>(
        &self,
        storage: &dyn InspectStorage,
        read: impl Future<Output = Result<T, StorageError>>,
    ) -> Result<T, String> {
        let _permit = match storage.kind() {
            StorageKind::Engine => self.engine_loads.acquire().await,
            StorageKind::Kafka => self.cluster_loads.acquire().await,
        };
        read.await.map_err(|error| error.to_string())
    }

    async fn survey(
        self: &Arc<Self>,
        storage: &Arc<dyn InspectStorage>,
        address: &PageAddress,
    ) -> Kept<Arc<StorageSurvey>> {
        let (console, storage) = (Arc::clone(self), Arc::clone(storage));
        let read = async move { console.in_turn(&*storage, load::survey(&*storage, None)).await };
        self.surveys.read(address.get("cluster"), read).await
    }

    async fn commands(&self, kind: StorageKind, broker: &str) -> CommandWords {
        match &self.content.sandbox {
            Some(sandbox) => sandbox.commands().await,
            None => self.commands.clone().on(kind, broker),
        }
    }

    async fn view(
        &self,
        kind: StorageKind,
        surveyed: Arc<StorageSurvey>,
        address: &PageAddress,
    ) -> StorageView {
        let folder = match &self.manifests {
            Some(manifests) => Some(manifests.read().await),
            None => None,
        };
        StorageView {
            statuses: self.statuses.read(address.get("cluster")).await,
            commands: self.commands(kind, &surveyed.address).await,
            address: address.clone(),
            precision: Precision::of(kind),
            surveyed,
            folder,
        }
    }

    /// A page that is drawn from the survey of all topics.
    async fn show(
        self: &Arc<Self>,
        mut address: PageAddress,
        session: HasSession,
        draw: impl FnOnce(&StorageView) -> Page,
    ) -> Response {
        let Some(storage) = self.storage(&mut address) else {
            return self.framed(&error_pages::no_cluster(&address), address, None, session);
        };
        let kept = self.survey(&storage, &address).await;
        let Some(surveyed) = kept.last.as_deref() else {
            return self.unreachable(&kept, address, session);
        };
        let view = self.view(storage.kind(), Arc::clone(surveyed), &address).await;
        let freshness = self.freshness(surveyed.polled_ms, &kept);
        self.framed(
            &draw(&view).naming_brokers(&view.commands),
            address,
            Some(freshness),
            session,
        )
    }

    /// The page of a topic, or only its `fragment`, with the time of its data.
    async fn topic_page(
        &self,
        storage: &dyn InspectStorage,
        name: &str,
        address: &PageAddress,
        is_fragment: bool,
    ) -> Result<(i64, Page), StorageError> {
        let now_ms = self.now_ms();
        let Some(topic) = storage.topic(name).await? else {
            return Ok((now_ms, load::no_topic(storage, name, address).await?));
        };
        let Some(partition) = load::partition(&topic, address) else {
            return Ok((now_ms, error_pages::no_partition(&topic, address)));
        };
        let surveyed = load::survey(storage, Some(&topic)).await?;
        let at_ms = surveyed.polled_ms.unwrap_or(now_ms);
        let view = self.view(storage.kind(), surveyed, address).await;
        let view = load::topic_view(storage, view, (topic, partition), now_ms).await?;
        let page = match &self.content.sandbox {
            _ if is_fragment => Page::new(StatusCode::OK, name, pages::topic::fragment(&view)),
            Some(sandbox) => pages::topic::page(
                &view,
                Some(&pages::sandbox::controls(&sandbox.state().await, address)),
            ),
            None => pages::topic::page(&view, None),
        };
        Ok((at_ms, page.naming_brokers(&view.storage.commands)))
    }

    fn freshness<T>(&self, at_ms: Option<i64>, kept: &Kept<T>) -> Freshness {
        let now_ms = self.now_ms();
        let at_ms = at_ms.unwrap_or(now_ms);
        Freshness {
            at_ms,
            age_ms: now_ms.saturating_sub(at_ms).max(0),
            error: kept.error.clone(),
            is_late: kept.is_late,
        }
    }

    fn unreachable<T>(&self, kept: &Kept<T>, address: PageAddress, session: HasSession) -> Response {
        self.framed(
            &error_pages::unreachable(kept.error.as_deref().unwrap_or_default()),
            address,
            None,
            session,
        )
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

pub(super) async fn list(State(console): Served, Extension(session): Session, uri: Uri) -> Response {
    let draw = match uri.path() {
        "/findings" => pages::findings::page,
        "/disks" => pages::disks::page,
        "/readers" => pages::readers::page,
        _ => pages::topics::page,
    };
    console.show(address(&uri), session, draw).await
}

pub(super) async fn group(
    State(console): Served,
    Extension(session): Session,
    Path(name): Path<String>,
    uri: Uri,
) -> Response {
    console
        .show(address(&uri), session, |view| pages::group::page(&name, view))
        .await
}

pub(super) async fn events(State(console): Served, Extension(session): Session, uri: Uri) -> Response {
    let mut address = address(&uri);
    let Some(storage) = console.storage(&mut address) else {
        return console.framed(&error_pages::no_cluster(&address), address, None, session);
    };
    let (served, source, asked) = (Arc::clone(&console), Arc::clone(&storage), address.clone());
    let read = async move {
        let page = load::events(&*source, &asked)
            .await
            .map_err(|error| error.to_string())?;
        Ok((served.now_ms(), page))
    };
    // The events of a Kafka cluster are in its manager. They are shown during an outage, and are as old as its last poll.
    let polling = async {
        let is_polled = storage.kind() == StorageKind::Kafka;
        is_polled
            .then_some(tokio::time::timeout(
                2 * PATIENCE,
                console.survey(&storage, &address),
            ))?
            .await
            .into()
    };
    let key = address.to_string();
    let (kept, polled): (_, Option<_>) = futures::join!(console.pages.read(&key, read), polling);
    let Some((at_ms, page)) = kept.last.as_deref() else {
        return console.unreachable(&kept, address, session);
    };
    let (mut freshness, mut broker) = (console.freshness(Some(*at_ms), &kept), "");
    match &polled {
        Some(Ok(survey)) if kept.error.is_none() => {
            freshness = console.freshness(survey.last.as_ref().and_then(|last| last.polled_ms), survey);
            broker = survey.last.as_ref().map_or("", |last| &last.address);
        }
        Some(Err(_)) => freshness.is_late = true,
        _ => {}
    }
    let page = page
        .clone()
        .naming_brokers(&console.commands(storage.kind(), broker).await);
    console.framed(&page, address, Some(freshness), session)
}

pub(super) async fn topic(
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
    // The clock of the sandbox is stopped, so segments may have no width on the time axis.
    if console.content.sandbox.is_some() && address.get("axis").is_empty() {
        address = address.with("axis", "offset");
    }
    let Some(storage) = console.storage(&mut address) else {
        return console.framed(&error_pages::no_cluster(&address), address, None, session);
    };
    let (served, asked, is_fragment) = (
        Arc::clone(&console),
        address.clone(),
        headers.contains_key(FRAGMENT),
    );
    let (kind, topic) = (storage.kind(), name.clone());
    let read = async move {
        let page = served.topic_page(&*storage, &name, &asked, is_fragment);
        served.in_turn(&*storage, Box::pin(page)).await
    };
    // A question gets a new answer or none.
    if is_fragment {
        return match read.await {
            Ok((_, page)) if page.status.is_success() => Html(page.content.into_string()).into_response(),
            Ok((_, page)) => console.framed(&page, address, None, session),
            Err(error) => console.framed(&error_pages::unreachable(&error), address, None, session),
        };
    }
    let key = address.to_string();
    let surveyed = console.surveys.last(address.get("cluster"));
    let surveyed = surveyed.filter(|surveyed| surveyed.survey.topic(&topic).is_some());
    // Without a copy of this page, the survey stands in for it. A question is worth waiting for.
    let has_stand_in = surveyed.is_some() && WhatIf::read(&address) == Ok(WhatIf::default());
    let patience = if has_stand_in {
        PATIENCE + PATIENCE / 8
    } else {
        Duration::MAX
    };
    let late = Kept {
        last: None,
        error: None,
        is_late: true,
    };
    let kept = tokio::time::timeout(patience, console.pages.read(&key, read))
        .await
        .unwrap_or(late);
    match (kept.last.as_deref(), surveyed) {
        (Some((at_ms, page)), _) => console.framed(
            page,
            address,
            Some(console.freshness(Some(*at_ms), &kept)),
            session,
        ),
        (None, Some(surveyed)) => {
            let view = console.view(kind, Arc::clone(&surveyed), &address).await;
            let freshness = console.freshness(surveyed.polled_ms, &kept);
            console.framed(
                &pages::topic::summary(&view, &topic),
                address,
                Some(freshness),
                session,
            )
        }
        (None, None) => console.unreachable(&kept, address, session),
    }
}

pub(super) async fn reason(
    State(console): Served,
    Extension(session): Session,
    Path(name): Path<String>,
    uri: Uri,
) -> Response {
    let page = pages::reason::page(&name).unwrap_or_else(error_pages::no_page);
    console.framed(&page, address(&uri), None, session)
}

pub(super) async fn no_page(State(console): Served, Extension(session): Session) -> Response {
    console.framed(&error_pages::no_page(), PageAddress::default(), None, session)
}

/// The only route that changes anything, and only where there is a sandbox.
pub(super) async fn act(
    State(console): Served,
    session: Session,
    uri: Uri,
    form: Result<Form<SandboxForm>, FormRejection>,
) -> Response {
    let Some(sandbox) = console.content.sandbox.clone() else {
        return no_page(State(console), session).await;
    };
    let form = match form {
        Ok(Form(form)) => form,
        Err(refusal) if refusal.status() == StatusCode::PAYLOAD_TOO_LARGE => {
            SandboxForm::too_large(MAX_SANDBOX_BYTES)
        }
        Err(refusal) => return refusal.into_response(),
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
