//! The pages about Apache Kafka, pasted into a shell beside a broker.
use crate::orders::Orders;
use crate::support::documentation::{script, steps};
use crate::support::kafka::Kafka;
use crate::support::peers;
use crate::support::ports::free_port;
use crate::support::shell::Shell;
use crate::support::tidemark::request;
use crate::support::wait::{TIMEOUT, until};

#[test]
fn the_commands_for_a_broker_and_its_directory_work() {
    let mut kafka = Kafka::start(&[
        (
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        ),
        ("super.users", "User:ANONYMOUS"),
        // Old and new records get segments of their own.
        ("log.roll.hours", "1"),
    ]);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async { drop(Orders::create(vec![kafka.bootstrap().to_owned()], 1, 100).await) });
    ask_watch_and_apply(&kafka);
    grant_permissions(&kafka);
    kafka.stop();

    let shell = Shell::new("directory").replacing("/var/lib/kafka/data", kafka.logs().to_str().unwrap());
    let [inspect, serve, read, declare] = steps("how-to/engine.md#start-from-a-kafka-directory");
    shell.run(&inspect);
    let _engine = shell.serve_engine(&serve);
    assert!(shell.run(&read).ends_with("offset 39\n"));
    shell.until(&declare, "ReaderUnknown");
}

fn ask_watch_and_apply(kafka: &Kafka) {
    let listen = format!("127.0.0.1:{}", free_port());
    let shell = Shell::new("cluster")
        .replacing("localhost:9092", kafka.bootstrap())
        .replacing("127.0.0.1:9308", &listen);
    shell.until(&script("tidemark readers --kafka localhost:9092"), "billing");

    let _exporter = shell.serve(&script("tidemark exporter --kafka localhost:9092"));
    until("the reader's metrics", TIMEOUT, || {
        request(&listen, "GET", "/metrics", None, None).is_ok_and(|reply| reply.body.contains("billing"))
    });

    shell.run("mkdir topics; echo '{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {name: new}, spec: {}}' > topics/new.yaml");
    let _run = shell.serve(&script("tidemark run --kafka localhost:9092"));
    shell.until("tidemark status", "True");
    let asked = script("localhost:9097/readyz").replace("localhost:9097", "\"$TIDEMARK_CONTROL\"");
    let answers = shell.run(&asked);
    assert!(
        answers.contains("Healthy") && answers.contains("TopicCreated"),
        "{answers}"
    );
}

fn grant_permissions(kafka: &Kafka) {
    let tool = format!(
        "java -XX:TieredStopAtLevel=1 -cp '{}/*' org.apache.kafka.tools.AclCommand",
        peers::folder("kafka").display()
    );
    let shell = Shell::new("acls")
        .replacing("kafka-acls.sh", &tool)
        .replacing("HOST:PORT", kafka.bootstrap());
    shell.run(&script("--operation Describe --cluster --group"));
    assert!(
        shell
            .run(&script("--operation AlterConfigs"))
            .contains("ALTER_CONFIGS")
    );
}
