//! `hermod wal --store`: locates the metadata store's log and repairs a damaged store.

use std::path::{Path, PathBuf};

use hermod_api::ErrorCode;
use hermod_host::config::StoreKind;
use hermod_host::{
    admin::control,
    config::NodeConfig,
    console::{
        output::{self, CliOutputFormat},
        shell,
    },
    data_dir::{DataDir, DataDirError, store_dir, store_log_dir},
    error::CommandError,
};
use hermod_storage::{RaftRepairError, RaftRepairReport, RaftStore};
use serde_json::json;

use super::repair::{WalRepairArgs, print_swap_command};

/// Returns the directory of the store's log.
pub(super) fn log(config: &NodeConfig) -> Result<PathBuf, CommandError> {
    let log = store_log_dir(&config.data_dir);
    if log.is_dir() {
        return Ok(log);
    }
    let data_dir = config.data_dir.display();
    let (message, hint) = if config.db_type == StoreKind::Sqlite {
        (
            format!("the metadata store of `{data_dir}` is a SQLite file, which has no Hermod log"),
            "check the file with SQLite's own tools, for example `PRAGMA integrity_check`",
        )
    } else {
        (
            format!("`{data_dir}` has no metadata store"),
            "check `--data-dir`; `hermod run` does not use a metadata store",
        )
    };
    Err(CommandError::new(ErrorCode::DirectoryUnusable, message).with_hint(hint))
}

/// Builds an intact store from the readable parts of a damaged one, and prints how to use it.
pub(super) fn repair(data_dir: &Path, arguments: &WalRepairArgs) -> Result<(), CommandError> {
    let _lock = match DataDir::open(data_dir) {
        Ok(lock) => Some(lock),
        // No node can be running on a disk that no longer accepts writes.
        Err(DataDirError::Unusable { .. }) => None,
        Err(error @ DataDirError::Missing { .. }) => return Err(error.into()),
        Err(error) => {
            return Err(CommandError::from(error)
                .with_hint("stop the node first; otherwise the copy would miss new writes"));
        }
    };
    let (store, to) = (store_dir(data_dir), &arguments.to);
    let repaired = control::runtime()?.block_on(async {
        if arguments.alone {
            RaftStore::repair_as_sole_member(&store, to).await
        } else {
            RaftStore::repair(&store, to).await
        }
    });
    let repaired = repaired.map_err(|error| failure(&store, error))?;
    super::repair::match_owner(to, &store)?;
    match arguments.output.output {
        CliOutputFormat::Json => print_json(&store, &repaired),
        CliOutputFormat::Table => print_text(&store, &repaired),
    }
    Ok(())
}

fn failure(store: &Path, error: RaftRepairError) -> CommandError {
    match error {
        RaftRepairError::Exists { .. } => CommandError::new(ErrorCode::DirectoryUnusable, error)
            .with_hint("specify a directory that does not exist yet; nothing was changed"),
        RaftRepairError::NotAlone { .. } => {
            let quarantine_path = shell::unused_path(store, "damaged");
            let hint = format!(
                "rejoin the cluster, which has the missing data: run \
                 `hermod cluster remove NAME` with this node's name on another member, run \
                 `mv {} {}` here, and start this node with `--join ADDRESS`. If the other \
                 members are permanently lost or never existed, rerun with `--alone`",
                shell::quote(store),
                shell::quote(&quarantine_path)
            );
            CommandError::new(ErrorCode::Store, error).with_hint(hint)
        }
        error => CommandError::new(ErrorCode::Store, format!("{:#}", anyhow::Error::new(error)))
            .with_hint("nothing was changed. Restore the data directory from a backup"),
    }
}

fn print_json(store: &Path, repaired: &RaftRepairReport) {
    let lost = repaired.lost.iter();
    output::json(&json!({
        "dir": repaired.dir.display().to_string(),
        "entries": repaired.entries,
        "lost": lost.map(|(from, until)| json!({"from": from, "until": until})).collect::<Vec<_>>(),
        "use": shell::replace_command(store, &repaired.dir),
    }));
}

fn print_text(store: &Path, repaired: &RaftRepairReport) {
    output::line(format!(
        "copied the latest intact snapshot and the {} entries after it to {}",
        repaired.entries,
        repaired.dir.display()
    ));
    for (from, until) in &repaired.lost {
        output::line(format!("lost: entries {from} to {}", until - 1));
    }
    print_swap_command(store, &repaired.dir);
}
