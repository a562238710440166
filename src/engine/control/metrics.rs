//! `/metrics`, and what it reports before there is an engine: whether storage serves, and how far a recovery
//! is.
use std::fmt;
use std::sync::Weak;

use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::Response;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::MetricType;
use tidemark_core::reason::Reason;

use super::{Control, ControlState, server};

pub(super) async fn scrape(State(control): State<Control>, headers: HeaderMap) -> Response {
    server::scrape(headers, move |format| control.metrics().encode(format)).await
}

/// Figures of an engine that may not have started yet, or cannot.
#[derive(Debug)]
pub(super) struct Early(pub Weak<ControlState>);

impl Collector for Early {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(shared) = self.0.upgrade() else {
            return Ok(());
        };
        let reason = match shared.backend.get().and_then(Weak::upgrade) {
            Some(backend) => backend.observer.worst_health(),
            None => shared.waiting().reason,
        };
        let help = "1 if storage is healthy, else 0, with the reason";
        encoder
            .encode_descriptor("tidemark_storage_healthy", help, None, MetricType::Gauge)?
            .encode_family(&[("reason", reason.as_str())])?
            .encode_gauge(&i64::from(reason == Reason::Healthy))?;
        let recovery = shared.recovery.figures();
        for (name, help, value) in [
            (
                "tidemark_recovery_segments",
                "Segments to check after an unclean stop",
                recovery.segments,
            ),
            (
                "tidemark_recovery_checked_segments",
                "Segments checked after an unclean stop",
                recovery.segments_read,
            ),
            (
                "tidemark_recovery_bytes",
                "Bytes to check after an unclean stop",
                recovery.bytes,
            ),
            (
                "tidemark_recovery_checked_bytes",
                "Bytes checked after an unclean stop",
                recovery.bytes_read,
            ),
        ] {
            encoder
                .encode_descriptor(name, help, None, MetricType::Gauge)?
                .encode_gauge(&value)?;
        }
        Ok(())
    }
}
