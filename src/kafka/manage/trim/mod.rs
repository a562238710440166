//! Trim and `maxAge` on a cluster. The `controller` acts over the `rounds` of trim and the `ages` of the records.
pub(super) mod ages;
pub(super) mod controller;
pub(super) mod rounds;
