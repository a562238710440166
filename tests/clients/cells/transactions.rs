//! Transactions: records of two partitions and a group's offset, all or none.
use super::{Bench, expected, same, values};
use crate::adapter::{Cell, Outcome, ensure};
use crate::support::kcat::{consume, kcat};
use crate::support::wait::{TIMEOUT, attempt};
use serde_json::json;

/// The name of the cell is that of the transactional id, the group and the topic that is written.
impl Bench<'_> {
    fn source(&self) -> String {
        format!("{}-source", self.name)
    }

    fn create_topics(&mut self) -> Cell {
        let source = self.source();
        self.client.create(&self.name, 2, &[])?;
        self.client.create(&source, 1, &[])?;
        self.client.produce(&source, 0, &values("source", 10)).map(drop)
    }

    fn begin_and_send(&mut self, values: &[String]) -> Cell {
        let (name, source) = (&self.name, self.source());
        self.client
            .ask(json!({"do": "begin", "id": name, "group": name, "topic": source}))?;
        for partition in 0..2 {
            self.client.ask(
                json!({"do": "send", "id": name, "topic": name, "partition": partition, "values": values}),
            )?;
        }
        Ok(())
    }

    fn send_offset(&mut self, offset: i64) -> Cell {
        let (name, source) = (&self.name, self.source());
        let command =
            json!({"do": "send-offset", "id": name, "group": name, "topic": source, "offset": offset});
        self.client.ask(command).map(drop)
    }

    fn end(&mut self, commit: bool) -> Cell {
        self.client
            .ask(json!({"do": "end", "id": self.name, "commit": commit}))
            .map(drop)
    }

    /// Kafka completes a transaction after its response.
    fn until_committed(&mut self, offset: i64) -> Cell {
        let command = json!({"do": "committed", "group": self.name, "topic": self.source(), "partition": 0});
        attempt(TIMEOUT, || {
            let reply = self.client.ask(command.clone())?;
            ensure(reply["offset"] == offset, || {
                format!("{reply} for offset {offset}")
            })
        })
    }

    fn reads_committed(&mut self, wanted: &[(i64, String)]) -> Cell {
        self.client.ask(
            json!({"do": "open", "id": "committed", "topic": self.name, "partition": 0, "from": "beginning",
            "reset": "none", "isolation": "read_committed"}),
        )?;
        let found = self.client.take("committed", wanted.len())?;
        self.client.close("committed")?;
        same(&found, wanted)
    }
}

pub fn commit_and_abort(bench: &mut Bench<'_>) -> Cell {
    bench.create_topics()?;
    let (first, aborted, last) = (values("first", 3), values("aborted", 3), values("last", 3));
    for (values, offset, commit, committed) in
        [(&first, 2, true, 2), (&aborted, 5, false, 2), (&last, 7, true, 7)]
    {
        bench.begin_and_send(values)?;
        bench.send_offset(offset)?;
        bench.end(commit)?;
        bench.until_committed(committed)?;
    }
    // Each marker takes an offset.
    let wanted = [expected(0, &first), expected(8, &last)].concat();
    bench.reads_committed(&wanted)?;
    let wanted: Vec<_> = wanted
        .iter()
        .map(|(offset, value)| format!("{offset}:{value}"))
        .collect();
    attempt(TIMEOUT, || {
        let found = consume(bench.broker.bootstrap(), &bench.name, 1, "beginning");
        ensure(found == wanted, || format!("the other partition has {found:?}"))
    })
}

/// kcat takes the id while the client's transaction is open.
pub fn fenced(bench: &mut Bench<'_>) -> Cell {
    bench.create_topics()?;
    bench.begin_and_send(&values("fenced", 3))?;
    let id = format!("transactional.id={}", bench.name);
    let timeout = "transaction.timeout.ms=600000";
    kcat(
        bench.broker.bootstrap(),
        ["-P", "-t", &bench.name, "-p", "0", "-X", &id, "-X", timeout],
    )
    .run_with(b"successor");
    let ended = bench.end(true);
    ensure(matches!(ended, Err(Outcome::Failed(_))), || {
        format!("the commit of a fenced producer: {ended:?}")
    })?;
    bench.reads_committed(&[(4, "successor".to_owned())])
}
