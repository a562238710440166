//! The users of a directory: a file for each, whose content is the password. A mounted Secret has that form.
use std::collections::HashMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, fs, io};

use arc_swap::ArcSwap;
use ring::hmac;
use ring::rand::SystemRandom;
use tidemark_net::reload_status::ReloadStatus;
use tidemark_net::secret::read_password;

use super::scram_keys::{ScramHash, ScramKeys};
use crate::authentication::authentication_error::AuthenticationError;

/// The longest password, bytes.
pub(super) const LONGEST_PASSWORD: usize = 1_024;

/// The most users. A change of a mounted Secret derives the keys of all of them again.
const MOST_USERS: usize = 5_000;

/// A file that was written this recently can be written again without a change of its timestamps.
const TIMESTAMP_STEP: Duration = Duration::from_millis(20);

/// The SCRAM keys of all users. No password is kept.
pub struct Users {
    directory: PathBuf,
    /// Makes the salt of a name, so that it is as stable for an unknown user as for a known one.
    salt_key: hmac::Key,
    /// Keys for the exchange with an unknown user.
    decoy: User,
    known: ArcSwap<HashMap<String, Arc<User>>>,
    status: ReloadStatus,
}

struct User {
    version: Option<FileVersion>,
    sha256: ScramKeys,
    sha512: ScramKeys,
}

/// Inode, size, and time of the last change in seconds and nanoseconds.
type FileVersion = (u64, u64, i64, i64);

/// What a client's claim to be a user is checked against.
pub(super) struct Account {
    name: String,
    exists: bool,
    pub(super) keys: ScramKeys,
}

impl Account {
    /// The name of the user, if it exists and the client's password or proof `matches` its keys.
    pub(super) fn admit_if(self, matches: bool) -> Result<String, AuthenticationError> {
        match (self.exists, matches) {
            (true, true) => Ok(self.name),
            (true, false) => Err(AuthenticationError::WrongPassword(self.name)),
            (false, _) => Err(AuthenticationError::UnknownUser),
        }
    }
}

impl User {
    fn new(version: Option<FileVersion>, password: &[u8], salt: hmac::Tag) -> Self {
        Self {
            version,
            sha256: ScramKeys::derive(ScramHash::Sha256, password, salt),
            sha512: ScramKeys::derive(ScramHash::Sha512, password, salt),
        }
    }
}

impl fmt::Debug for Users {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("Users").field(&self.directory).finish()
    }
}

impl Users {
    /// Reads `directory`. An invalid file leaves its user out and shows in [`Self::status`]. Blocks.
    ///
    /// # Errors
    /// The directory cannot be listed, or has too many files.
    pub fn load(directory: &Path) -> Result<Self, String> {
        let random = || hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new());
        let random = || random().map_err(|_| "the system has no source of random bytes");
        let unguessable = hmac::sign(&random()?, &[]);
        let users = Self {
            directory: directory.to_owned(),
            salt_key: random()?,
            decoy: User::new(None, unguessable.as_ref(), unguessable),
            known: ArcSwap::default(),
            status: ReloadStatus::new("users"),
        };
        users.status.record(users.replace(users.names()?));
        Ok(users)
    }

    /// Reads the files that have changed. If the directory cannot be listed the users stay. Blocks.
    pub fn reload(&self) {
        let names = self
            .names()
            .map_err(|problem| format!("{problem}; the previous users stay in use"));
        self.status.record(names.and_then(|names| self.replace(names)));
    }

    pub fn status(&self) -> &ReloadStatus {
        &self.status
    }

    pub(super) fn account(&self, name: &str, hash: ScramHash) -> Account {
        let known = self.known.load();
        let found = known.get(name);
        let user = found.map_or(&self.decoy, Arc::as_ref);
        let mut keys = match hash {
            ScramHash::Sha256 => user.sha256.clone(),
            ScramHash::Sha512 => user.sha512.clone(),
        };
        keys.salt = self.salt(name);
        Account {
            name: name.to_owned(),
            exists: found.is_some(),
            keys,
        }
    }

    fn salt(&self, name: &str) -> hmac::Tag {
        hmac::sign(&self.salt_key, name.as_bytes())
    }

    /// Without hidden names, which the kubelet and editors use for their own files.
    fn names(&self) -> Result<Vec<String>, String> {
        let failed = |error: io::Error| format!("--users {}: {error}", self.directory.display());
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.directory).map_err(failed)? {
            let name = entry.map_err(failed)?.file_name().into_string().ok();
            names.extend(name.filter(|name| !name.starts_with('.')));
            if names.len() > MOST_USERS {
                return Err(failed(io::Error::other(format!("more than {MOST_USERS} users"))));
            }
        }
        Ok(names)
    }

    /// Puts the valid users in effect; the error is that of the first invalid one.
    fn replace(&self, names: Vec<String>) -> Result<(), String> {
        let before = self.known.load_full();
        let (mut after, mut result) = (HashMap::new(), Ok(()));
        for name in names {
            match self.read(&name, before.get(&name)) {
                Ok(user) => after.extend(user.map(|user| (name, user))),
                Err(problem) => {
                    result = result.and(Err(format!("--users: user {name:?} is left out: {problem}")))
                }
            }
        }
        let is_unchanged = |(name, user)| before.get(name).is_some_and(|old| Arc::ptr_eq(old, user));
        if before.len() != after.len() || !after.iter().all(is_unchanged) {
            tracing::info!(users = after.len(), "users loaded");
            self.known.store(Arc::new(after));
        }
        result
    }

    /// `None` for what is no file, or is gone.
    fn read(&self, name: &str, before: Option<&Arc<User>>) -> Result<Option<Arc<User>>, String> {
        let file = self.directory.join(name);
        let version = match fs::metadata(&file) {
            Ok(found) if found.is_file() => version(&found),
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.to_string()),
            _ => return Ok(None),
        };
        if version.is_some() && before.is_some_and(|user| user.version == version) {
            return Ok(before.cloned());
        }
        let password = read_password(&file)?;
        let password = password.expose().as_bytes();
        if !(1..=LONGEST_PASSWORD).contains(&password.len()) {
            return Err(format!("a password must have 1 to {LONGEST_PASSWORD} bytes"));
        }
        Ok(Some(Arc::new(User::new(version, password, self.salt(name)))))
    }
}

/// `None` while a further write could go unnoticed.
fn version(file: &fs::Metadata) -> Option<FileVersion> {
    let is_recent = file
        .modified()
        .ok()?
        .elapsed()
        .is_ok_and(|age| age < TIMESTAMP_STEP);
    (!is_recent).then(|| (file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}
