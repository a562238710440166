//! Kafka's protocol, for the broker and for the client: frames, schemas and error codes.
//!
//! Every length that comes from the network is checked before memory is allocated for it.
pub mod admin;
pub mod byte_reader;
pub mod client;
pub mod codec;
pub mod creator;
pub mod encode;
pub mod error_code;
pub mod frame;
pub mod member_protocol;
pub mod schema;
pub mod scram_client;
