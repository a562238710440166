//! Output is compared whole with the files in `snapshots/`. After an intended change,
//! `INSTA_UPDATE=always cargo test --test product` renews them; review the result with `git diff`.
use regex::Regex;

/// `text` with placeholders for pages of the manual and for what differs between runs, machines or releases.
pub fn redacted(text: &str) -> String {
    let placeholders = [
        (r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z", "[TIME]"),
        (r"(engine at http://127.0.0.1:)\d+", "${1}[PORT]"),
        (r#"(topicId"?: )"?[\w-]+"?"#, "${1}[ID]"),
        (r#"((volumeBytes|behindMs|headroomMs)"?: )\d+"#, "${1}[NUMBER]"),
        // The lowest safe retention grows with the age of the records.
        (r#"("retention.ms",\s+"value": )\d+"#, "${1}[NUMBER]"),
        (r##""# (\w+)\\n.*""##, "[PAGE OF $1]"),
    ];
    // Not inside an address, such as 10.0.3.0.
    let version = Regex::new(&format!(r"(^|[^.]){}", regex::escape(env!("CARGO_PKG_VERSION")))).unwrap();
    let text = version.replace_all(text, "${1}[VERSION]").into_owned();
    placeholders.iter().fold(text, |text, (pattern, placeholder)| {
        let pattern = Regex::new(pattern).unwrap();
        pattern.replace_all(&text, *placeholder).into_owned()
    })
}
