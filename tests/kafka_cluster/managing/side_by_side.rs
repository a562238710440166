//! Many lowerings at once.
use futures::future::join_all;
use tidemark_core::contract::{EventKind, Outcome};
use tidemark_core::reason::Reason;
use tidemark_core::storage::{Backend as _, Storage as _};
use tidemark_kafka_client::{Connector, KafkaClient};
use tokio_util::sync::CancellationToken;

use super::{AGE, Broker, DAY, Manager, until};
use crate::interfering::{Interfering, Moment};
use crate::orders::declared;

const LOWERINGS: usize = 60;

pub async fn repairs_and_raises_do_not_wait_for_lowerings(broker: &Broker) {
    let names: Vec<String> = (0..LOWERINGS).map(|number| format!("many-{number}")).collect();
    for name in &names {
        broker.create(name, &[(AGE, 30 * DAY)]).await;
        broker.commit(name, 0).await;
    }
    for topic in ["repaired", "raised", "slow"] {
        broker.days(topic, &[(AGE, 30 * DAY)], 3).await;
    }
    // Every lowering stops at its first step.
    let go_on = CancellationToken::new();
    let held = go_on.clone();
    let client = KafkaClient::new(Connector::new([&broker.address]));
    let manager = Manager::with_client(Interfering::new(client, move |moment| {
        let held = held.clone();
        Box::pin(async move {
            if moment == Moment::AfterAsk {
                held.cancelled().await;
            }
            Ok(())
        })
    }));
    let (month, day) = (declared(&[(AGE, 30 * DAY)]), declared(&[(AGE, DAY)]));
    let stop = CancellationToken::new();
    let scene = async {
        manager.apply("repaired", &month).await;
        let lowered = || names.iter().map(String::as_str).chain(["slow"]);
        for verdict in join_all(lowered().map(|topic| manager.apply(topic, &day))).await {
            assert_eq!(
                (verdict.verdict, verdict.reason),
                (Outcome::Refused, Reason::Progressing)
            );
        }
        let found = manager.storage.observe(&names[0]).await.unwrap().unwrap();
        assert_eq!(found.pending.unwrap().verdict.reason, Reason::Progressing);

        broker.set_retention_ms("repaired", DAY).await;
        manager.poll().await;
        assert_eq!(broker.retention_ms("repaired").await, Some(30 * DAY));
        let raise = manager.apply("raised", &declared(&[(AGE, 60 * DAY)])).await;
        assert_eq!(
            (raise.verdict, broker.retention_ms("raised").await),
            (Outcome::Applied, Some(60 * DAY))
        );
        assert_eq!(broker.retention_ms(&names[0]).await, Some(30 * DAY));

        let traffic = manager.storage.client().traffic();
        let before = traffic.requests();
        go_on.cancel();
        for topic in lowered() {
            let verdict = until("a verdict", async || manager.storage.take_verdict(topic)).await;
            let expected = match topic {
                "slow" => (Reason::SlowReader, Some(30 * DAY), 0),
                _ => (Reason::Applied, Some(DAY), 1),
            };
            let in_force = broker.retention_ms(topic).await;
            let applied = manager.events(EventKind::Applied, topic).len();
            assert_eq!(
                (verdict.reason, in_force, applied),
                expected,
                "{}",
                verdict.message
            );
        }
        // One alone takes more than 40. This client sends each topic's two edits by themselves.
        let requests = traffic.requests() - before;
        println!("{requests} requests for {LOWERINGS} lowerings");
        assert!(requests < 20 * LOWERINGS as u64, "{requests}");
        stop.cancel();
    };
    tokio::join!(manager.storage.run_lowerings(stop.clone()), scene);
}
