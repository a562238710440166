//! Who may read the console, and from where.
use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::header::{COOKIE, SET_COOKIE};
use axum::http::{HeaderMap, HeaderName, StatusCode};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::{Extension, Form};
use parking_lot::Mutex;
use serde::Deserialize;
use tidemark_net::secret::{Secret, read_token};
use tidemark_net::web;
use tidemark_operator::backend::control_token::ControlToken;
use tidemark_operator::read_api;

use super::network::Cidr;
use super::pages::{self, PageFrame, error_pages};

const COOKIE_NAME: &str = "tidemark-console";
/// The most sessions; the oldest one ends first.
const MOST_SESSIONS: usize = 1_000;

/// Who may read. Without a token and a trusted header, every client that reaches the console may.
#[derive(Debug, Clone, Default)]
pub struct ConsoleAccess {
    /// Host names of the console besides loopback.
    pub hosts: Vec<String>,
    /// The file with the token. It is read for each request; while it is missing, no token is valid.
    pub token_file: Option<PathBuf>,
    /// A header in which a proxy names the user whom it has signed in.
    pub trusted_header: Option<HeaderName>,
    /// The addresses of that proxy.
    pub trusted_from: Vec<Cidr>,
    /// The token that guards the same data elsewhere. A console without a token file or a proxy asks for this one.
    pub control_token: Option<ControlToken>,
}

impl ConsoleAccess {
    /// The token to sign in with, if there is one; an error while it cannot be read.
    fn token(&self) -> Result<Option<Secret>, String> {
        match (&self.token_file, &self.trusted_header, &self.control_token) {
            (Some(file), _, _) => read_token(file).map(Some),
            (None, None, Some(control_token)) => control_token.last_known(),
            (None, _, _) => Ok(None),
        }
    }
}

/// The sessions of browsers that have signed in.
#[derive(Debug)]
pub(super) struct BrowserSessions {
    access: ConsoleAccess,
    /// Each with the token that began it: a new token ends it.
    sessions: Mutex<VecDeque<(String, String)>>,
}

impl BrowserSessions {
    pub fn new(access: ConsoleAccess) -> Self {
        Self {
            access,
            sessions: Mutex::default(),
        }
    }

    fn token(&self) -> Option<String> {
        let token = self.access.token().ok()??;
        Some(token.expose().to_owned())
    }

    fn admits(&self, peer: IpAddr, headers: &HeaderMap) -> bool {
        let access = &self.access;
        let user = access.trusted_header.as_ref().and_then(|name| headers.get(name));
        let is_from_proxy = access.trusted_from.iter().any(|range| range.contains(peer));
        (access.trusted_header.is_none() && access.token() == Ok(None))
            || (is_from_proxy && user.is_some_and(|user| !user.is_empty()))
            || self.is_signed_in(headers)
    }

    fn is_signed_in(&self, headers: &HeaderMap) -> bool {
        let Some(token) = self.token() else { return false };
        let cookies = headers.get(COOKIE).and_then(|value| value.to_str().ok());
        let session = cookies.unwrap_or_default().split(';').find_map(|cookie| {
            let (name, value) = cookie.trim().split_once('=')?;
            (name == COOKIE_NAME).then_some(value)
        });
        let is_known = |session| {
            let sessions = self.sessions.lock();
            sessions
                .iter()
                .any(|(known, by)| web::is_same(known, session) && *by == token)
        };
        web::has_token(headers, &token) || session.is_some_and(is_known)
    }

    fn sign_in(&self, given: &str) -> Option<String> {
        let token = self.token().filter(|token| web::is_same(token, given.trim()))?;
        let session = uuid::Uuid::new_v4().simple().to_string();
        let mut sessions = self.sessions.lock();
        if sessions.len() == MOST_SESSIONS {
            sessions.pop_front();
        }
        sessions.push_back((session.clone(), token));
        Some(session)
    }

    /// A program gets a problem document from the API; a browser gets a page.
    fn not_admitted(&self, is_api: bool, headers: &HeaderMap) -> Response {
        const NAME_IT: &str =
            "name that file or a copy of it with --control-token-file, or send it as a bearer token";
        if !is_api {
            return self.unauthorized(false);
        }
        let (needed, how_to_send) = match (&self.access.token_file, &self.access.trusted_header) {
            (Some(_), _) => (
                "the console's token, in the file of its --console-token-file",
                NAME_IT,
            ),
            (None, None) => (
                "the control token, in control-token in the engine's data directory unless the server was given a \
                 file for it",
                NAME_IT,
            ),
            (None, Some(_)) => (
                "a request through the proxy that signs users in",
                "this console takes no token",
            ),
        };
        read_api::unauthorized(headers, needed, how_to_send)
    }

    fn unauthorized(&self, is_wrong: bool) -> Response {
        let page = match (&self.access.token_file, &self.access.trusted_header) {
            (Some(_), _) => error_pages::sign_in(is_wrong),
            (None, None) => error_pages::sign_in_with_control_token(is_wrong),
            (None, Some(_)) => error_pages::not_through_proxy(),
        };
        let html = pages::document(&page, &PageFrame::default());
        (StatusCode::UNAUTHORIZED, Html(html.into_string())).into_response()
    }
}

/// Lets a request through, or refuses it.
pub(super) async fn check(
    State(sessions): State<Arc<BrowserSessions>>,
    Extension(peer): Extension<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    let path = request.uri().path();
    let is_api = path.starts_with("/api/");
    if let Some(why) = web::foreign_to_page(request.method(), request.headers(), &sessions.access.hosts) {
        return match is_api {
            true => read_api::forbidden(why),
            false => (StatusCode::FORBIDDEN, why).into_response(),
        };
    }
    if path == "/sign-in" || path.starts_with("/assets/") {
        return next.run(request).await;
    }
    let headers = request.headers().clone();
    if !sessions.admits(peer.ip(), &headers) {
        return sessions.not_admitted(is_api, &headers);
    }
    let response = next.run(request).await;
    // This request may be the one by which the console has learnt that its engine has a token.
    match sessions.admits(peer.ip(), &headers) {
        true => response,
        false => sessions.not_admitted(is_api, &headers),
    }
}

/// The form of the sign-in page.
#[derive(Deserialize)]
pub(super) struct SignIn {
    token: String,
}

/// Exchanges the token for a session cookie.
pub(super) async fn sign_in(
    State(sessions): State<Arc<BrowserSessions>>,
    Form(form): Form<SignIn>,
) -> Response {
    match sessions.sign_in(&form.token) {
        None => sessions.unauthorized(true),
        Some(session) => {
            let cookie = format!("{COOKIE_NAME}={session}; Path=/; HttpOnly; SameSite=Strict");
            ([(SET_COOKIE, cookie)], Redirect::to("/")).into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_lasts_until_a_thousand_others_began() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let token_file = Some(file.path().to_owned());
        let sessions = BrowserSessions::new(ConsoleAccess {
            token_file,
            ..ConsoleAccess::default()
        });
        assert_eq!(sessions.sign_in(""), None, "an empty file holds no token");
        std::fs::write(&file, "secret\n").unwrap();
        let cookie = format!("other=1; {COOKIE_NAME}={}", sessions.sign_in("secret").unwrap());
        let headers = HeaderMap::from_iter([(COOKIE, cookie.parse().unwrap())]);
        for _ in 0..MOST_SESSIONS {
            assert!(sessions.is_signed_in(&headers));
            sessions.sign_in("secret").unwrap();
        }
        assert!(!sessions.is_signed_in(&headers));
    }
}
