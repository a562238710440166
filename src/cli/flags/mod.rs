//! Flags that several commands share.
pub(crate) mod admission_flags;
pub(crate) mod authentication_flags;
pub(crate) mod authorization_flags;
pub(crate) mod backend;
pub(crate) mod engine_flags;
pub(crate) mod given;
pub(crate) mod kafka;
pub(crate) mod kubernetes;
pub(crate) mod readers;
pub(crate) mod repeated;
pub(crate) mod rules;
pub(crate) mod shared;
