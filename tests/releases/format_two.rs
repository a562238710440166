//! What a data directory of format 2 adds to a [`Site`]: compaction and transactions, and trim beside them.
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::describe_transactions_response::TransactionState;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, DescribeTransactionsRequest, EndTxnRequest, FetchRequest,
    InitProducerIdRequest, TopicName, TransactionalId,
};
use serde_json::json;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};

use crate::clients::{Connection, DAY_MS, text};
use crate::site::{Site, declare, manifest, until_reason};
use crate::stored::Opened;
use crate::support::wait::{TIMEOUT, until};

/// The transactional ids, in the order in which each wrote one record to `ledger`.
const TRANSACTIONS: [&str; 3] = ["aborted", "committed", "open"];

/// | topic | state |
/// |---|---|
/// | `compacted` | ten keys written ten times, and cleaned up to the active segment |
/// | `trimmed` | 30d, with a floor of 3d; trimmed up to the required group `invoices` at 25 |
/// | `ledger` | an aborted, a committed and an open transaction |
pub fn populate(site: &Site) {
    let now_ms = SystemClock::new().wall_ms();
    let mut kafka = Connection::open(site.run.bootstrap());
    let mut compacted = manifest("compacted", "30d", "Refuse");
    compacted["spec"]["config"]["cleanup.policy"] = json!("compact");
    let mut trimmed = manifest("trimmed", "30d", "Refuse");
    trimmed["spec"]["trim"] = json!({"olderThan": "3d"});
    trimmed["spec"]["readers"] = json!({"headroom": 0, "required": ["invoices"]});
    for (topic, manifest) in [("compacted", compacted), ("trimmed", trimmed)] {
        declare(site.home.path(), &manifest);
        until_reason(site.home.path(), topic, "Ready", "Applied");
        kafka.fill(topic, now_ms);
    }
    kafka.commit("invoices", "trimmed", 25);
    until("the trim", TIMEOUT, || {
        site.run.pass();
        site.run.get("/v1/topics/trimmed")["partitions"][0]["logStart"] == 20
    });
    until("the cleaning", TIMEOUT, || {
        first_compacted_offset(&mut kafka) == 80
    });

    kafka.create_topic("ledger", 40 * DAY_MS);
    for id in TRANSACTIONS {
        begin_and_write(&mut kafka, id, now_ms);
        if id != "open" {
            end(&mut kafka, id, id == "committed");
        }
    }
}

pub fn is_recorded(opened: &Opened) -> bool {
    opened.home.join("topics/compacted.yaml").exists()
}

pub fn transactions_go_on(opened: &mut Opened) {
    let kafka = &mut opened.kafka;
    let transactions = TRANSACTIONS.map(|id| describe(kafka, id));
    assert_eq!(
        transactions
            .each_ref()
            .map(|found| found.transaction_state.as_str()),
        ["CompleteAbort", "CompleteCommit", "Ongoing"]
    );
    // Each record is followed by the marker of its transaction.
    let aborted = vec![(transactions[0].producer_id.0, 0)];
    assert_eq!(read_committed(kafka), (4, aborted.clone()));
    end(kafka, "open", true);
    assert_eq!(read_committed(kafka), (6, aborted));
}

pub fn trim_waits_for_its_reader(opened: &mut Opened) {
    assert_eq!(opened.retained("trimmed"), (30, 20));
    opened.kafka.commit("invoices", "trimmed", 100);
    until("the trim up to the floor", TIMEOUT, || {
        opened.clock.advance_ms(1_000);
        opened.retained("trimmed") == (30, 70)
    });
}

pub fn compaction_goes_on(opened: &mut Opened) {
    assert_eq!(first_compacted_offset(&mut opened.kafka), 80);
    // The first of these batches closes the active segment.
    let later_ms = opened.clock.wall_ms() + 10 * DAY_MS;
    opened.clock.advance_ms(10 * DAY_MS);
    opened.kafka.fill("compacted", later_ms);
    until("the cleaning", TIMEOUT, || {
        opened.engine.clean_logs();
        first_compacted_offset(&mut opened.kafka) == 180
    });
}

fn first_compacted_offset(kafka: &mut Connection) -> i64 {
    kafka.fetch("compacted", 0)[0].offset
}

fn begin_and_write(kafka: &mut Connection, id: &str, timestamp_ms: i64) {
    let init = InitProducerIdRequest::default()
        .with_transactional_id(Some(TransactionalId(text(id))))
        .with_transaction_timeout_ms(900_000);
    let producer = kafka.send(1, &init);
    assert_eq!((producer.error_code, producer.producer_epoch), (0, 0));
    let topic = AddPartitionsToTxnTopic::default()
        .with_name(TopicName(text("ledger")))
        .with_partitions(vec![0]);
    let add = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(TransactionalId(text(id)))
        .with_v3_and_below_producer_id(producer.producer_id)
        .with_v3_and_below_topics(vec![topic]);
    let added = kafka.send(3, &add).results_by_topic_v3_and_below;
    assert_eq!(added[0].results_by_partition[0].partition_error_code, 0);
    kafka
        .produce_in_transaction(id, "ledger", producer.producer_id.0, timestamp_ms)
        .unwrap();
}

fn end(kafka: &mut Connection, id: &str, is_commit: bool) {
    let transaction = describe(kafka, id);
    let request = EndTxnRequest::default()
        .with_transactional_id(transaction.transactional_id)
        .with_producer_id(transaction.producer_id)
        .with_producer_epoch(transaction.producer_epoch)
        .with_committed(is_commit);
    assert_eq!(kafka.send(3, &request).error_code, 0);
    until("the markers to be written", TIMEOUT, || {
        describe(kafka, id).transaction_state.starts_with("Complete")
    });
}

fn describe(kafka: &mut Connection, id: &str) -> TransactionState {
    let request =
        DescribeTransactionsRequest::default().with_transactional_ids(vec![TransactionalId(text(id))]);
    let transaction = kafka.send(0, &request).transaction_states.remove(0);
    assert_eq!(transaction.error_code, 0, "{id}");
    transaction
}

/// The last stable offset of `ledger`, and producer and first offset of each aborted transaction below it.
fn read_committed(kafka: &mut Connection) -> (i64, Vec<(i64, i64)>) {
    let topic = FetchTopic::default()
        .with_topic(TopicName(text("ledger")))
        .with_partitions(vec![FetchPartition::default().with_partition_max_bytes(1 << 20)]);
    let request = FetchRequest::default()
        .with_isolation_level(1)
        .with_topics(vec![topic]);
    let data = kafka.send(11, &request).responses.remove(0).partitions.remove(0);
    let aborted = data.aborted_transactions.unwrap_or_default().into_iter();
    let aborted = aborted.map(|transaction| (transaction.producer_id.0, transaction.first_offset));
    (data.last_stable_offset, aborted.collect())
}
