//! Listeners and clients of any protocol: accepting, limits on connections, HTTP, TLS and secrets.
pub mod accept;
pub mod connection_limit;
pub mod http;
pub mod http_client;
pub mod local_token;
pub mod principal;
pub mod reload_status;
pub mod secret;
pub mod text;
pub mod tls;
pub mod web;
