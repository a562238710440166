//! One generated certificate for all replicas, in a Secret that the installation brings empty.
//!
//! Any replica fills an empty Secret, so that a rollout does not wait for a leader of the old version. Only the
//! leader rotates and registers. API servers trust a new authority for an interval before any replica shows its
//! certificate, and the old one until the next rotation, so replicas need not switch together.
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, PostParams};
use serde::{Deserialize, Serialize};
use tidemark_core::telemetry::clock::{Clock, millis};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::certificate::{PemCertificate, ShownCertificate};
use super::registration::{EVERY, WebhookRegistration};
use crate::api_error;
use crate::probes::ReadinessHold;

/// The key of the Secret.
const KEY: &str = "certificates.json";
/// The backoff after the Secret could not be read or written.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// The Secret through which replicas share their certificate.
#[derive(Debug)]
pub struct CertificateSecret {
    pub namespace: String,
    pub name: String,
    /// Released once there is a certificate to show.
    pub unready: ReadinessHold,
}

/// What the Secret holds.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct StoredCertificates {
    current: PemCertificate,
    next: Option<PemCertificate>,
    former_authority: String,
}

impl StoredCertificates {
    fn authorities(&self) -> String {
        let next = self.next.as_ref().map_or("", |next| &next.authority);
        format!("{}{}{next}", self.former_authority, self.current.authority)
    }
}

/// Keeps the certificate of this replica equal to that in the Secret.
pub(super) struct SharedCertificate {
    pub api: Api<Secret>,
    pub name: String,
    pub host: String,
    pub rotated_every: Duration,
    pub clock: Arc<dyn Clock>,
    pub shown: ShownCertificate,
    pub registration: WebhookRegistration,
}

impl SharedCertificate {
    pub async fn keep(
        self,
        unready: ReadinessHold,
        mut leading: watch::Receiver<bool>,
        stop: CancellationToken,
    ) {
        let mut unready = Some(unready);
        // The authorities that API servers have had since the step before.
        let mut registered = None;
        while !stop.is_cancelled() {
            let leads = *leading.borrow_and_update();
            let mut wait = EVERY.min(self.rotated_every / 4);
            match self.synchronize(leads, registered.take().as_deref()).await {
                Ok(authorities) => {
                    drop(unready.take());
                    if leads && self.registration.write(Some(&authorities)).await {
                        registered = Some(authorities);
                    }
                }
                Err(error) => {
                    let secret = &self.name;
                    tracing::warn!(
                        secret,
                        error,
                        "cannot share the certificate of the admission webhook"
                    );
                    wait = wait.min(RETRY_INTERVAL);
                }
            }
            tokio::select! {
                () = stop.cancelled() => {}
                () = tokio::time::sleep(wait) => {}
                Ok(()) = leading.changed() => {}
            }
        }
    }

    /// Shows the certificate of the Secret, after renewing it where that is due; returns the authorities.
    async fn synchronize(&self, leads: bool, registered: Option<&str>) -> Result<String, String> {
        let metrics = &self.registration.metrics;
        let secret = self.api.get_opt(&self.name).await;
        metrics.request("secret", secret.is_ok());
        let mut secret = secret
            .map_err(|error| api_error::describe(&error))?
            .ok_or("it does not exist; create it empty, and allow the operator to get and update it")?;
        let text = secret.data.as_ref().and_then(|data| data.get(KEY));
        let before: Option<StoredCertificates> = text.and_then(|text| serde_json::from_slice(&text.0).ok());
        let after = self.renewed(before.clone(), leads, registered)?;
        if before.as_ref() != Some(&after) {
            let text = serde_json::to_vec(&after).map_err(|error| error.to_string())?;
            secret
                .data
                .get_or_insert_default()
                .insert(KEY.to_owned(), ByteString(text));
            // It names the version that was read: of two replicas one wins, and the other reads again.
            let written = self
                .api
                .replace(&self.name, &PostParams::default(), &secret)
                .await;
            metrics.request("secret", written.is_ok());
            written.map_err(|error| api_error::describe(&error))?;
            tracing::info!(secret = self.name, "certificate of the admission webhook stored");
        }
        self.shown
            .show(&after.current.issued().map_err(|error| error.to_string())?);
        Ok(after.authorities())
    }

    /// What the Secret is to hold.
    fn renewed(
        &self,
        stored: Option<StoredCertificates>,
        leads: bool,
        registered: Option<&str>,
    ) -> Result<StoredCertificates, String> {
        let lasts = self.rotated_every.saturating_add(self.rotated_every / 2);
        let issue =
            || PemCertificate::new(&self.host, lasts, &*self.clock).map_err(|error| error.to_string());
        let age_ms =
            |certificate: &PemCertificate| self.clock.wall_ms().saturating_sub(certificate.issued_ms);
        // Certificates are valid for whole days, and at least one more than they last.
        let is_usable = |current: &PemCertificate| {
            let valid_ms = millis(lasts.saturating_add(Duration::from_secs(86_400)));
            current.host == self.host && age_ms(current) < valid_ms && current.issued().is_ok()
        };
        let Some(mut stored) = stored.filter(|stored| is_usable(&stored.current)) else {
            return Ok(StoredCertificates {
                current: issue()?,
                next: None,
                former_authority: String::new(),
            });
        };
        let is_trusted =
            |next: &mut PemCertificate| registered.is_some_and(|all| all.contains(&next.authority));
        if let Some(next) = stored.next.take_if(|next| leads && is_trusted(next)) {
            stored.former_authority = std::mem::replace(&mut stored.current, next).authority;
        } else if leads && stored.next.is_none() && age_ms(&stored.current) >= millis(self.rotated_every) {
            stored.next = Some(issue()?);
        }
        Ok(stored)
    }
}
