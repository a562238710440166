//! All that the manager knows of one topic, and what may happen to it next. Only `store` does I/O.
pub(crate) mod change;
mod probation;
pub(crate) mod record;
pub(crate) mod reported;
pub(crate) mod settings;
pub(crate) mod state;
pub(crate) mod store;
pub(crate) mod stored;
