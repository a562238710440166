//! Who may read the console, and from where.
use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::header::{COOKIE, HOST, SET_COOKIE};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, Method, StatusCode, Uri};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::{Extension, Form};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemark_net::secret::{Secret, read_token};
use tidemark_net::web;
use tidemark_operator::backend::control_token::ControlToken;
use tidemark_operator::read_api;

use super::network::Cidr;
use super::pages::{self, PageFrame, error_pages};

pub(super) const SIGN_IN: &str = "/sign-in";
pub(super) const SIGN_OUT: &str = "/sign-out";
const COOKIE_NAME: &str = "tidemark-console";
/// `Lax` lets a link in a pull request open signed in. [`check`] refuses all else that other sites send.
const COOKIE_ATTRIBUTES: &str = "Path=/; HttpOnly; SameSite=Lax";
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

/// Whether a request has the cookie of a session.
#[derive(Debug, Clone, Copy)]
pub(super) struct HasSession(pub bool);

/// The page that a browser goes to once it has signed in: a path of this console, with its query.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Destination {
    next: String,
}

impl Destination {
    /// The page that a request asks for. Only a GET can be repeated by a redirect.
    fn asked_by(request: &Request) -> Self {
        let asked = request
            .uri()
            .path_and_query()
            .filter(|_| request.method() == Method::GET);
        Self {
            next: asked.map(ToString::to_string).unwrap_or_default(),
        }
    }

    /// The one in the address of the sign-in page.
    fn named_by(uri: &Uri) -> Self {
        serde_urlencoded::from_str(uri.query().unwrap_or_default()).unwrap_or_default()
    }

    /// `/` in place of anything that could lead elsewhere: browsers read `//` and `/\` as the start of a host, and
    /// drop tabs.
    fn path(&self) -> &str {
        let rest = self
            .next
            .strip_prefix('/')
            .filter(|rest| !rest.starts_with(['/', '\\']));
        match rest.is_some_and(|rest| rest.bytes().all(|byte| byte.is_ascii_graphic())) {
            true => &self.next,
            false => "/",
        }
    }

    fn sign_in_address(&self) -> String {
        match serde_urlencoded::to_string(self) {
            Ok(query) if self.path() != "/" => format!("{SIGN_IN}?{query}"),
            _ => SIGN_IN.to_owned(),
        }
    }
}

/// A browser keeps one cookie of a name for all ports of a host, so the name has the port that the browser uses.
fn cookie_name(headers: &HeaderMap) -> String {
    let host = headers
        .get(HOST)
        .and_then(|host| Authority::try_from(host.as_bytes()).ok());
    match host.and_then(|host| host.port_u16()) {
        Some(port) => format!("{COOKIE_NAME}-{port}"),
        None => COOKIE_NAME.to_owned(),
    }
}

fn session_cookie(headers: &HeaderMap) -> Option<&str> {
    let wanted = cookie_name(headers);
    let lines = headers
        .get_all(COOKIE)
        .into_iter()
        .filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(';')).find_map(|cookie| {
        let (name, value) = cookie.trim().split_once('=')?;
        (name == wanted).then_some(value)
    })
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
        self.has_session(headers) || self.token().is_some_and(|token| web::has_token(headers, &token))
    }

    fn has_session(&self, headers: &HeaderMap) -> bool {
        let Some(session) = session_cookie(headers) else {
            return false;
        };
        let Some(token) = self.token() else { return false };
        let sessions = self.sessions.lock();
        sessions
            .iter()
            .any(|(known, by)| web::is_same(known, session) && *by == token)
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
    fn not_admitted(&self, is_api: bool, headers: &HeaderMap, destination: &Destination) -> Response {
        const NAME_IT: &str =
            "name that file or a copy of it with --control-token-file, or send it as a bearer token";
        if !is_api {
            return self.unauthorized(destination, false);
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

    fn unauthorized(&self, destination: &Destination, is_wrong: bool) -> Response {
        let action = destination.sign_in_address();
        let page = match (&self.access.token_file, &self.access.trusted_header) {
            (Some(_), _) => error_pages::sign_in(&action, is_wrong),
            (None, None) => error_pages::sign_in_with_control_token(&action, is_wrong),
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
    mut request: Request,
    next: Next,
) -> Response {
    let session = HasSession(sessions.has_session(request.headers()));
    request.extensions_mut().insert(session);
    let path = request.uri().path();
    let is_api = path.starts_with("/api/");
    if let Some(why) = web::foreign_to_page(request.method(), request.headers(), &sessions.access.hosts) {
        return match is_api {
            true => read_api::forbidden(why),
            false => (StatusCode::FORBIDDEN, why).into_response(),
        };
    }
    if path == SIGN_IN || path == SIGN_OUT || path.starts_with("/assets/") {
        return next.run(request).await;
    }
    let (headers, destination) = (request.headers().clone(), Destination::asked_by(&request));
    if !sessions.admits(peer.ip(), &headers) {
        return sessions.not_admitted(is_api, &headers, &destination);
    }
    let response = next.run(request).await;
    // This request may be the one by which the console has learnt that its engine has a token.
    match sessions.admits(peer.ip(), &headers) {
        true => response,
        false => sessions.not_admitted(is_api, &headers, &destination),
    }
}

/// The form of the sign-in page.
#[derive(Deserialize)]
pub(super) struct SignIn {
    token: String,
}

/// The form, for a browser that comes back to its address.
pub(super) async fn sign_in_page(
    State(sessions): State<Arc<BrowserSessions>>,
    Extension(peer): Extension<SocketAddr>,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    let destination = Destination::named_by(&uri);
    match sessions.admits(peer.ip(), &headers) {
        true => Redirect::to(destination.path()).into_response(),
        false => sessions.unauthorized(&destination, false),
    }
}

/// Exchanges the token for a session cookie.
pub(super) async fn sign_in(
    State(sessions): State<Arc<BrowserSessions>>,
    uri: Uri,
    headers: HeaderMap,
    Form(form): Form<SignIn>,
) -> Response {
    let destination = Destination::named_by(&uri);
    match sessions.sign_in(&form.token) {
        None => sessions.unauthorized(&destination, true),
        Some(session) => {
            let cookie = format!("{}={session}; {COOKIE_ATTRIBUTES}", cookie_name(&headers));
            ([(SET_COOKIE, cookie)], Redirect::to(destination.path())).into_response()
        }
    }
}

/// Ends the session, for every copy of its cookie.
pub(super) async fn sign_out(State(sessions): State<Arc<BrowserSessions>>, headers: HeaderMap) -> Response {
    if let Some(session) = session_cookie(&headers) {
        sessions
            .sessions
            .lock()
            .retain(|(known, _)| !web::is_same(known, session));
    }
    let cookie = format!("{}=; Max-Age=0; {COOKIE_ATTRIBUTES}", cookie_name(&headers));
    ([(SET_COOKIE, cookie)], Redirect::to("/")).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signing_in_leads_to_a_page_of_this_console_only() {
        let path = |next: &str| {
            Destination {
                next: next.to_owned(),
            }
            .path()
            .to_owned()
        };
        let link = "/topics/orders/what-if?retention.ms=5d&cluster=a%2Fb";
        assert_eq!(path(link), link);
        for elsewhere in [
            "",
            "topics",
            "https://other.example",
            "//other.example",
            "/\\other.example",
            "/\t/other.example",
        ] {
            assert_eq!(path(elsewhere), "/", "{elsewhere:?}");
        }
    }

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
