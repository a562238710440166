//! Errors of `kube` as text for people.
//!
//! `kube` puts the `Debug` value of a whole response or process into the text of some errors, and leaves the cause
//! out of others. So no `kube::Error` is formatted directly.
use std::error::Error;

use kube::client::AuthError;
use kube::runtime::watcher;

/// Returns an error and its causes in one sentence.
pub fn describe(error: &(dyn Error + 'static)) -> String {
    let mut sentence = String::new();
    let mut next = Some(error);
    while let Some(error) = next {
        next = error.source();
        let text = match (error.downcast_ref(), error.downcast_ref()) {
            (Some(kube::Error::Api(status)), _) => {
                next = None;
                match status.message.as_str() {
                    "" => format!("the API server responded with status {}", status.code),
                    message => message.to_owned(),
                }
            }
            // These only name their kind, and quote their cause.
            (Some(kube::Error::Service(_) | kube::Error::HyperError(_) | kube::Error::Auth(_)), _) => {
                continue;
            }
            _ if error.is::<watcher::Error>() && next.is_some() => continue,
            (_, Some(AuthError::AuthExecRun { out, .. })) => {
                let printed = String::from_utf8_lossy(&out.stderr);
                let text = format!(
                    "the kubeconfig's credential plugin failed ({}) {printed}",
                    out.status
                );
                text.trim_end().to_owned()
            }
            _ => error.to_string(),
        };
        // Some errors already quote their cause.
        if sentence.contains(&text) {
            continue;
        }
        if !sentence.is_empty() {
            sentence.push_str(": ");
        }
        sentence.push_str(&text);
    }
    sentence
}

/// Returns whether the API server has responded that the caller lacks the right.
pub fn is_forbidden(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 403)
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::process::Command;

    use kube::core::Status;

    use super::*;

    #[test]
    fn no_error_shows_a_debug_value() {
        let refused =
            |message| kube::Error::Api(Status::failure(message, "Forbidden").with_code(403).boxed());
        assert_eq!(describe(&refused("topics is forbidden")), "topics is forbidden");
        assert_eq!(describe(&refused("")), "the API server responded with status 403");
        let listed = watcher::Error::InitialListFailed(refused("topics is forbidden"));
        assert_eq!(describe(&listed), "topics is forbidden");
        let unreachable = kube::Error::Service(io::Error::other("connection refused").into());
        assert_eq!(describe(&unreachable), "connection refused");

        let out = Command::new("sh")
            .args(["-c", "echo expired >&2; exit 1"])
            .output()
            .unwrap();
        let (cmd, out) = ("login".to_owned(), Box::new(out));
        assert_eq!(
            describe(&kube::Error::Auth(AuthError::AuthExecRun { cmd, out })),
            "the kubeconfig's credential plugin failed (exit status: 1) expired"
        );
    }
}
