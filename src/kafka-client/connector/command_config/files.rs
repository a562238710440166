//! The files that client properties are read from, and those that they name.
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use tidemark_net::secret::read_small;

/// Reads regular files each time, and any other file only at the start. Opening a pipe again would block its thread
/// until a writer comes.
#[derive(Clone, Default)]
pub(crate) struct ConfigFiles {
    /// The content of each file that is not a regular one.
    pipes: BTreeMap<PathBuf, Vec<u8>>,
    is_renewal: bool,
}

impl ConfigFiles {
    /// For reading the same properties again.
    pub(crate) fn for_renewal(&self) -> Self {
        Self {
            is_renewal: true,
            ..self.clone()
        }
    }

    pub fn read(&mut self, path: &Path) -> Result<Vec<u8>, String> {
        if path.is_file() {
            return read_small(path);
        }
        if let Some(content) = self.pipes.get(path) {
            return Ok(content.clone());
        }
        if self.is_renewal {
            return Err(format!("{} is missing, or not a regular file", path.display()));
        }
        let content = read_small(path)?;
        self.pipes.insert(path.to_owned(), content.clone());
        Ok(content)
    }
}
