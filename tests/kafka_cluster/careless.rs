//! A careless team against `tidemark run --kafka` on a real broker.
//!
//! One short history in the normal run. The long run has ten longer ones, and one on three brokers in trouble.
use std::cell::{Cell, RefCell};
use std::path::Path;
use std::time::Duration;

use kafka_protocol::messages::{DeleteGroupsRequest, GroupId};
use tidemark_protocol::client::Client;

use crate::managing::Broker;
use crate::support::careless::{GROUPS, Installation, play};
use crate::support::kafka::Kafka;
use crate::support::ports::free_port;
use crate::support::process::ProcessGuard;
use crate::support::random::{Random, rounds, seed};
use crate::support::temp::TempDir;
use crate::support::tidemark::{request, tidemark};
use crate::support::wait::{TIMEOUT, until};
use crate::trim::peers::OFFSETS_TOPIC;
use crate::troubled::TroubledCluster;

const CHECK_INTERVAL_MS: u64 = 100;

struct OnCluster {
    bootstrap: String,
    /// The broker that Tidemark is told of.
    kafka: String,
    run: Option<ProcessGuard>,
    control: String,
    home: TempDir,
}

impl OnCluster {
    fn start(bootstrap: &str, kafka: &str) -> Self {
        let mut cluster = Self {
            bootstrap: bootstrap.to_owned(),
            kafka: kafka.to_owned(),
            run: None,
            control: format!("127.0.0.1:{}", free_port()),
            home: TempDir::new("careless"),
        };
        std::fs::create_dir(cluster.home.join("topics")).unwrap();
        cluster.start_again();
        cluster
    }

    /// Confirming the clock is the one way to ask for a poll.
    fn poll(&self) {
        until("a poll", TIMEOUT, || {
            request(&self.control, "POST", "/v1/retention/clock", None, None)
                .is_ok_and(|reply| reply.status == 200)
        });
    }
}

impl Installation for OnCluster {
    fn home(&self) -> &Path {
        self.home.path()
    }

    fn bootstrap(&self) -> &str {
        &self.bootstrap
    }

    fn control(&self) -> &str {
        &self.control
    }

    fn kill(&mut self) {
        self.run.take().unwrap().kill();
    }

    fn start_again(&mut self) {
        let run = tidemark(["run", "--kafka", &self.kafka, "--control", &self.control]);
        self.run = Some(run.directory(self.home()).spawn(self.home()));
        self.poll();
    }

    /// Offsets that go while Tidemark does not run cannot be told from expired ones.
    fn expire_groups(&mut self) {
        self.kill();
        let names = GROUPS.map(|group| GroupId(group.into())).to_vec();
        let deletion = async {
            let mut client = Client::connect(self.bootstrap(), "team").await.unwrap();
            client
                .call(1, &DeleteGroupsRequest::default().with_groups_names(names))
                .await
                .unwrap()
        };
        wait_for(deletion);
        self.start_again();
    }

    /// One poll for the positions and one for trim; a pass of the broker has its turn between them.
    fn delete_what_is_due(&self) {
        self.poll();
        std::thread::sleep(Duration::from_millis(CHECK_INTERVAL_MS));
        self.poll();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_deleted_on_a_doubt_and_no_loss_goes_untold() {
    let seeds = rounds(1, 10);
    let is_long = seeds.clone().count() > 1;
    let (mut trimmed, mut lost) = (0, 0);
    for seed in seeds {
        let kafka = Kafka::start(&[("log.retention.check.interval.ms", &CHECK_INTERVAL_MS.to_string())]);
        // It brings the coordinator of groups into being.
        let broker = Broker::at(kafka.bootstrap());
        broker.days("other", &[("retention.ms", -1)], 0).await;
        let cluster = OnCluster::start(kafka.bootstrap(), kafka.bootstrap());
        let ledger = play(cluster, seed, if is_long { 150 } else { 80 }, is_long).await;
        trimmed += ledger.trimmed;
        lost += ledger.lost;
    }
    // A seed that was chosen by hand may have a history without a loss.
    let is_chosen = std::env::var_os("TIDEMARK_SEED").is_some();
    assert!(
        is_chosen || trimmed > 0 && lost > 0,
        "{trimmed} records were trimmed, {lost} lost"
    );
}

fn wait_for<T>(work: impl Future<Output = T>) -> T {
    tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(work))
}

#[derive(Debug, Clone, Copy)]
enum Fault {
    Paused,
    CutOff,
    Killed,
}

/// The team takes some of its steps while the former leader of everything is in trouble.
struct InTrouble {
    tidemark: OnCluster,
    cluster: RefCell<TroubledCluster>,
    fault: Cell<Option<(Fault, i32)>>,
}

impl InTrouble {
    fn elect(&self, leader: i32, in_sync: &[i32]) {
        let cluster = self.cluster.borrow();
        for topic in ["orders", OFFSETS_TOPIC] {
            wait_for(cluster.until_in_sync(topic, in_sync));
            wait_for(cluster.elect(topic, leader));
        }
        // A new leader has to load the groups, and to learn its high watermarks.
        std::thread::sleep(Duration::from_secs(1));
    }

    fn is_complete(&self) -> bool {
        let page = request(self.control(), "GET", "/metrics", None, None)
            .unwrap()
            .body;
        let mut lines = page.lines();
        lines.any(|line| line.starts_with("tidemark_readers_complete{") && line.ends_with(" 1"))
    }
}

impl Installation for InTrouble {
    fn home(&self) -> &Path {
        self.tidemark.home()
    }

    fn bootstrap(&self) -> &str {
        self.tidemark.bootstrap()
    }

    fn control(&self) -> &str {
        self.tidemark.control()
    }

    fn kill(&mut self) {
        self.tidemark.kill();
    }

    fn start_again(&mut self) {
        self.tidemark.start_again();
    }

    fn expire_groups(&mut self) {
        self.tidemark.expire_groups();
    }

    fn before_step(&mut self, random: &mut Random) {
        if !random.one_in(4) {
            return;
        }
        let fault = random.pick(&[Fault::Paused, Fault::CutOff, Fault::Killed]);
        let (victim, other) = random.pick(&[(2, 3), (2, 3), (3, 2)]);
        println!("broker {victim}: {fault:?}");
        self.elect(victim, &[1, 2, 3]);
        self.tidemark.poll();
        let cluster = self.cluster.get_mut();
        match fault {
            Fault::Paused => cluster.pause(victim),
            Fault::CutOff => cluster.relay.cut_off(victim),
            Fault::Killed => cluster.broker(victim).kill(),
        }
        self.fault.set(Some((fault, victim)));
        self.elect(1, &[1, other]);
    }

    fn delete_what_is_due(&self) {
        if let Some((fault, victim)) = self.fault.take() {
            for _ in 0..2 {
                let _any = request(self.control(), "POST", "/v1/retention/clock", None, None);
            }
            let mut cluster = self.cluster.borrow_mut();
            match fault {
                Fault::Paused => cluster.resume(victim),
                Fault::CutOff => cluster.relay.release(),
                Fault::Killed => cluster.broker(victim).start_again(),
            }
        }
        self.elect(1, &[1, 2, 3]);
        until("a complete poll", TIMEOUT, || {
            self.tidemark.poll();
            self.is_complete()
        });
        self.tidemark.delete_what_is_due();
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes"]
async fn the_same_holds_while_brokers_are_paused_cut_off_and_killed() {
    let cluster =
        TroubledCluster::start(&[("log.retention.check.interval.ms", &CHECK_INTERVAL_MS.to_string())]).await;
    let installation = InTrouble {
        tidemark: OnCluster::start(
            cluster.address(1),
            &[cluster.address(2), cluster.address(1)].join(","),
        ),
        cluster: RefCell::new(cluster),
        fault: Cell::new(None),
    };
    let ledger = play(installation, seed(1), 60, false).await;
    println!("{} records were trimmed, {} lost", ledger.trimmed, ledger.lost);
}
