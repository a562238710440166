use axum::Router;
use axum::body::Bytes;
use axum::http::{Method, StatusCode};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tidemark_core::telemetry::clock::SystemClock;

use super::*;

/// An API server with one lease. Time is that of the paused runtime.
#[derive(Default)]
struct Server {
    lease: Option<Value>,
    version: u64,
    written_at: Option<Instant>,
    /// How long a response takes, after the request has had its effect.
    delay: Duration,
    is_unreachable: bool,
}

impl Server {
    fn handle(&mut self, method: &Method, body: &[u8]) -> (StatusCode, Value) {
        let failure = |code: StatusCode, reason: &str| {
            let status = json!({"status": "Failure", "reason": reason, "code": code.as_u16()});
            (code, status)
        };
        if self.is_unreachable {
            return failure(StatusCode::INTERNAL_SERVER_ERROR, "InternalError");
        }
        if method != Method::GET {
            let mut lease: Value = serde_json::from_slice(body).unwrap();
            let version = |lease: &Value| lease["metadata"].get("resourceVersion").cloned();
            if version(&lease) != self.lease.as_ref().and_then(version) {
                return failure(StatusCode::CONFLICT, "Conflict");
            }
            self.version += 1;
            lease["metadata"]["resourceVersion"] = json!(self.version.to_string());
            self.lease = Some(lease);
            self.written_at = Some(Instant::now());
        }
        match &self.lease {
            Some(lease) => (StatusCode::OK, lease.clone()),
            None => failure(StatusCode::NOT_FOUND, "NotFound"),
        }
    }
}

struct Process {
    role: watch::Receiver<LeaseRole>,
    stop: CancellationToken,
    done: CancellationToken,
}

impl Process {
    fn start(server: &Arc<Mutex<Server>>) -> Self {
        let server = Arc::clone(server);
        let router = Router::new().fallback(move |method: Method, body: Bytes| async move {
            let (code, response) = server.lock().handle(&method, &body);
            let delay = server.lock().delay;
            tokio::time::sleep(delay).await;
            (code, axum::Json(response))
        });
        let elector = Elector {
            api: Api::default_namespaced(kube::Client::new(router, "tidemark")),
            name: "tidemark".to_owned(),
            identity: "tidemark-0".to_owned(),
            times: LeaseTimes::default(),
            metrics: OperatorMetrics::new(),
            clock: Arc::new(SystemClock::new()),
            observed: None,
        };
        let (sender, role) = watch::channel(LeaseRole::Unknown);
        let (stop, done) = (CancellationToken::new(), CancellationToken::new());
        tokio::spawn(elector.run(sender, Leadership::default(), stop.clone(), done.clone()));
        Self { role, stop, done }
    }

    async fn becomes(&mut self, wanted: LeaseRole) {
        let waiting = self.role.wait_for(|role| *role == wanted);
        let found = tokio::time::timeout(Duration::from_secs(120), waiting).await;
        assert!(matches!(found, Ok(Ok(_))), "never {wanted:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn of_two_processes_with_one_name_one_leads() {
    let server = Arc::default();
    let mut first = Process::start(&server);
    first.becomes(LeaseRole::Leader).await;
    let second = Process::start(&server);
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(*first.role.borrow(), LeaseRole::Leader);
    assert_eq!(*second.role.borrow(), LeaseRole::Standby);
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_cannot_renew_stops_within_its_lease() {
    for (delay_before, delay_after) in [(0, 0), (0, 3_600), (0, 4), (1, 9), (1, 3_600)] {
        let server: Arc<Mutex<Server>> = Arc::default();
        server.lock().delay = Duration::from_secs(delay_before);
        let mut leader = Process::start(&server);
        leader.becomes(LeaseRole::Leader).await;
        server.lock().is_unreachable = true;
        server.lock().delay = Duration::from_secs(delay_after);
        leader.becomes(LeaseRole::Standby).await;
        let led_on = server.lock().written_at.unwrap().elapsed();
        assert!(led_on <= LeaseTimes::default().renew_within, "{led_on:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_is_stopping_keeps_the_lease_until_its_work_has_ended() {
    let server = Arc::default();
    let mut first = Process::start(&server);
    first.becomes(LeaseRole::Leader).await;
    let mut second = Process::start(&server);
    first.stop.cancel();
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(*second.role.borrow(), LeaseRole::Standby);
    first.done.cancel();
    second.becomes(LeaseRole::Leader).await;
}
