//! A whole plan for a terminal or the log of a job: what needs attention first, and the rest in a line.
use tidemark_core::contract::Attention;
use tidemark_core::text;
use tidemark_core::units::about_bytes;

use super::findings::{PINNING, PlanOutput};
use super::layout::Layout;
use super::shared::{SharedSentences, caveats_of_unchanged, topics};
use super::{pattern, render};
use crate::output::{PARTLY, painted};
use crate::plan::planned::{self, LARGE_SHARE, Planned, WrittenIn};

/// More safe changes than these are summed up.
const MAX_SAFE_LISTED: usize = 5;

pub fn text(output: &PlanOutput, layout: Layout) -> String {
    let is_alone = output.planned.len() == 1;
    let listed = if is_alone {
        output.planned.iter().collect()
    } else {
        planned::listed(&output.planned)
    };
    let shared = SharedSentences::find(&listed, layout.is_verbose);
    let is_pattern = !listed.is_empty() || output.remarks.is_empty();
    let is_table = !is_alone
        && is_pattern
        && !layout.is_verbose
        && listed.iter().all(|one| one.written_in == WrittenIn::Flags);
    let mut sections = match is_table {
        true => pattern::sections(&listed, &shared, layout),
        false => sections(&listed, &shared, is_alone, layout),
    };
    sections.push(last_lines(output, &shared.caveats, layout));
    sections.retain(|section| !section.is_empty());
    sections.join("\n")
}

/// A section for each verdict that needs attention, what several of them share, and the safe changes.
fn sections(listed: &[&Planned], shared: &SharedSentences, is_alone: bool, layout: Layout) -> Vec<String> {
    let (safe, others): (Vec<&Planned>, Vec<&Planned>) = listed.iter().partition(|one| {
        one.attention() == Attention::Safe
            && !is_alone
            && !layout.is_verbose
            && shared.own_caveats(one).is_empty()
    });
    let section = |one: &&Planned| {
        let hidden = render::for_verbose(one, layout);
        layout.headline(one.attention(), &one.headline()) + &render::body(layout, one, shared, hidden)
    };
    let mut sections: Vec<String> = others.iter().map(section).collect();
    let of_several = shared.by_topics().into_iter();
    sections.extend(
        of_several.map(|(topics, sentences)| {
            layout.line("", &text::escaped(&topics)) + &layout.sentences(&sentences)
        }),
    );
    sections.push(safe_lines(&safe, !others.is_empty(), layout));
    sections
}

/// A line for each of few safe changes. Of many, only those that delete most of their topic have one, if they are few.
fn safe_lines(safe: &[&Planned], follow_others: bool, layout: Layout) -> String {
    let large = safe.iter().take_while(|one| one.large_share().is_some()).count();
    let (own, summed) = safe.split_at(match (safe.len(), large) {
        (count @ ..=MAX_SAFE_LISTED, _) | (_, count @ ..=MAX_SAFE_LISTED) => count,
        _ => 0,
    });
    let own = own.iter().map(|one| match one.untold() {
        Some(what) => format!("{}: {what}", text::escaped(&one.title())),
        None => match one.verdict.deleted_by_lowering() {
            Some(deleted) => format!("{} and {deleted}", one.headline()),
            None => one.headline(),
        },
    });
    let follow_others = follow_others || summed.len() < safe.len();
    let sum = (!summed.is_empty()).then(|| safe_sum(summed, follow_others));
    own.chain(sum)
        .map(|words| layout.headline(Attention::Safe, &words))
        .collect()
}

fn safe_sum(safe: &[&Planned], follow_others: bool) -> String {
    let partitions = || safe.iter().flat_map(|one| &one.verdict.partitions);
    let freed = safe.iter().map(|one| one.verdict.bytes_freed());
    let freed = match freed.fold(0, i64::saturating_add) {
        0 => String::new(),
        bytes if partitions().all(|one| one.exact) => format!(" and free {}", about_bytes(bytes)),
        bytes => format!(" and free up to about {} a replica", about_bytes(bytes)),
    };
    let lowerings = || safe.iter().filter_map(|one| one.verdict.lowering.as_deref());
    let bound = if lowerings().all(|one| one.exact) {
        ""
    } else {
        "up to "
    };
    let deleted = match lowerings().map(|one| one.records).fold(0, i64::saturating_add) {
        0 => String::new(),
        records => format!("; {bound}{records} records go"),
    };
    let other = if follow_others { " other" } else { "" };
    let large = safe.iter().filter(|one| one.large_share().is_some());
    let large = match Vec::from_iter(large.map(|one| text::escaped(&one.resource))) {
        none if none.is_empty() => String::new(),
        names => format!(", {LARGE_SHARE} % or more in {}", topics(&names)),
    };
    let apply = if safe.len() == 1 {
        "topic applies"
    } else {
        "topics apply"
    };
    format!(
        "{}{other} {apply} safely{freed}{deleted}{large} (see --verbose)",
        safe.len()
    )
}

fn last_lines(output: &PlanOutput, caveats: &[String], layout: Layout) -> String {
    let (planned, is_alone) = (&output.planned, output.planned.len() == 1);
    let mut text = String::new();
    for remark in &output.remarks {
        text.push_str(&layout.line("", &format!("{}.", text::escaped(remark))));
    }
    // What is said of safe changes that are summed up is left to `--verbose`.
    let safe = planned.iter().filter(|one| one.attention() == Attention::Safe);
    let is_summed = !layout.is_verbose && safe.count() > MAX_SAFE_LISTED;
    if let Some(sentence) = planned::probation(planned).filter(|_| !is_summed) {
        text.push_str(&layout.line("", &sentence));
    }
    if !layout.is_verbose && planned.iter().any(|one| !render::other_ways_out(one).is_empty()) {
        text.push_str(&layout.line("", "--verbose shows the offsets and the other ways out."));
    }
    if !output.pinning.is_empty() {
        text.push_str(&layout.line("", PINNING));
        // Not wrapped, so that they can be copied.
        text.extend(output.pinning.iter().map(|command| format!("  {command}\n")));
    }
    text.extend(
        caveats
            .iter()
            .map(|caveat| layout.line("", &format!("{caveat}."))),
    );
    let warnings = output.warnings.iter().map(|warning| ("warning:", warning));
    for (lead, sentence) in warnings.chain(output.notes.iter().map(|note| ("note:", &note.sentence))) {
        text.push_str(&layout.line(&format!("{} ", painted(PARTLY, lead)), &text::escaped(sentence)));
    }
    if let Some(unchanged) = planned::unchanged(planned).filter(|_| !is_alone) {
        text.push_str(&layout.line("", &unchanged));
        text.push_str(&layout.sentences(&caveats_of_unchanged(planned, layout.is_verbose)));
    }
    // The only verdict needs no sum, and errors are listed after the table.
    let has_sum = !is_alone && (!planned.is_empty() || output.errors.is_empty());
    let sum = output
        .partial_heading()
        .or_else(|| has_sum.then(|| output.heading()));
    let asked = output.asked.as_ref().map(|asked| format!("asked {asked}"));
    let last: Vec<String> = sum.into_iter().chain(asked).collect();
    if !last.is_empty() {
        text.push_str(&layout.line("", &last.join("; ")));
    }
    text
}
