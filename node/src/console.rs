//! Everything written to standard output and standard error: logs, command output, and shell
//! commands for the user to paste.

pub(crate) mod logging;
pub(crate) mod output;
pub(crate) mod shell;
