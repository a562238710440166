//! Listeners, TLS and SASL with clients that do what no library would. Real clients are in `tests/clients`.
mod encodings;
mod limits;
mod listeners;
mod passwords;
mod renewal;
mod tls;
mod tokens;

use crate::support::peer;
