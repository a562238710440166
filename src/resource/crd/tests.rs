use serde_json::json;

use super::*;

#[test]
fn the_shipped_definitions_are_what_the_types_say() {
    for definition in definitions() {
        let name = definition.metadata.name.clone().expect("a name");
        let path = format!("{}/../../crds/{name}.yaml", env!("CARGO_MANIFEST_DIR"));
        let yaml = document(&definition).expect("prints");
        if std::env::var_os("TIDEMARK_UPDATE").is_some() {
            std::fs::write(&path, &yaml).expect("writes");
        }
        let shipped = std::fs::read_to_string(&path).expect("a file of crds/");
        assert!(
            shipped == yaml,
            "{path} is out of date: run this test with TIDEMARK_UPDATE=1"
        );
    }
}

#[test]
fn another_parser_reads_the_definitions_back_unchanged() {
    for definition in definitions() {
        let yaml = document(&definition).expect("prints");
        let read: serde_json::Value = serde_saphyr::from_str(&yaml).expect("YAML");
        assert_eq!(read, json!(definition));
    }
}

#[test]
fn strings_that_yaml_1_1_would_misread_are_quoted_as_keys_and_as_values() {
    let booleans = "y Y n N yes Yes YES no No NO on On ON off Off OFF true False";
    let others = "null ~ << = 1 -1 010 0x_1 1_000 +1_0.5 .5 .inf .NaN 1:30 2026-01-02";
    for text in booleans.split(' ').chain(others.split(' ')) {
        let yaml = document(&json!({text: [text]})).expect("prints");
        assert_eq!(yaml, format!("'{text}':\n- '{text}'\n"));
    }
}

#[test]
fn other_values_are_not_quoted() {
    let yaml = document(&json!(["none", ".status", false, i64::MAX, "1 line\nno"])).expect("prints");
    assert_eq!(
        yaml,
        "- none\n- .status\n- false\n- 9223372036854775807\n- |-\n  1 line\n  no\n"
    );
}

#[test]
fn the_definitions_fit_in_the_annotation_of_a_client_side_apply() {
    for definition in definitions() {
        let json = serde_json::to_string(&definition).expect("prints");
        assert!(
            json.len() < 230_000,
            "{} bytes; the annotation takes 262144",
            json.len()
        );
    }
}
