//! Format versions of the files that are Tidemark's own.
//!
//! A file without a version has version 1. A version grows only when an earlier release would misread the
//! file, and that release then refuses it.
use serde::Deserialize;

/// A file is of a later release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "it has format version {found}, from a newer release, and this one reads up to version {supported}; run \
     that release, or restore a backup from before the upgrade"
)]
pub struct NewerFormat {
    found: u32,
    supported: u32,
}

/// # Errors
/// `found` is newer than `supported`.
pub fn check(found: u32, supported: u32) -> Result<(), NewerFormat> {
    if found > supported {
        return Err(NewerFormat { found, supported });
    }
    Ok(())
}

/// Checks `formatVersion` of a JSON object, whatever else it has. Malformed text is left to its reader.
///
/// # Errors
/// The version is newer than `supported`.
pub fn check_json(text: &[u8], supported: u32) -> Result<(), NewerFormat> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Versioned {
        format_version: u32,
    }
    serde_json::from_slice(text).map_or(Ok(()), |file: Versioned| check(file.format_version, supported))
}

/// What to say of an intact record that has a field or a value which this release does not know; `None` for any other error.
pub fn unknown_content(error: &serde_json::Error) -> Option<String> {
    let message = error.to_string();
    let (unknown, _) = message.split_once(", ").filter(|_| error.is_data())?;
    (unknown.starts_with("unknown field") || unknown.starts_with("unknown variant")).then(|| {
        format!("it has the {unknown}, from a newer release; run that release, or restore a backup from before the upgrade")
    })
}
