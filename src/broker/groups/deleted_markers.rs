//! OffsetFetch for a commit at a deleted transaction marker.
//!
//! A fetch from there is served from the log start. But Sarama compares the commit with the log start before it
//! fetches, and would fall back to its initial offset. So the group is told the log start.
use kafka_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;

use super::Groups;
use super::coordinator::Coordinator;

impl Groups {
    /// The response of `fetch`, in which no offset is among the deleted markers of its partition.
    pub(super) fn past_deleted_markers(
        &self,
        version: i16,
        fetch: impl FnOnce(&Coordinator) -> OffsetFetchResponseGroup,
    ) -> OffsetFetchResponseGroup {
        let coordinator = self.runtime.coordinator();
        let mut response = fetch(&coordinator);
        for topic in &mut response.topics {
            let image = coordinator.topics().named(&topic.name, topic.topic_id, version);
            let (Ok(image), Some(logs)) = (image, self.log_ends.get()) else {
                continue;
            };
            for partition in &mut topic.partitions {
                let (index, offset) = (partition.partition_index, partition.committed_offset);
                if let Some(start) = logs.past_deleted_markers(&response.group_id, &image.name, index, offset)
                {
                    (partition.committed_offset, partition.committed_leader_epoch) = (start, -1);
                }
            }
        }
        response
    }
}
