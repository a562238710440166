//! Access rules against Kafka's `StandardAuthorizer`, over SCRAM and TLS: equal error codes, equal omissions.
mod brokers;
mod cluster_requests;
mod group_requests;
mod probe;
mod topic_requests;
mod transaction_requests;

use std::collections::BTreeSet;

use kafka_protocol::messages::ApiVersionsRequest;
use tidemark_core::access::Operation;

use self::brokers::{ADMIN, ANONYMOUS, Side, User};
use self::probe::{Answers, Probe};

/// Served before authentication: SaslHandshake, ApiVersions, SaslAuthenticate.
const OPEN_APIS: [i16; 3] = [17, 18, 36];

/// Whether the request has this wanted difference between Kafka's answer and ours.
type IsWanted = fn(&str, &str, &str) -> bool;

const WANTED: &[(&str, IsWanted)] = &[
    (
        "a subscription makes a group a reader that blocks changes, so each of its topics must allow it",
        |request, kafka, ours| {
            request.contains("JoinGroup") && !request.contains(" own topic,") && kafka == "25" && ours == "30"
        },
    ),
    (
        "there is no topic __consumer_offsets that a super user would find",
        |request, kafka, ours| {
            let parts = |answer: &str| answer.split(", ").map(str::to_owned).collect::<BTreeSet<_>>();
            let lists_topics = request.contains("Metadata") || request.contains("DescribeTopicPartitions");
            request.starts_with(ADMIN) && lists_topics && parts(kafka) == parts(ours)
        },
    ),
    ("access is declared in Topics", |request, _, ours| {
        request.starts_with(ADMIN)
            && (request.contains("CreateAcls") || request.contains("DeleteAcls"))
            && ours == "44"
    }),
];

/// No right, each right alone, and those that mean something for groups or transactions together with
/// those.
fn users() -> Vec<User> {
    use Operation::{Delete, Describe, DescribeConfigs, Read, Write};
    let mut users = Vec::from([ADMIN, ANONYMOUS, "none"].map(|name| User {
        name: name.to_owned(),
        allow: Vec::new(),
        has_groups: false,
    }));
    let alone = Operation::ALL.map(|operation| (vec![operation], false));
    let grouped = [
        vec![Read],
        vec![Describe],
        vec![Delete],
        vec![DescribeConfigs],
        vec![Read, Delete],
        vec![Write],
        vec![Read, Write],
    ];
    for (allow, has_groups) in alone.into_iter().chain(grouped.map(|allow| (allow, true))) {
        let name: String = allow.iter().map(|operation| operation.as_str()).collect();
        let name = if has_groups {
            format!("{name}InGroups")
        } else {
            name
        };
        users.push(User {
            name,
            allow,
            has_groups,
        });
    }
    users
}

async fn answers(side: &Side, user: &User) -> Answers {
    let mut probe = Probe::new(side, Some(side.log_in(&user.name).await));
    let [own, foreign, missing] = [&*user.name, "foreign", "missing"].map(|name| side.topic(name));
    let mut cases = vec![
        ("foreign topic", vec![foreign.clone()]),
        ("missing topic", vec![missing]),
        ("both topics", vec![own.clone(), foreign]),
        ("own topic", vec![own]),
    ];
    let mut groups = vec!["g-foreign.1".to_owned(), format!("g-{}.1", user.name)];
    if user.name == ADMIN {
        // It would change what the others need.
        cases.drain(..3);
        groups.remove(0);
    }
    cluster_requests::ask(&mut probe).await;
    for (case, topics) in &cases {
        probe.case = (*case).to_owned();
        topic_requests::ask(&mut probe, topics).await;
        for group in &groups {
            probe.case = format!("{case}, {group}");
            group_requests::ask(&mut probe, group, topics).await;
        }
    }
    group_requests::delete(&mut probe, &groups).await;
    for id in groups.iter().map(|group| group.replacen("g-", "x-", 1)) {
        transaction_requests::ask(&mut probe, &id, &groups, &cases).await;
    }
    for (case, topics) in cases.iter().filter(|(_, topics)| topics.len() == 1) {
        probe.case = (*case).to_owned();
        // Kafka's brokers learn of a deletion a moment later, so nothing follows one.
        let is_deleted =
            *case == "own topic" && (user.name == ADMIN || user.allow.contains(&Operation::Delete));
        for by_id in [user.has_groups, !user.has_groups]
            .into_iter()
            .take(if is_deleted { 1 } else { 2 })
        {
            topic_requests::delete(&mut probe, &topics[0], by_id).await;
        }
    }
    probe.answers
}

#[tokio::test(flavor = "multi_thread")]
async fn every_api_answers_every_right_as_kafka_does() {
    let users = users();
    let (secured, ours) = brokers::engine(&users).await;
    let (_kafka, theirs) = brokers::kafka(&secured, &users).await;
    let (mut asked, mut unwanted, mut wanted) = (BTreeSet::new(), Vec::new(), BTreeSet::new());
    for user in &users {
        let (kafka, ours) = tokio::join!(answers(&theirs, user), answers(&ours, user));
        for ((key, request, kafka), (_, _, ours)) in kafka.into_iter().zip(ours) {
            asked.insert(key);
            let request = format!("{}: {request}", user.name);
            match WANTED
                .iter()
                .find(|(_, is_wanted)| is_wanted(&request, &kafka, &ours))
            {
                _ if kafka == ours => {}
                Some((reason, _)) => _ = wanted.insert(reason),
                None => unwanted.push(format!("{request}: Kafka [{kafka}], ours [{ours}]")),
            }
        }
    }
    assert!(unwanted.is_empty(), "{}", unwanted.join("\n"));
    assert_eq!(
        wanted.len(),
        WANTED.len(),
        "a wanted difference is gone: {wanted:?}"
    );

    let served = ours
        .log_in(ADMIN)
        .await
        .call(0, &ApiVersionsRequest::default())
        .await
        .unwrap()
        .api_keys;
    let served = served
        .iter()
        .map(|api| api.api_key)
        .filter(|key| !OPEN_APIS.contains(key));
    assert_eq!(asked, served.collect(), "every API that is served is compared");
    for side in [&theirs, &ours] {
        let mut probe = Probe::new(side, None);
        let (topics, group) = ([side.topic("foreign")], "g-foreign.1".to_owned());
        cluster_requests::ask(&mut probe).await;
        topic_requests::ask(&mut probe, &topics).await;
        group_requests::ask(&mut probe, &group, &topics).await;
        let groups = [group];
        group_requests::delete(&mut probe, &groups).await;
        transaction_requests::ask(
            &mut probe,
            "x-foreign.1",
            &groups,
            &[("foreign topic", topics.to_vec())],
        )
        .await;
        topic_requests::delete(&mut probe, &topics[0], false).await;
        assert_eq!(asked, probe.answers.iter().map(|(key, ..)| *key).collect());
    }
}
