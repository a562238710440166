//! "Who loses what if I set X?": the form with its sliders. Without JavaScript the boxes do the same.
use maud::{Markup, html};
use tidemark_core::contract::DesiredTopic;
use tidemark_core::{keys, units};

use super::verdict;
use crate::stops;
use crate::topic_view::TopicView;
use crate::what_if::{LimitField, WhatIf};

/// The stops of "seen at", hours from now.
const LATER_HOURS: [i64; 11] = [0, 1, 6, 12, 24, 48, 72, 96, 120, 144, 168];

/// A slider with its box.
struct Slider<'a> {
    parameter: &'a str,
    label: String,
    stops: Vec<String>,
    position: usize,
    /// What an empty box means.
    placeholder: String,
}

/// The form, and the verdict under it.
pub(crate) fn section(view: &TopicView) -> Markup {
    let address = view.address();
    let target = address
        .topic(&view.topic.name, Some(&"what-if"))
        .keeping(address, &["axis", "readers", "pending"]);
    let target = target.with("partition", &view.partition.partition.to_string());
    let [age, more @ ..] = LimitField::ALL;
    html! {
        section #what-if .card {
            h2 { "What if" }
            @if !view.deletes() { p.note { "These limits delete nothing here: cleanup.policy lacks delete." } }
            form #question action=(target.path()) {
                (target.hidden_fields())
                (slider(view, &limit(view, age)))
                (slider(view, &seen_at(view)))
                details #more open[more.iter().any(|field| !address.get(field.parameter).is_empty())] {
                    summary { "More limits" }
                    @for field in more.into_iter().filter(|field| !view.is_on_kafka() || !field.is_override()) {
                        (slider(view, &limit(view, field)))
                    }
                }
                div.row { button.primary { "Check" } a href=(target) { "Clear" } }
            }
            div #verdict aria-live="polite" { (verdict::answer(view)) }
        }
    }
}

fn limit(view: &TopicView, field: LimitField) -> Slider<'static> {
    let (topic, partition) = (&view.topic, view.partition.partition);
    let mut stops = match &view.segments {
        None => stops::common(field.is_age()),
        Some(list) if field.is_age() => {
            let at_ms = view.now_ms.saturating_add(view.question.later_ms);
            stops::by_age(&list.segments, at_ms.saturating_add(list.headroom_ms))
        }
        Some(list) => stops::by_size(&list.segments),
    };
    let value = |question: &WhatIf| field.value(&question.desired(topic, partition), topic, partition);
    let declared = value(&WhatIf::default());
    let effective = field.value(&DesiredTopic::default(), topic, partition);
    let of_verdict = view
        .verdict()
        .and_then(|verdict| verdict::advised_retention_ms(view, verdict));
    let advised = of_verdict.or_else(|| Some(view.surveyed()?.advice?.retention_ms));
    stops::include(
        &mut stops,
        effective,
        [declared].into_iter().chain(advised.filter(|_| field.is_age())),
    );
    let shown = |value: i64| keys::shown(field.key(), &value.to_string());
    Slider {
        parameter: field.parameter,
        label: match field.is_override() {
            true => format!("{}, partition {partition}", field.key()),
            false => field.key().to_owned(),
        },
        position: stops::position(&stops, value(&view.question)),
        stops: stops.iter().map(|stop| shown(stop.value)).collect(),
        placeholder: shown(declared),
    }
}

fn seen_at(view: &TopicView) -> Slider<'static> {
    let stops = LATER_HOURS.map(|hours| hours * units::HOUR_MS);
    let shown = |ms| {
        if ms == 0 {
            "now".to_owned()
        } else {
            format!("+{}", units::show_duration_ms(ms))
        }
    };
    Slider {
        parameter: "at",
        label: "seen at".to_owned(),
        position: stops
            .partition_point(|ms| *ms <= view.question.later_ms)
            .saturating_sub(1),
        stops: stops.map(shown).into(),
        placeholder: shown(0),
    }
}

fn slider(view: &TopicView, slider: &Slider<'_>) -> Markup {
    let (id, typed) = (
        slider.parameter.replace('.', "-"),
        view.address().get(slider.parameter),
    );
    html! {
        div.field {
            label for=(id) { (slider.label) }
            div.track.scripted {
                @if let [first, .., last] = slider.stops.as_slice() {
                    span { (first) }
                    input id={ (id) "-slider" } type="range" max=(slider.stops.len() - 1)
                        value=(slider.position)
                        data-stops=(slider.stops.join(" ")) aria-controls=(id)
                        aria-label={ (slider.label) ", slider" }
                        aria-valuetext=[slider.stops.get(slider.position)];
                    span { (last) }
                }
            }
            input id=(id) name=(slider.parameter) value=(typed) placeholder=(slider.placeholder)
                autocomplete="off" spellcheck="false";
        }
    }
}
