//! A verdict as text: a headline, the readers with their totals, and what to do. Partitions and proofs are for those
//! who ask.
use tidemark_core::contract::{
    ClosestReader, Explanation, Outcome, PartitionVerdict, ReaderAtRisk, ReaderKind, RemedyKind, SafeLimit,
    SettingChange, Verdict, WarningKind,
};
use tidemark_core::reason::Reason;
use tidemark_core::text;
use tidemark_core::units;

use super::layout::Layout;
use super::shared::SharedSentences;
use super::trim;
use crate::plan::TRIM_KEY;
use crate::plan::planned::{Planned, WrittenIn};

/// The finding without what a headline says, the change and its outcome.
pub(super) fn cause(one: &Planned) -> String {
    let Explanation { finding, cause, .. } = one.verdict.parts();
    let is_told = !one.changes().is_empty() || one.verdict.verdict == Outcome::Unchanged;
    let rest = match text::without_topic(&one.topic, &finding) {
        _ if is_told && !cause.is_empty() && finding.ends_with(&cause) => cause,
        _ if is_about_trim_alone(&one.verdict) => String::new(),
        other => other.to_owned(),
    };
    // The headline names the resource.
    let names_topic = one.resource != one.topic && finding.starts_with(&format!("{}: ", one.topic));
    match names_topic && !rest.is_empty() {
        true => format!("{}: {rest}", one.topic),
        false => rest,
    }
}

/// Whether the finding only repeats a change of trim: no setting changes, so the engine has decided nothing.
fn is_about_trim_alone(verdict: &Verdict) -> bool {
    let is_undecided = verdict.is_in_parts() && verdict.explanation.cause.is_empty();
    // Values that are hidden look alike, and their finding says why.
    let is_trim = |change: &SettingChange| change.key == TRIM_KEY && change.from != change.to;
    verdict.verdict == Outcome::Applied && is_undecided && verdict.changes.iter().any(is_trim)
}

/// The sentences of a verdict that a terminal shows only with `--verbose`.
pub(super) fn for_verbose(one: &Planned, layout: Layout) -> Vec<String> {
    if layout.is_verbose {
        return Vec::new();
    }
    let verdict = &one.verdict;
    let closest = verdict
        .closest_reader
        .iter()
        .filter(|reader| !reader.is_endangered);
    let mut sentences = Vec::from_iter(closest.map(ClosestReader::sentence));
    if one.written_in == WrittenIn::Flags {
        // A command leaves neither a pending change nor a trim.
        let lasting = verdict.warnings_of(&[WarningKind::OffsetsExpire, WarningKind::UnboundedTrim]);
        sentences.extend(lasting.map(|warning| format!("Warning: {warning}")));
    }
    sentences.extend(other_ways_out(one));
    sentences
}

/// The steps that a short verdict leaves out. Whoever has tried to accept the loss already gets the value that fits.
pub(super) fn other_ways_out(one: &Planned) -> Vec<String> {
    let has_tried = one.verdict.warning_kinds.contains(&WarningKind::UnfitAcceptance);
    let words = one.verdict.parts();
    let steps = words
        .other_ways_out()
        .filter(|(_, kind)| !has_tried || *kind != RemedyKind::AcceptLossOnce);
    steps.map(|(step, _)| step.clone()).collect()
}

/// All below the headline. What is `shared` with other verdicts and the sentences `hidden` are left out.
pub(super) fn body(layout: Layout, one: &Planned, shared: &SharedSentences, hidden: Vec<String>) -> String {
    let (verdict, left_out) = (&one.verdict, [shared.left_out(one), hidden].concat());
    let mut words = verdict.parts();
    words.notes.retain(|note| !left_out.contains(note));
    let mut text = String::new();
    if words.sums_up_readers {
        text.push_str(&totals(layout, verdict));
    } else if layout.is_verbose
        || !verdict.is_in_parts()
        || verdict.endangered_reader().is_none()
        || verdict.applies_the_rest()
    {
        text.push_str(&layout.sentences(&[cause(one)]));
    }
    // A step may have a command, which has to stay on one line to be copied.
    let unwrapped = Layout::new(None, false);
    let first_step = Vec::from_iter(
        words
            .first_step()
            .filter(|step| !left_out.contains(step))
            .cloned(),
    );
    words
        .next_steps
        .retain(|step| !left_out.contains(step) && !first_step.contains(step));
    text.push_str(&unwrapped.sentences(&first_step));
    text.push_str(&layout.sentences(&words.notes));
    // A message that has no parts has these already.
    if verdict.is_in_parts() {
        let closest = verdict.closest_reader.iter().map(|reader| reader.sentence());
        let sentences = closest
            .chain(trim::summary(verdict))
            .chain(trim::other_warnings(verdict));
        let own = Vec::from_iter(sentences.filter(|sentence| !left_out.contains(sentence)));
        text.push_str(&layout.sentences(&own));
    }
    text.push_str(&layout.sentences(&other_parts(verdict)));
    text.push_str(&unwrapped.sentences(&words.next_steps));
    if layout.is_verbose {
        text.push_str(&details(layout, verdict));
    }
    text + &layout.sentences(&shared.own_caveats(one))
}

/// What else keeps the Topic from being ready, beside the finding.
pub(super) fn other_parts(verdict: &Verdict) -> Vec<String> {
    let finding = verdict.parts().finding;
    let others = verdict.not_applied.iter().filter(|part| part.message != finding);
    let sentences = others.map(|part| {
        let lead = match part.reason {
            // The rules are stored, also while a lowering waits for readers.
            Reason::AccessNotEnforced if verdict.pending => "Stored all the same, but not ready",
            Reason::AccessNotEnforced => "Not ready",
            _ => "Not applied",
        };
        format!("{lead}: {} ({})", part.message, part.reason)
    });
    sentences.collect()
}

fn totals(layout: Layout, verdict: &Verdict) -> String {
    let rows = verdict.readers.iter().map(|reader| {
        [
            text::name(&reader.name),
            reader.state().to_owned(),
            reader
                .behind_ms
                .map_or_else(|| "-".to_owned(), units::about_duration_ms),
            reader.partitions.to_string(),
            reader.shown_records(),
        ]
    });
    let headers = ["READER", "STATE", "BEHIND", "PARTITIONS", "WOULD LOSE"];
    let more = (verdict.more_readers > 0).then(|| format!("and {} more readers", verdict.more_readers));
    let details = verdict.readers.iter().filter_map(|reader| {
        Some(format!(
            "{}: {}",
            text::name(&reader.name),
            reader.detail.as_ref()?
        ))
    });
    layout.table(headers, rows, &["PARTITIONS", "STATE"])
        + &layout.sentences(&more.into_iter().chain(details).collect::<Vec<_>>())
}

/// Proofs, and the figures of each partition.
pub(super) fn details(layout: Layout, verdict: &Verdict) -> String {
    layout.sentences(&verdict.parts().details) + &partitions(layout, verdict)
}

fn partitions(layout: Layout, verdict: &Verdict) -> String {
    let has_gaps = verdict.has_gaps() || skips_offsets(verdict);
    let moved = verdict.partitions.iter().map(|one| partition(one, has_gaps));
    let headers = [
        "PARTITION",
        "START NOW",
        "START AFTER",
        "RECORDS GONE",
        "BYTES GONE",
    ];
    let moved = layout.table(headers, moved, &["START NOW", "BYTES GONE"]);
    let has_details = verdict
        .readers_at_risk
        .iter()
        .any(|reader| reader.detail.is_some());
    let why = if has_details { "WHY" } else { "" };
    let headers = [
        "READER",
        "PARTITION",
        "POSITION",
        "RECORDS LOST",
        "BEHIND BY",
        why,
    ];
    let mut at_risk = layout.table(
        headers,
        verdict.readers_at_risk.iter().map(reader),
        &[why, "BEHIND BY", "POSITION"],
    );
    if verdict.more_readers_at_risk > 0 {
        at_risk.push_str(&format!("  and {} more\n", verdict.more_readers_at_risk));
    }
    let limits = Vec::from_iter(verdict.lowest_safe.iter().map(SafeLimit::shown)).join(", ");
    let lowest =
        (!limits.is_empty()).then(|| format!("Lowest that passes now, with no time for an outage: {limits}"));
    let blocks = [moved, at_risk, layout.sentences(lowest.as_slice())]
        .into_iter()
        .chain(trim::tables(verdict, layout));
    blocks
        .filter(|block| !block.is_empty())
        .map(|block| format!("\n{block}"))
        .collect()
}

/// Whether fewer records go than offsets, because a log has skipped some after a loss of power.
fn skips_offsets(verdict: &Verdict) -> bool {
    let partitions = verdict.partitions.iter();
    let offsets = partitions.map(|one| one.would_be_start.saturating_sub(one.log_start).max(0));
    let offsets = offsets.fold(0, i64::saturating_add);
    verdict
        .lowering
        .as_ref()
        .is_some_and(|effect| effect.records < offsets)
}

fn partition(partition: &PartitionVerdict, has_gaps: bool) -> [String; 5] {
    let gone = |start: i64| start.saturating_sub(partition.log_start).max(0);
    // The same bounds, counted from the present log start.
    let mut records = PartitionVerdict {
        log_start: 0,
        would_be_start: gone(partition.would_be_start),
        would_be_start_at_least: partition.would_be_start_at_least.map(gone),
        ..partition.clone()
    };
    if has_gaps && records.would_be_start > 0 {
        (records.exact, records.would_be_start_at_least) = (false, None);
    }
    [
        partition.partition.to_string(),
        partition.log_start.to_string(),
        partition.shown_start(),
        records.shown_start(),
        partition
            .shown_bytes_freed()
            .unwrap_or_else(|| "unknown".to_owned()),
    ]
}

fn reader(reader: &ReaderAtRisk) -> [String; 6] {
    let kind = match reader.kind {
        ReaderKind::Group => "group",
        ReaderKind::Required => "required group",
        ReaderKind::Fetcher => "fetcher",
        ReaderKind::Share => "share group",
        ReaderKind::Declared => "declared",
        ReaderKind::Mirror => "mirror",
    };
    [
        format!("{kind} {}", text::name(&reader.name)),
        reader.partition.to_string(),
        reader
            .position
            .map_or_else(|| "unknown".to_owned(), |position| position.to_string()),
        reader.shown_records(),
        reader
            .behind_ms
            .map_or_else(String::new, units::about_duration_ms),
        reader.detail.clone().unwrap_or_default(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::planned::examples;

    fn refused() -> Verdict {
        let mut refused = examples::three().remove(0).verdict;
        refused.restate("group billing would lose 350 records");
        refused.readers_at_risk[0].name = "billing".to_owned();
        refused
    }

    fn plain(refused: &Verdict) -> String {
        let layout = Layout::new(None, true);
        let one = Planned {
            written_in: WrittenIn::Flags,
            verdict: refused.clone(),
            ..examples::three().remove(0)
        };
        let text = layout.headline(one.attention(), &one.headline())
            + &body(layout, &one, &SharedSentences::default(), Vec::new());
        anstream::adapter::strip_str(&text).to_string()
    }

    #[test]
    fn a_refusal_names_reader_position_and_loss() {
        let mut refused = refused();
        refused.more_readers_at_risk = 2;
        refused.lowest_safe = vec![SafeLimit {
            key: "retention.ms".to_owned(),
            partition: None,
            value: 8 * 86_400_000 + 1,
        }];
        let expected = "\
✗ orders: retention.ms 30d → 5d is blocked (SlowReader)
  group billing would lose 350 records

  PARTITION   START NOW   START AFTER   RECORDS GONE   BYTES GONE
  0           0           600           600            3.0 MiB

  READER          PARTITION   POSITION   RECORDS LOST   BEHIND BY
  group billing   0           250        350            8d
  and 2 more

  Lowest that passes now, with no time for an outage: retention.ms 193h
";
        assert_eq!(plain(&refused), expected);
    }

    #[test]
    fn the_totals_say_what_keeps_a_stopped_reader_back() {
        let mut refused = refused();
        let reader = r#"[{"kind": "Group", "name": "billing", "partitions": 2, "recordsAtRisk": 7, "recordsAtLeast": 7,
            "isStopped": true, "detail": "its offset has expired"}]"#;
        refused.readers = serde_json::from_str(reader).unwrap();
        let shown = totals(Layout::new(None, false), &refused);
        assert!(shown.contains("billing: its offset has expired"), "{shown}");
        for (live, state) in [(false, " stopped "), (true, " stuck ")] {
            refused.readers[0].live = Some(live);
            assert!(totals(Layout::new(None, false), &refused).contains(state));
        }
    }

    #[test]
    fn a_change_of_an_unknown_setting_is_not_called_safe() {
        let mut applied = examples::three().remove(1).verdict;
        applied.add_not_checked("readers without commits");
        assert!(plain(&applied).starts_with("✓ orders: retention.ms 30d → 5d applies safely\n"));
        applied.changes[0].key = "vendor.expiry.ms".to_owned();
        assert!(
            plain(&applied)
                .starts_with("! orders: vendor.expiry.ms 30d → 5d applies, but a setting was not checked\n")
        );
    }

    #[test]
    fn skipped_offsets_are_not_called_records() {
        let mut refused = refused();
        let effect = r#"{"records": 5, "ofRecords": 9, "bytes": 111, "exact": true}"#;
        refused.lowering = serde_json::from_str(effect).unwrap();
        assert!(plain(&refused).contains("at most 600"), "{}", plain(&refused));
    }

    #[test]
    fn a_bound_is_worded_as_a_bound() {
        let mut refused = refused();
        let partition = &mut refused.partitions[0];
        (partition.exact, partition.log_start) = (false, 100);
        partition.would_be_start_at_least = Some(400);
        refused.readers_at_risk[0].records_at_least = Some(150);
        let shown = plain(&refused);
        for cell in [
            "at least 400, at most 600",
            "at least 300, at most 500",
            "about 3.0 MiB",
            "at least 150, at most 350",
        ] {
            assert!(shown.contains(cell), "{cell}: {shown}");
        }
    }
}
