//! Many Topics: what one costs the API server until it is ready, and that a settled operator costs it
//! nothing.
use std::ops::Range;
use std::time::{Duration, Instant};

use super::proxy::Proxy;
use super::running::{NAMESPACE, Operator, install, kubectl, manifest, ready};
use super::stub::Stub;
use crate::kube::KubeApi;
use crate::wait::until;

/// Topics on a page of a list, as the operator asks for them.
const PAGE: usize = 500;

/// For anything that happens to all of them.
pub const FLEET_TIMEOUT: Duration = Duration::from_secs(1_200);

/// Ended in this order.
pub struct Fleet {
    operator: Operator,
    proxy: Proxy,
    stub: Stub,
    kube: KubeApi,
    topics: usize,
}

/// What was observed.
#[derive(Debug)]
pub struct Figures {
    pub topics: usize,
    /// Requests to the API server for each Topic from apply to Ready, lists and the lease aside.
    pub requests_per_topic: f64,
    /// That of the operator when all are settled.
    pub memory: Memory,
    /// Time on a processor while settled, in so much time.
    pub settled_cpu: (Duration, Duration),
    /// Pages of the list that the next process starts with.
    pub pages: usize,
}

impl std::fmt::Display for Figures {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            formatter,
            "{} Topics: {:.2} requests each, {}, {} ms CPU in {} s when settled, {} pages",
            self.topics,
            self.requests_per_topic,
            self.memory,
            self.settled_cpu.0.as_millis(),
            self.settled_cpu.1.as_secs(),
            self.pages
        )
    }
}

/// The resident memory of a process, MiB.
#[derive(Debug)]
pub struct Memory {
    now: u64,
    /// Without the pages of the binary, which the kernel can drop.
    anonymous: u64,
    peak: u64,
}

impl Memory {
    pub fn measure(operator: &Operator) -> Self {
        let status = std::fs::read_to_string(format!("/proc/{}/status", operator.pid())).expect("it runs");
        let [now, anonymous, peak] = ["VmRSS:", "RssAnon:", "VmHWM:"].map(|field| {
            let line = status.lines().find_map(|line| line.strip_prefix(field));
            let kib = line.and_then(|line| line.trim().strip_suffix(" kB"));
            kib.expect("a field").parse::<u64>().expect("a number") >> 10
        });
        Self { now, anonymous, peak }
    }
}

impl std::fmt::Display for Memory {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { now, anonymous, peak } = self;
        write!(
            formatter,
            "{now} MiB resident ({anonymous} anonymous, {peak} at most)"
        )
    }
}

/// Creates the Topics of these numbers with one command.
#[track_caller]
pub fn create(kube: &KubeApi, numbers: Range<usize>) {
    create_with(kube, numbers, "partitions: 3");
}

/// The same with these fields beside `config`.
#[track_caller]
pub fn create_with(kube: &KubeApi, numbers: Range<usize>, fields: &str) {
    let manifests = manifests(numbers, fields, "7d");
    kube.kubectl(["create", "-f", "-"]).run_with(manifests.as_bytes());
}

/// Lowers `retention.ms` of the Topics that [`create_with`] has made to 5d, with one command.
#[track_caller]
pub fn lower(kube: &KubeApi, numbers: Range<usize>, fields: &str) {
    let apply = kube.kubectl(["apply", "--server-side", "--force-conflicts", "-f", "-"]);
    apply.run_with(manifests(numbers, fields, "5d").as_bytes());
}

fn manifests(numbers: Range<usize>, fields: &str, retention: &str) -> String {
    let spec = &format!("{{{fields}, config: {{retention.ms: {retention}, retention.bytes: 1Gi}}}}");
    let documents: Vec<String> = numbers
        .map(|number| manifest(&format!("topic-{number}"), spec))
        .collect();
    documents.join("---\n")
}

impl Fleet {
    pub fn start() -> Self {
        let kube = KubeApi::start();
        install(&kube);
        let stub = Stub::start();
        let rights = kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
        let mut proxy = Proxy::start(&kube, &rights);
        let kubeconfig = proxy.kubeconfig(&kube);
        let operator = Operator::start_with(&kube, &stub.control(), kubeconfig, "fleet", &["--resync", "1h"]);
        Self {
            operator,
            proxy,
            stub,
            kube,
            topics: 0,
        }
    }

    /// The Topics of a new fleet, from apply to settled, and the operator restarted over them.
    #[track_caller]
    pub fn grow_to(&mut self, topics: usize, watch_for: Duration) -> Figures {
        let before = self.proxy.requests();
        create(&self.kube, 0..topics);
        self.topics = topics;
        self.all_ready();
        let requests = self.proxy.requests() - before;
        self.silent_when_reconciled();
        let (cpu, settled) = (self.cpu(), Instant::now());
        std::thread::sleep(watch_for);
        let settled_cpu = (self.cpu().saturating_sub(cpu), settled.elapsed());
        let memory = self.memory();

        // The next process finds them all, in pages, and has nothing to write.
        let (writes, lists) = (self.proxy.writes().len(), self.proxy.lists());
        self.operator.stop();
        self.operator.start_again();
        self.all_ready();
        let pages = self.proxy.lists() - lists;
        assert_eq!(pages, topics.div_ceil(PAGE), "pages of {PAGE}");
        assert_eq!(
            self.proxy.writes().len(),
            writes,
            "a new process writes nothing for what is settled"
        );
        #[expect(clippy::cast_precision_loss, reason = "counts of thousands")]
        let requests_per_topic = requests as f64 / topics as f64;
        Figures {
            topics,
            requests_per_topic,
            memory,
            settled_cpu,
            pages,
        }
    }

    /// One reconciliation for one wake-up: neither what a reconciliation writes nor anything else wakes a
    /// Topic, and none of them changes.
    #[track_caller]
    pub fn wakes_only_when_notified(&self) {
        let versions = || {
            let each = "jsonpath={range .items[*]}{.metadata.name}={.metadata.resourceVersion} {end}";
            kubectl(&self.kube, ["get", "topics", "-o", each]).run()
        };
        let before = versions();
        until("the operator to listen", FLEET_TIMEOUT, || {
            self.stub.has_listener()
        });
        // The reconciliations of the start may still be running in a first attempt.
        let is_exact = |_| {
            #[expect(clippy::cast_precision_loss, reason = "counts of thousands")]
            let wanted = self.operator.rounds() + self.topics as f64 + 1.0;
            self.silent_when_reconciled();
            self.stub.emit("TopicChanged", "topic-0");
            until("the last round", FLEET_TIMEOUT, || {
                self.operator.rounds() >= wanted
            });
            std::thread::sleep(Duration::from_millis(500));
            (self.operator.rounds() - wanted).abs() < f64::EPSILON
        };
        assert!((0..5).any(is_exact), "reconciled without an event");
        assert_eq!(versions(), before);
    }

    /// Another reader becomes the slowest of every topic, and one topic fails. That one is written, and of the others
    /// one a second.
    #[track_caller]
    pub fn writes_a_condition_and_not_every_figure(&self) {
        let (rounds, writes, began) = (self.operator.rounds(), self.proxy.writes().len(), Instant::now());
        for (name, topic) in &mut self.stub.engine().topics {
            topic["readers"]["slowest"] = serde_json::json!({"kind": "Group", "name": "audit", "lag": 1});
            if name == "topic-0" {
                topic["health"] = serde_json::json!({"reason": "DiskFull", "message": "full"});
            }
        }
        self.stub.emit("TopicChanged", "");
        assert_eq!(
            ready(&self.kube, "topic-0", "False/DiskFull")["status"]["readers"]["slowest"],
            "audit"
        );
        #[expect(clippy::cast_precision_loss, reason = "counts of thousands")]
        until("a round for each", FLEET_TIMEOUT, || {
            self.operator.rounds() >= rounds + self.topics as f64
        });
        let mut written = self.proxy.writes().split_off(writes);
        written.retain(|write| write.contains("/status") && !write.contains("/topic-0/"));
        assert!(
            written.len() as u64 <= 1 + began.elapsed().as_secs(),
            "{written:?}"
        );
    }

    /// The writes in a minute in which two groups take turns at being the slowest of every topic.
    pub fn writes_while_groups_take_turns(&self) -> usize {
        let writes = self.proxy.writes().len();
        for group in ["audit", "billing"].repeat(3) {
            for topic in self.stub.engine().topics.values_mut() {
                topic["readers"]["slowest"] = serde_json::json!({"kind": "Group", "name": group, "lag": 1});
            }
            self.stub.emit("TopicChanged", "");
            std::thread::sleep(Duration::from_secs(10));
        }
        self.proxy.writes().len() - writes
    }

    /// That of the operator.
    pub fn memory(&self) -> Memory {
        Memory::measure(&self.operator)
    }

    /// The time from an engine's hanging to the moment when every Topic reports it. Afterwards it answers
    /// again.
    #[track_caller]
    pub fn hang_is_reported_after(&self) -> Duration {
        let hanging = self.stub.engine();
        let since = Instant::now();
        let reported = "tidemark_operator_topics{ready=\"Unknown\",reason=\"EngineUnreachable\"}";
        #[expect(clippy::cast_precision_loss, reason = "counts of thousands")]
        until("every Topic to report it", FLEET_TIMEOUT, || {
            self.operator.metric(reported) >= self.topics as f64
        });
        let took = since.elapsed();
        drop(hanging);
        self.all_ready();
        took
    }

    #[track_caller]
    fn all_ready(&self) {
        let ready = "tidemark_operator_topics{ready=\"True\",reason=\"Applied\"}";
        #[expect(clippy::cast_precision_loss, reason = "counts of thousands")]
        until("all Topics to be ready", FLEET_TIMEOUT, || {
            self.operator.metric(ready) >= self.topics as f64
                && self.operator.metric("tidemark_operator_reconciles_running") < 1.0
        });
    }

    /// Every Topic is reconciled once more, and nothing is asked of the API server.
    #[track_caller]
    fn silent_when_reconciled(&self) {
        let (rounds, requests) = (self.operator.rounds(), self.proxy.requests());
        self.stub.emit("TopicChanged", "");
        #[expect(clippy::cast_precision_loss, reason = "counts of thousands")]
        until("a round for each", FLEET_TIMEOUT, || {
            self.operator.rounds() >= rounds + self.topics as f64
        });
        assert_eq!(self.proxy.requests(), requests, "a settled operator asks nothing");
    }

    fn cpu(&self) -> Duration {
        processor_time(self.operator.pid())
    }
}

/// The processor time that a process has used.
pub fn processor_time(pid: u32) -> Duration {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).expect("it runs");
    // Behind the name, which may hold anything: utime and stime are the 14th and 15th fields of all.
    let fields: Vec<&str> = stat
        .rsplit(')')
        .next()
        .unwrap_or_default()
        .split_whitespace()
        .collect();
    let ticks: u64 = [11, 12]
        .iter()
        .map(|at| fields[*at].parse::<u64>().expect("ticks"))
        .sum();
    // Linux tells these in hundredths of a second, whatever its own tick is.
    Duration::from_millis(ticks * 10)
}
