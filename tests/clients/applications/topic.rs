//! Topics as kcat reads them.
use crate::support::kcat::kcat;

/// The settings under which every closed segment is cleaned, and nearly every append closes one.
pub const CLEANED_EAGERLY: [(&str, &str); 2] = [("segment.ms", "100"), ("min.cleanable.dirty.ratio", "0")];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    pub key: String,
    /// Empty in a tombstone.
    pub value: String,
}

/// The committed records, in order within each partition; an error while there is no such topic.
pub fn committed(bootstrap: &str, topic: &str) -> Result<Vec<Stored>, String> {
    read(bootstrap, topic, "isolation.level=read_committed")
}

/// With those of open and aborted transactions.
pub fn uncommitted(bootstrap: &str, topic: &str) -> Result<Vec<Stored>, String> {
    read(bootstrap, topic, "isolation.level=read_uncommitted")
}

/// `PARTITION@OFFSET` of each committed record, for topics whose values are not text.
pub fn places(bootstrap: &str, topic: &str) -> Result<Vec<String>, String> {
    let text = print(bootstrap, topic, "isolation.level=read_committed", "%p@%o\n")?;
    Ok(text.lines().map(str::to_owned).collect())
}

fn read(bootstrap: &str, topic: &str, isolation: &str) -> Result<Vec<Stored>, String> {
    let text = print(bootstrap, topic, isolation, "%k\t%s\n")?;
    let record = |line: &str| {
        let (key, value) = line.split_once('\t').expect("a key and a value");
        Stored {
            key: key.to_owned(),
            value: value.to_owned(),
        }
    };
    Ok(text.lines().map(record).collect())
}

fn print(bootstrap: &str, topic: &str, isolation: &str, format: &str) -> Result<String, String> {
    let args = [
        "-C",
        "-q",
        "-e",
        "-t",
        topic,
        "-f",
        format,
        "-X",
        isolation,
        "-X",
        "fetch.wait.max.ms=10",
    ];
    let output = kcat(bootstrap, args).output();
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
