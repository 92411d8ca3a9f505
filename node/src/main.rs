//! The `hermod` binary.
//!
//! [`cli`] parses the command line, hands the work to a server or to one of the libraries, and
//! prints the result.

mod allocator;
mod assets;
mod cli;

fn main() -> std::process::ExitCode {
    allocator::configure();
    hermod_tls::provider();
    hermod_connectors::internal::install();
    assets::supply();
    cli::main()
}
