//! What goes wrong between Tidemark and the brokers.
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;

/// What happens to one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// It never arrives.
    Lost,
    /// It is carried out, and its response never arrives.
    ResponseLost,
    /// The broker answers with an error that passes.
    Refused,
    /// It waits for its connection for so long, and has not been sent until then.
    SlowConnection(Duration),
    /// It is sent, and arrives so much later, whatever has become of its sender.
    Late(Duration),
}

/// When the team takes its next step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// When so many more requests have been made; the last is still on its way.
    Requests(u64),
    /// When a write is on its way.
    Write,
}

#[derive(Debug, Default)]
pub struct Network {
    pub next_read: Option<Fault>,
    pub next_write: Option<Fault>,
    awaited: Option<(Moment, Arc<Notify>)>,
}

impl Network {
    /// Is notified at this moment.
    pub fn at(&mut self, moment: Moment) -> Arc<Notify> {
        let come = Arc::new(Notify::new());
        self.awaited = Some((moment, Arc::clone(&come)));
        come
    }

    /// Returns what is to happen to a request.
    pub fn begin(&mut self, is_write: bool) -> Option<Fault> {
        let has_come = match &mut self.awaited {
            Some((Moment::Requests(left @ 2..), _)) => {
                *left -= 1;
                false
            }
            Some((moment, _)) => is_write || *moment != Moment::Write,
            None => false,
        };
        if let Some((_, come)) = self.awaited.take_if(|_| has_come) {
            come.notify_one();
        }
        match is_write {
            true => self.next_write.take(),
            false => self.next_read.take(),
        }
    }
}
