//! The machine of the engine fails, and the operator starts after the engine has recovered.
use rustix::process::Signal;

use crate::running::{Operator, apply, event, kubectl, notes, ready};
use crate::support::kcat::produce;
use crate::support::kube::KubeApi;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::volume::Volume;
use crate::with_engine::read;

const LOST: &str = "ReaderLostRecords";

pub fn a_real_cut_is_one_event_and_a_kill_is_none(kube: &KubeApi) {
    let home = TempDir::new("power-loss");
    let volume = Volume::on_disk(&home.join("data"), "xfs", &home.join("image"));
    let mut engine = Tidemark::engine(home.path(), &["--durability", "page-cache"]);
    let mut operator = Operator::start(kube, engine.control());
    apply(kube, "cut", "{}");
    ready(kube, "cut", "True/Applied");
    let records = vec!["record".to_owned(); 50];
    produce(engine.bootstrap(), "cut", 0, &records);
    read(&engine, "billing", "cut", 50);

    operator.kill();
    engine.kill();
    engine.start_again();
    operator.start_again();
    operator.settles(kube);
    assert_eq!(notes(kube, "cut", LOST), [""; 0]);

    Start::new("sync", "sync").arg("-f").arg(volume.path()).run();
    produce(engine.bootstrap(), "cut", 0, &records);
    read(&engine, "billing", "cut", 50);
    operator.kill();
    engine.process().signal(Signal::STOP);
    volume.lose_power(|| engine.kill());
    engine.start_again();
    operator.start_again();
    assert!(event(kube, "cut", LOST).contains("has lost at least the records at offsets"));
    let shown = kubectl(kube, ["events", "--for", "topic/cut"]).run();
    assert!(shown.contains(LOST) && shown.contains("-99,"), "{shown}");

    for restarts_engine in [false, true] {
        operator.stop();
        if restarts_engine {
            engine.stop();
            engine.start_again();
        }
        operator.start_again();
        operator.settles(kube);
        assert_eq!(notes(kube, "cut", LOST).len(), 1);
    }
    engine.kill();
}
