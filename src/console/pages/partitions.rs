//! All partitions of a topic, each with the reader that is closest to a loss on it.
use maud::{Markup, html};
use tidemark_core::survey::{PartitionSurvey, PositionSurvey, ReaderSurvey, TopicSurvey};
use tidemark_core::units;

use super::widgets::{self, Tone};
use super::{ROWS, figures, first_row_of, pager_of};
use crate::topic_view::TopicView;

/// The parameter with the page of this table.
const PAGE: &str = "partitions";

/// The table.
pub(crate) fn section(view: &TopicView, topic: &TopicSurvey) -> Markup {
    let shown = topic
        .partitions
        .iter()
        .skip(first_row_of(view.address(), PAGE))
        .take(ROWS);
    html! {
        section #partitions .card {
            h2 { "Partitions" }
            div.scroll tabindex="0" { table {
                thead { tr {
                    th { "Partition" } @if view.is_on_kafka() { th.number { "Leader" } } th.number { "Log start" } th.number { "High watermark" }
                    th.number { "Size" } th.number { "Oldest record" } th { "Closest reader" }
                    (widgets::column("Lag", "tidemark_reader_lag_records"))
                    (widgets::column("Headroom", "tidemark_reader_headroom_seconds"))
                } }
                tbody { @for partition in shown { (row(view, topic, partition)) } }
            } }
            (pager_of(topic.partitions.len(), view.address(), PAGE))
        }
    }
}

fn closest(topic: &TopicSurvey, partition: i32) -> Option<(&ReaderSurvey, &PositionSurvey)> {
    let positions = topic.counted().filter_map(|reader| {
        let index = reader
            .positions
            .binary_search_by_key(&partition, |one| one.partition);
        Some((reader, reader.positions.get(index.ok()?)?))
    });
    positions.min_by_key(|(_, position)| position.urgency())
}

fn row(view: &TopicView, topic: &TopicSurvey, partition: &PartitionSurvey) -> Markup {
    let (address, number) = (view.address(), partition.partition);
    let link = address
        .topic(&topic.name, Some(&number))
        .keeping(address, &[PAGE, "retention.ms", "retention.bytes", "at"]);
    html! {
        tr.chosen[number == view.partition.partition] {
            th.index scope="row" { a href=(link) aria-label={ "Partition " (number) } { (number) } }
            @if view.is_on_kafka() { td.number { @match partition.leader { Some(broker) => (broker), None => "none" } } }
            @match &partition.offsets {
                Err(why) => td.message colspan="7" { (Tone::Partly.mark("unknown")) " " (widgets::sentence(why)) },
                Ok(offsets) => {
                    td.number { (offsets.log_start) }
                    td.number { (offsets.high_watermark) }
                    td.number { (widgets::size(partition.size_bytes)) }
                    td.number {
                        @match partition.oldest_ms {
                            Some(at_ms) => (units::about_duration_ms(view.now_ms.saturating_sub(at_ms).max(0))),
                            None if partition.is_empty() => span.quiet { "empty" },
                            None => "unknown",
                        }
                    }
                    @match closest(topic, number) {
                        Some((reader, on)) => {
                            td.name {
                                (widgets::reader_link(&reader.name, address))
                                @if let Some(cause) = on.unknown.first() { small { (widgets::sentence(&cause.to_string())) } }
                            }
                            td.number { (widgets::lag(on.lag, topic.compacted)) }
                            td.number { (figures::headroom_on(topic, on, view.precision())) }
                        },
                        None => td.quiet colspan="3" { "none known" },
                    }
                },
            }
        }
    }
}
