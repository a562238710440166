//! `GET /v1/events`: server-sent events, from the one after `Last-Event-ID` on, or from now on. With `?unreported`
//! they begin after the last one that an operator has got, and leave out the warnings of states that have ended.
//! `GET /v1/events/history`: those that are kept.
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{RawQuery, State};
use axum::http::HeaderMap;
use axum::response::sse::{Event, Sse};
use futures::stream::{self, Stream, StreamExt as _};
use tidemark_core::contract::{EngineEvent, EventKind, EventList, EventQuery};
use tidemark_core::storage::UNREPORTED_EVENTS;
use tokio::sync::broadcast;

use super::Control;
use super::problem::Failure;
use super::topics::Asked;

/// How often a stream without events shows that the engine answers.
const ALIVE_EVERY: Duration = Duration::from_secs(2);

pub(super) async fn history(
    State(control): State<Control>,
    query: Asked<EventQuery>,
) -> Result<Json<EventList>, Failure> {
    let backend = control.started()?;
    Ok(Json(backend.events.history(&query?.0)))
}

pub(super) async fn stream(
    State(control): State<Control>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Sse<impl Stream<Item = Result<Event, serde_json::Error>>>, Failure> {
    let backend = control.started()?;
    let events = Arc::clone(&backend.events);
    let is_operator = query.as_deref() == Some(UNREPORTED_EVENTS);
    let last_event_id = headers.get("last-event-id");
    let after = match last_event_id.and_then(|value| value.to_str().ok()?.parse().ok()) {
        Some(sequence) => sequence,
        None if is_operator => events.last_reported(),
        None => events.last(),
    };
    let (mut past, live) = events.listen_after(after);
    if is_operator && past.iter().any(warns_of_state) {
        // The operator reports each event as new.
        let lasting = tokio::task::spawn_blocking(move || backend.passes.lasting_warnings());
        if let Ok(lasting) = lasting.await {
            past.retain(|event| !warns_of_state(event) || lasting.contains(&event.sequence));
        }
    }
    let all = stream::iter(past).map(Some).chain(follow(live, control));
    Ok(Sse::new(all.map(move |event| {
        let Some(event) = event else {
            return Ok(Event::default().comment(""));
        };
        if is_operator {
            events.mark_reported(&event);
        }
        encode(&event)
    })))
}

/// Whether an event warns of something that can end. The others report what has happened, which stays true.
fn warns_of_state(event: &EngineEvent) -> bool {
    matches!(
        event.kind,
        EventKind::HeadroomLow | EventKind::RetentionBlocked | EventKind::MinAgeCut
    )
}

/// New events, and `None` as a sign of life while there are none. The stream ends for a listener that fell behind, which
/// then connects again.
fn follow(
    live: broadcast::Receiver<EngineEvent>,
    control: Control,
) -> impl Stream<Item = Option<EngineEvent>> {
    stream::unfold((live, control, 0_usize), |(mut live, control, turn)| async move {
        tokio::select! {
            () = control.shared.stop.cancelled() => None,
            next = live.recv() => Some((Some(next.ok()?), (live, control, turn))),
            () = tokio::time::sleep(ALIVE_EVERY) => {
                observed(&control, turn).await;
                Some((None, (live, control, turn.wrapping_add(1))))
            }
        }
    })
}

/// Returns once a topic could be observed, another one at each turn. So the stream falls silent when the
/// engine hangs, although the task that writes it still runs.
async fn observed(control: &Control, turn: usize) {
    let Some(backend) = control.backend() else { return };
    let observed = tokio::task::spawn_blocking(move || backend.observer.observe_by_turn(turn));
    tokio::select! {
        () = control.shared.stop.cancelled() => {}
        _ = observed => {}
    }
}

/// An error ends the stream.
fn encode(event: &EngineEvent) -> Result<Event, serde_json::Error> {
    let data = serde_json::to_string(event)?;
    Ok(Event::default().id(event.sequence.to_string()).data(data))
}
