//! How the commands of advice begin, so that they reach what was surveyed.
/// The words that such commands share, quoted for a shell.
#[derive(Debug, Clone, Copy)]
pub struct CommandLines<'a> {
    /// What runs `tidemark`.
    pub program: &'a str,
    /// The flags that lead it to the storage, such as `--kafka HOST:PORT`.
    pub flags: &'a str,
    /// `kubectl`, with the flags that choose the Kubernetes cluster.
    pub kubectl: &'a str,
}

impl CommandLines<'_> {
    /// `tidemark COMMAND FLAGS`.
    pub fn lead(self, command: &str) -> String {
        format!("{} {command} {}", self.program, self.flags)
            .trim_end()
            .to_owned()
    }
}

impl<'a, S: AsRef<str> + ?Sized> From<&'a S> for CommandLines<'a> {
    /// The programs of this machine, and these flags.
    fn from(flags: &'a S) -> Self {
        Self {
            program: "tidemark",
            flags: flags.as_ref(),
            kubectl: "kubectl",
        }
    }
}
