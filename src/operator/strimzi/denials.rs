//! The record of a denied deletion, on its KafkaTopic. GitOps tools try such a deletion again, so the guard has to
//! outlast it. Any replica may deny one, and the leader reads the record, also after a restart.
use futures::StreamExt as _;
use k8s_openapi::jiff::Timestamp;
use kube::api::{DynamicObject, Patch};
use kube::{Client, ResourceExt as _};
use serde_json::json;
use tidemark_core::reason::Reason;
use tidemark_resource::patch_params;

use super::api;
use crate::api_error;
use crate::status::time;

/// When a deletion was last denied, in RFC 3339. `NoReadersKnown` follows once one was denied for that reason.
const DENIED_ANNOTATION: &str = "tidemark.dev/deletion-denied";
/// How often the record is renewed at most, ms. Each write wakes Strimzi and GitOps tools.
const RENEW_INTERVAL_MS: i64 = 3_600_000;
/// After how long without another attempt a deletion counts as given up, ms.
const GIVEN_UP_AFTER_MS: i64 = 24 * 3_600_000;
const MAX_CONCURRENT_WRITES: usize = 8;

fn is_denied_since(object: &DynamicObject, since_ms: i64) -> bool {
    let recorded = object.annotations().get(DENIED_ANNOTATION);
    let at = recorded.and_then(|text| text.split(' ').next()?.parse::<Timestamp>().ok());
    at.is_some_and(|at| at.as_millisecond() >= since_ms)
}

/// Whether its deletion was still being tried at this time, or has been since.
pub(crate) fn is_attempted(object: &DynamicObject, at_ms: i64) -> bool {
    is_denied_since(object, at_ms - GIVEN_UP_AFTER_MS)
}

/// Whether a deletion was denied for want of a reader. A group that has appeared since may not be a lasting reader.
pub(crate) fn awaits_reader(object: &DynamicObject) -> bool {
    let recorded = object.annotations().get(DENIED_ANNOTATION);
    recorded.is_some_and(|text| text.ends_with(Reason::NoReadersKnown.as_str()))
}

/// What to record of a denial, unless the record says it already.
fn renewed(object: &DynamicObject, lacks_reader: bool, now_ms: i64) -> Option<String> {
    let is_due =
        !is_denied_since(object, now_ms - RENEW_INTERVAL_MS) || (lacks_reader && !awaits_reader(object));
    is_due.then(|| match lacks_reader || awaits_reader(object) {
        true => format!("{} {}", time(now_ms), Reason::NoReadersKnown),
        false => time(now_ms),
    })
}

/// Records that the deletion of these was denied, and the name of the one that has no reader. The answer to the API
/// server does not wait for that.
pub(crate) fn record(client: &Client, objects: &[DynamicObject], without_reader: Option<&str>, now_ms: i64) {
    let due = objects.iter().filter_map(|object| {
        let lacks_reader = without_reader == Some(&object.name_any());
        Some((object, renewed(object, lacks_reader, now_ms)?))
    });
    let writes = due.map(|(object, text)| {
        let (api, name) = (api::api_of(client, object), object.name_any());
        let metadata = json!({"uid": object.uid(), "annotations": {DENIED_ANNOTATION: text}});
        async move {
            let parameters = patch_params();
            let patch = Patch::Merge(json!({"metadata": metadata}));
            if let Err(error) = api.patch(&name, &parameters, &patch).await {
                tracing::warn!(
                    name,
                    error = api_error::describe(&error),
                    "cannot record the denied deletion of a KafkaTopic"
                );
            }
        }
    });
    let writes = futures::stream::iter(Vec::from_iter(writes));
    tokio::spawn(writes.buffer_unordered(MAX_CONCURRENT_WRITES).count());
}

#[cfg(test)]
mod tests {
    use super::*;

    fn denied(text: &str) -> DynamicObject {
        serde_json::from_value(json!({"metadata": {"annotations": {DENIED_ANNOTATION: text}}})).unwrap()
    }

    #[test]
    fn the_want_of_a_reader_is_recorded_at_once_and_stays() {
        let recent = denied(&time(5_000));
        assert_eq!(renewed(&recent, false, 6_000), None);
        let waiting = denied(&renewed(&recent, true, 6_000).unwrap());
        assert!(awaits_reader(&waiting) && is_attempted(&waiting, 6_000));
        assert!(awaits_reader(&denied(
            &renewed(&waiting, false, GIVEN_UP_AFTER_MS).unwrap()
        )));
    }

    #[test]
    fn a_deletion_is_given_up_a_day_after_its_last_denial() {
        assert!(is_attempted(&denied(&time(5_000)), 0));
        assert!(is_attempted(&denied(&time(5_000)), 5_000 + GIVEN_UP_AFTER_MS));
        assert!(!is_attempted(&denied(&time(5_000)), 5_001 + GIVEN_UP_AFTER_MS));
        assert!(!is_attempted(&denied("yesterday"), 0));
    }
}
