//! Whose directory the name of a partition leads to.
//!
//! On a disk that ignores letter case, `Orders-0` opens the directory `orders-0`. The spelling in a listing says
//! whose it is. The topic id inside does not: releases up to 0.5.0 overwrote it when they created the second topic.
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::ops::Range;
use std::path::Path;

use tidemark_core::names::describe_collision;
use tidemark_log::error::{LogError, PathContext as _};
use tidemark_log::fs::files::{FileKind, Files};
use tidemark_log::fs::names::{DirectoryState, PartitionDirectoryName, partition_directory};

/// The partition directories in one log directory.
#[derive(Clone, Copy)]
pub(crate) struct PartitionDirectories<'a> {
    pub files: &'a dyn Files,
    pub logs: &'a Path,
}

impl PartitionDirectories<'_> {
    /// The `partitions` of `topic` whose names lead to a directory of another topic, each with that topic.
    ///
    /// # Errors
    /// The log directory cannot be read.
    pub(crate) fn of_others(
        self,
        topic: &str,
        partitions: Range<i32>,
    ) -> Result<BTreeMap<i32, String>, LogError> {
        let spellings = [
            topic.to_owned(),
            topic.to_ascii_lowercase(),
            topic.to_ascii_uppercase(),
        ];
        let may_be_shared = |partition: i32| {
            spellings.iter().all(|spelling| {
                let found = self
                    .files
                    .metadata(&self.logs.join(partition_directory(spelling, partition)));
                !found.is_err_and(|error| error.kind() == ErrorKind::NotFound)
            })
        };
        let mut owners = BTreeMap::new();
        // This spares a listing of all partitions, nearly always.
        if !partitions.clone().any(may_be_shared) {
            return Ok(owners);
        }
        for entry in self.files.list(self.logs).at("list", self.logs)? {
            if let Some(name) = PartitionDirectoryName::parse(&entry.name)
                && name.state == DirectoryState::Live
                && name.topic.eq_ignore_ascii_case(topic)
                && (name.topic == topic || !owners.contains_key(&name.partition))
            {
                owners.insert(name.partition, name.topic);
            }
        }
        owners.retain(|partition, owner| {
            owner != topic && partitions.contains(partition) && may_be_shared(*partition)
        });
        Ok(owners)
    }

    /// The first topic of [`Self::of_others`].
    ///
    /// # Errors
    /// The log directory cannot be read.
    pub(crate) fn colliding(self, topic: &str, partitions: Range<i32>) -> Result<Option<String>, LogError> {
        Ok(self.of_others(topic, partitions)?.into_values().next())
    }

    /// Checks that the creation of a partition may use or remove the directory of its name. A creation that has
    /// failed leaves no record, so a directory with one is not its own.
    ///
    /// # Errors
    /// It belongs to another topic, or cannot be read.
    pub(crate) fn check_vacant(self, topic: &str, partition: i32) -> Result<(), LogError> {
        let directory = self.logs.join(partition_directory(topic, partition));
        match self.files.metadata(&directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            // No link is followed or removed.
            Ok(found) if found.kind != FileKind::Directory => return Ok(()),
            _ => {}
        }
        if let Some(other) = self.colliding(topic, partition..partition.saturating_add(1))? {
            return Err(LogError::malformed(&directory, describe_collision(topic, &other)));
        }
        for entry in self.files.list(&directory).at("list", &directory)? {
            let file = directory.join(&entry.name);
            if entry.name.ends_with(".log") && self.files.metadata(&file).at("stat", &file)?.len > 0 {
                let what = "it has records of another topic; move it out of the log directory";
                return Err(LogError::malformed(&directory, what.to_owned()));
            }
        }
        Ok(())
    }
}
