//! The command line of Tidemark; everything it does is in [`tidemark::commands`].
use std::process::ExitCode;

fn main() -> ExitCode {
    // Points that a test holds from the first moment on are named by FAILPOINTS.
    #[cfg(feature = "failpoints")]
    let _scenario = fail::FailScenario::setup();
    tidemark::commands::main(std::env::args_os())
}
