//! `hermod wal`: inspects the write-ahead log without modifying it.

mod dump;
mod repair;
mod replicas;
mod store;

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use hermod_api::ErrorCode;
use hermod_host::{
    config::NodeConfig,
    console::output::{self, CliOutputFormat},
    data_dir::{self, log_dir},
    data_log::damage,
    error::{CommandError, ErrorDetail, ProcessExit},
};
use hermod_model::resources::WithDocument;
use hermod_wal::{LogDamage, LogInspection, LogOpenError, LogVerification};
use serde_json::{Value, json};

use super::OutputArgs;

const AFTER_HELP: &str = "None of these commands modifies the log. While a node is running, the output may not be a \
 consistent snapshot. `repair`\n\
 requires a stopped node and prints the command that puts the copy in place. With `--store`, it \
 copies the whole metadata\n\
 store: its log, snapshots and identity.\n\
 Exit code: 0 if the log is intact, 1 if it is damaged, 2 if there is no log.\n\n\
 Examples:\n  \
 hermod wal inspect\n  \
 hermod wal verify --data-dir /var/lib/hermod --output json\n  \
 hermod wal dump buf/orders/1 --from 1000 --limit 20\n  \
 hermod wal repair /mnt/other/log\n  \
 hermod wal verify --dir /mnt/other/log\n  \
 hermod wal --store verify\n  \
 hermod wal --store repair /var/lib/hermod/store.repaired";

/// Inspect the write-ahead log without modifying it
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct WalArgs {
    /// Use the metadata store's log instead of the message log
    #[arg(long, global = true)]
    store: bool,
    /// Use the log in this directory, such as a copy, instead of the one in the data directory
    #[arg(long, global = true, value_name = "DIR", conflicts_with = "store")]
    dir: Option<PathBuf>,
    #[command(subcommand)]
    action: WalCommand,
}

#[derive(Subcommand)]
enum WalCommand {
    /// Show segments, streams and stored state as they would be recovered on the next start
    Inspect {
        #[command(flatten)]
        output: OutputArgs,
    },
    /// Verify every byte and report any damage
    Verify {
        #[command(flatten)]
        output: OutputArgs,
    },
    /// Show the records of a stream, such as messages awaiting delivery
    Dump(dump::WalDumpArgs),
    /// Copy the intact records of a damaged log to a new directory, keeping their sequence numbers
    Repair(repair::WalRepairArgs),
}

pub(super) fn run(config: &NodeConfig, arguments: &WalArgs) -> Result<ProcessExit, CommandError> {
    let directory = directory(config, arguments)?;
    let is_message_log = !arguments.store && arguments.dir.is_none();
    let data_dir = is_message_log.then_some(&config.data_dir);
    let replicas = data_dir.map_or_else(Vec::new, |data_dir| replicas::logs(data_dir));
    if !matches!(arguments.action, WalCommand::Verify { .. }) {
        replicas::print_excluded(&replicas);
    }
    let report = match &arguments.action {
        WalCommand::Inspect { output } => {
            let report = hermod_wal::inspect(&directory)
                .map_err(|error| open_failure(&directory, &error))?;
            match output.output {
                CliOutputFormat::Json => output::json(&inspection_json(&report)),
                CliOutputFormat::Table => print_inspection(&report),
            }
            report.damage
        }
        WalCommand::Verify { output } => {
            let report =
                hermod_wal::verify(&directory).map_err(|error| open_failure(&directory, &error))?;
            let replicas = replicas::verify(&replicas)?;
            match output.output {
                CliOutputFormat::Json => {
                    let mut json = verification_json(&report);
                    replicas::add_json(&mut json, &replicas);
                    output::json(&json);
                }
                CliOutputFormat::Table => {
                    print_verification(&report);
                    replicas::print(&replicas);
                }
            }
            if report.damage.is_empty() {
                replicas::fail_if_damaged(&replicas)?;
            }
            report.damage
        }
        WalCommand::Dump(arguments) => {
            let lost = dump::run(&directory, arguments)
                .map_err(|error| open_failure(&directory, &error))?;
            return fail_if_damaged(&directory, lost);
        }
        WalCommand::Repair(repair_args) => {
            let result = if arguments.store {
                store::repair(&config.data_dir, repair_args)
            } else {
                replicas::ensure_not_replica(&directory)
                    .and_then(|()| repair::run(&directory, repair_args))
            };
            return result.map(|()| ProcessExit::Success);
        }
    };
    fail_if_damaged(&directory, report.iter().map(damage::detail).collect())
}

/// Returns the directory of the selected log.
fn directory(config: &NodeConfig, arguments: &WalArgs) -> Result<PathBuf, CommandError> {
    let directory = if let Some(directory) = &arguments.dir {
        directory.clone()
    } else {
        data_dir::check(&config.data_dir)?;
        if arguments.store {
            store::log(config)?
        } else {
            log_dir(&config.data_dir)
        }
    };
    let inspection =
        hermod_wal::inspect(&directory).map_err(|error| open_failure(&directory, &error))?;
    if inspection.segments.is_empty() && inspection.spares == 0 {
        return Err(no_log(&directory));
    }
    Ok(directory)
}

fn no_log(directory: &Path) -> CommandError {
    let message = format!("no log found in `{}`", directory.display());
    CommandError::new(ErrorCode::DirectoryUnusable, message).with_hint(
        "specify the data directory with `--data-dir`, or the log directory with `--dir`",
    )
}

/// I6: damage is reported as an error that lists what was lost.
fn fail_if_damaged(
    directory: &Path,
    details: Vec<ErrorDetail>,
) -> Result<ProcessExit, CommandError> {
    if details.is_empty() {
        return Ok(ProcessExit::Success);
    }
    let message = format!("the log `{}` is damaged", directory.display());
    Err(CommandError::new(ErrorCode::LogDamaged, message).with_details(details))
}

fn open_failure(directory: &Path, error: &LogOpenError) -> CommandError {
    match error {
        LogOpenError::NewerFormat { .. } => CommandError::new(ErrorCode::DirectoryNewer, error),
        LogOpenError::Missing { .. } => no_log(directory),
        LogOpenError::UnknownStream { .. } => CommandError::new(ErrorCode::NoSuchObject, error)
            .with_hint("`hermod wal inspect` lists the streams"),
        _ => CommandError::new(ErrorCode::Log, error),
    }
}

fn print_inspection(inspection: &LogInspection) {
    print_summary(inspection);
    let rows = inspection.segments.iter().map(|segment| {
        let state = match (segment.readable, segment.table_readable) {
            (true, true) => "ok",
            (true, false) => "table unreadable",
            (false, _) => "header unreadable",
        };
        [
            segment.number.to_string(),
            segment.bytes.to_string(),
            segment.table_bytes.to_string(),
            segment.first_batch.to_string(),
            state.to_owned(),
        ]
    });
    output::line("");
    output::table(
        ["SEGMENT", "BYTES", "TABLE BYTES", "FIRST BATCH", "STATE"],
        rows,
    );
    print_streams(inspection);
    let rows = inspection
        .registers
        .iter()
        .map(|(name, bytes)| [name.clone(), bytes.to_string()]);
    output::line("");
    output::table(["REGISTER", "BYTES"], rows);
}

fn print_verification(verification: &LogVerification) {
    print_summary(&verification.inspection);
    output::line(format!(
        "read {} batches with {} records",
        verification.batches, verification.records
    ));
    let rows = verification.inspection.segments.iter().map(|segment| {
        let live = segment.live_bytes.unwrap_or_default();
        let share = 100 * live / segment.bytes.max(1);
        [
            segment.number.to_string(),
            segment.bytes.to_string(),
            live.to_string(),
            format!("{share} %"),
        ]
    });
    output::line("");
    output::table(["SEGMENT", "BYTES", "LIVE BYTES", "SHARE"], rows);
    print_streams(&verification.inspection);
    let verdict = if verification.healthy {
        "no damage"
    } else {
        "damaged, see below"
    };
    output::line(format!("\n{verdict}"));
}

fn print_summary(inspection: &LogInspection) {
    output::line(format!(
        "log {} (format {})",
        inspection.dir.display(),
        inspection.format
    ));
    let shutdown = if inspection.clean {
        "closed cleanly"
    } else {
        "in use or not closed cleanly"
    };
    output::line(format!(
        "segments: {}, spare files: {} ({} bytes), torn bytes at the end: {}; {shutdown}",
        inspection.segments.len(),
        inspection.spares,
        inspection.spare_bytes,
        inspection.torn_bytes,
    ));
}

fn print_streams(inspection: &LogInspection) {
    let rows = inspection.streams.iter().map(|stream| {
        [
            stream.name.clone(),
            stream.first.0.to_string(),
            stream.next.0.to_string(),
            stream.records.to_string(),
            stream.lost.to_string(),
            stream
                .bytes
                .map_or_else(|| "–".to_owned(), |bytes| bytes.to_string()),
        ]
    });
    output::line("");
    output::table(
        ["STREAM", "FIRST", "NEXT", "RECORDS", "LOST", "BYTES"],
        rows,
    );
}

fn inspection_json(inspection: &LogInspection) -> Value {
    let segments: Vec<_> = inspection
        .segments
        .iter()
        .map(|segment| {
            json!({
                "number": segment.number,
                "bytes": segment.bytes,
                // Both values are unknown if the header is unreadable.
                "table_bytes": segment.readable.then_some(segment.table_bytes),
                "first_batch": segment.readable.then_some(segment.first_batch),
                "readable": segment.readable,
                "table_readable": segment.table_readable,
                "live_bytes": segment.live_bytes,
            })
        })
        .collect();
    let streams: Vec<_> = inspection
        .streams
        .iter()
        .map(|stream| {
            json!({
                "name": stream.name,
                "first": stream.first.0,
                "next": stream.next.0,
                "records": stream.records,
                "lost": stream.lost,
                "bytes": stream.bytes,
            })
        })
        .collect();
    let registers: Vec<_> = inspection
        .registers
        .iter()
        .map(|(name, bytes)| json!({"name": name, "bytes": bytes}))
        .collect();
    json!({
        "dir": path_text(&inspection.dir),
        "format": inspection.format,
        "clean": inspection.clean,
        "torn_bytes": inspection.torn_bytes,
        "spares": inspection.spares,
        "spare_bytes": inspection.spare_bytes,
        "segments": segments,
        "streams": streams,
        "registers": registers,
        "damage": damage_json(&inspection.damage),
    })
}

fn verification_json(verification: &LogVerification) -> Value {
    let outcome = json!({"batches": verification.batches, "records": verification.records, "healthy": verification.healthy, "damage": damage_json(&verification.damage)});
    json!(WithDocument::new(
        inspection_json(&verification.inspection),
        outcome
    ))
}

fn damage_json(damage: &[LogDamage]) -> Value {
    damage.iter().map(damage::to_json).collect()
}

fn path_text(path: &Path) -> String {
    path.display().to_string()
}
