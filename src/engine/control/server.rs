//! The control address, the same for an engine and for `tidemark run --kafka`: who may ask, what is encrypted, and
//! the form of probes and errors.
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router};
use serde_json::json;
use tidemark_core::contract::{Health, ProblemCode};
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_net::secret::Secret;
use tidemark_net::tls::server_tls::ServerTls;
use tidemark_net::{local_token, web};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::own_token::OwnToken;
use super::problem::Failure;
use super::serve::{Encryption, serve};
use crate::EngineError;
use crate::config::EngineConfig;

/// The largest request body.
const MAX_BODY_BYTES: usize = 4 << 20;

/// What the flags demand of a client.
#[derive(Debug, Clone)]
pub struct ControlAccess {
    token: Option<Secret>,
    /// The data directory, if the token is the engine's own.
    token_directory: Option<PathBuf>,
    allows_plaintext: bool,
}

impl ControlAccess {
    pub fn from_config(config: &EngineConfig) -> Self {
        Self {
            token: config.control_token.clone(),
            token_directory: None,
            allows_plaintext: config.control_plaintext,
        }
    }

    /// This access with the engine's own token, if it has one.
    pub(crate) fn with_own(mut self, own: Option<&OwnToken>) -> Self {
        if let Some(own) = own {
            (self.token, self.token_directory) = (Some(own.token.clone()), Some(own.data.clone()));
        }
        self
    }

    pub(crate) fn token(&self) -> Option<&Secret> {
        self.token.as_ref()
    }

    /// An engine's token deletes topics, so it crosses a network unencrypted only on request.
    pub(crate) fn check_encryption(&self, address: SocketAddr, has_tls: bool) -> Result<(), EngineError> {
        match self.token.is_none() || address.ip().is_loopback() || has_tls || self.allows_plaintext {
            true => Ok(()),
            false => Err(EngineError::TlsRequired { address }),
        }
    }

    /// The response to a request without the token. It says where the token is, and how to send it if the request has
    /// none at all.
    fn unauthorized(&self, headers: &HeaderMap) -> Response {
        let has_sent_one = headers.contains_key(axum::http::header::AUTHORIZATION);
        let Some(data) = &self.token_directory else {
            let detail = match has_sent_one {
                true => {
                    "this needs the control token, in the file that the server was given with --control-token-file"
                }
                false => {
                    "this needs the control token; name the file that holds it with --control-token-file"
                }
            };
            return Failure::new(ProblemCode::Unauthorized, detail).into_response();
        };
        let cure = match has_sent_one {
            true => "",
            false => {
                "; run the command on the engine's machine as a user who can read that file, or name a copy of it \
                 with --control-token-file"
            }
        };
        let file = data.join(local_token::TOKEN_FILE);
        let detail = format!("this needs the control token in {}{cure}", file.display());
        let mut response = Failure::new(ProblemCode::Unauthorized, detail).into_response();
        local_token::name_directory(response.headers_mut(), data);
        response
    }
}

/// What is served.
#[derive(Debug)]
pub struct ControlRoutes {
    /// These need no token.
    pub probes: Router,
    pub guarded: Router,
    /// Ends the message about a method that a route does not take.
    pub note_on_methods: &'static str,
}

/// A bound control address.
#[derive(Debug)]
pub struct ControlServer {
    pub address: SocketAddr,
    listener: TcpListener,
    access: ControlAccess,
    encryption: Encryption,
}

impl ControlServer {
    /// # Errors
    /// The address cannot be bound, or is not loopback and has no token.
    pub async fn bind(
        address: SocketAddr,
        access: ControlAccess,
        tls: Option<Arc<ServerTls>>,
    ) -> Result<Self, EngineError> {
        let is_loopback = address.ip().is_loopback();
        if !is_loopback && access.token.is_none() {
            return Err(EngineError::TokenRequired { address });
        }
        let failed = |cause| EngineError::Listen { address, cause };
        let listener = TcpListener::bind(address).await.map_err(failed)?;
        let should_encrypt = !is_loopback && !access.allows_plaintext;
        if should_encrypt && tls.is_none() {
            tracing::warn!(
                %address,
                "the control API has no TLS, so its token can be read on the network; set --tls-cert and \
                 --tls-key, or --control-plaintext where the network is encrypted by other means"
            );
        }
        Ok(Self {
            address: listener.local_addr().map_err(failed)?,
            listener,
            access,
            encryption: Encryption {
                is_required: should_encrypt && tls.is_some(),
                tls,
            },
        })
    }

    /// Serves until `stop`, then lets the requests under way finish.
    pub async fn serve(self, routes: ControlRoutes, stop: CancellationToken) {
        let admission = Admission {
            access: Arc::new(self.access),
            is_loopback: self.address.ip().is_loopback(),
        };
        let note = routes.note_on_methods;
        let routes = routes
            .probes
            .merge(
                routes
                    .guarded
                    .layer(axum::middleware::from_fn_with_state(admission, admit)),
            )
            .fallback(async |uri: Uri| {
                Failure::new(ProblemCode::RouteNotFound, format!("there is no {}", uri.path()))
            })
            .method_not_allowed_fallback(move |method: Method, uri: Uri| async move {
                let detail = format!("{} does not take {method}{note}", uri.path());
                Failure::new(ProblemCode::MethodNotAllowed, detail)
            })
            .layer(DefaultBodyLimit::max(MAX_BODY_BYTES));
        serve(self.listener, routes, self.encryption, stop).await;
    }
}

#[derive(Debug, Clone)]
struct Admission {
    access: Arc<ControlAccess>,
    is_loopback: bool,
}

/// Lets a request through that carries the token, if one is configured. On loopback no page of a web site may
/// ask.
async fn admit(State(admission): State<Admission>, request: Request, next: Next) -> Response {
    let headers = request.headers();
    if admission
        .access
        .token()
        .is_some_and(|token| !web::has_token(headers, token.expose()))
    {
        return admission.access.unauthorized(headers);
    }
    match web::foreign(headers) {
        Some(why) if admission.is_loopback => Failure::forbidden(why).into_response(),
        _ => next.run(request).await,
    }
}

/// The response of a probe.
pub fn probe(status: StatusCode, health: &Health) -> Response {
    let body = Json(json!({"reason": health.reason, "message": health.message}));
    (status, body).into_response()
}

/// The response to a scrape, in the format that it accepts. `encode` may block.
pub async fn scrape(
    headers: HeaderMap,
    encode: impl FnOnce(Exposition) -> String + Send + 'static,
) -> Response {
    let format = Exposition::accepted(&headers);
    match tokio::task::spawn_blocking(move || encode(format)).await {
        Ok(text) => ([(CONTENT_TYPE, format.media_type())], text).into_response(),
        Err(error) => Failure::internal(error.to_string()).into_response(),
    }
}
