//! `hermod`: runs a node backed by a metadata store.

use std::{path::Path, process::Command};

use hermod_api::{ErrorCode, LogRing, Ui};
use hermod_host::{
    config::NodeConfig,
    error::{CommandError, ProcessExit},
    process::reload::ReloadReceiver,
};
use hermod_platform::FrontendResources;

pub(super) fn run(
    config: &NodeConfig,
    logs: &LogRing,
    build_ui: bool,
    reloads: ReloadReceiver,
) -> Result<ProcessExit, CommandError> {
    let ui = if build_ui {
        build_checkout_ui()?
    } else {
        Ui::BuiltIn
    };
    let logs = logs.clone();
    hermod_platform::serve(config, FrontendResources { ui, logs }, reloads)
}

/// Builds the web UI of the source checkout that contains the working directory.
fn build_checkout_ui() -> Result<Ui, CommandError> {
    let working_dir = std::env::current_dir().unwrap_or_default();
    let is_checkout =
        |dir: &&Path| dir.join("ui/package.json").is_file() && dir.join("Cargo.toml").is_file();
    let Some(root) = working_dir.ancestors().find(is_checkout) else {
        tracing::info!(
            "no source checkout found to build the web UI from; serving the embedded UI"
        );
        return Ok(Ui::BuiltIn);
    };
    let ui = root.join("ui");
    if !ui.join("node_modules").is_dir() {
        npm(&ui, &["ci", "--no-audit", "--no-fund"])?;
    }
    npm(&ui, &["run", "build"])?;
    Ok(Ui::Directory(ui.join("dist")))
}

fn npm(ui: &Path, arguments: &[&str]) -> Result<(), CommandError> {
    let command = format!("npm {}", arguments.join(" "));
    tracing::info!(directory = %ui.display(), command, "building the web UI");
    let failed = |reason: String| {
        CommandError::new(
            ErrorCode::Configuration,
            format!("`--build-ui`: `{command}` {reason}"),
        )
    };
    let mut npm = Command::new("npm");
    // Keep npm's output off the node's standard output.
    npm.args(arguments)
        .current_dir(ui)
        .stdout(std::io::stderr());
    match npm.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(failed(format!("failed with {status}"))),
        Err(error) => Err(failed(format!(
            "cannot be started: {error}. Install Node.js"
        ))),
    }
}
