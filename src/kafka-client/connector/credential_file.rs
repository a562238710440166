//! Credentials that are renewed in their files while Tidemark runs.
use std::path::PathBuf;

use parking_lot::Mutex;

use super::Connector;
use super::command_config::ClientProperties;

/// A properties file that is read again, with the stores and files that it names, after a broker has refused a login.
#[derive(Debug)]
pub(super) struct CredentialFile {
    path: PathBuf,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    is_refused: bool,
    /// What the file said when it was last read again.
    renewed: Option<Connector>,
}

impl CredentialFile {
    pub fn new(path: PathBuf) -> Self {
        Self {
            path,
            state: Mutex::default(),
        }
    }

    pub(crate) fn record_refusal(&self) {
        self.state.lock().is_refused = true;
    }

    /// What replaces the TLS and the login of `original`, if anything does.
    pub fn renewed(&self, original: &Connector) -> Option<Connector> {
        let mut state = self.state.lock();
        if std::mem::take(&mut state.is_refused) {
            match self.read(original) {
                Ok(mut connector) => {
                    let in_use = state.renewed.as_ref().unwrap_or(original);
                    if let (Some(login), Some(in_use)) = (&mut connector.login, &in_use.login) {
                        login.keep_token_of(in_use);
                    }
                    state.renewed = Some(connector);
                }
                Err(problem) => tracing::warn!("keeping the credentials that were read before: {problem}"),
            }
        }
        state.renewed.clone()
    }

    fn read(&self, original: &Connector) -> Result<Connector, String> {
        let (bootstrap, files) = (original.bootstrap.join(","), original.config_files.for_renewal());
        let read = ClientProperties::read_with(&bootstrap, &self.path, files);
        let connector = read.map_err(|error| error.to_string())?.connector;
        // A file that is half written must not turn encryption off.
        let protocol = |one: &Connector| (one.tls.is_some(), one.login.is_some());
        if protocol(&connector) != protocol(original) {
            let file = self.path.display();
            return Err(format!("{file}: another security.protocol needs a restart"));
        }
        Ok(connector)
    }
}
