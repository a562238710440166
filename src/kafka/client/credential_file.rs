//! Credentials that are renewed in their files while Tidemark runs.
use std::path::PathBuf;

use parking_lot::Mutex;

use super::command_config::ClientProperties;
use super::options::Connector;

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

    pub fn note_refusal(&self) {
        self.state.lock().is_refused = true;
    }

    /// What replaces the TLS and the login of `original`, if anything does.
    pub fn renewed(&self, original: &Connector) -> Option<Connector> {
        let mut state = self.state.lock();
        // A pipe can be read only once.
        if std::mem::take(&mut state.is_refused) && self.path.is_file() {
            match self.read(original) {
                Ok(connector) => state.renewed = Some(connector),
                Err(problem) => tracing::warn!("keeping the credentials that were read before: {problem}"),
            }
        }
        state.renewed.clone()
    }

    fn read(&self, original: &Connector) -> Result<Connector, String> {
        let read = ClientProperties::read(&original.options.bootstrap.join(","), &self.path);
        let connector = read.map_err(|error| error.to_string())?.connector;
        // A file that is half written must not turn encryption off.
        let protocol = |one: &Connector| (one.options.tls.is_some(), one.effective_login().is_some());
        if protocol(&connector) != protocol(original) {
            let file = self.path.display();
            return Err(format!("{file}: another security.protocol needs a restart"));
        }
        Ok(connector)
    }
}
