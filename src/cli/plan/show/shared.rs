//! Sentences that several verdicts of a run have. Each is said once, below all of them.
use std::collections::HashMap;

use tidemark_core::contract::Attention;
use tidemark_core::text;

use super::{caveats, trim};
use crate::plan::planned::Planned;

/// The names that stand for a longer list.
const MAX_NAMED: usize = 3;
/// A warning that fewer topics have stays with each.
const MIN_SHARING: usize = 3;

#[derive(Debug, Default)]
pub struct SharedSentences {
    /// The caveats that are shown once for all verdicts, a line each: the standing ones, and then those that more than
    /// one verdict has, or all of a single verdict.
    pub caveats: Vec<String>,
    /// Warnings and notes on trims, each with the resources that have it.
    of_trims: Vec<(String, Vec<String>)>,
}

impl SharedSentences {
    /// With `is_verbose`, each verdict keeps its warnings, and the standing caveats are shown in full.
    pub fn find(listed: &[&Planned], is_verbose: bool) -> Self {
        let (standing, mut others): (Vec<_>, Vec<_>) = grouped(listed, |one| one.verdict.parts().caveats)
            .into_iter()
            .partition(|(caveat, _)| caveats::is_standing(caveat));
        others.retain(|(_, names)| names.len() > 1 || listed.len() == 1);
        let mut caveats = match is_verbose {
            true => Vec::from_iter(standing.into_iter().map(|(caveat, _)| caveat)),
            false => Vec::from_iter(caveats::in_brief(listed)),
        };
        caveats.extend(others.into_iter().map(|(caveat, _)| caveat));
        let mut of_trims = grouped(listed, of_trim);
        of_trims.retain(|(_, names)| names.len() >= MIN_SHARING && !is_verbose);
        Self { caveats, of_trims }
    }

    pub(crate) fn own_caveats(&self, one: &Planned) -> Vec<String> {
        let mut caveats = one.verdict.parts().caveats;
        caveats.retain(|caveat| !caveats::is_standing(caveat) && !self.caveats.contains(caveat));
        caveats
    }

    /// The sentences that its own section leaves out.
    pub(crate) fn left_out(&self, one: &Planned) -> Vec<String> {
        let mut sentences = of_trim(one);
        sentences.retain(|sentence| self.of_trims.iter().any(|(shared, _)| shared == sentence));
        sentences
    }

    /// `43 topics (a, b, c, …)`, each with the sentences that exactly these have.
    pub(crate) fn by_topics(&self) -> Vec<(String, Vec<String>)> {
        let groups = by_resources(&self.of_trims).into_iter();
        let titled = groups.map(|(names, sentences)| (format!("For {}:", topics(names)), sentences));
        titled.collect()
    }
}

/// As [`super::render::body`] words them. What is blocked keeps all its words.
fn of_trim(one: &Planned) -> Vec<String> {
    let verdict = &one.verdict;
    if verdict.trim.is_none() || one.attention() == Attention::Blocked || !verdict.is_in_parts() {
        return Vec::new();
    }
    let words = verdict.parts();
    // The first says what this trim deletes.
    let of_trim = trim::summary(verdict)
        .into_iter()
        .skip(1)
        .chain(trim::other_warnings(verdict));
    words
        .notes
        .into_iter()
        .chain(of_trim)
        .chain(words.next_steps)
        .collect()
}

/// What was not checked of the unchanged topics, each sentence once. Unless `is_verbose`, only the first few.
pub(super) fn caveats_of_unchanged(planned: &[Planned], is_verbose: bool) -> Vec<String> {
    let unchanged = Vec::from_iter(
        planned
            .iter()
            .filter(|one| one.attention() == Attention::Unchanged),
    );
    let caveats = grouped(&unchanged, |one| one.verdict.not_checked.clone());
    let most = if is_verbose { usize::MAX } else { MAX_NAMED };
    let lines = caveats
        .iter()
        .take(most)
        .map(|(what, names)| format!("Not checked for {}: {what}.", text::escaped(&topics(names))));
    let more = (caveats.len() > most).then(|| "--verbose shows what else was not checked.".to_owned());
    lines.chain(more).collect()
}

/// `orders`, `2 topics (a, b)`, `43 topics (a, b, c, …)`.
pub fn topics(names: &[String]) -> String {
    match names {
        [only] => only.clone(),
        _ => format!("{} topics ({})", names.len(), first_few(names)),
    }
}

/// `a, b, c, …`.
pub(super) fn first_few(names: &[String]) -> String {
    let more = if names.len() > MAX_NAMED { ", …" } else { "" };
    names[..names.len().min(MAX_NAMED)].join(", ") + more
}

/// The sentences that exactly the same resources have, with those.
pub(crate) fn by_resources(sentences: &[(String, Vec<String>)]) -> Vec<(&[String], Vec<String>)> {
    let mut groups: Vec<(&[String], Vec<String>)> = Vec::new();
    for (sentence, names) in sentences {
        match groups.iter_mut().find(|(known, _)| known == names) {
            Some((_, sentences)) => sentences.push(sentence.clone()),
            None => groups.push((names, vec![sentence.clone()])),
        }
    }
    groups
}

/// Each sentence in the order of its first verdict, with the resources that have it.
pub(crate) fn grouped(
    listed: &[&Planned],
    sentences: impl Fn(&Planned) -> Vec<String>,
) -> Vec<(String, Vec<String>)> {
    let mut groups: Vec<(String, Vec<String>)> = Vec::new();
    let mut places = HashMap::new();
    for one in listed {
        for sentence in sentences(one) {
            let place = *places.entry(sentence.clone()).or_insert(groups.len());
            if place == groups.len() {
                groups.push((sentence, Vec::new()));
            }
            groups[place].1.push(one.resource.clone());
        }
    }
    groups
}
