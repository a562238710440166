//! See `tidemark_testkit::fuzz::record_batches`.
#![no_main]
#![allow(missing_docs)]

use libfuzzer_sys::fuzz_target;
use tidemark_testkit::fuzz;

fuzz_target!(|bytes: &[u8]| fuzz::record_batches(bytes));
