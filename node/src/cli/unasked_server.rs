//! Tells a user who works with a server that a command used a local data directory instead.

use std::path::Path;

use hermod_host::{
    client::{self, SavedLogin},
    config::variable::SERVER_VARIABLE,
    console::output,
    error::CommandError,
};

use super::failure::is_json_requested;

/// Runs a command on a data directory. If the user has a server, says that it is not asked, and
/// gives `advice`, in which `{server}` stands for its URL.
pub(super) fn on_data_dir<T>(
    data_dir: &Path,
    advice: &str,
    command: impl FnOnce() -> Result<T, CommandError>,
) -> Result<T, CommandError> {
    match usual_server() {
        Some(server) => {
            let advice = advice.replace("{server}", &server);
            let note = format!(
                "using data directory `{}`, not server `{server}`; {advice}",
                data_dir.display()
            );
            with_note(&note, command)
        }
        None => command(),
    }
}

/// Returns the server from the environment or the saved login.
pub(super) fn usual_server() -> Option<String> {
    let has_server = client::env_var(SERVER_VARIABLE).is_some()
        || SavedLogin::read().is_ok_and(|login| login.is_some());
    let server = has_server.then(|| client::resolve_server(None))?;
    server.ok().map(|server| server.to_string())
}

/// Runs a command, and prints a note on standard error.
pub(super) fn with_note<T>(
    note: &str,
    command: impl FnOnce() -> Result<T, CommandError>,
) -> Result<T, CommandError> {
    if !is_json_requested() {
        output::error_line(note);
        return command();
    }

    // After a failure, standard error must be one JSON document.
    command()
        .inspect(|_| output::error_line(note))
        .map_err(|error| {
            let hint = format!("{}; {note}", error.hint());
            error.with_hint(hint)
        })
}
