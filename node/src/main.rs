//! The `hermod` binary.

mod audit_log;
mod bundle;
mod cli;
mod client;
mod config;
mod control;
mod damage;
mod data_dir;
mod data_log;
mod dead_letters;
mod discovery;
mod error;
mod logging;
mod node;
mod output;
mod platform;
mod protection;
mod reload;
mod shell;
mod signals;
mod single_workflow;
mod telemetry;

/// Messages are allocated on one thread and freed on another, which mimalloc handles well.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    cli::main()
}
