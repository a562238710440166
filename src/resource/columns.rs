//! The columns of `kubectl get topics`, for `tidemark status`.
//!
//! The definition of the resource is the one place that names them: what is printed elsewhere is read from
//! there.
use k8s_openapi::jiff::Timestamp;
use kube::CustomResourceExt as _;
use serde_json::Value;
use tidemark_core::units::about_duration_ms;

use super::topic::Topic;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Column {
    /// Its name; `kubectl` shows it in capitals.
    pub name: String,
    /// Whether `kubectl` shows it only with `-o wide`.
    pub wide: bool,
    path: String,
    /// Whether its field is a time, which is shown as an age.
    is_age: bool,
}

/// Every column after the name, in order, except the age and the KafkaCluster, which a manifest in a
/// directory does not have.
pub fn printed() -> Vec<Column> {
    let versions = Topic::crd().spec.versions.into_iter();
    versions
        .flat_map(|version| version.additional_printer_columns.unwrap_or_default())
        .filter(|column| !["Age", "Cluster"].contains(&column.name.as_str()))
        .map(|column| Column {
            is_age: column.type_ == "date",
            name: column.name,
            wide: column.priority.is_some_and(|priority| priority > 0),
            path: column.json_path,
        })
        .collect()
}

impl Column {
    /// Its text for a Topic; empty where the Topic has no such field.
    pub fn cell(&self, topic: &Value) -> String {
        match find(topic, &self.path) {
            None | Some(Value::Null) => String::new(),
            Some(Value::String(time)) if self.is_age => age(time).unwrap_or_default(),
            Some(Value::String(text)) => text.clone(),
            Some(other) => other.to_string(),
        }
    }
}

/// One word, because scripts split a row at spaces.
fn age(time: &str) -> Option<String> {
    let ms = Timestamp::now().as_millisecond() - time.parse::<Timestamp>().ok()?.as_millisecond();
    Some(about_duration_ms(ms.max(0)).replace(' ', ""))
}

/// The value at a path of the two forms that the definition uses: `.field`, and `.list[?(@.field=="value")]`.
fn find<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    let Some(path) = path.strip_prefix('.') else {
        return path.is_empty().then_some(value);
    };
    let end = path.find(['.', '[']).unwrap_or(path.len());
    let (field, rest) = path.split_at_checked(end)?;
    let value = value.get(field)?;
    let Some(filter) = rest.strip_prefix("[?(@.") else {
        return find(value, rest);
    };
    let (condition, rest) = filter.split_once(")]")?;
    let (field, wanted) = condition.split_once("==")?;
    let wanted = wanted.trim_matches('"');
    let fits = |item: &&Value| item.get(field).and_then(Value::as_str) == Some(wanted);
    find(value.as_array()?.iter().find(fits)?, rest)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_column_has_a_cell() {
        let topic = json!({"metadata": {"name": "orders"}, "status": {
            "partitions": 12, "retention": "7d", "retentionSize": "2Gi", "segment": "1h", "topicName": "Orders.v1",
            "readers": {"checked": 1, "slowest": "billing"},
            "conditions": [{"type": "Paused", "status": "True", "reason": "Paused"},
                {"type": "Ready", "status": "False", "reason": "SlowReader", "message": "billing would lose 7 records"}],
        }});
        let shown: Vec<(String, bool, String)> = printed()
            .into_iter()
            .map(|column| (column.name.clone(), column.wide, column.cell(&topic)))
            .collect();
        let wanted = [
            ("Partitions", false, "12"),
            ("Retention", false, "7d"),
            ("Size", false, "2Gi"),
            ("Ready", false, "False"),
            ("Reason", false, "SlowReader"),
            ("Slowest reader", false, "billing"),
            ("Deleting", false, ""),
            ("Topic", true, "Orders.v1"),
            ("Rolls after", true, "1h"),
            ("Access", true, ""),
            ("Trim after", true, ""),
            ("Max age", true, ""),
            ("Message", true, "billing would lose 7 records"),
        ];
        let wanted = wanted.map(|(name, wide, cell)| (name.to_owned(), wide, cell.to_owned()));
        assert_eq!(shown, wanted);
    }

    #[test]
    fn a_topic_without_a_status_has_empty_cells() {
        for column in printed() {
            assert_eq!(
                column.cell(&json!({"metadata": {"name": "orders"}})),
                "",
                "{}",
                column.name
            );
        }
    }
}
