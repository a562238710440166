//! Who may ask.
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use tidemark_net::web;

use super::Control;
use super::problem::Failure;

/// Lets a request through that carries the token, if one is configured. On loopback no page of a web site may
/// ask.
pub(super) async fn require_token(State(control): State<Control>, request: Request, next: Next) -> Response {
    let headers = request.headers();
    let foreign = web::foreign(headers).filter(|_| control.shared.is_loopback);
    let refused = match &control.shared.token {
        Some(token) if !web::has_token(headers, token.expose()) => Some(Failure::unauthorized()),
        _ => foreign.map(Failure::forbidden),
    };
    match refused {
        Some(failure) => failure.into_response(),
        None => next.run(request).await,
    }
}
