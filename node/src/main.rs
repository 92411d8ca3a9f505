//! The `hermod` binary.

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
mod failure;
mod journal;
mod logging;
mod lone_node;
mod node;
mod output;
mod platform;
mod protection;
mod reload;
mod shell;
mod signals;
mod telemetry;

/// Messages are made on one thread and end on another.
#[global_allocator]
static MEMORY: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    cli::main()
}
