//! Transactions on a real engine, request by request.
mod access;
mod crash;
mod late;
mod limits;
mod offsets;
mod producer;
mod protocol;
mod retention;
mod storage;

use producer::TestProducer;

use crate::scene::{Desired, Scene};

/// An engine with the topics `in` and `out` of two partitions each.
async fn with_topics(mut scene: Scene) -> Scene {
    for topic in ["in", "out"] {
        scene.apply(topic, &desired(topic)).await;
    }
    scene
}

fn desired(topic: &str) -> Desired {
    Desired::new().partitions(2).change(|desired| {
        let owner = desired.owner.as_mut().unwrap();
        (owner.uid, owner.name) = (topic.to_owned(), topic.to_owned());
    })
}

fn address(scene: &Scene) -> String {
    scene.engine.listening().unwrap().to_string()
}

/// A producer with an epoch of its own.
async fn initialized(scene: &Scene, id: &str) -> TestProducer {
    let mut producer = TestProducer::connect(&address(scene), id).await;
    producer.init().await.unwrap();
    producer
}
