//! The `hermod` binary.
//!
//! [`cli`] parses the command line. It either calls a server through [`client`], works on a data
//! directory, or starts a node: [`platform`] with a metadata store, [`single_workflow`] without.

mod admin;
mod bundle;
mod cli;
mod client;
mod config;
mod console;
mod data_dir;
mod data_log;
mod error;
mod node;
mod platform;
mod process;
mod single_workflow;

fn main() -> std::process::ExitCode {
    process::allocator::configure();
    cli::main()
}
