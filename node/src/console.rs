//! Everything written to standard output and standard error: logs, progress, results, and shell
//! commands for the user to paste.

mod bars;
pub(crate) mod logging;
pub(crate) mod output;
pub(crate) mod progress;
pub(crate) mod shell;
