//! The progress of long work, in one line of standard error where that is a terminal.
use std::io::{IsTerminal as _, Write as _};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::columns_of;

const REDRAW_INTERVAL: Duration = Duration::from_millis(200);
/// Work that is done sooner shows no passing line.
const SLOW: Duration = Duration::from_secs(1);
/// The width of a terminal that does not report one.
const USUAL_COLUMNS: usize = 80;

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

    /// Shows the `step` that slow work is at with the seconds so far, and clears the line at the end.
    pub(crate) fn passing(step: impl Fn() -> String + Send + 'static) -> Self {
        if !std::io::stderr().is_terminal() {
            return Self(None);
        }
        let width = columns_of(std::io::stderr()).unwrap_or(USUAL_COLUMNS) - 1;
        let draw = move |text: &str| _ = write!(std::io::stderr(), "{text:width$.width$}\r");
        let (began, (running, ended)) = (Instant::now(), mpsc::channel());
        let thread = std::thread::Builder::new().spawn(move || {
            if ended.recv_timeout(SLOW) != Err(RecvTimeoutError::Timeout) {
                return;
            }
            loop {
                draw(&format!("{}s {}", began.elapsed().as_secs(), step()));
                if ended.recv_timeout(REDRAW_INTERVAL) != Err(RecvTimeoutError::Timeout) {
                    return draw("");
                }
            }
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
