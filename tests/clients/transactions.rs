//! Transactions of kcat and of Kafka's tools. Those of the libraries are cells of the matrix.
use crate::broker::Broker;
use crate::support::kafka::{CONSOLE_CONSUMER, PRODUCER_PERFORMANCE, TOPICS, tool_on};
use crate::support::kcat::{consume, kcat};
use crate::support::wait::{TIMEOUT, until};

const TRANSACTION_TIMEOUT: &str = "transaction.timeout.ms=600000";

#[test]
fn kcat_and_the_tools_commit_and_read_committed() {
    let broker = Broker::start();
    let bootstrap = broker.bootstrap();
    tool_on(bootstrap, TOPICS)
        .args(["--create", "--topic", "t"])
        .run();
    kcat(
        bootstrap,
        [
            "-P",
            "-t",
            "t",
            "-X",
            "transactional.id=mine",
            "-X",
            TRANSACTION_TIMEOUT,
        ],
    )
    .run_with(b"one\ntwo");
    // It takes the id over.
    let writing = "--topic t --num-records 3 --record-size 10 --throughput -1 --transactional-id mine";
    tool_on(bootstrap, PRODUCER_PERFORMANCE)
        .args(writing.split(' '))
        .args([
            "--transaction-duration-ms",
            "600000",
            "--command-property",
            TRANSACTION_TIMEOUT,
        ])
        .run();

    // Each marker takes an offset.
    let offsets = || {
        let records = consume(bootstrap, "t", 0, "beginning");
        Vec::from_iter(
            records
                .iter()
                .map(|record| record.split(':').next().unwrap().to_owned()),
        )
    };
    until("both transactions", TIMEOUT, || {
        offsets() == ["0", "1", "3", "4", "5"]
    });
    let reading = "--topic t --from-beginning --isolation-level read_committed --max-messages 5";
    let read = tool_on(bootstrap, CONSOLE_CONSUMER)
        .args(reading.split(' '))
        .run();
    assert!(
        read.starts_with("one\ntwo\n") && read.lines().count() == 5,
        "{read}"
    );
}
