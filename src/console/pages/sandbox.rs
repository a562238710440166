//! The controls of the sandbox, under the picture of its topic.
use maud::{Markup, html};

use super::widgets;
use crate::address::PageAddress;
use crate::sandbox::SandboxState;
use crate::sandbox::stories::{BUTTONS, STORIES, Story};

/// Buttons, stories, the log and the manifest.
pub(crate) fn controls(state: &SandboxState, address: &PageAddress) -> Markup {
    let action = address.page("/sandbox").keeping(address, &["axis"]);
    let chosen = state.story.map(|(index, _)| index);
    html! {
        section #sandbox .card {
            form method="post" action=(action) {
                div.row.spread { h2 { "Sandbox" } button name="reset" { "Start over" } }
                div.row.groups {
                    @for (group, buttons) in BUTTONS {
                        fieldset {
                            legend { (group) }
                            @for (label, _) in buttons { button name="button" value=(label) { (label) } }
                        }
                    }
                    fieldset {
                        legend { "Stories" }
                        @for (index, story) in STORIES.iter().enumerate() {
                            button name="story" value=(index) aria-pressed=(chosen == Some(index)) {
                                (story.title)
                            }
                        }
                    }
                }
                div.columns {
                    div #story aria-live="polite" {
                        @match state.story {
                            Some((index, done)) => (story(&STORIES[index], done)),
                            None => p.note {
                                "Choose a story, or use the buttons. Each is a real request to a temporary engine. "
                                "Its clock moves and its retention passes run only when you click. A segment "
                                "holds 512 bytes, or 20 records."
                            },
                        }
                    }
                    div #log role="log" aria-label="What happened" { @for line in &state.log {
                        @let text = line.as_ref().unwrap_or_else(|error| error);
                        p.bad[line.is_err()] { (widgets::sentence(text)) }
                    } }
                }
            }
            details #editor {
                summary { "Edit the manifest" }
                form method="post" action=(action) {
                    textarea #manifest name="manifest" rows="10" spellcheck="false" aria-label="Manifest" {
                        (state.manifest)
                    }
                    button.primary { "Apply" }
                }
            }
        }
    }
}

fn story(story: &Story, done: usize) -> Markup {
    html! {
        p.note { "The topic begins empty, with " code { (story.limit) } "." }
        ol.steps { @for (index, (text, _)) in story.steps.iter().enumerate() {
            li.done[index < done] aria-current=[(index == done).then_some("step")] { (text) }
        } }
        @if done < story.steps.len() {
            button #step .primary name="step" value=(done) { "Do step " (done + 1) }
        } @else {
            p.banner.good { strong { "What to notice. " } (story.lesson) }
        }
    }
}
