//! The transaction coordinator in the engine: what it is given, its start, and its figures.
use std::collections::HashSet;
use std::fmt;
use std::sync::{Arc, Weak};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use tidemark_broker::broker::ServedTopic;
use tidemark_broker::transactions::metadata::TransactionState;
use tidemark_broker::transactions::{TransactionHost, Transactions};
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_core::telemetry::series::{GaugeValue, Series};
use uuid::Uuid;

use crate::state::clock_guard::ClockGuard;
use crate::state::producer_ids::ProducerIds;
use crate::topics::catalog::Catalog;

#[derive(Debug)]
pub(crate) struct EngineTransactionHost {
    pub catalog: Arc<Catalog>,
    pub producer_ids: Arc<ProducerIds>,
    pub clock_guard: Arc<ClockGuard>,
}

impl TransactionHost for EngineTransactionHost {
    fn topic(&self, id: Uuid) -> Option<Arc<ServedTopic>> {
        self.catalog.by_id(id).map(|state| Arc::clone(&state.topic))
    }

    fn next_producer_id(&self) -> Result<i64, String> {
        self.producer_ids.next().map_err(|error| error.to_string())
    }

    fn now_for_expiry(&self) -> Option<i64> {
        self.clock_guard.now_for_deletion().ok()
    }
}

/// Completes what the last run left prepared. No client is served yet.
pub(crate) async fn recover(transactions: &Arc<Transactions>, catalog: &Catalog, metrics: &Metrics) {
    transactions.recover().await;
    report_orphans(catalog, transactions);
    metrics.register(Box::new(TransactionCollector(Arc::downgrade(transactions))));
}

/// Reports the open transactions that no timeout will end: those of a directory from Kafka, or of a state
/// store that was lost.
fn report_orphans(catalog: &Catalog, transactions: &Transactions) {
    let open = transactions
        .list()
        .into_iter()
        .filter(|(_, metadata)| metadata.state.is_open());
    let known: HashSet<i64> = open.map(|(_, metadata)| metadata.producer.id).collect();
    for topic in catalog.snapshot().iter() {
        for (partition, log) in topic.logs() {
            let open: Vec<(i64, i64)> = log.with_producers(|states| {
                let producers = states.producers().iter().filter(|(id, _)| !known.contains(id));
                producers
                    .filter_map(|(id, entry)| Some((*id, entry.open_txn_from?)))
                    .collect()
            });
            for (producer_id, start_offset) in open {
                tracing::warn!(
                    topic = topic.record.name,
                    partition,
                    producer_id,
                    start_offset,
                    "an open transaction has no coordinator and blocks read_committed consumers; end it with \
                     kafka-transactions.sh abort --topic TOPIC --partition PARTITION --start-offset OFFSET"
                );
            }
        }
    }
}

/// Weak, because the coordinator owns the registry.
#[derive(Debug)]
struct TransactionCollector(Weak<Transactions>);

impl Collector for TransactionCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(transactions) = self.0.upgrade() else {
            return Ok(());
        };
        let (bytes, max_bytes) = transactions.memory();
        for (name, help, bytes) in [
            (
                "tidemark_transaction_memory_bytes",
                "Memory counted against the budget of transactional ids",
                bytes,
            ),
            (
                "tidemark_transaction_memory_limit_bytes",
                "The memory budget of all transactional ids",
                max_bytes,
            ),
        ] {
            Series::single(name, help, i64::try_from(bytes).unwrap_or(i64::MAX)).write(&mut encoder)?;
        }
        let ids = transactions.list();
        let mut series = Series::new(
            "tidemark_transactions",
            "Transactional ids by the state of their transaction",
        );
        for state in TransactionState::ALL {
            let count = ids.iter().filter(|(_, metadata)| metadata.state == state).count();
            let labels = vec![("state", state.as_str().to_owned())];
            series.push(
                labels,
                GaugeValue::Whole(i64::try_from(count).unwrap_or(i64::MAX)),
            );
        }
        series.write(&mut encoder)
    }
}
