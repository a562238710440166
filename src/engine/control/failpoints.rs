//! The routes by which a test makes the engine fail at a failpoint, or block there as on a disk that does not
//! answer.
use axum::Router;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::routing::{post, put};
use tidemark_core::failpoints;

pub(super) fn routes<S: Clone + Send + Sync + 'static>() -> Router<S> {
    if !failpoints::are_routes_enabled() {
        return Router::new();
    }
    Router::new()
        .route("/v1/failpoints/{point}/{hits}", post(arm).put(fail_at))
        .route("/v1/failpoints/{point}", put(hold).delete(release))
}

/// `POST /v1/failpoints/{point}/{hits}`: the process aborts when it comes to `point` for the `hits`-th time
/// from now.
async fn arm(Path((point, hits)): Path<(String, u32)>) -> StatusCode {
    if failpoints::arm(point, hits) {
        StatusCode::NO_CONTENT
    } else {
        StatusCode::BAD_REQUEST
    }
}

/// `PUT /v1/failpoints/{point}/{hits}`: a thread that reaches `point` fails there, for the next `hits` times.
async fn fail_at(Path((point, hits)): Path<(String, u32)>) -> StatusCode {
    match fail::cfg(point, &format!("{hits}*panic->off")) {
        Ok(()) => StatusCode::NO_CONTENT,
        Err(_) => StatusCode::BAD_REQUEST,
    }
}

/// `PUT /v1/failpoints/{point}`: a thread that reaches `point` blocks there until it is released.
async fn hold(Path(point): Path<String>) -> StatusCode {
    match fail::cfg(point, "pause") {
        Ok(()) => StatusCode::NO_CONTENT,
        Err(_) => StatusCode::BAD_REQUEST,
    }
}

/// `DELETE /v1/failpoints/{point}`: releases the threads that are blocked at `point`.
async fn release(Path(point): Path<String>) -> StatusCode {
    fail::remove(point);
    StatusCode::NO_CONTENT
}
