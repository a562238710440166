//! What `tidemark run` shows on a terminal.
use std::fmt::Write;
use std::net::SocketAddr;
use std::path::Path;

use tidemark_core::build_info::RELEASE;
use tidemark_core::text::{shell_word, without_topic};
use tidemark_operator::source::SourceReport;
use tidemark_operator::source::directory::scan;
use tidemark_resource::manifest;
use tidemark_resource::status::TopicStatus;

use crate::output;
use crate::output::{BAD, GOOD, PARTLY, painted};

/// The first lines: where everything is, and how to connect.
///
/// The commands are for copying, so they name a topic that is declared, where there is one.
pub(crate) fn opening(
    [kafka, control, console]: [Option<SocketAddr>; 3],
    topics: &Path,
    data: &Path,
) -> String {
    let topic = declared(topics).unwrap_or_else(|| "TOPIC".to_owned());
    let shown = |address: Option<SocketAddr>| address.map(|address| address.to_string()).unwrap_or_default();
    let kafka = shown(kafka);
    let mut text = String::new();
    let _ = writeln!(text, "tidemark {RELEASE}");
    let _ = writeln!(text, "  Kafka clients   {kafka}");
    let _ = writeln!(text, "  control API     http://{}", shown(control));
    if console.is_some() {
        let _ = writeln!(text, "  console         http://{}", shown(console));
    }
    let _ = writeln!(text, "  manifests       {} (watched)", topics.display());
    let _ = writeln!(text, "  data            {}", data.display());
    let _ = writeln!(text, "\nTry, in another terminal:");
    let (kafka, topic) = (shell_word(&kafka), shell_word(&topic));
    let _ = writeln!(text, "  echo hello | kcat -b {kafka} -t {topic} -P");
    let _ = writeln!(text, "  kcat -b {kafka} -t {topic} -C -e");
    let _ = writeln!(
        text,
        "  tidemark status --data {}\n",
        shell_word(&data.to_string_lossy())
    );
    text
}

/// What `tidemark run --kafka` works on.
#[derive(Debug)]
pub struct KafkaOpening<'a> {
    /// Its id and address.
    pub cluster: String,
    pub brokers: usize,
    pub observes: bool,
    pub control: SocketAddr,
    pub console: Option<SocketAddr>,
    pub topics: &'a Path,
    pub data: &'a Path,
}

impl KafkaOpening<'_> {
    fn cluster(&self) -> String {
        let plural = if self.brokers == 1 { "" } else { "s" };
        format!("{}, {} broker{plural}", self.cluster, self.brokers)
    }

    fn mode(&self) -> &'static str {
        if self.observes {
            "observe: no topic is changed"
        } else {
            "manage: manifests are applied for as long as this runs"
        }
    }
}

/// The first lines of `tidemark run --kafka` on a terminal.
pub(crate) fn kafka_opening(opening: &KafkaOpening<'_>) -> String {
    let control = super::reachable(opening.control);
    let mut text = String::new();
    let _ = writeln!(text, "tidemark {RELEASE}");
    let _ = writeln!(text, "  Kafka cluster   {}", opening.cluster());
    let _ = writeln!(text, "  mode            {}", opening.mode());
    let _ = writeln!(text, "  API, metrics    http://{} (read-only)", opening.control);
    if let Some(console) = opening.console {
        let _ = writeln!(text, "  console         http://{console}");
    }
    let _ = writeln!(text, "  manifests       {} (watched)", opening.topics.display());
    let _ = writeln!(text, "  data            {}", opening.data.display());
    let _ = writeln!(text, "\nTry, in another terminal:");
    let _ = writeln!(
        text,
        "  tidemark status --data {}",
        shell_word(&opening.data.to_string_lossy())
    );
    let _ = writeln!(
        text,
        "  tidemark events --control {} --watch\n",
        shell_word(&control.to_string())
    );
    text
}

/// The first lines of `tidemark run --kafka` in a pipe or a file.
pub(crate) fn kafka_lines(opening: &KafkaOpening<'_>) -> String {
    let console = opening
        .console
        .map(|console| format!("console: http://{console}\n"));
    format!(
        "Kafka cluster {}; topics as in {}; mode {}\ncontrol: http://{}\n{}",
        opening.cluster(),
        opening.topics.display(),
        opening.mode(),
        opening.control,
        console.unwrap_or_default()
    )
}

/// The first topic that the manifests declare.
fn declared(topics: &Path) -> Option<String> {
    let files = scan::list(topics).ok()?.files;
    files.values().take(100).find_map(|file| {
        let found = manifest::read(&scan::read(file).ok()??, "default");
        found
            .topics
            .first()
            .map(|located| located.topic.topic_name().to_owned())
    })
}

/// A report as a line, wrapped to `columns`; `None` where it needs no line.
pub fn line(report: &SourceReport, columns: Option<usize>) -> Option<String> {
    let time = jiff::ZonedDateTime::now().strftime("%H:%M:%S").to_string();
    // The line names the Topic already.
    let note = |topic: &str, note: &str| {
        let name = topic.rsplit('/').next().unwrap_or(topic);
        without_topic(name, note).to_owned()
    };
    let (is_warning, text) = match report {
        SourceReport::InvalidManifest { file, error } => (true, format!("{file}: {error}")),
        SourceReport::ErrorsFixed { file, exists: true } => (false, format!("{file}: valid again")),
        SourceReport::ErrorsFixed { file, exists: false } => (false, format!("{file}: removed")),
        SourceReport::TopicEvent {
            topic,
            topic_name,
            event,
        } => {
            let note = note(topic, &event.note);
            let topic = for_clients(topic, topic_name.as_deref());
            match event.warning {
                true => (true, format!("{topic}: {}: {note}", event.reason)),
                false => (false, format!("{topic}: {note}")),
            }
        }
        SourceReport::Status { topic, status } => (
            false,
            format!(
                "{}: {}",
                for_clients(topic, status.topic_name.as_deref()),
                status_line(status)?
            ),
        ),
        SourceReport::Gone { topic } => (false, format!("{}: removed", short(topic))),
        SourceReport::Storage { reachable: true, .. } => return None,
        SourceReport::Storage { name, .. } => (true, format!("the {name} is unreachable")),
    };
    let lead = match is_warning {
        true => format!("{time} {}", painted(BAD, "! ")),
        false => format!("{time}   "),
    };
    Some(match columns {
        Some(columns) => output::wrapped(&lead, &text, columns),
        None => lead + &text,
    })
}

/// A topic without the namespace that manifests get where they name none.
fn short(topic: &str) -> &str {
    topic.strip_prefix("default/").unwrap_or(topic)
}

/// A Topic, led by the name that clients use where that is another one.
fn for_clients(topic: &str, topic_name: Option<&str>) -> String {
    match topic_name {
        Some(name) if topic.rsplit('/').next() != Some(name) => format!("{name} (Topic {})", short(topic)),
        _ => short(topic).to_owned(),
    }
}

fn status_line(status: &TopicStatus) -> Option<String> {
    let ready = status.condition("Ready")?;
    let state = match ready.status.as_str() {
        "True" => painted(GOOD, "Ready"),
        "False" => painted(BAD, "not Ready"),
        _ => painted(PARTLY, "unknown"),
    };
    let limits = [status.retention.as_deref(), status.retention_size.as_deref()];
    let limits = limits.map(|limit| limit.unwrap_or("?")).join(" / ");
    Some(format!("{state} ({}), in force {limits}", ready.reason))
}
