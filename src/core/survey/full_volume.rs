//! A survey of an engine whose volume is full. Such an engine refuses records, so no advice may wait for a write.
use super::{ReaderSurvey, RetentionLimits, Survey, TopicSurvey};
use crate::capacity::FULL_VOLUME_STEPS;
use crate::retention::is_short_headroom;
use crate::units::about_bytes;

/// How the problem begins that reports it. The commands of earlier releases print problems too.
const LEAD: &str = "the volume is full, so producers are refused; ";

impl Survey {
    pub fn report_full_volume(&mut self) {
        self.problems.push(format!("{LEAD}{FULL_VOLUME_STEPS}"));
    }

    /// The one of its problems that says so, if the volume is full.
    pub fn full_volume(&self) -> Option<&str> {
        let mut problems = self.problems.iter().map(String::as_str);
        problems.find(|problem| problem.starts_with(LEAD))
    }
}

impl TopicSurvey {
    /// The step of its diagnosis with what it frees and deletes, or why there is none. `flags` is what a command needs to
    /// reach the engine.
    pub fn step_on_full_volume(&self, flags: &str) -> Option<String> {
        let diagnosis = self.diagnosis.as_ref()?;
        let Some(step) = &diagnosis.step else {
            return diagnosis.no_step.clone();
        };
        let effect = format!(
            "frees {} ({})",
            about_bytes(step.frees_bytes),
            step.cautions().join("; ")
        );
        Some(match self.disk.as_ref()?.is_declared {
            true => format!("this {effect}: {}", step.edit_of_topic()),
            false => format!(
                "this {effect}: {}",
                step.commands(flags, &[&self.name]).join(" && ")
            ),
        })
    }

    /// What to raise for a reader, as a clause that follows another step. A full volume takes no further bytes, so a
    /// larger size limit saves no record, and could not be reached.
    pub(super) fn or_raise(&self, reader: &ReaderSurvey, is_full: bool) -> String {
        if !is_full {
            return format!(" or raise {}", self.raise_advice_for(reader));
        }
        let expiring = reader.positions.iter().find_map(|position| {
            let partition = self.partition(position.partition)?;
            let limit_ms = self.limits_on(partition)?.age_ms?;
            let left_ms = limit_ms.saturating_sub(position.expiring_age_ms()?);
            is_short_headroom(left_ms, Some(limit_ms)).then_some((partition, limit_ms))
        });
        expiring.map_or_else(String::new, |(partition, limit_ms)| {
            let by_age = RetentionLimits {
                age_ms: Some(limit_ms),
                size_bytes: None,
            };
            let place = partition.limits.map_or_else(String::new, |_| {
                format!(" for partition {} in spec.partitionConfig", partition.partition)
            });
            format!(" or raise {}{place}", by_age.raise_advice_for(reader))
        })
    }
}
