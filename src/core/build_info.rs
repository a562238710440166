//! The release and the commit of this build.
//!
//! Only the binary is stamped with the commit, so that a new commit compiles no library again.
use std::sync::{LazyLock, OnceLock};

pub const RELEASE: &str = env!("CARGO_PKG_VERSION");

static COMMIT: OnceLock<&str> = OnceLock::new();

/// Names the commit, before anything asks for it. Later calls change nothing.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

pub fn commit() -> &'static str {
    COMMIT.get().unwrap_or(&"unknown")
}

/// What `--version` prints: `0.9.0 (0123456789ab)`.
pub fn version() -> &'static str {
    static VERSION: LazyLock<String> = LazyLock::new(|| format!("{RELEASE} ({})", commit()));
    &VERSION
}
