//! The checks that need no more of Kubernetes than `deploy/` and Topics of their own. They take turns on an API server.
use crate::running::{install, kubectl, patch};
use crate::support::kube::KubeApi;
use crate::{
    access, cases, clock, deletion_delay, field_managers, http_proxy, misspelt, namespaces, power_loss,
    scale, unreadable, unserved, with_engine,
};

#[test]
fn the_guard_of_a_real_engine_shows_in_topics() {
    in_turn(&[
        with_engine::a_slow_reader_holds_a_lowering_back_until_it_has_read_on,
        with_engine::clamp_steps_down_allow_gives_up_and_a_deletion_waits,
        deletion_delay::a_prune_on_the_engine_can_be_undone,
    ]);
}

#[test]
#[ignore = "long: takes minutes"]
fn a_real_engine_follows_its_topics() {
    in_turn(&[
        access::access_comes_and_goes_with_its_topic,
        cases::real_cases_on_a_real_engine,
        with_engine::an_engine_that_dies_in_the_middle_of_a_change_is_asked_again,
    ]);
}

#[test]
fn statuses_and_events_say_what_happened_and_no_more() {
    in_turn(&[
        power_loss::a_real_cut_is_one_event_and_a_kill_is_none,
        unserved::the_plugin_shows_a_status_of_an_earlier_generation_as_unknown,
        scale::new_topics_cause_no_write_for_the_others,
    ]);
}

#[test]
fn a_forbidden_or_deleted_namespace_loses_nothing() {
    in_turn(&[
        namespaces::only_a_hidden_owner_gives_way,
        namespaces::the_operators_roles_outlast_its_finalizers,
    ]);
}

#[test]
#[ignore = "long: takes minutes"]
fn proxies_clocks_other_writers_and_typos_do_no_harm() {
    in_turn(&[
        http_proxy::the_plugin_follows_https_proxy_no_proxy_and_the_kubeconfig,
        clock::ten_minutes_without_an_engine_are_reported_once,
        clock::steps_of_the_clock_change_nothing,
        field_managers::what_another_manager_wrote_into_a_status_goes_when_it_no_longer_holds,
        unreadable::no_object_stops_the_operator,
        misspelt::misspelt_settings_are_refused,
    ]);
}

#[test]
#[ignore = "long: a further version of Kubernetes"]
fn misspelt_settings_are_refused_by_the_oldest_api_server() {
    let kube = KubeApi::start_oldest();
    install(&kube);
    misspelt::misspelt_settings_are_refused(&kube);
}

#[test]
#[ignore = "long: a further version of Kubernetes"]
fn the_oldest_api_server_keeps_the_operators_roles() {
    let kube = KubeApi::start_oldest();
    install(&kube);
    namespaces::the_operators_roles_outlast_its_finalizers(&kube);
}

fn in_turn(checks: &[fn(&KubeApi)]) {
    let kube = KubeApi::start();
    install(&kube);
    for check in checks {
        check(&kube);
        clear(&kube);
    }
}

/// Removes what a check has left, whose operator has ended.
fn clear(kube: &KubeApi) {
    let names = kubectl(
        kube,
        ["get", "topics", "-o", "jsonpath={.items[*].metadata.name}"],
    )
    .run();
    for name in names.split_whitespace() {
        patch(kube, name, r#"{"metadata": {"finalizers": null}}"#);
    }
    kubectl(kube, ["delete", "topics,leases,events", "--all", "--wait=false"]).run();
    std::fs::write(kube.home().join("operator.log"), "").unwrap();
}
