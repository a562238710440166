//! `tidemark plan` and the webhook give one verdict on random KafkaTopics.
use serde_json::{Value, json};

use super::{DAY, HELD, MONTH, dry_run, retention};
use crate::support::operator::strimzi::{Strimzi, kafka_topic};
use crate::support::random::{Random, seed};
use crate::support::tidemark::tidemark;

const CASES: usize = 30;

pub fn compare(strimzi: &Strimzi) {
    for (topic, position) in [("unread", Some(0)), ("read", Some(10)), ("without-readers", None)] {
        strimzi.set_topic(topic, &retention(MONTH));
        strimzi.fill(topic);
        if let Some(position) = position {
            strimzi.commit("audit", topic, position);
        }
    }
    let (mut random, mut held) = (Random::seeded(seed(29)), 0);
    let file = strimzi.kube.home().join("kafkatopic.json");
    for _ in 0..CASES {
        let manifest = draw(&mut random);
        let (stored, warnings) = dry_run(strimzi, &manifest).unwrap();
        let reason = stored["metadata"]["annotations"][HELD].as_str();
        std::fs::write(&file, manifest.to_string()).unwrap();
        let plan = tidemark(["plan", "--kafka", strimzi.kafka.bootstrap(), "-o", "json", "-f"])
            .arg(&file)
            .output();
        let planned = String::from_utf8_lossy(&plan.stdout);
        let is_same = match reason {
            Some(reason) => plan.status.code() == Some(2) && planned.contains(&format!("\"{reason}\"")),
            None => plan.status.success(),
        };
        assert!(is_same, "{manifest}\n{warnings}\n{plan:?}");
        held += usize::from(reason.is_some());
    }
    println!("{held} of {CASES} KafkaTopics were held");
    assert!(0 < held && held < CASES);
}

fn draw(random: &mut Random) -> Value {
    let (mut config, mut annotations) = (json!({}), json!({}));
    if !random.one_in(5) {
        config["retention.ms"] = json!(random.pick(&[-1, DAY / 24, DAY, 3 * DAY, MONTH]));
    }
    if random.one_in(4) {
        config["cleanup.policy"] = json!(random.pick(&["delete", "compact", "compact,delete"]));
    }
    if random.one_in(4) {
        config["segment.ms"] = json!(DAY.to_string());
    }
    if random.one_in(3) {
        let readers = [
            "whenNone: Allow",
            "required: [absent]",
            "ignored: [{group: 'aud*'}]",
            "headroom: 2d",
        ];
        annotations["tidemark.dev/readers"] = json!(random.pick(&readers));
    }
    if random.one_in(4) {
        annotations["tidemark.dev/accept-loss"] = json!(random.pick(&["retention.ms=86400000", "defaults"]));
    }
    kafka_topic(
        random.pick(&["unread", "unread", "read", "without-readers", "new"]),
        &config,
        &annotations,
    )
}
