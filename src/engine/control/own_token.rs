//! The control token that an engine makes for itself where it needs one and is given none.
//!
//! The engine starts even if it cannot store the token, because a full volume is freed through the control API.
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tidemark_log::store;
use tidemark_net::local_token::{self, TOKEN_FILE};
use tidemark_net::secret::Secret;
use tokio_util::sync::CancellationToken;

use crate::state::data_directory::{self, DataDirectory, DataDirectoryError, is_full};

/// How often a token that could not be stored is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Clone)]
pub(crate) struct OwnToken {
    pub token: Secret,
    /// The data directory, as a process with another working directory finds it.
    pub data: PathBuf,
    state: PathBuf,
}

impl OwnToken {
    /// The token in the data directory `data`, or else a new one of 122 random bits.
    pub fn load(data: &Path, directory: &DataDirectory) -> Self {
        let own = Self {
            token: stored(data).unwrap_or_else(|| Secret::new(uuid::Uuid::new_v4().to_string())),
            data: data.canonicalize().unwrap_or_else(|_| data.to_owned()),
            state: directory.state(),
        };
        // No client waits for the flush if that happens before anything listens. `publish` reports a failure.
        let _ = own.store();
        own
    }

    /// Lets the clients that can read the data directory use the token at `address`, until `stop`.
    pub fn publish(self, address: SocketAddr, stop: &CancellationToken) {
        let mut published = self.try_publish(address);
        if published.as_ref().is_err_and(is_full) && store::shrink_reserve(&self.state).is_ok() {
            published = self.try_publish(address);
        }
        let file = self.data.join(TOKEN_FILE);
        match &published {
            Ok(_) => tracing::info!(file = %file.display(), "the control API needs the token in this file"),
            Err(error) => tracing::warn!(
                file = %file.display(),
                %error,
                "cannot store the control token, so no command can use the control API; free or repair the volume, or \
                 restart with --create-control-token and a --control-token-file on another volume"
            ),
        }
        let stop = stop.clone();
        tokio::spawn(async move {
            while published
                .as_ref()
                .is_err_and(|error| error.kind() != io::ErrorKind::Unsupported)
                && stop
                    .run_until_cancelled(tokio::time::sleep(RETRY_INTERVAL))
                    .await
                    .is_some()
            {
                let own = self.clone();
                let tried = tokio::task::spawn_blocking(move || own.try_publish(address)).await;
                published = tried.unwrap_or_else(|panicked| Err(panicked.into()));
            }
            stop.cancelled().await;
            drop(published);
        });
    }

    fn try_publish(&self, address: SocketAddr) -> io::Result<File> {
        self.store()?;
        local_token::publish(&self.data, address)
    }

    /// Durable when it returns.
    fn store(&self) -> io::Result<()> {
        if stored(&self.data).as_ref() == Some(&self.token) {
            return Ok(());
        }
        data_directory::replace(&self.data.join(TOKEN_FILE), self.token.expose()).map_err(
            |error| match error {
                DataDirectoryError::Io { cause, .. } => cause,
                other => io::Error::other(other),
            },
        )?;
        match stored(&self.data) {
            Some(_) => Ok(()),
            None => Err(io::Error::new(
                io::ErrorKind::Unsupported,
                "the file system gives the file another owner, or leaves it open to other users",
            )),
        }
    }
}

fn stored(data: &Path) -> Option<Secret> {
    local_token::stored_token(data, rustix::process::geteuid().as_raw())
}
