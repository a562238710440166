//! Random topics with one cause each that keeps their bytes. The diagnosis has to name it, and its step has to free what it
//! promises.
mod following;
pub mod site;
mod state;

use serde_json::json;

use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_core::units::about_bytes;
use tidemark_protocol::client::ClientRecord;

use self::site::{MIB, Proposal, Site, commands};
use crate::commands::until_printed;
use crate::orders::HOUR;
use crate::support::kafka::{Kafka, Release};
use crate::support::random::{Random, rounds, seed};
use crate::support::shell::ends_with;
use crate::support::stand_in::{Quirks, StandIn};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::transactions::open_transaction;
use crate::support::wait::{TIMEOUT, eventually};

const DAY: i64 = 24 * HOUR;
const SMALL_SEGMENTS: &str = "segment.bytes=1048576";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    Read,
    Unread,
    KeptForMonths,
    ActiveSegment,
    Idle,
    Overdue,
    OverSizeLimit,
    Future,
    Compaction,
    OpenTransaction,
    Tiered,
    NoUploads,
}

/// A topic that was filled for a cause.
struct Filled<'a> {
    site: &'a Site,
    name: String,
    cause: Cause,
    partitions: i32,
}

impl Cause {
    const EVERYWHERE: [Self; 10] = [
        Self::Read,
        Self::Unread,
        Self::KeptForMonths,
        Self::ActiveSegment,
        Self::Idle,
        Self::Overdue,
        Self::OverSizeLimit,
        Self::Future,
        Self::Compaction,
        Self::OpenTransaction,
    ];

    /// What the diagnosis has to name, and whether it has a step.
    fn expected(self, is_engine: bool) -> (&'static str, bool) {
        match self {
            Self::Read | Self::Unread | Self::Idle | Self::KeptForMonths => ("RetentionMs", true),
            Self::OpenTransaction => ("RetentionMs", false),
            // The engine's trim takes the active segment too.
            Self::ActiveSegment => ("RetentionMs", is_engine),
            Self::OverSizeLimit => ("ActiveSegment", is_engine),
            Self::Overdue => ("ActiveSegment", true),
            Self::Future => ("FutureTimestamp", true),
            Self::Compaction => ("Compaction", false),
            Self::Tiered => ("LocalRetention", false),
            Self::NoUploads => ("Uploads", false),
        }
    }

    fn config(self) -> String {
        let own = match self {
            Self::Read | Self::Unread | Self::OpenTransaction => SMALL_SEGMENTS.to_owned(),
            Self::KeptForMonths => format!("{SMALL_SEGMENTS} retention.ms={}", 180 * DAY),
            Self::ActiveSegment | Self::Idle => String::new(),
            Self::Overdue => "retention.ms=-1".to_owned(),
            Self::OverSizeLimit => format!("retention.bytes={}", 2 * MIB),
            Self::Future => format!(
                "{SMALL_SEGMENTS} retention.ms={HOUR} message.timestamp.after.max.ms={}",
                i64::MAX
            ),
            Self::Compaction => format!("{SMALL_SEGMENTS} cleanup.policy=compact"),
            Self::Tiered => format!("{SMALL_SEGMENTS} remote.storage.enable=true"),
            Self::NoUploads => {
                format!("{SMALL_SEGMENTS} remote.storage.enable=true remote.log.copy.disable=true")
            }
        };
        format!("{own} file.delete.delay.ms=100")
    }
}

impl<'a> Filled<'a> {
    fn new(site: &'a Site, name: String, cause: Cause, random: &mut Random) -> Self {
        let record_bytes = random.between(20_000, 90_000);
        let records = random.between(8, 14) * MIB / record_bytes;
        let partitions = if cause == Cause::OpenTransaction {
            1
        } else {
            random.between(1, 2) as i32
        };
        let span_ms = random.between(3 * HOUR, 6 * DAY);
        site.create(&name, partitions, &cause.config());
        for partition in 0..partitions {
            let mut ages =
                Vec::from_iter((0..records).map(|offset| span_ms - span_ms * offset / (records - 1)));
            match cause {
                Cause::Idle => ages.fill(4 * DAY),
                Cause::Overdue => ages
                    .iter_mut()
                    .for_each(|age| *age = *age * 12 * 24 / span_ms * HOUR),
                Cause::Future => ages[0] = -3_650 * DAY,
                Cause::OpenTransaction => {
                    let record = [ClientRecord::new(SystemClock::new().wall_ms() - span_ms, vec![0])];
                    eventually("an open transaction", TIMEOUT, || {
                        let mut wire = site.wire();
                        let opened = site.runtime.block_on(open_transaction(&mut wire, &name, &record));
                        opened.ok_or("the coordinator is not ready")
                    });
                }
                _ => {}
            }
            site.produce(&name, partition, record_bytes, ages);
            match cause {
                Cause::Unread => {}
                Cause::Read => site.commit(&name, partition, random.between(records / 2, records)),
                _ => site.commit(&name, partition, records),
            }
        }
        // A pass during the first writes would have found only expired records.
        if cause == Cause::Overdue {
            site.shell.run(&format!(
                "tidemark apply {} --topic {name} --set retention.ms=7d --yes",
                site.flags
            ));
        }
        Self {
            site,
            name,
            cause,
            partitions,
        }
    }

    fn follow_the_advice(self) {
        let (site, name) = (self.site, self.name.clone());
        let report = site.json(&format!("topics {name}"));
        let overview = site.shell.run(&format!("tidemark topics {name} {}", site.flags));
        println!("{overview}");
        assert_eq!(commands(&overview), [""; 0]);
        assert!(self.cause != Cause::Overdue || overview.contains("another 1d 2"));
        let (diagnosis, proposal) = (&report["topics"][0]["diagnosis"], site.proposal(&name));
        let found = (diagnosis["keptBy"].as_str().unwrap(), proposal.is_some());
        assert_eq!(found, self.cause.expected(site.is_engine), "{name}: {report:#}");
        let finding = match self.cause {
            Cause::OverSizeLimit => Some("OverSizeLimit"),
            Cause::Future => Some("FutureTimestamp"),
            Cause::NoUploads => Some("UploadsPending"),
            _ => None,
        };
        let mut kinds = report["findings"].as_array().unwrap().iter();
        assert!(
            finding.is_none_or(|kind| kinds.any(|one| one["kind"] == kind)),
            "{report:#}"
        );
        assert!(
            self.cause != Cause::OpenTransaction || diagnosis["noStep"].to_string().contains("transaction")
        );
        if !site.is_engine && matches!(self.cause, Cause::ActiveSegment | Cause::Read) {
            self.plans_say_that_segments_keep_it();
        }
        let Some(Proposal { command, step }) = proposal else {
            return;
        };
        let before = site.bytes_on_disk(&name, self.partitions);
        assert!(step.frees_bytes > before / 4, "{name}: {report:#}");
        if !site.is_engine {
            let figure = format!("at least {}", about_bytes(step.frees_bytes));
            let page = site
                .shell
                .run(&format!("tidemark topics {name} --by broker {}", site.flags));
            assert!(page.contains(&command) && page.contains(&figure), "{page}");
            assert_eq!(page.contains("all records"), self.cause == Cause::Idle, "{page}");
            // A plan fetches only for a few seconds.
            until_printed(
                &site.shell.start(&command.replace(" apply ", " plan ")),
                0,
                &figure,
            );
        }
        ends_with(&site.shell.start(&format!("{command} --yes")), 0, "").unwrap();
        site.until_shrunk_to(&name, self.partitions, before - step.frees_bytes);
    }

    fn plans_say_that_segments_keep_it(&self) {
        for set in ["trim.olderThan=1h", "retention.bytes=2Mi"] {
            let plan = &self.site.json(&format!("plan --topic {} --set {set}", self.name))[0];
            let is_warned = plan["warnings"].to_string().contains("frees nothing for now");
            match self.cause {
                Cause::ActiveSegment => assert!(is_warned, "{plan:#}"),
                Cause::Read if set.starts_with("trim") => return assert!(!is_warned, "{plan:#}"),
                _ => return,
            }
        }
    }
}

/// The topics of one round are followed side by side, because each trim watches its readers for a while.
fn each_cause_is_named_and_freed(site: &Site, causes: &[Cause]) {
    for round in rounds(1, 4) {
        let mut random = Random::seeded(seed(62) + round);
        std::thread::scope(|scope| {
            for cause in causes {
                let (name, mut random) = (format!("{cause:?}-{round}").to_lowercase(), random.fork());
                scope.spawn(move || Filled::new(site, name, *cause, &mut random).follow_the_advice());
            }
        });
    }
}

#[test]
fn on_a_broker_each_cause_is_named_and_its_step_frees_what_it_promises() {
    let kafka = Kafka::start_release(Release::Tiered, &[]);
    let site = Site::of_kafka(&kafka);
    let causes = [&Cause::EVERYWHERE[..], &[Cause::Tiered, Cause::NoUploads]].concat();
    each_cause_is_named_and_freed(&site, &causes);

    let directory = &site.json("topics --by broker")["directories"][0];
    let topics = directory["topics"].as_array().unwrap();
    let offsets = topics.iter().find(|topic| topic["name"] == "__consumer_offsets");
    assert_eq!(offsets.unwrap()["keptBy"], "Compaction");
    assert!(
        topics.iter().rfind(|topic| topic["keptBy"] != "NoLimit").unwrap()["name"]
            .to_string()
            .contains("keptformonths"),
        "{directory:#}"
    );
    let round = rounds(1, 4).start;
    let inherited = &site.json(&format!("topics keptformonths-{round}"))["topics"][0]["inherited"];
    assert_eq!(
        *inherited,
        json!(["cleanup.policy", "retention.bytes", "segment.ms"])
    );

    let quirks = Quirks::confluent_platform();
    let foreign = site
        .runtime
        .block_on(async { StandIn::start(kafka.bootstrap(), quirks) });
    let look = format!(
        "tidemark topics nouploads-{round} --by broker --kafka {}",
        foreign.bootstrap()
    );
    let printed = site.shell.run(&look);
    assert!(
        printed.contains("confluent.tier.local.hotset.ms") && commands(&printed).is_empty(),
        "{printed}"
    );
    state::is_repaired_on_request(&site);
    state::a_limit_on_the_offsets_topic_is_found(&site);
    following::frees_at_least_what_is_promised(&site);
}

#[test]
fn on_the_engine_each_cause_is_named_and_its_step_frees_what_it_promises() {
    let home = TempDir::new("on-disk");
    let engine = Tidemark::engine(home.path(), &["--check-interval", "1s"]);
    let site = Site::of_engine(&engine);
    each_cause_is_named_and_freed(&site, &Cause::EVERYWHERE);
    state::is_repaired_on_request(&site);

    let desired = json!({
        "owner": {"uid": "1", "namespace": "shop", "name": "trimmed"},
        "config": {"segment.bytes": MIB.to_string()},
        "trim": {"olderThanMs": HOUR},
    });
    engine
        .http("PUT", "/v1/topics/trimmed", Some(&desired.to_string()))
        .json(200);
    site.produce("trimmed", 0, 500_000, [DAY; 8]);
    site.commit("trimmed", 0, 0);
    let diagnosis = &site.json("topics trimmed")["topics"][0]["diagnosis"];
    assert_eq!(
        (&diagnosis["keptBy"], &diagnosis["summary"]),
        (&json!("Reader"), &json!("group billing"))
    );
}

#[test]
fn before_the_next_pass_nothing_more_is_asked_for() {
    let hour = HOUR.to_string();
    let kafka = Kafka::start(&[("log.retention.check.interval.ms", &hour)]);
    let home = TempDir::new("on-disk");
    let engine = Tidemark::engine(home.path(), &["--check-interval", "1h"]);
    for site in [Site::of_kafka(&kafka), Site::of_engine(&engine)] {
        // The engine's trim does not wait for a pass.
        let cause = if site.is_engine {
            Cause::Unread
        } else {
            Cause::Read
        };
        let filled = Filled::new(&site, "clicks".to_owned(), cause, &mut Random::seeded(seed(62)));
        site.shell
            .run(&format!("{} --yes", site.proposal(&filled.name).unwrap().command));
        let again = site.shell.run(&format!("tidemark topics clicks {}", site.flags));
        assert!(
            again.contains("is deleted or expired") && site.proposal("clicks").is_none(),
            "{again}"
        );
        assert_eq!(
            site.json("topics clicks")["topics"][0]["diagnosis"]["keptBy"],
            "NextPass"
        );

        site.create("seconds", 1, "");
        let now_ms = SystemClock::new().wall_ms();
        site.produce("seconds", 0, 100, [now_ms - now_ms / 1_000; 3]);
        site.commit("seconds", 0, 0);
        let report = site.json("topics seconds");
        assert_eq!(report["topics"][0]["goesEarly"], "TimestampsInSeconds");
        let kinds = Vec::from_iter(
            report["findings"]
                .as_array()
                .unwrap()
                .iter()
                .map(|one| &one["kind"]),
        );
        assert_eq!(kinds, ["TimestampsInSeconds"]);
    }
}
