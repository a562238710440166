//! Debezium copies a table of a real PostgreSQL into a compacted topic.
use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Value, json};

use super::TIMEOUT;
use super::connect::Worker;
use super::counting::Guarantee;
use super::topic::{self, CLEANED_EAGERLY, Stored};
use crate::broker::Broker;
use crate::support::peers::folder;
use crate::support::ports::free_port;
use crate::support::process::{ProcessGuard, Start};
use crate::support::temp::TempDir;
use crate::support::wait::{eventually, until};

const TOPIC: &str = "shop.public.items";

/// Stock by id.
type Rows = Vec<(i64, i64)>;

#[derive(Debug)]
struct Postgres {
    port: String,
    _server: ProcessGuard,
}

impl Postgres {
    fn start(home: &Path) -> Self {
        let (data, port) = (home.join("postgres"), free_port().to_string());
        Self::program("initdb")
            .args(["--no-sync", "--auth=trust", "--username=shop", "--encoding=UTF8"])
            .arg(&data)
            .run();
        let mut server = Self::program("postgres")
            .args([
                "-h",
                "127.0.0.1",
                "-p",
                &port,
                "-k",
                "",
                "-c",
                "wal_level=logical",
                "-c",
                "fsync=off",
            ])
            // So it leaves no file in /dev/shm when it is killed.
            .args(["-c", "dynamic_shared_memory_type=mmap", "-D"])
            .arg(data)
            .spawn(home);
        until("PostgreSQL to start", TIMEOUT, || {
            server.must_run().is_ok() && server.log().contains("ready to accept connections")
        });
        Self {
            port,
            _server: server,
        }
    }

    /// PostgreSQL refuses to run as root; in a user namespace root has another number and the same files.
    fn program(name: &str) -> Start {
        let start = Start::new(name, folder("postgresql").join("env/bin").join(name)).env("LC_ALL", "C");
        if rustix::process::geteuid().is_root() {
            return Start::new(name, "unshare")
                .args(["--user", "--map-user=65534"])
                .running(start);
        }
        start
    }

    fn sql(&self, statements: &str) -> String {
        Self::program("psql")
            .args([
                "-XAtq",
                "-h",
                "127.0.0.1",
                "-p",
                &self.port,
                "-U",
                "shop",
                "-d",
                "postgres",
                "-c",
                statements,
            ])
            .run()
    }

    /// Inserts a thousand rows, and updates and deletes some of all.
    fn change(&self, round: i64) {
        self.sql(&format!(
            "INSERT INTO items SELECT {round} * 1000 + n, n FROM generate_series(1, 1000) n;
             UPDATE items SET stock = stock + 1 WHERE id % 3 = {round} % 3;
             DELETE FROM items WHERE id > 0 AND id % 7 = {round}"
        ));
    }

    fn rows(&self) -> Rows {
        let text = self.sql("SELECT id, stock FROM items WHERE id > 0 ORDER BY id");
        let rows = text.lines().map(|line| line.split_once('|').unwrap());
        rows.map(|(id, stock)| (id.parse().unwrap(), stock.parse().unwrap()))
            .collect()
    }
}

/// The id of each record, and the row's stock unless it is deleted. Row 0 only serves to close segments.
fn changes(bootstrap: &str) -> Result<Vec<(i64, Option<i64>)>, String> {
    let change = |Stored { key, value }| {
        let field = |text: &str, path| serde_json::from_str::<Value>(text).ok()?.pointer(path)?.as_i64();
        (field(&key, "/id").expect("an id"), field(&value, "/after/stock"))
    };
    let changes = topic::committed(bootstrap, TOPIC)?.into_iter().map(change);
    Ok(changes.filter(|(id, _)| *id > 0).collect())
}

fn until_copied(bootstrap: &str, postgres: &Postgres, worker: &mut ProcessGuard) {
    let table = postgres.rows();
    eventually("the topic to lead to the table", TIMEOUT, || {
        worker.must_run()?;
        let last: BTreeMap<_, _> = changes(bootstrap)?.into_iter().collect();
        let rows: Rows = last
            .into_iter()
            .filter_map(|(id, stock)| Some((id, stock?)))
            .collect();
        (rows == table)
            .then_some(())
            .ok_or_else(|| format!("{} rows differ from its {}", rows.len(), table.len()))
    });
}

#[test]
#[ignore = "long: needs Debezium and PostgreSQL"]
fn the_compacted_topic_equals_the_table() {
    let home = TempDir::new("debezium");
    let mut broker = Broker::start();
    let bootstrap = broker.bootstrap().to_owned();
    let postgres = Postgres::start(home.path());
    postgres
        .sql("CREATE TABLE items (id int PRIMARY KEY, stock int NOT NULL); INSERT INTO items VALUES (0, 0)");
    postgres.change(0);

    let plugins = home.join("plugins");
    std::fs::create_dir(&plugins).unwrap();
    std::os::unix::fs::symlink(folder("debezium"), plugins.join("debezium")).unwrap();
    let plugins = format!("plugin.path={}", plugins.display());
    let worker = Worker::prepare(home.path(), &bootstrap, Guarantee::ExactlyOnce, &plugins);
    let mut process = worker.start.spawn(home.path());
    let mut config = json!({
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "database.hostname": "127.0.0.1",
        "database.port": postgres.port,
        "database.user": "shop",
        "database.dbname": "postgres",
        "plugin.name": "pgoutput",
        "topic.prefix": "shop",
        "max.batch.size": "200",
        "key.converter": "org.apache.kafka.connect.json.JsonConverter",
        "key.converter.schemas.enable": "false",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter",
        "value.converter.schemas.enable": "false",
        "topic.creation.default.partitions": "1",
        "topic.creation.default.replication.factor": "1",
        "topic.creation.default.cleanup.policy": "compact",
    });
    for (key, value) in CLEANED_EAGERLY {
        config[format!("topic.creation.default.{key}")] = value.into();
    }
    worker.add_connector(&mut process, &config);
    until_copied(&bootstrap, &postgres, &mut process);

    // Each kill comes when the first changes of a round have arrived.
    let begin_round = |round: i64| {
        postgres.change(round);
        until("the first changes", TIMEOUT, || {
            changes(&bootstrap)
                .unwrap()
                .iter()
                .any(|(id, _)| *id > round * 1000)
        });
    };
    begin_round(1);
    process.kill();
    postgres.change(2);
    process = worker.start.spawn(home.path());
    until_copied(&bootstrap, &postgres, &mut process);
    begin_round(3);
    broker.crash();
    postgres.change(4);
    until_copied(&bootstrap, &postgres, &mut process);

    let table = postgres.rows();
    eventually("one record for each row", TIMEOUT, || {
        postgres.sql("UPDATE items SET stock = stock + 1 WHERE id = 0");
        let records = changes(&bootstrap)?.into_iter();
        let mut rows: Rows = records.filter_map(|(id, stock)| Some((id, stock?))).collect();
        rows.sort_unstable();
        (rows == table)
            .then_some(())
            .ok_or_else(|| format!("{} records for {} rows", rows.len(), table.len()))
    });
}
