//! Log filters that name the modules of release 0.1.0, such as `tidemark::engine=debug`.

/// Each module of that release that logs, and its target today.
const MOVED: &str = "\
    tidemark::cluster                        tidemark_kafka
    tidemark::commands                       tidemark_cli
    tidemark::commands::admission_flags      tidemark_cli::flags::admission_flags
    tidemark::console                        tidemark_console
    tidemark::engine                         tidemark_engine
    tidemark::engine::bound_listeners        tidemark_engine::clients::bound_listeners
    tidemark::engine::clock_guard            tidemark_engine::upkeep::clock_guard
    tidemark::engine::housekeeping           tidemark_engine::upkeep::housekeeping
    tidemark::engine::log_starts             tidemark_engine::state::log_starts
    tidemark::engine::removals               tidemark_engine::upkeep::removals
    tidemark::engine::retention_passes       tidemark_engine::upkeep::retention_passes
    tidemark::engine::state_check            tidemark_engine::state::state_check
    tidemark::groups                         tidemark_broker::groups
    tidemark::log::checkpoints               tidemark_log::fs::checkpoints
    tidemark::log::damage                    tidemark_log::segment::damage
    tidemark::log::deleted_files             tidemark_log::segment::deleted_files
    tidemark::log::leftovers                 tidemark_log::recovery::leftovers
    tidemark::log::local_log                 tidemark_log::local_log
    tidemark::log::log_loader                tidemark_log::recovery::log_loader
    tidemark::log::log_reader                tidemark_log::read::log_reader
    tidemark::log::log_writer                tidemark_log::log_writer
    tidemark::log::partition_directory       tidemark_log::fs::partition_directory
    tidemark::log::producer_loader           tidemark_log::producer::producer_loader
    tidemark::log::recovery_progress         tidemark_log::recovery::recovery_progress
    tidemark::log::retention_pass            tidemark_log::retention_pass
    tidemark::log::segment_loader            tidemark_log::recovery::segment_loader
    tidemark::operator                       tidemark_operator
    tidemark::operator::cluster_storage      tidemark_kafka::manage
    tidemark::operator::source               tidemark_operator::source
    tidemark::operator::source::cluster      tidemark_operator::source::kubernetes
    tidemark::operator::source::status_files tidemark_operator::source::directory::status_files
    tidemark::store                          tidemark_log::store
    tidemark::wire::accept                   tidemark_net::accept
    tidemark::wire::apis                     tidemark_broker::apis
    tidemark::wire::apis::delete_records     tidemark_broker::apis::topics::delete_records
    tidemark::wire::authentication_log       tidemark_broker::authentication::authentication_log
    tidemark::wire::authorization            tidemark_broker::authorization
    tidemark::wire::connection               tidemark_broker::connection
    tidemark::wire::listener                 tidemark_broker::listener
    tidemark::wire::reload_status            tidemark_net::reload_status
    tidemark::wire::sasl                     tidemark_broker::authentication::sasl
    tidemark::wire::tls                      tidemark_net::tls";

fn moved() -> impl Iterator<Item = (&'static str, &'static str)> {
    MOVED.lines().filter_map(|line| {
        let (old, new) = line.trim().split_once(' ')?;
        Some((old, new.trim()))
    })
}

/// The filter with a directive for today's target before each one that names an old target.
pub(super) fn translate(filter: &str) -> String {
    let mut old: Vec<(&str, &str)> = filter
        .split(',')
        .filter_map(|directive| Some(directive.split_at(directive.find(['=', '['])?)))
        .map(|(target, rest)| (target.trim(), rest))
        .filter(|(target, _)| target.starts_with("tidemark:"))
        .collect();
    // The later of two directives for one target wins, so the more specific comes later.
    old.sort_by_key(|(target, _)| target.len());
    let mut directives = Vec::new();
    for (target, rest) in old {
        let around = moved().filter_map(|(old, new)| Some((new, target.strip_prefix(old)?)));
        if let Some((new, below)) = around.min_by_key(|(_, below)| below.len()) {
            directives.push(format!("{new}{below}{rest}"));
        }
        let inside = moved().filter(|(old, _)| old.starts_with(target));
        directives.extend(inside.map(|(_, new)| format!("{new}{rest}")));
    }
    directives.push(filter.to_owned());
    directives.join(",")
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::filter::Targets;

    use super::*;

    #[test]
    fn an_old_filter_selects_what_it_did() {
        for (filter, target, logs_debug) in [
            ("tidemark=debug", "tidemark_engine::guard", true),
            ("warn,tidemark::engine=debug", "tidemark_engine::guard", true),
            (
                "warn,tidemark::engine=debug",
                "tidemark_operator::reconcile",
                false,
            ),
            (
                "tidemark::engine::guard=debug",
                "tidemark_engine::guard::pending_runner",
                true,
            ),
            ("tidemark::engine::guard=debug", "tidemark_engine::start", false),
            ("tidemark::wire=debug", "tidemark_net::accept", true),
            (
                "tidemark::wire=debug",
                "tidemark_broker::groups::standalone",
                false,
            ),
            ("tidemark::log=debug", "tidemark_log::store::writer", false),
            (
                "tidemark::engine::removals=off,tidemark::engine=debug",
                "tidemark_engine::upkeep::removals",
                false,
            ),
            (
                "tidemark::operator::source::cluster=debug",
                "tidemark_operator::source::kubernetes::listen",
                true,
            ),
        ] {
            let targets: Targets = translate(filter).parse().unwrap();
            let enabled = targets.would_enable(target, &tracing::Level::DEBUG);
            assert_eq!(enabled, logs_debug, "{filter} on {target}");
        }
    }

    #[test]
    fn every_target_is_a_module() {
        for (_, new) in moved() {
            let path = new.replace("tidemark_", "").replace("::", "/");
            let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name(path);
            assert!(path.is_dir() || path.with_extension("rs").is_file(), "{new}");
        }
    }
}
