//! The answer to `StreamsGroupDescribe` (KIP-1071).
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_protocol::byte_reader::{ByteReader, MalformedRequest};

use super::{Answers, ClusterError, GroupDescription, GroupMember, TopicPartition};

/// The topics that each subtopology reads.
type Sources<'a> = BTreeMap<&'a str, Vec<&'a str>>;

/// Memory for the assignments of one answer. Each is topics times partitions, so a short answer can name
/// billions.
const MAX_ASSIGNED_BYTES: usize = 32 << 20;

/// Reads an answer of version 0.
pub(super) fn read(body: &[u8]) -> Result<Answers<Arc<str>, GroupDescription>, MalformedRequest> {
    let mut reader = ByteReader::new(body, true);
    reader.int32()?; // throttle_time_ms
    let mut groups = Answers::new();
    let mut budget = MAX_ASSIGNED_BYTES;
    for _ in 0..reader.array_length()? {
        let code = reader.int16()?;
        reader.nullable_string()?; // error_message
        let id = Arc::from(reader.string()?);
        let state = reader.string()?.to_owned();
        reader.int32()?; // group_epoch
        reader.int32()?; // assignment_epoch
        let mut changelogs = BTreeSet::new();
        let sources = topology(&mut reader, &mut changelogs)?;
        let members = list(&mut reader, |reader| member(reader, &sources, &mut budget))?;
        reader.int32()?; // authorized_operations
        reader.end_structure()?;
        let group = GroupDescription {
            state,
            members,
            changelogs,
        };
        groups.insert(id, ClusterError::check(code, None).map(|()| group));
    }
    reader.end_structure()?;
    Ok(groups)
}

fn list<'a, T>(
    reader: &mut ByteReader<'a>,
    mut element: impl FnMut(&mut ByteReader<'a>) -> Result<T, MalformedRequest>,
) -> Result<Vec<T>, MalformedRequest> {
    // Not collected from the count: memory is taken for what is there.
    let mut elements = Vec::new();
    for _ in 0..reader.array_length()? {
        elements.push(element(reader)?);
    }
    Ok(elements)
}

/// Whether a structure that may be null is there.
fn is_present(reader: &mut ByteReader<'_>) -> Result<bool, MalformedRequest> {
    Ok(reader.int8()? >= 0)
}

fn topology<'a>(
    reader: &mut ByteReader<'a>,
    changelogs: &mut BTreeSet<Arc<str>>,
) -> Result<Sources<'a>, MalformedRequest> {
    let mut sources = Sources::new();
    if !is_present(reader)? {
        return Ok(sources);
    }
    reader.int32()?; // epoch
    for _ in 0..reader.array_length()? {
        let id = reader.string()?;
        let mut topics = list(reader, ByteReader::string)?;
        list(reader, ByteReader::string)?; // repartition_sink_topics
        changelogs.extend(list(reader, topic)?.into_iter().map(Arc::from)); // state_changelog_topics
        topics.extend(list(reader, topic)?); // repartition_source_topics
        reader.end_structure()?;
        sources.insert(id, topics);
    }
    reader.end_structure()?;
    Ok(sources)
}

fn topic<'a>(reader: &mut ByteReader<'a>) -> Result<&'a str, MalformedRequest> {
    let name = reader.string()?;
    reader.int32()?; // partitions
    reader.int16()?; // replication_factor
    list(reader, pair)?; // topic_configs
    reader.end_structure()?;
    Ok(name)
}

fn pair(reader: &mut ByteReader<'_>) -> Result<(), MalformedRequest> {
    reader.string()?;
    reader.string()?;
    reader.end_structure()
}

fn member(
    reader: &mut ByteReader<'_>,
    sources: &Sources<'_>,
    budget: &mut usize,
) -> Result<GroupMember, MalformedRequest> {
    reader.string()?; // member_id
    reader.int32()?; // member_epoch
    reader.nullable_string()?; // instance_id
    reader.nullable_string()?; // rack_id
    let client_id = reader.string()?.to_owned();
    let host = reader.string()?.to_owned();
    reader.int32()?; // topology_epoch
    reader.string()?; // process_id
    if is_present(reader)? {
        reader.string()?; // host
        reader.int16()?; // port
        reader.end_structure()?;
    }
    list(reader, pair)?; // client_tags
    list(reader, task_offset)?; // task_offsets
    list(reader, task_offset)?; // task_end_offsets
    let mut assigned = assignment(reader, sources, budget)?;
    assigned.extend(assignment(reader, sources, budget)?); // target_assignment
    reader.int8()?; // is_classic
    reader.end_structure()?;
    Ok(GroupMember {
        client_id,
        host,
        assigned,
    })
}

fn task_offset(reader: &mut ByteReader<'_>) -> Result<(), MalformedRequest> {
    reader.string()?; // subtopology_id
    reader.int32()?; // partition
    reader.int64()?; // offset
    reader.end_structure()
}

/// The partitions that active tasks read; standby and warm-up tasks read changelogs only.
fn assignment(
    reader: &mut ByteReader<'_>,
    sources: &Sources<'_>,
    budget: &mut usize,
) -> Result<BTreeSet<TopicPartition>, MalformedRequest> {
    let mut assigned = BTreeSet::new();
    for (subtopology, partitions) in list(reader, tasks)? {
        for topic in sources.get(subtopology).into_iter().flatten() {
            let bytes = (partitions.len() + 1) * size_of::<TopicPartition>() + topic.len();
            *budget = budget.checked_sub(bytes).ok_or(MalformedRequest::TooMany {
                limit: MAX_ASSIGNED_BYTES / size_of::<TopicPartition>(),
            })?;
            let topic: Arc<str> = Arc::from(*topic);
            assigned.extend(
                partitions
                    .iter()
                    .map(|number| TopicPartition::new(&topic, *number)),
            );
        }
    }
    list(reader, tasks)?; // standby_tasks
    list(reader, tasks)?; // warmup_tasks
    reader.end_structure()?;
    Ok(assigned)
}

fn tasks<'a>(reader: &mut ByteReader<'a>) -> Result<(&'a str, Vec<i32>), MalformedRequest> {
    let subtopology = reader.string()?;
    let partitions = list(reader, ByteReader::int32)?;
    reader.end_structure()?;
    Ok((subtopology, partitions))
}
