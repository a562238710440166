//! `GET /live`: notifies open pages that their figures may have changed.
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use futures::{StreamExt as _, stream};
use tidemark_operator::backend::inspect::Storages;
use tokio::sync::{Semaphore, broadcast};
use tokio_util::sync::CancellationToken;

use super::address::PageAddress;

/// Pages that are notified at one time.
const MOST_CLIENTS: usize = 100;
/// Changes that a page may be behind before it is notified whatever their topics are.
const MOST_BEHIND: usize = 256;
/// The least time between two messages to a page.
const AT_MOST_EVERY: Duration = Duration::from_secs(1);
/// Positions move without an event, and so does all of a KafkaCluster.
const AT_LEAST_EVERY: Duration = Duration::from_secs(5);
/// The backoff after the event stream of the storage has ended.
const BACKOFF: Duration = Duration::from_secs(1);

/// Shares one event stream of the main storage among all pages.
#[derive(Debug, Clone)]
pub struct Live {
    /// Names of changed topics; the empty name stands for all.
    changes: broadcast::Sender<String>,
    clients: Arc<Semaphore>,
    stop: CancellationToken,
}

impl Live {
    /// Follows the events until `stop`.
    pub fn follow(storages: Storages, stop: CancellationToken) -> Self {
        let changes = broadcast::Sender::new(MOST_BEHIND);
        let sender = changes.clone();
        tokio::spawn(stop.clone().run_until_cancelled_owned(async move {
            loop {
                if let Some(storage) = storages.get("")
                    && let Ok(mut events) = storage.changes().await
                {
                    while let Some(Ok(event)) = events.next().await {
                        let _pages = sender.send(event.topic);
                    }
                    let _pages = sender.send(String::new());
                }
                tokio::time::sleep(BACKOFF).await;
            }
        }));
        Self {
            changes,
            clients: Arc::new(Semaphore::new(MOST_CLIENTS)),
            stop,
        }
    }
}

/// Server-sent events: `changed` after an event of the topic in `?topic=` (of any without it), else `tick`.
pub async fn stream(State(live): State<Live>, uri: Uri) -> Response {
    let Ok(permit) = live.clients.try_acquire_owned() else {
        let why = format!("{MOST_CLIENTS} pages are live already; reload this one by hand");
        return (StatusCode::SERVICE_UNAVAILABLE, why).into_response();
    };
    let address = PageAddress::new("", uri.query().unwrap_or_default());
    let client = (live.changes.subscribe(), address, permit);
    let messages = stream::unfold(client, |(mut changes, address, permit)| async move {
        tokio::time::sleep(AT_MOST_EVERY).await;
        let changed = tokio::time::timeout(AT_LEAST_EVERY, changed(&mut changes, &address)).await;
        let event = Event::default().data(if changed.is_ok() { "changed" } else { "tick" });
        Some((
            Ok::<_, Infallible>(event),
            (changes.resubscribe(), address, permit),
        ))
    });
    Sse::new(messages.take_until(live.stop.cancelled_owned())).into_response()
}

async fn changed(changes: &mut broadcast::Receiver<String>, address: &PageAddress) {
    let (wanted, is_main) = (address.get("topic"), address.get("cluster").is_empty());
    while let Ok(topic) = changes.recv().await {
        if is_main && (wanted.is_empty() || topic.is_empty() || topic == wanted) {
            return;
        }
    }
}
