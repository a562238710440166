//! The lease that keeps two operators from driving one engine.
//!
//! A holder renews; another process takes over only when the lease has not changed for its whole duration by
//! that process's own monotonic clock, so steps of wall clocks and clocks that differ do no harm. Every write
//! names the version that it replaces. A holder that cannot renew stops before another process can take over.
//! Neither the API server nor a Kafka cluster has a fence. So each process has an identity of its own, and a
//! holder's time counts from when it sent its last renewal. The engine takes repeated and late requests
//! without harm.
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::Api;
use kube::api::{ObjectMeta, PostParams};
use tidemark_core::telemetry::clock::Clock;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::metrics::OperatorMetrics;

use crate::api_error;
use crate::backend::kafka::Leadership;

/// Durations of a lease.
#[derive(Debug, Clone, Copy)]
pub struct LeaseTimes {
    /// How long a lease lasts without renewal.
    pub lasts: Duration,
    /// How long a holder goes on without having renewed; less than `lasts`.
    pub renew_within: Duration,
    /// How often a holder renews and a standby polls.
    pub every: Duration,
}

impl Default for LeaseTimes {
    fn default() -> Self {
        Self {
            lasts: Duration::from_secs(15),
            renew_within: Duration::from_secs(10),
            every: Duration::from_secs(3),
        }
    }
}

/// What a process is in the election.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LeaseRole {
    /// The lease has not been read yet.
    #[default]
    Unknown,
    /// Another process holds the lease, or this one could not renew it.
    Standby,
    /// This process holds the lease.
    Leader,
}

/// Takes part in the election for one lease.
#[derive(Debug)]
pub struct Elector {
    pub api: Api<Lease>,
    pub name: String,
    /// The name of this process, such as that of its pod. `Self::run` makes it unique.
    pub identity: String,
    pub times: LeaseTimes,
    pub metrics: OperatorMetrics,
    /// For the times that people read; nothing is decided by it.
    pub clock: Arc<dyn Clock>,
    /// The lease as it was last read, and since when it is unchanged; `None` at first.
    pub observed: Option<(String, Instant)>,
}

impl Elector {
    /// Keeps `role` up to date. After `stop` a holder goes on renewing until `done` reports the end of all
    /// writes, and then releases the lease. `leadership` says until when the lease is held, because a process that
    /// stood still may write before `role` is up to date.
    pub(crate) async fn run(
        mut self,
        role: watch::Sender<LeaseRole>,
        leadership: Leadership,
        stop: CancellationToken,
        done: CancellationToken,
    ) {
        // A pod's name is not enough: a pod on a node that is cut off can live beside its successor.
        self.identity = format!("{}_{:016x}", self.identity, fastrand::u64(..));
        // When a holder has to stop; `None` for a standby.
        let mut deadline: Option<Instant> = None;
        while !stop.is_cancelled() || deadline.is_some() {
            let sent = Instant::now();
            let renewed_until = sent + self.times.renew_within;
            match tokio::time::timeout_at(deadline.unwrap_or(renewed_until), self.attempt()).await {
                Ok(Ok(true)) => {
                    if deadline.replace(renewed_until).is_none() {
                        tracing::info!(lease = self.name, identity = self.identity, "lease acquired");
                    }
                    leadership.hold_until(deadline);
                    self.report(&role, LeaseRole::Leader);
                }
                Ok(Ok(false)) => {
                    if deadline.take().is_some() {
                        tracing::warn!(lease = self.name, "lease lost to another process");
                    }
                    leadership.hold_until(None);
                    self.report(&role, LeaseRole::Standby);
                }
                Ok(Err(error)) => tracing::warn!(
                    lease = self.name,
                    error = api_error::describe(&error),
                    "cannot renew lease"
                ),
                Err(_) => tracing::warn!(lease = self.name, "cannot renew lease: request timed out"),
            }
            let next = Instant::now() + self.times.every;
            let wake = deadline.map_or(next, |deadline| deadline.min(next));
            let slept = done.run_until_cancelled(tokio::time::sleep_until(wake)).await;
            if deadline.take_if(|deadline| *deadline <= Instant::now()).is_some() {
                tracing::warn!(lease = self.name, "lease expired: it was not renewed in time");
                self.report(&role, LeaseRole::Standby);
            }
            if slept.is_none() {
                break;
            }
        }
        leadership.hold_until(None);
        if deadline.is_some() {
            self.release().await;
        }
    }

    fn report(&self, role: &watch::Sender<LeaseRole>, now: LeaseRole) {
        role.send_replace(now);
        self.metrics.leader.set(i64::from(now == LeaseRole::Leader));
    }

    /// Renews, acquires, or observes. Whether the lease is ours afterwards.
    async fn attempt(&mut self) -> Result<bool, kube::Error> {
        let current = self.api.get_opt(&self.name).await;
        self.metrics.request("lease", current.is_ok());
        let Some(mut lease) = current? else {
            let fresh = Lease {
                metadata: ObjectMeta {
                    name: Some(self.name.clone()),
                    ..ObjectMeta::default()
                },
                spec: Some(self.spec_as_holder(0)),
            };
            return self.written(self.api.create(&PostParams::default(), &fresh).await);
        };
        let spec = lease.spec.clone().unwrap_or_default();
        let holder = spec.holder_identity.clone().unwrap_or_default();
        let version = lease.metadata.resource_version.clone().unwrap_or_default();
        if holder != self.identity && !holder.is_empty() {
            let unchanged = self
                .observed
                .as_ref()
                .filter(|(observed, _)| *observed == version)
                .map(|(_, since)| *since);
            let since = unchanged.unwrap_or_else(Instant::now);
            self.observed = Some((version, since));
            let promised = spec
                .lease_duration_seconds
                .and_then(|seconds| u64::try_from(seconds).ok());
            let lasts = promised
                .map_or(self.times.lasts, Duration::from_secs)
                .max(self.times.lasts);
            if since.elapsed() < lasts {
                return Ok(false);
            }
        }
        let transitions = spec.lease_transitions.unwrap_or(0);
        let mut ours = self.spec_as_holder(if holder == self.identity {
            transitions
        } else {
            transitions.saturating_add(1)
        });
        if holder == self.identity {
            ours.acquire_time = spec.acquire_time;
        }
        lease.spec = Some(ours);
        lease.metadata.managed_fields = None;
        self.written(self.api.replace(&self.name, &PostParams::default(), &lease).await)
    }

    /// Another process that was quicker is no error: it holds the lease.
    fn written(&self, result: Result<Lease, kube::Error>) -> Result<bool, kube::Error> {
        self.metrics.request("lease", result.is_ok());
        match result {
            Ok(_) => Ok(true),
            Err(kube::Error::Api(status)) if status.code == 409 => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn spec_as_holder(&self, transitions: i32) -> LeaseSpec {
        #[expect(clippy::expect_used, reason = "no system clock is beyond the year 9999")]
        let now = k8s_openapi::jiff::Timestamp::from_millisecond(self.clock.wall_ms()).expect("a valid time");
        let now = MicroTime(now);
        LeaseSpec {
            holder_identity: Some(self.identity.clone()),
            lease_duration_seconds: i32::try_from(self.times.lasts.as_secs()).ok(),
            acquire_time: Some(now.clone()),
            renew_time: Some(now),
            lease_transitions: Some(transitions),
            ..LeaseSpec::default()
        }
    }

    async fn release(&self) {
        let Ok(Some(mut lease)) = self.api.get_opt(&self.name).await else {
            return;
        };
        let Some(spec) = lease
            .spec
            .as_mut()
            .filter(|spec| spec.holder_identity.as_ref() == Some(&self.identity))
        else {
            return;
        };
        spec.holder_identity = Some(String::new());
        lease.metadata.managed_fields = None;
        match self.api.replace(&self.name, &PostParams::default(), &lease).await {
            Ok(_) => tracing::info!(lease = self.name, "lease released"),
            Err(error) => {
                tracing::warn!(
                    lease = self.name,
                    error = api_error::describe(&error),
                    "cannot release lease; it expires by itself"
                )
            }
        }
    }
}

#[cfg(test)]
mod tests;
