//! Passwords and tokens, and the small files that they come from.
use std::fmt;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use zeroize::Zeroizing;

/// Bytes that a file with certificates, keys, a token or settings may have.
pub const LARGEST_FILE: usize = 1 << 20;

/// A text that no log, error or debug output shows.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(Zeroizing<String>);

impl Secret {
    /// Hides `text`.
    pub fn new(text: impl Into<String>) -> Self {
        Self(Zeroizing::new(text.into()))
    }

    /// The text, to be sent or compared.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("[hidden]")
    }
}

/// Reads a file of at most [`LARGEST_FILE`] bytes.
///
/// # Errors
/// It cannot be read or is larger; the error names it.
pub fn read_small(file: &Path) -> Result<Vec<u8>, String> {
    // A buffer that grows leaves copies behind; passwords and keys fit into this one.
    let mut content = Vec::with_capacity(8 << 10);
    let read = File::open(file).and_then(|open| open.take(LARGEST_FILE as u64 + 1).read_to_end(&mut content));
    match read {
        Err(error) => Err(format!("cannot read {}: {error}", file.display())),
        Ok(size) if size > LARGEST_FILE => {
            Err(format!("{} is larger than {LARGEST_FILE} bytes", file.display()))
        }
        Ok(_) => Ok(content),
    }
}
