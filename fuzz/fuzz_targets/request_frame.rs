//! See `tidemark_testkit::fuzz::request_frame`.
#![no_main]
#![allow(missing_docs)]

use libfuzzer_sys::fuzz_target;
use tidemark_testkit::fuzz;

fuzz_target!(|bytes: &[u8]| fuzz::request_frame(bytes));
