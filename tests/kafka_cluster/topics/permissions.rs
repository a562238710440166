//! What a missing permission hides is unknown, and the command that grants it is printed.
use serde_json::Value;

use super::Site;
use crate::commands::until_printed;

const TOPIC: i8 = 2;
const CLUSTER: i8 = 4;
const READ: i8 = 3;
const DESCRIBE: i8 = 8;
const DESCRIBE_CONFIGS: i8 = 10;

pub fn each_missing_one_is_named(site: &Site) {
    for topic in ["sealed", "opaque", "open"] {
        site.topic(topic, 1, &[("retention.ms", "2592000000")]);
        site.produce_days(topic, 0);
        site.commit("clerk", topic, 0, 7);
    }
    site.deny(TOPIC, "sealed", READ);
    site.deny(TOPIC, "opaque", DESCRIBE_CONFIGS);
    for (topic, acl) in [("sealed", "Read"), ("opaque", "DescribeConfigs")] {
        let cure = format!("--operation {acl} --topic '{topic}'");
        until_printed(&site.command(&format!("topics {topic}")), 0, &cure);
        let printed = until_printed(&site.command(&format!("readers {topic} --below 1h")), 1, &cure);
        assert!(
            printed.contains(&format!("{topic} 0 clerk 7 4")) && printed.contains("unknown"),
            "{printed}"
        );
        let report = &site.json(&format!("topics {topic}"))["topics"][0];
        assert_eq!(
            (&report["headroomMs"], &report["lowestSafeRetentionMs"]),
            (&Value::Null, &Value::Null)
        );
        assert!(report["unknown"].as_str().unwrap().contains(&cure), "{report:#}");
    }
    until_printed(&site.command("topics open sealed opaque"), 0, "after 3d 11d");

    site.deny(CLUSTER, "kafka-cluster", DESCRIBE);
    let printed = until_printed(&site.command("topics open"), 1, "--operation Describe --cluster");
    assert!(printed.contains("nothing is recommended"), "{printed}");
    assert!(
        !printed.contains("after 3d") && !printed.contains("Findings"),
        "{printed}"
    );
    let report: Value = serde_json::from_slice(&site.command("topics open -o json").output().stdout).unwrap();
    assert_eq!(
        (&report["readersComplete"], &report["topics"][0]["sizeBytes"]),
        (&false.into(), &Value::Null)
    );
}
