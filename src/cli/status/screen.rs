//! Topics as text: the columns that `kubectl` prints, YAML or JSON.
use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context;
use serde_json::json;
use tidemark_core::units::about_bytes;
use tidemark_resource::columns;
use tidemark_resource::columns::Column;
use tidemark_resource::conditions::{MAX_AGE_OK, READY, STORAGE_HEALTHY, TRIM_ACTIVE};
use tidemark_resource::manifest::contents::key;
use tidemark_resource::status::{Condition, TopicStatus};
use tidemark_resource::topic::Topic;

use super::{StatusFormat, StatusView};
use crate::output;
use crate::output::table::{SHORT_NAME, continued, shortened};
use crate::output::{BAD, GOOD, PARTLY, painted, paragraph};

/// The columns that a narrow terminal does without, the least important first.
const OPTIONAL: [&str; 4] = ["Partitions", "Size", "Slowest reader", "Retention"];

/// The columns whose cells are shortened.
const NAMES: [&str; 2] = ["NAME", "SLOWEST READER"];

/// The columns that are left out while no Topic has something for them.
const ONLY_IF_USED: [&str; 3] = ["Deleting", "Trim after", "Max age"];

/// Topics by namespace and name.
pub type Shown = BTreeMap<(String, String), Topic>;

/// Collects Topics.
pub fn shown(topics: impl IntoIterator<Item = Topic>) -> Shown {
    topics.into_iter().map(|topic| (key(&topic), topic)).collect()
}

/// Topics as the `List` that kubectl prints.
pub(crate) fn json_list<'a>(topics: impl Iterator<Item = &'a Topic>) -> serde_json::Value {
    let topics: Vec<&Topic> = topics.collect();
    json!({"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": ""}, "items": topics})
}

/// Puts Topics into text: all of them first, then, while watching, those that change.
#[derive(Debug)]
pub struct Screen {
    format: StatusFormat,
    /// Whether Topics are shown one by one, as for a name or while watching.
    is_one_by_one: bool,
    /// Whether a table names the namespace of each Topic.
    has_namespaces: bool,
    /// The columns of `kubectl` that the table has.
    columns: Vec<Column>,
    /// The headers and the first rows, with whole names; empty until they are shown.
    first: Vec<Vec<String>>,
    /// The most characters of a name.
    name_room: usize,
}

impl Screen {
    pub fn new(view: &StatusView, has_namespaces: bool) -> Self {
        let mut columns = columns::printed();
        columns.retain(|column| !column.wide || view.output == StatusFormat::Wide);
        Self {
            format: view.output,
            is_one_by_one: view.is_of_one() || view.watch,
            has_namespaces,
            columns,
            first: Vec::new(),
            name_room: usize::MAX,
        }
    }

    /// The text for these Topics. A table has its headers the first time only.
    ///
    /// # Errors
    /// A Topic cannot be written, which no known one is.
    pub fn text(&mut self, topics: &Shown) -> anyhow::Result<String> {
        if self.first.is_empty() && matches!(self.format, StatusFormat::Table | StatusFormat::Wide) {
            self.drop_unused_columns(topics)?;
        }
        Ok(match self.format {
            StatusFormat::Table => self.fitted_rows(topics)? + &reasons(topics, self) + &notes(topics, self),
            StatusFormat::Wide => self.rows(topics)?,
            StatusFormat::Yaml => topics
                .values()
                .map(serde_saphyr::to_string)
                .collect::<Result<Vec<_>, _>>()
                .context("write the Topics as YAML")?
                .join("---\n"),
            StatusFormat::Json if self.is_one_by_one => {
                let objects = topics.values().map(serde_json::to_string_pretty);
                let objects = objects.collect::<Result<Vec<_>, _>>();
                objects.context("write the Topics as JSON")?.join("\n") + "\n"
            }
            StatusFormat::Json => {
                let list = json_list(topics.values());
                serde_json::to_string_pretty(&list).context("write the Topics as JSON")? + "\n"
            }
        })
    }

    /// Prints the Topics that are new or differ from what was shown `before`: rows under the same headers, or further
    /// documents of the same stream. Returns `false` once the reader is known to have gone.
    ///
    /// # Errors
    /// As [`Self::text`] and [`output::show`].
    pub fn show_changes(&mut self, before: &Shown, now: &Shown) -> anyhow::Result<bool> {
        let changed = now.iter().filter(|(key, topic)| before.get(*key) != Some(*topic));
        let changed: Shown = changed.map(|(key, topic)| (key.clone(), topic.clone())).collect();
        if changed.is_empty() {
            return Ok(true);
        }
        let text = self.text(&changed)?;
        output::show(&match self.format {
            StatusFormat::Yaml => format!("---\n{text}"),
            _ => text,
        })
    }

    /// [`Self::rows`] with the columns that fit the terminal the first time.
    fn fitted_rows(&mut self, topics: &Shown) -> anyhow::Result<String> {
        let Some(width) = output::columns().filter(|_| self.first.is_empty()) else {
            return self.rows(topics);
        };
        let mut optional = OPTIONAL.into_iter();
        self.name_room = width;
        loop {
            let rows = self.rows(topics)?;
            if rows.lines().all(|line| output::width(line) <= width) {
                return Ok(rows);
            }
            if self.name_room > SHORT_NAME {
                self.name_room = SHORT_NAME.max(self.name_room - 4);
            } else if let Some(name) = optional.next() {
                self.name_room = width;
                self.columns
                    .retain(|column| !column.name.eq_ignore_ascii_case(name));
            } else {
                return Ok(rows);
            }
            self.first.clear();
        }
    }

    fn drop_unused_columns(&mut self, topics: &Shown) -> anyhow::Result<()> {
        let topics: Result<Vec<_>, _> = topics.values().map(serde_json::to_value).collect();
        let topics = topics.context("read a Topic")?;
        self.columns.retain(|column| {
            !ONLY_IF_USED.contains(&column.name.as_str())
                || topics.iter().any(|topic| !column.cell(topic).is_empty())
        });
        Ok(())
    }

    /// Headers the first time, and rows in columns as wide as then.
    fn rows(&mut self, topics: &Shown) -> anyhow::Result<String> {
        let rows = topics
            .values()
            .map(|topic| self.row(topic))
            .collect::<anyhow::Result<Vec<_>>>()?;
        let printed = self.first.len();
        let mut all = self.first.clone();
        if printed == 0 {
            let names = self.columns.iter().map(|column| match column.name.as_str() {
                // Scripts know the header of kubectl.
                "Size" if output::columns().is_some() => "SIZE LIMIT".to_owned(),
                name => name.to_uppercase(),
            });
            all.push(self.cells("NAMESPACE".to_owned(), "NAME".to_owned(), names));
        }
        all.extend(rows);
        let short = shortened(&all, &NAMES, self.name_room);
        if printed == 0 {
            self.first = all;
        }
        Ok(continued(&short[..printed], &short[printed..]))
    }

    fn row(&self, topic: &Topic) -> anyhow::Result<Vec<String>> {
        let name = topic.metadata.name.clone().unwrap_or_default();
        let namespace = topic.metadata.namespace.clone().unwrap_or_default();
        let topic = serde_json::to_value(topic).context("read a Topic")?;
        let cells = self.columns.iter().map(|column| match column.cell(&topic) {
            state if column.name == "Ready" && !state.is_empty() => ready_in_colour(&state),
            cell => cell,
        });
        Ok(self.cells(namespace, name, cells))
    }

    /// A terminal has the namespace first, as kubectl does. Piped, it comes last, because scripts count columns.
    fn cells(&self, namespace: String, name: String, others: impl Iterator<Item = String>) -> Vec<String> {
        let mut cells: Vec<String> = std::iter::once(name).chain(others).collect();
        if self.has_namespaces {
            cells.insert(output::columns().map_or(cells.len(), |_| 0), namespace);
        }
        cells
    }

    /// What begins a paragraph about a Topic.
    fn lead(&self, (namespace, name): &(String, String)) -> String {
        match self.has_namespaces {
            true => format!("{namespace}/{name}: "),
            false => format!("{name}: "),
        }
    }
}

/// The messages of Topics that are not ready, each in a paragraph below the table.
fn reasons(topics: &Shown, screen: &Screen) -> String {
    // A terminal shows a block by its first sentence only.
    let is_brief = !screen.is_one_by_one && output::columns().is_some();
    let (mut text, mut is_cut) = (String::new(), false);
    for (key, topic) in topics {
        let Some(status) = &topic.status else { continue };
        let Some(ready) = status.condition("Ready") else {
            continue;
        };
        if ready.status == "True" || ready.message.is_empty() {
            continue;
        }
        text.push('\n');
        let whole = status.whole_message().unwrap_or_default();
        let message = if is_brief { &ready.message } else { &whole };
        is_cut |= *message != whole;
        text.push_str(&paragraph(&screen.lead(key), message));
    }
    if is_cut {
        text.push_str("\nName a Topic for its whole verdict.\n");
    }
    text
}

/// Floor, ceiling and kept bytes of each trimmed Topic, its probation, what is amiss with a `maxAge`, and the warnings
/// of its storage.
fn notes(topics: &Shown, screen: &Screen) -> String {
    let mut text = String::new();
    // A warning on the volume is the same for every Topic.
    let mut warned = BTreeSet::new();
    for (key, topic) in topics {
        let Some(status) = &topic.status else { continue };
        let failed = [TRIM_ACTIVE, MAX_AGE_OK]
            .into_iter()
            .filter_map(|kind| status.condition(kind));
        let failed = failed
            .filter(|condition| condition.status != "True")
            .map(|one| format!("{} is {} ({}): {}", one.kind, one.status, one.reason, one.message));
        // `Ready` may be about an invalid edit or a blocked deletion instead.
        let is_hidden_fault = |storage: &Condition| {
            storage.status == "False"
                && status
                    .condition(READY)
                    .is_some_and(|ready| ready.reason != storage.reason)
        };
        let warnings = status
            .condition(STORAGE_HEALTHY)
            .filter(|storage| {
                (storage.status == "True" || is_hidden_fault(storage)) && !storage.message.is_empty()
            })
            .filter(|storage| warned.insert(&storage.message))
            .map(|storage| storage.message.clone());
        for sentence in trimmed(status)
            .into_iter()
            .chain(
                status
                    .probation
                    .as_ref()
                    .and_then(|one| Some(format!("on probation until {}", one.until.as_ref()?))),
            )
            .chain(failed)
            .chain(warnings)
            .chain(status.min_age_warning().map(|weakened| weakened.warning))
        {
            text.push_str(&paragraph(&screen.lead(key), &sentence));
        }
    }
    if text.is_empty() {
        text
    } else {
        format!("\n{text}")
    }
}

/// `trim after 3d, retention 30d or 250Gi; 1.7 TiB kept for group billing`.
fn trimmed(status: &TopicStatus) -> Option<String> {
    let trim = status.trim.as_ref()?;
    let limits = [&status.retention, &status.retention_size].into_iter().flatten();
    let limits: Vec<&str> = limits
        .map(String::as_str)
        .filter(|limit| *limit != "unlimited")
        .collect();
    let ceiling = if limits.is_empty() {
        "unlimited".to_owned()
    } else {
        limits.join(" or ")
    };
    let about = if trim.estimated { "about " } else { "" };
    let kept = trim.kept_for.iter().map(|reader| {
        format!(
            "{about}{} kept for {} {}",
            about_bytes(reader.bytes),
            reader.kind.noun(),
            reader.name
        )
    });
    let more = (trim.kept_for_omitted > 0).then(|| format!("less for {} more", trim.kept_for_omitted));
    let limits = format!("trim after {}, retention {ceiling}", trim.older_than);
    let parts: Vec<String> = std::iter::once(limits)
        .chain(kept)
        .chain(more)
        .chain(status.trim_advice().map(str::to_owned))
        .collect();
    Some(parts.join("; "))
}

fn ready_in_colour(state: &str) -> String {
    let style = match state {
        "True" => GOOD,
        "False" => BAD,
        _ => PARTLY,
    };
    painted(style, state)
}
