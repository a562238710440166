//! `GET /v1/events`: server-sent events, from the one after `Last-Event-ID` on, or from now on;
//! `GET /v1/events/history`: those that are kept.
use std::collections::VecDeque;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::sse::{Event, Sse};
use futures::stream::{self, Stream};
use tidemark_core::contract::{EngineEvent, EventList, EventQuery};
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
    let Some(backend) = control.backend() else {
        return Err(Failure::not_ready(&control.waiting()));
    };
    Ok(Json(backend.events.history(&query?.0)))
}

pub(super) async fn stream(
    State(control): State<Control>,
    headers: HeaderMap,
) -> Result<Sse<impl Stream<Item = Result<Event, serde_json::Error>>>, Failure> {
    let Some(backend) = control.backend() else {
        return Err(Failure::not_ready(&control.waiting()));
    };
    let after = headers
        .get("last-event-id")
        .and_then(|value| value.to_str().ok()?.parse().ok())
        .unwrap_or_else(|| backend.events.last());
    let (past, live) = backend.events.listen_after(after);
    drop(backend);
    let state = (VecDeque::from(past), live, control, 0_usize);
    let events = stream::unfold(state, |(mut past, mut live, control, turn)| async move {
        if let Some(event) = past.pop_front() {
            return Some((encode(&event), (past, live, control, turn)));
        }
        let next = tokio::select! {
            () = control.shared.stop.cancelled() => return None,
            next = live.recv() => next,
            () = tokio::time::sleep(ALIVE_EVERY) => {
                observed(&control, turn).await;
                let alive = Event::default().comment("");
                return Some((Ok(alive), (past, live, control, turn.wrapping_add(1))));
            }
        };
        match next {
            Ok(event) => Some((encode(&event), (past, live, control, turn))),
            // A listener that fell behind finds the stream ended: it connects again and observes the state
            // instead.
            Err(broadcast::error::RecvError::Lagged(_) | broadcast::error::RecvError::Closed) => None,
        }
    });
    Ok(Sse::new(events))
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
