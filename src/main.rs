//! The binary; everything it does is in [`tidemark_cli`].
use std::process::ExitCode;

fn main() -> ExitCode {
    tidemark_core::build_info::set_commit(env!("TIDEMARK_COMMIT"));
    tidemark_core::failpoints::arm_from_environment();
    tidemark_cli::main(std::env::args_os())
}
