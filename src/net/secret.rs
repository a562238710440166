//! Passwords and tokens, and the small files that they come from.
use std::fmt;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use zeroize::Zeroizing;

use crate::text;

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

    /// The secret in the content of a file, without the line end and the blank lines that an editor leaves after it.
    ///
    /// # Errors
    /// The content is no text. Different secrets would be read as the same one.
    pub fn decode(content: &[u8]) -> Result<Self, &'static str> {
        let text = Zeroizing::new(text::decode(content).into_owned());
        if text.contains([char::REPLACEMENT_CHARACTER, '\0']) {
            return Err("is neither UTF-8 text nor UTF-16 with a byte order mark; save it as UTF-8");
        }
        Ok(Self::new(text::without_blank_lines(&text)))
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

/// Reads the password in a file, as [`Secret::decode`] does.
///
/// # Errors
/// It cannot be read, is too large or is no text; the error names it.
pub fn read_password(file: &Path) -> Result<Secret, String> {
    let content = Zeroizing::new(read_small(file)?);
    Secret::decode(&content).map_err(|problem| format!("{} {problem}", file.display()))
}

/// Reads the token in a file, without the blanks around it.
///
/// # Errors
/// As [`read_password`], and when the file holds nothing else.
pub fn read_token(file: &Path) -> Result<Secret, String> {
    match read_password(file)?.expose().trim() {
        "" => Err(format!("{} is empty; put the bearer token in it", file.display())),
        token => Ok(Secret::new(token)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_that_are_no_text_are_no_secret() {
        for bytes in [&b"a\xff"[..], b"a\0b\0"] {
            assert!(Secret::decode(bytes).unwrap_err().contains("save it as UTF-8"));
        }
        assert_eq!(Secret::decode("aÿ\n".as_bytes()), Ok(Secret::new("aÿ")));
    }
}
