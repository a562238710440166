//! The names that the metrics of the engine had in release `1beea8c`, for dashboards that still ask for them:
//! `--old-metric-names`.

/// Name now and name then, without the suffix of the type.
const RENAMED: &[(&str, &str)] = &[
    ("tidemark_connections", "connections"),
    ("tidemark_connections_refused", "connections_refused"),
    ("tidemark_fetched_bytes", "bytes_out"),
    ("tidemark_fetches_below_log_start", "fetches_below_log_start"),
    ("tidemark_group_members", "group_members"),
    ("tidemark_group_memory_bytes", "group_held_bytes"),
    ("tidemark_groups", "group_count"),
    ("tidemark_guard_verdicts", "guard_verdicts"),
    ("tidemark_high_watermark", "high_watermark"),
    ("tidemark_indexes_rebuilt", "indexes_rebuilt"),
    ("tidemark_log_end_offset", "log_end_offset"),
    ("tidemark_log_segments", "log_segments"),
    ("tidemark_log_size_bytes", "log_size_bytes"),
    ("tidemark_log_start_offset", "log_start_offset"),
    ("tidemark_loss_accepted_records", "loss_accepted_records"),
    ("tidemark_malformed_requests", "malformed_requests"),
    ("tidemark_open_segment_files", "open_files"),
    ("tidemark_pending_changes", "pending_changes"),
    ("tidemark_produced_bytes", "bytes_in"),
    ("tidemark_reader_at_risk_records", "reader_at_risk_records"),
    ("tidemark_reader_committed_offset", "group_committed_offset"),
    ("tidemark_reader_headroom_bytes", "reader_headroom_bytes"),
    ("tidemark_reader_headroom_seconds", "reader_headroom_seconds"),
    ("tidemark_reader_lag_records", "group_lag"),
    ("tidemark_reader_lost_records", "reader_lost_records"),
    ("tidemark_readers_low_headroom", "readers_low_headroom"),
    ("tidemark_request_duration_seconds", "request_duration_seconds"),
    ("tidemark_request_errors", "request_errors"),
    ("tidemark_requests", "requests"),
    ("tidemark_retention_blocked", "retention_blocked"),
    ("tidemark_retention_blocked_bytes", "retention_held_back_bytes"),
    ("tidemark_retention_deleted_bytes", "retention_deleted_bytes"),
    ("tidemark_retention_deleted_records", "retention_deleted_records"),
    (
        "tidemark_retention_deleted_segments",
        "retention_deleted_segments",
    ),
    ("tidemark_retention_errors", "retention_errors"),
    (
        "tidemark_retention_pass_duration_seconds",
        "retention_pass_duration_seconds",
    ),
    ("tidemark_series_left_out", "series_left_out"),
    ("tidemark_storage_healthy", "storage_healthy"),
    ("tidemark_unsupported_requests", "unsupported_requests"),
    ("tidemark_volume_free_bytes", "volume_free_bytes"),
    ("tidemark_volume_size_bytes", "volume_size_bytes"),
];

/// The metrics that had a label `group` where there is `reader` now.
const BY_GROUP: &[&str] = &[
    "group_committed_offset",
    "group_lag",
    "group_members",
    "reader_at_risk_records",
    "reader_headroom_bytes",
    "reader_headroom_seconds",
];

/// What samples of a counter or histogram are called after it.
const SUFFIXES: &[&str] = &["", "_total", "_bucket", "_sum", "_count"];

/// The text with each renamed metric under both names.
pub fn with_old_names(mut text: String) -> String {
    let end = if text.ends_with("# EOF\n") { "# EOF\n" } else { "" };
    text.truncate(text.len() - end.len());
    let old: String = text.lines().filter_map(renamed).collect();
    text + &old + end
}

/// A line under the old name, if there was one.
fn renamed(line: &str) -> Option<String> {
    let (before, rest) = match line.strip_prefix("# ") {
        // A comment: `HELP name text` or `TYPE name type`.
        Some(comment) => line.split_at(2 + comment.find(' ')? + 1),
        None => ("", line),
    };
    let (name, after) = rest.split_at(rest.find(['{', ' '])?);
    let (old, suffix) = SUFFIXES.iter().find_map(|suffix| {
        let base = name.strip_suffix(suffix)?;
        let (_, old) = RENAMED.iter().find(|(now, _)| *now == base)?;
        Some((old, suffix))
    })?;
    let by_group = BY_GROUP.contains(old) && before.is_empty();
    let after = match after.rsplit_once(",kind=\"") {
        Some((labels, kind)) if before.is_empty() => {
            let value = kind.split_once('}').map_or("", |(_, value)| value);
            let reader = if by_group { "group=\"" } else { "reader=\"" };
            format!("{}}}{value}", labels.replacen("reader=\"", reader, 1))
        }
        _ => after.to_owned(),
    };
    Some(format!("{before}{old}{suffix}{after}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_renamed_metric_is_there_twice() {
        let now = "# HELP tidemark_reader_lag_records Records\n\
                   # TYPE tidemark_reader_lag_records gauge\n\
                   tidemark_reader_lag_records{topic=\"t\",partition=\"0\",reader=\"a} b\",kind=\"group\"} 7\n\
                   # TYPE tidemark_reader_lost_records counter\n\
                   tidemark_reader_lost_records_total{topic=\"t\",reader=\"g\",kind=\"group\"} 5\n\
                   tidemark_request_duration_seconds_bucket{le=\"0.5\",api=\"Fetch\"} 1\n\
                   tidemark_operator_leader 1\n";
        let then = "# HELP group_lag Records\n\
                    # TYPE group_lag gauge\n\
                    group_lag{topic=\"t\",partition=\"0\",group=\"a} b\"} 7\n\
                    # TYPE reader_lost_records counter\n\
                    reader_lost_records_total{topic=\"t\",reader=\"g\"} 5\n\
                    request_duration_seconds_bucket{le=\"0.5\",api=\"Fetch\"} 1\n";
        assert_eq!(with_old_names(now.to_owned()), format!("{now}{then}"));
        let openmetrics = with_old_names(format!("{now}# EOF\n"));
        assert_eq!(openmetrics, format!("{now}{then}# EOF\n"));
    }
}
