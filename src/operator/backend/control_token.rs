//! Where a client of the control API gets its token.
use std::path::PathBuf;
use std::sync::Arc;

use http::{HeaderMap, Uri};
use parking_lot::Mutex;
use tidemark_net::local_token::{self, LocalToken};
use tidemark_net::secret::{Secret, read_token};

#[derive(Debug, Clone)]
pub enum ControlToken {
    /// The file is read for each request, so a rotated one is picked up without a restart.
    File(PathBuf),
    /// The token of a server in this process.
    Fixed(Secret),
    /// None is given. If an engine on this machine demands its own, that one is read from its data directory.
    Local(Arc<Mutex<Option<FoundToken>>>),
}

/// The token that was last found in a data directory.
#[derive(Debug)]
pub struct FoundToken {
    data: PathBuf,
    token: Secret,
}

/// A token, and the URL that a request with it has to begin with.
#[derive(Debug)]
pub(super) struct Bearer {
    pub token: Secret,
    pub base: String,
}

impl ControlToken {
    pub(super) fn new(file: Option<PathBuf>) -> Self {
        file.map_or_else(|| Self::Local(Arc::default()), Self::File)
    }

    /// The token that guards what this client reads; `None` if it has never needed one. A token that was found
    /// stays known after its engine has stopped.
    ///
    /// # Errors
    /// The file cannot be read, or is empty.
    pub fn last_known(&self) -> Result<Option<Secret>, String> {
        match self {
            Self::File(file) => read_token(file).map(Some),
            Self::Fixed(token) => Ok(Some(token.clone())),
            Self::Local(found) => Ok(found.lock().as_ref().map(|found| found.token.clone())),
        }
    }

    /// The token for the next request to `base`.
    pub(super) fn bearer(&self, base: &str) -> Result<Option<Bearer>, String> {
        if let Self::Local(found) = self {
            let data = found.lock().as_ref().map(|found| found.data.clone());
            return Ok(data.and_then(|data| self.find(data, base)));
        }
        let base = base.to_owned();
        Ok(self.last_known()?.map(|token| Bearer { token, base }))
    }

    /// The token with which to repeat a request to `base` that got a 401 with these headers.
    pub(super) fn after_refusal(&self, headers: &HeaderMap, base: &str) -> Option<Bearer> {
        self.find(local_token::named_directory(headers)?, base)
    }

    fn find(&self, data: PathBuf, base: &str) -> Option<Bearer> {
        let Self::Local(found) = self else { return None };
        let LocalToken { token, address } = LocalToken::find(&data)?;
        let url: Uri = base.parse().ok()?;
        let host = url.host()?.trim_matches(['[', ']']);
        let is_named = host == "localhost" || host.parse() == Ok(address.ip());
        if !is_named || url.port_u16() != Some(address.port()) {
            return None;
        }
        *found.lock() = Some(FoundToken {
            data,
            token: token.clone(),
        });
        // `localhost` has two addresses, and another user may listen on the other one. Under TLS the certificate
        // rules that out, and needs the name.
        let base = match url.scheme_str() {
            Some("https") => base.to_owned(),
            _ => format!("http://{address}{}", url.path().trim_end_matches('/')),
        };
        Some(Bearer { token, base })
    }
}
