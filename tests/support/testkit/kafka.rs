//! A real Apache Kafka: one broker in KRaft mode on 127.0.0.1, or several, and its command-line tools by
//! class.
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::TcpStream;
use std::path::{Path, PathBuf};

use super::kafka_storage::format_once;
use super::peers;
use super::ports::free_port;
use super::process::{ProcessGuard, Start};
use super::relay::Relay;
use super::temp::TempDir;
use super::wait::{TIMEOUT, start_peer};

/// The cluster id of every broker that the tests format, as Kafka prints it (22 characters of URL-safe
/// base64).
pub const CLUSTER_ID: &str = "dGlkZW1hcmstdGVzdHMtMQ";
/// The node id of every broker that the tests format, of the first in a cluster.
pub const NODE_ID: i32 = 1;
/// What a broker logs when it serves.
const STARTED: &str = "Kafka Server started";
/// With ZooKeeper it reports its start earlier, and knows of no broker until it has heard from the controller.
const STARTED_WITH_ZOOKEEPER: &str = "Recorded new controller";
/// The settings that decide what formatting writes, and where.
const FORMATTING_KEYS: [&str; 8] = [
    "controller.quorum.voters",
    "inter.broker.protocol.version",
    "log.dirs",
    "metadata.log.dir",
    "node.id",
    "process.roles",
    "unstable.api.versions.enable",
    "unstable.feature.versions.enable",
];

/// Which Apache Kafka a broker is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Release {
    /// The one that the tools are of.
    Newest,
    /// 3.9, the oldest that has every request in the version that the client prefers.
    Oldest,
    /// 3.9 with remote storage in a folder, for topics with `remote.storage.enable=true`.
    Tiered,
    /// 3.6.
    V3_6,
    /// 2.8, the oldest whose clusters are supported, with ZooKeeper as it is run. Its cluster id is random.
    V2_8,
}

impl Release {
    /// The peers that have its jars.
    fn peers(self) -> &'static [&'static str] {
        match self {
            Self::Newest => &["kafka"],
            Self::Oldest => &["kafka-3.9"],
            Self::Tiered => &["kafka-3.9", "kafka-tiered"],
            Self::V3_6 => &["kafka-3.6"],
            Self::V2_8 => &["kafka-2.8"],
        }
    }
}

/// The place of a broker in its cluster. Each is a controller too.
#[derive(Debug)]
struct Place {
    id: i32,
    client: u16,
    controller: u16,
    /// All controllers, as `controller.quorum.voters` has them.
    voters: String,
}

impl Place {
    /// Places for `count` brokers of one cluster.
    fn in_cluster_of(count: i32) -> Vec<Self> {
        let ports: Vec<_> = (NODE_ID..NODE_ID + count)
            .map(|id| (id, free_port(), free_port()))
            .collect();
        let voters: Vec<_> = ports
            .iter()
            .map(|(id, _, controller)| format!("{id}@127.0.0.1:{controller}"))
            .collect();
        let voters = voters.join(",");
        let place = |(id, client, controller)| Self {
            id,
            client,
            controller,
            voters: voters.clone(),
        };
        ports.into_iter().map(place).collect()
    }
}

/// A broker. Killed when dropped; its folders go away with the temporary folder it was given, if it was given
/// none then with it.
#[derive(Debug)]
pub struct Kafka {
    process: Option<ProcessGuard>,
    bootstrap: String,
    properties: PathBuf,
    logs: PathBuf,
    /// Ended without notifying its controller.
    killed: bool,
    /// It is its own controller.
    alone: bool,
    release: Release,
    zookeeper: Option<ProcessGuard>,
    /// A folder with further classes for the broker.
    plugins: Option<PathBuf>,
    state: TempDir,
}

impl Kafka {
    /// A broker on fresh folders. `properties` are added to, or replace, the ones of `Kafka::properties`; a
    /// value that begins with a comma is put behind the one that is there.
    #[track_caller]
    pub fn start(properties: &[(&str, &str)]) -> Self {
        Self::start_release(Release::Newest, properties)
    }

    /// A broker whose log directory is `logs` (`log.dirs`; made and formatted when it holds no
    /// `meta.properties`). The cluster's metadata lies elsewhere and is fresh: a topic in `logs` that was not
    /// made through this broker is unknown to it.
    #[track_caller]
    pub fn start_on(logs: Option<&Path>, properties: &[(&str, &str)]) -> Self {
        let mut kafka = Self::prepare(logs, properties);
        kafka.start_again();
        kafka
    }

    /// One broker of another release.
    #[track_caller]
    pub fn start_release(release: Release, properties: &[(&str, &str)]) -> Self {
        start_peer("Kafka", || {
            let place = Place::in_cluster_of(1).remove(0);
            let mut kafka = Self::prepare_at(&place, release, None, properties);
            let started = kafka.launch();
            kafka.until_started(started)?;
            Ok(kafka)
        })
    }

    /// Brokers of one cluster, with node ids from [`NODE_ID`] on. The properties of each are those of all and
    /// its own.
    #[track_caller]
    pub fn start_cluster<const BROKERS: usize>(
        of_all: &[(&str, &str)],
        own: [&[(&str, &str)]; BROKERS],
    ) -> [Self; BROKERS] {
        start_peer("a cluster of Kafka", || {
            let mut places = Place::in_cluster_of(i32::try_from(BROKERS).expect("a few")).into_iter();
            Self::launch_all(own.map(|own| {
                let place = places.next().expect("one a broker");
                Self::prepare_at(&place, Release::Newest, None, &[of_all, own].concat())
            }))
        })
    }

    /// Three brokers, of which the first is the one controller. They reach it through the relay.
    #[track_caller]
    pub fn start_behind_relay(of_all: &[(&str, &str)]) -> (Relay, [Self; 3]) {
        start_peer("a cluster of Kafka", || {
            let places = Place::in_cluster_of(3);
            let relay = Relay::to(places[0].controller);
            let voters = format!("{NODE_ID}@{}", relay.address());
            let brokers = [0, 1, 2].map(|index| {
                let listener = format!("PLAINTEXT://127.0.0.1:{}", places[index].client);
                let both = format!("{listener},CONTROLLER://{}", relay.address());
                let mut own = vec![("controller.quorum.voters", voters.as_str())];
                match index {
                    0 => own.push(("advertised.listeners", &both)),
                    _ => own.extend([("process.roles", "broker"), ("listeners", &listener)]),
                }
                Self::prepare_at(&places[index], Release::Newest, None, &[of_all, &own].concat())
            });
            Ok((relay, Self::launch_all(brokers)?))
        })
    }

    /// None of them is ready before most controllers run.
    fn launch_all<const BROKERS: usize>(mut brokers: [Self; BROKERS]) -> Result<[Self; BROKERS], String> {
        let started = brokers.each_mut().map(Self::launch);
        for (broker, started) in brokers.iter_mut().zip(started) {
            broker.alone = false;
            broker.until_started(started)?;
        }
        Ok(brokers)
    }

    /// As [`Kafka::start_on`], without starting it.
    #[track_caller]
    pub fn prepare(logs: Option<&Path>, properties: &[(&str, &str)]) -> Self {
        let place = Place::in_cluster_of(1).remove(0);
        Self::prepare_at(&place, Release::Newest, logs, properties)
    }

    #[track_caller]
    fn prepare_at(place: &Place, release: Release, logs: Option<&Path>, properties: &[(&str, &str)]) -> Self {
        let state = TempDir::new("kafka");
        let is_formatted_as_others =
            logs.is_none() && properties.iter().all(|(key, _)| !FORMATTING_KEYS.contains(key));
        let logs = logs.map_or_else(|| state.join("logs"), Path::to_path_buf);
        std::fs::create_dir_all(&logs).unwrap_or_else(|e| panic!("cannot make {}: {e}", logs.display()));
        let bootstrap = format!("127.0.0.1:{}", place.client);
        let mut all = Self::properties(place, &logs, &state.join("metadata"));
        let zookeeper = (release == Release::V2_8).then(|| zookeeper(place, &state, &mut all));
        if release == Release::Tiered {
            all.extend(tiered_storage(&state.join("remote")));
        }
        for (key, value) in properties {
            let before = all.entry((*key).to_owned()).or_default();
            if !value.starts_with(',') {
                before.clear();
            }
            before.push_str(value);
        }
        let text = all.iter().fold(String::new(), |mut text, (key, value)| {
            writeln!(text, "{key}={value}").expect("a String takes everything");
            text
        });
        let file = state.join("server.properties");
        std::fs::write(&file, text).unwrap_or_else(|e| panic!("cannot write {}: {e}", file.display()));
        let kafka = Self {
            process: None,
            bootstrap,
            properties: file,
            logs,
            killed: false,
            alone: true,
            release,
            zookeeper,
            plugins: None,
            state,
        };
        if kafka.zookeeper.is_some() {
            return kafka;
        }
        let format = java_of(
            release,
            "StorageTool",
            "tools.jsa",
            None,
            "kafka.tools.StorageTool",
        )
        .args(["format", "--ignore-formatted", "-t", CLUSTER_ID, "-c"])
        .arg(&kafka.properties);
        if is_formatted_as_others {
            let jars = peers::folder(release.peers()[0]);
            let kind = format!("{}-{}", jars.file_name().expect("a folder").display(), place.id);
            format_once(&kind, kafka.state.path(), &format);
        } else {
            format.run();
        }
        kafka
    }

    fn properties(place: &Place, logs: &Path, metadata: &Path) -> BTreeMap<String, String> {
        let Place {
            id,
            client,
            controller,
            voters,
        } = place;
        let text = [
            ("process.roles", "broker,controller".to_owned()),
            ("node.id", id.to_string()),
            ("controller.quorum.voters", voters.clone()),
            (
                "listeners",
                format!("PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}"),
            ),
            ("controller.listener.names", "CONTROLLER".to_owned()),
            ("log.dirs", logs.display().to_string()),
            ("metadata.log.dir", metadata.display().to_string()),
            ("auto.create.topics.enable", "false".to_owned()),
            ("offsets.topic.num.partitions", "1".to_owned()),
            ("offsets.topic.replication.factor", "1".to_owned()),
            ("transaction.state.log.num.partitions", "1".to_owned()),
            ("transaction.state.log.replication.factor", "1".to_owned()),
            ("transaction.state.log.min.isr", "1".to_owned()),
            ("share.coordinator.state.topic.num.partitions", "1".to_owned()),
            ("share.coordinator.state.topic.replication.factor", "1".to_owned()),
            ("share.coordinator.state.topic.min.isr", "1".to_owned()),
            // A broker that stood still for a while is the same one afterwards: a fenced one leads nothing
            // and answers errors.
            ("broker.session.timeout.ms", "45000".to_owned()),
            ("broker.heartbeat.interval.ms", "500".to_owned()),
            ("initial.broker.registration.timeout.ms", "600000".to_owned()),
            // A transaction that a test leaves open stays open, however long the test takes.
            ("transaction.max.timeout.ms", "86400000".to_owned()),
            ("group.initial.rebalance.delay.ms", "0".to_owned()),
            // Passes can be watched closely.
            ("log.retention.check.interval.ms", "1000".to_owned()),
            ("log.initial.task.delay.ms", "500".to_owned()),
        ];
        text.into_iter()
            .map(|(key, value)| (key.to_owned(), value))
            .collect()
    }

    /// Compiles a Java class, such as a callback handler, which the broker has from its next start on.
    #[track_caller]
    pub fn add_plugin(&mut self, source: &Path) {
        let classes = self.state.join("plugins");
        Start::new("javac", "javac")
            .args([
                "-J-XX:TieredStopAtLevel=1",
                "-J-XX:+UseSerialGC",
                "-proc:none",
                "-cp",
            ])
            .arg(format!("{}/*", peers::folder("kafka").display()))
            .arg("-d")
            .arg(&classes)
            .arg(source)
            .run();
        self.plugins = Some(classes);
    }

    /// What the broker logs when it serves.
    fn started_line(&self) -> &'static str {
        if self.zookeeper.is_some() {
            STARTED_WITH_ZOOKEEPER
        } else {
            STARTED
        }
    }

    /// Starts the stopped or killed broker on the same folders and ports, and waits until it serves clients.
    #[track_caller]
    pub fn start_again(&mut self) {
        let started = self.launch();
        if let Err(reason) = self.until_started(started) {
            panic!("{reason}");
        }
    }

    /// Starts the process; answers how often its log reported a start before.
    #[track_caller]
    fn launch(&mut self) -> usize {
        assert!(self.process.is_none(), "the broker already runs");
        let mut start = self.command();
        if std::mem::take(&mut self.killed) && self.alone {
            // It may come back only when its old session is over.
            start = start.args(["--override", "broker.session.timeout.ms=10000"]);
        }
        let process = start.spawn(self.state.path());
        let started = process.log().matches(self.started_line()).count();
        self.process = Some(process);
        started
    }

    /// Kafka opens its port before it can serve; it says so in a line of its own.
    fn until_started(&mut self, before: usize) -> Result<(), String> {
        let line = self.started_line();
        let bootstrap = self.bootstrap.clone();
        self.process().until_ready(TIMEOUT, |process| {
            if process.log().matches(line).count() <= before {
                return Err(format!("no line '{line}' in its log"));
            }
            TcpStream::connect(&bootstrap)
                .map(drop)
                .map_err(|e| e.to_string())
        })
    }

    /// A clean stop: the broker writes its clean-shutdown marker.
    #[track_caller]
    pub fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.stop();
        }
    }

    /// kill -9.
    pub fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill();
            self.killed = true;
        }
    }

    /// `host:port` for clients.
    pub fn bootstrap(&self) -> &str {
        &self.bootstrap
    }

    /// The log directory, with `meta.properties`, the checkpoints and a folder for each partition.
    pub fn logs(&self) -> &Path {
        &self.logs
    }

    /// The folder of one partition.
    pub fn partition(&self, topic: &str, partition: i32) -> PathBuf {
        self.logs.join(format!("{topic}-{partition}"))
    }

    /// The base offsets of the segments of a topic's partition 0, in ascending order.
    pub fn base_offsets(&self, topic: &str) -> Vec<i64> {
        let files = std::fs::read_dir(self.partition(topic, 0))
            .expect("a replica")
            .flatten();
        let bases = files.filter_map(|file| file.file_name().to_str()?.strip_suffix(".log")?.parse().ok());
        let mut bases: Vec<i64> = bases.collect();
        bases.sort_unstable();
        bases
    }

    /// The command that runs the broker.
    pub fn command(&self) -> Start {
        java_of(
            self.release,
            "kafka",
            "broker.jsa",
            self.plugins.as_deref(),
            "kafka.Kafka",
        )
        .arg(&self.properties)
        .directory(self.state.path())
    }

    pub fn process(&mut self) -> &mut ProcessGuard {
        self.process.as_mut().expect("the broker runs")
    }

    /// A tool that takes no broker, such as `kafka.tools.StorageTool` or
    /// `org.apache.kafka.tools.DumpLogSegments`.
    #[track_caller]
    pub fn tool<'a>(&self, class: &str, args: impl IntoIterator<Item = &'a str>) -> String {
        tool(class).args(args).run()
    }

    /// `TopicCommand` against this broker.
    #[track_caller]
    pub fn topics<'a>(&self, args: impl IntoIterator<Item = &'a str>) -> String {
        tool_on(&self.bootstrap, TOPICS).args(args).run()
    }

    /// `ConfigCommand` against this broker.
    #[track_caller]
    pub fn configs<'a>(&self, args: impl IntoIterator<Item = &'a str>) -> String {
        tool_on(&self.bootstrap, CONFIGS).args(args).run()
    }
}

/// Starts a ZooKeeper on the port of the controller, and makes `broker` use it instead of KRaft.
#[track_caller]
fn zookeeper(place: &Place, state: &TempDir, broker: &mut BTreeMap<String, String>) -> ProcessGuard {
    let port = place.controller;
    let file = state.join("zookeeper.properties");
    let settings = format!(
        "dataDir={}\nclientPort={port}\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n\
         maxSessionTimeout=120000\nforceSync=no\npreAllocSize=1024\n",
        state.join("zookeeper").display()
    );
    std::fs::write(&file, settings).expect("a file for ZooKeeper");
    for key in [
        "process.roles",
        "node.id",
        "controller.quorum.voters",
        "controller.listener.names",
        "metadata.log.dir",
    ] {
        broker.remove(key);
    }
    let own = [
        ("broker.id", place.id.to_string()),
        ("listeners", format!("PLAINTEXT://127.0.0.1:{}", place.client)),
        ("zookeeper.connect", format!("127.0.0.1:{port}")),
        ("zookeeper.connection.timeout.ms", "600000".to_owned()),
        ("zookeeper.session.timeout.ms", "120000".to_owned()),
    ];
    broker.extend(own.map(|(key, value)| (key.to_owned(), value)));
    let class = "org.apache.zookeeper.server.ZooKeeperServerMain";
    java_of(Release::V2_8, "zookeeper", "", None, class)
        .arg(&file)
        .spawn(state.path())
}

/// The settings of a broker that copies closed segments to `folder`.
fn tiered_storage(folder: &Path) -> impl Iterator<Item = (String, String)> {
    std::fs::create_dir_all(folder).expect("a folder for remote segments");
    let manager = "org.apache.kafka.server.log.remote.storage.LocalTieredStorage";
    [
        ("remote.log.storage.system.enable", "true"),
        ("remote.log.manager.task.interval.ms", "500"),
        ("remote.log.storage.manager.class.name", manager),
        ("remote.log.storage.manager.impl.prefix", "rsm.config."),
        ("rsm.config.dir", &folder.display().to_string()),
        ("remote.log.metadata.manager.listener.name", "PLAINTEXT"),
        ("remote.log.metadata.manager.impl.prefix", "rlmm.config."),
        ("rlmm.config.remote.log.metadata.topic.replication.factor", "1"),
        ("rlmm.config.remote.log.metadata.topic.num.partitions", "1"),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()))
    .into_iter()
}

pub const TOPICS: &str = "org.apache.kafka.tools.TopicCommand";
pub const CONFIGS: &str = "org.apache.kafka.tools.ConfigCommand";
pub const GET_OFFSETS: &str = "org.apache.kafka.tools.GetOffsetShell";
pub const DELETE_RECORDS: &str = "org.apache.kafka.tools.DeleteRecordsCommand";
pub const LOG_DIRS: &str = "org.apache.kafka.tools.LogDirsCommand";
pub const CONSUMER_GROUPS: &str = "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand";
pub const CONSOLE_PRODUCER: &str = "org.apache.kafka.tools.ConsoleProducer";
pub const CONSOLE_CONSUMER: &str = "org.apache.kafka.tools.consumer.ConsoleConsumer";
pub const PRODUCER_PERFORMANCE: &str = "org.apache.kafka.tools.ProducerPerformance";
pub const CONSUMER_PERFORMANCE: &str = "org.apache.kafka.tools.ConsumerPerformance";
pub const BROKER_API_VERSIONS: &str = "org.apache.kafka.tools.BrokerApiVersionsCommand";
pub const DUMP_LOG: &str = "org.apache.kafka.tools.DumpLogSegments";

/// One of Kafka's command-line tools, by class.
#[track_caller]
pub fn tool(class: &str) -> Start {
    let name = class.rsplit('.').next().unwrap_or(class);
    java_of(Release::Newest, name, "tools.jsa", None, class).args(patience(class).iter().copied())
}

/// The arguments that make a tool wait for a busy machine. By default, the tools for groups give up after 5 s,
/// and the producer after three requests of 1.5 s or a minute without metadata.
pub fn patience(class: &str) -> &'static [&'static str] {
    if class.ends_with("GroupCommand") {
        &["--timeout", "200000"]
    } else if class.ends_with("ConsoleProducer") {
        &["--request-timeout-ms", "200000", "--max-block-ms", "200000"]
    } else {
        &[]
    }
}

/// The same with `--bootstrap-server`, for any broker, ours as well.
#[track_caller]
pub fn tool_on(bootstrap: &str, class: &str) -> Start {
    tool(class).args(["--bootstrap-server", bootstrap])
}

#[track_caller]
fn java_of(release: Release, name: &str, archive: &str, plugins: Option<&Path>, class: &str) -> Start {
    let jars = release
        .peers()
        .iter()
        .map(|name| format!("{}/*", peers::folder(name).display()));
    let path: Vec<_> = jars
        .chain(plugins.map(|folder| folder.display().to_string()))
        .collect();
    let start = if release == Release::Newest {
        let archive = peers::folder("kafka-classes").join(archive);
        jvm(name)
            .arg("-Xlog:disable")
            .arg(format!("-XX:SharedArchiveFile={}", archive.display()))
    } else {
        let logging = peers::source("tests/peers/kafka-3.9/log4j.properties");
        jvm(name).arg(format!("-Dlog4j.configuration=file:{}", logging.display()))
    };
    start.arg("-cp").arg(path.join(":")).arg(class)
}

/// A small JVM that leaves no file outside the tests' own folder; the class path and the class are still to
/// be added.
pub fn jvm(name: &str) -> Start {
    let logging = peers::source("tests/peers/kafka/log4j2.properties");
    Start::new(name, "java")
        .arg(format!(
            "-Xmx{}",
            std::env::var("TIDEMARK_TEST_HEAP").as_deref().unwrap_or("512m")
        ))
        .args([
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "-XX:-UsePerfData",
            "-Xshare:auto",
            // Verifying the classes that no archive has is a good part of a start.
            "-XX:+UnlockDiagnosticVMOptions",
            "-XX:-BytecodeVerificationRemote",
        ])
        .arg(format!("-Djava.io.tmpdir={}", super::temp::root().display()))
        .arg(format!("-Dlog4j2.configurationFile={}", logging.display()))
}
