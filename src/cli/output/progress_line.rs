//! The progress of long work, in one line of standard error where that is a terminal.
use std::io::Write as _;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::Duration;

use super::columns_of;

const REDRAW_INTERVAL: Duration = Duration::from_millis(200);

/// Redraws its line until it is dropped; the last figures stay on the terminal.
#[derive(Debug)]
pub struct ProgressLine(Option<(mpsc::Sender<()>, JoinHandle<()>)>);

impl ProgressLine {
    /// Shows what `figures` returns; nothing while that is `None`.
    pub fn show(figures: impl Fn() -> Option<String> + Send + 'static) -> Self {
        let Some(columns) = columns_of(std::io::stderr()) else {
            return Self(None);
        };
        // A full line would wrap, and a carriage return reaches the last line only.
        let width = columns - 1;
        let draw = move |end: char| {
            if let Some(text) = figures() {
                let _ = write!(std::io::stderr(), "{text:width$.width$}{end}");
            }
        };
        let (running, ended) = mpsc::channel();
        let thread = std::thread::Builder::new().spawn(move || {
            while ended.recv_timeout(REDRAW_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                draw('\r');
            }
            draw('\n');
        });
        Self(thread.ok().map(|thread| (running, thread)))
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        if let Some((running, thread)) = self.0.take() {
            drop(running);
            let _ = thread.join();
        }
    }
}
