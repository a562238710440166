//! Who moved the readers that block a change.
use std::collections::VecDeque;

use tidemark_core::contract::EventKind;
use tidemark_core::text;
use tidemark_net::principal::Principal;

/// The most that an event names.
const MOST_RESETS: usize = 10;

/// Readers with the principals that moved or removed their positions, the latest first. Not stored.
#[derive(Debug, Clone, Default)]
pub struct OffsetResets(VecDeque<(String, Principal)>);

impl OffsetResets {
    pub fn add(&mut self, reader: &str, principal: &Principal) {
        self.0.retain(|known| known.0 != reader || known.1 != *principal);
        self.0.push_front((reader.to_owned(), principal.clone()));
        self.0.truncate(MOST_RESETS);
    }

    /// The event for when the change is applied.
    pub fn event(&self, topic: &str) -> Option<(EventKind, String)> {
        let moves = self.0.iter().map(|(reader, principal)| {
            format!("of {} by {}", text::name(reader), text::name(principal.as_str()))
        });
        let moves = moves.collect::<Vec<_>>().join(", ");
        let message =
            format!("{topic}: pending change released after positions were moved or removed: {moves}");
        (!self.0.is_empty()).then_some((EventKind::Released, message))
    }
}
