//! See `tidemark_testkit::fuzz::cluster_answers`.
#![no_main]
#![allow(missing_docs)]

use libfuzzer_sys::fuzz_target;
use tidemark_testkit::fuzz;

fuzz_target!(|bytes: &[u8]| fuzz::cluster_answers(bytes));
