//! Errors as `application/problem+json` (RFC 9457), each with a stable code.
use axum::Json;
use axum::extract::rejection::{JsonRejection, PathRejection, QueryRejection};
use axum::http::header::{CONTENT_TYPE, WWW_AUTHENTICATE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use tidemark_core::contract::{Health, Problem, ProblemCode};
use tidemark_core::reason::Reason;

use crate::refusal::Refusal;

/// An answer that is a problem.
#[derive(Debug)]
pub(super) struct Failure(Box<Problem>);

impl Failure {
    pub fn new(code: ProblemCode, detail: impl Into<String>) -> Self {
        Self(Box::new(Problem::new(code, detail)))
    }

    /// What the framework rejects: it knows the status better than the code does.
    fn rejected(status: StatusCode, code: ProblemCode, detail: String) -> Self {
        Self(Box::new(Problem {
            status: status.as_u16(),
            title: status.canonical_reason().unwrap_or("Error").to_owned(),
            ..Problem::new(code, detail)
        }))
    }

    pub(crate) fn forbidden(why: &str) -> Self {
        Self::new(ProblemCode::Policy, why)
    }

    /// There is no engine to ask.
    pub(crate) fn not_ready(why: &Health) -> Self {
        let code = match why.reason {
            Reason::IdentityMismatch => ProblemCode::IdentityMismatch,
            Reason::LockUnsupported => ProblemCode::LockUnsupported,
            Reason::Recovering => ProblemCode::NotReady,
            _ => ProblemCode::Storage,
        };
        let mut failure = Self::new(code, why.message.clone());
        failure.0.reason = Some(why.reason);
        failure
    }

    pub(crate) fn internal(detail: impl Into<String>) -> Self {
        Self::new(ProblemCode::Internal, detail)
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.0.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut response = (status, Json(self.0)).into_response();
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/problem+json"));
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self(Box::new(refusal.problem()))
    }
}

impl From<JsonRejection> for Failure {
    fn from(rejection: JsonRejection) -> Self {
        let code = match &rejection {
            JsonRejection::JsonDataError(_) => ProblemCode::Invalid,
            _ => ProblemCode::InvalidRequest,
        };
        Self::rejected(rejection.status(), code, rejection.body_text())
    }
}

impl From<PathRejection> for Failure {
    fn from(rejection: PathRejection) -> Self {
        Self::rejected(
            rejection.status(),
            ProblemCode::InvalidRequest,
            rejection.body_text(),
        )
    }
}

impl From<QueryRejection> for Failure {
    fn from(rejection: QueryRejection) -> Self {
        Self::rejected(
            rejection.status(),
            ProblemCode::InvalidRequest,
            rejection.body_text(),
        )
    }
}
