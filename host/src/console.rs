//! Everything written to standard output and standard error: logs, progress, results, and shell
//! commands for the user to paste.

mod bars;
pub mod logging;
pub mod output;
pub mod progress;
pub mod shell;
