//! See `tidemark_testkit::fuzz::served::engine_requests`.
#![no_main]
#![allow(missing_docs)]

use libfuzzer_sys::fuzz_target;
use tidemark_testkit::fuzz;

fuzz_target!(|bytes: &[u8]| fuzz::served::engine_requests(bytes));
