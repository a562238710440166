//! All that the manager knows of one topic, and what may happen to it next. Only `store` has locks or does I/O.
pub(crate) mod change;
pub(crate) mod lifecycle;
pub(crate) mod record;
pub(crate) mod store;
pub(crate) mod stored;
