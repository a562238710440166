//! The APIs that describe and alter settings.
pub(super) mod alter_configs;
pub(super) mod config_resources;
pub(super) mod describe_configs;
pub(super) mod list_config_resources;
