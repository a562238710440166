//! Learns of changes in a directory, and reads it beside the reconciliations.
use std::io;
use std::path::Path;
use std::sync::Arc;

use notify::{RecursiveMode, Watcher as _};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::reading::{DirectoryReader, DirectoryReading};
use super::scan;

/// Sends on `changed` for as long as the watcher is kept; `None` where the directory cannot be watched.
pub fn changes(manifests: &Path, changed: mpsc::Sender<()>) -> Option<notify::RecommendedWatcher> {
    let unwatched =
        |error: &notify::Error| tracing::warn!(%error, "cannot watch directory; it is read every second");
    let mut watcher = notify::recommended_watcher(move |event: notify::Result<notify::Event>| {
        // Reading a file is an event as well, and would wake us for our own scans.
        if event.is_ok_and(|event| !event.kind.is_access()) {
            // A full channel means that a scan is due anyway.
            let _full = changed.try_send(());
        }
    })
    .inspect_err(unwatched)
    .ok()?;
    let mode = if manifests.is_dir() {
        RecursiveMode::Recursive
    } else {
        RecursiveMode::NonRecursive
    };
    watcher
        .watch(scan::folder(manifests), mode)
        .inspect_err(unwatched)
        .ok()?;
    Some(watcher)
}

/// A reading of the directory that is under way.
pub type Scanning = oneshot::Receiver<io::Result<DirectoryReading>>;

/// Reads the directory on a thread of its own: a file system that hangs stops neither the reconciliations nor
/// the end of the process.
pub fn read(reader: &Arc<Mutex<DirectoryReader>>) -> Scanning {
    let (done, scanning) = oneshot::channel();
    let reader = Arc::clone(reader);
    let reading = move || _ = done.send(reader.lock().read());
    // Without a thread the sender goes, which reads as a directory that cannot be read.
    let _failed = std::thread::Builder::new()
        .name("manifests".to_owned())
        .spawn(reading);
    scanning
}

pub(crate) async fn finished(scanning: &mut Option<Scanning>) -> io::Result<DirectoryReading> {
    match scanning {
        Some(scanning) => scanning
            .await
            .unwrap_or_else(|_| Err(io::Error::other("no thread can be started"))),
        None => std::future::pending().await,
    }
}
