use super::*;

#[test]
fn the_shipped_definitions_are_what_the_types_say() {
    for definition in definitions() {
        let name = definition.metadata.name.clone().expect("a name");
        let path = format!("{}/../../crds/{name}.yaml", env!("CARGO_MANIFEST_DIR"));
        let yaml = serde_yaml::to_string(&definition).expect("prints");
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
fn the_definitions_fit_in_the_annotation_of_a_client_side_apply() {
    for definition in definitions() {
        let json = serde_json::to_string(&definition).expect("prints");
        assert!(
            json.len() < 200_000,
            "{} bytes; the annotation takes 262144",
            json.len()
        );
    }
}
