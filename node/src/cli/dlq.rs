//! `hermod dlq`: manages dead letters through a server, through the node running on a data
//! directory, or directly in an unused data directory.

mod job;
mod local;
mod operation;
mod print;
mod remote;
mod replay_outcome;
mod view;

use clap::{Args, Subcommand};
use hermod_api::ErrorCode;
use hermod_host::{
    client::{self, ApiClient, SavedLogin},
    config::{NodeConfig, variable::SERVER_VARIABLE},
    console::output::{self, CliOutputFormat},
    error::{CommandError, ProcessExit},
};

use super::{OutputArgs, unasked_server};
use operation::{DlqOperation, DlqPageRequest, DlqSelection, DlqSeqRange};

const AFTER_HELP: &str = "The target is the first of: `--server`, `--data-dir`, HERMOD_SERVER, the data directory if it \
 exists, and the server you\n\
 are logged in to. If a node is running on the data directory, the command connects to \
 DATA/control.sock; otherwise it\n\
 opens DATA directly. A server covers the whole cluster. Use `--node` if \
 several nodes have the same\n\
 sequence number.\n\n\
 Examples:\n  \
 hermod dlq list\n  \
 hermod dlq list orders --output json\n  \
 hermod dlq show 17\n  \
 hermod dlq replay orders 17 20-35\n  \
 hermod dlq discard orders --all\n  \
 hermod dlq groups orders\n  \
 hermod dlq list orders --server https://hermod.example.org\n  \
 hermod dlq replay orders --server https://hermod.example.org 20-35\n  \
 hermod dlq replay orders --server https://hermod.example.org --all --sink warehouse \
 --rate 100\n  \
 hermod dlq replay orders --server https://hermod.example.org --all --reason 'row # \
 was rejected' --dry-run\n  \
 hermod dlq jobs --server https://hermod.example.org";

/// List, count, show, replay or discard dead letters
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct DlqArgs {
    /// Server URL (queries every node of the cluster)
    #[arg(long, value_name = "URL", global = true)]
    server: Option<String>,
    #[command(subcommand)]
    action: DlqCommand,
}

#[derive(Subcommand)]
enum DlqCommand {
    /// List dead letters (only open ones by default)
    List {
        #[command(flatten)]
        common: DlqScopeArgs,
        /// First sequence number to list
        #[arg(long, value_name = "SEQ", default_value_t = 0)]
        from: u64,
        /// Maximum number of dead letters to list
        #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=10_000))]
        limit: u64,
        /// Include replayed and discarded dead letters
        #[arg(long)]
        closed: bool,
        #[command(flatten)]
        filter: DlqFilterArgs,
    },
    /// Count open dead letters by cause
    Groups {
        #[command(flatten)]
        common: DlqScopeArgs,
    },
    /// Show one dead letter with its message
    #[command(allow_missing_positional = true)]
    Show {
        #[command(flatten)]
        common: DlqScopeArgs,
        /// Sequence number
        #[arg(value_name = "SEQ")]
        seq: u64,
    },
    /// Replay dead letters into their workflow as new messages
    Replay {
        #[command(flatten)]
        common: DlqScopeArgs,
        #[command(flatten)]
        chosen: DlqSelectionArgs,
        #[command(flatten)]
        filter: DlqFilterArgs,
        #[command(flatten)]
        pace: DlqJobArgs,
        /// Overwrite rows written by a newer message with the same key
        #[arg(long)]
        overwrite: bool,
    },
    /// Permanently discard dead letters
    Discard {
        #[command(flatten)]
        common: DlqScopeArgs,
        #[command(flatten)]
        chosen: DlqSelectionArgs,
        #[command(flatten)]
        filter: DlqFilterArgs,
        #[command(flatten)]
        pace: DlqJobArgs,
    },
    /// List recent bulk replay and discard jobs (server only)
    Jobs {
        #[command(flatten)]
        common: DlqScopeArgs,
    },
    /// Cancel a job without undoing completed work (server only)
    Cancel {
        /// Job ID
        #[arg(value_name = "JOB")]
        job: String,
        #[command(flatten)]
        output: OutputArgs,
    },
}

impl DlqCommand {
    /// Moves the first argument to where it belongs. The workflow's ID is optional, so it can also
    /// be the first sequence number.
    fn resolve_positionals(&mut self) -> Result<(), CommandError> {
        let invalid = |message: &str| {
            CommandError::new(ErrorCode::Configuration, message.to_owned())
                .with_hint("see `hermod dlq --help` for examples")
        };
        let common = match self {
            Self::Cancel { .. } => return Ok(()),
            Self::List { common, .. }
            | Self::Groups { common }
            | Self::Show { common, .. }
            | Self::Jobs { common } => common,
            Self::Replay { common, chosen, .. } | Self::Discard { common, chosen, .. } => {
                if let Some(range) = common
                    .id
                    .take_if(|word| word.chars().all(|c| c.is_ascii_digit() || c == '-'))
                {
                    let parsed = range
                        .parse::<DlqSeqRange>()
                        .map_err(|error| invalid(&format!("invalid value `{range}`: {error}")))?;
                    chosen.seqs.insert(0, parsed);
                }
                if chosen.all != chosen.seqs.is_empty() {
                    return Err(invalid("specify either sequence numbers or `--all`"));
                }
                common
            }
        };

        if let Some(id) = common.id.take()
            && common.workflow.replace(id).is_some()
        {
            return Err(invalid(
                "specify the workflow either as an argument or with `--workflow`",
            ));
        }
        Ok(())
    }
}

#[derive(Args)]
struct DlqScopeArgs {
    /// Workflow ID. Optional if only one workflow has dead letters. Omit it to list or count across
    /// workflows
    #[arg(value_name = "ID")]
    id: Option<String>,
    /// The same as the ID argument; required for an ID that looks like a sequence number
    #[arg(long, value_name = "ID")]
    workflow: Option<String>,
    /// Only dead letters on this node (server only)
    #[arg(long, value_name = "NAME")]
    node: Option<String>,
    #[command(flatten)]
    output: OutputArgs,
}

/// Filters that only a server supports.
#[derive(Args)]
struct DlqFilterArgs {
    /// Only dead letters that were not delivered to this sink (server only)
    #[arg(long, value_name = "ID")]
    sink: Option<String>,
    /// Only dead letters with this kind of failure (server only)
    #[arg(long, value_name = "KIND")]
    kind: Option<String>,
    /// Only dead letters that failed at this sink or step (server only)
    #[arg(long, value_name = "ID")]
    origin: Option<String>,
    /// Only dead letters with this reason, as shown by `groups` (server only)
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

impl DlqFilterArgs {
    const NONE: Self = Self {
        sink: None,
        kind: None,
        origin: None,
        reason: None,
    };

    fn is_none(&self) -> bool {
        let filters = [&self.sink, &self.kind, &self.origin, &self.reason];
        filters.into_iter().all(Option::is_none)
    }
}

/// Options for bulk replay and discard jobs.
#[derive(Args)]
struct DlqJobArgs {
    /// Maximum number of dead letters per second (server only)
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: Option<u32>,
    /// Only show how many dead letters match and where they would go (server only)
    #[arg(long)]
    dry_run: bool,
}

impl DlqJobArgs {
    const NONE: Self = Self {
        rate: None,
        dry_run: false,
    };

    fn is_none(&self) -> bool {
        self.rate.is_none() && !self.dry_run
    }
}

#[derive(Args)]
struct DlqSelectionArgs {
    /// Sequence numbers and ranges, such as `17 20-35`
    #[arg(value_name = "SEQ")]
    seqs: Vec<DlqSeqRange>,
    /// All open dead letters
    #[arg(long)]
    all: bool,
}

/// Runs the subcommand. `data_dir_given` is true if `--data-dir` was given.
pub(super) fn run(
    config: &NodeConfig,
    data_dir_given: bool,
    mut arguments: DlqArgs,
) -> Result<ProcessExit, CommandError> {
    arguments.action.resolve_positionals()?;
    let client = client(config, data_dir_given, &arguments)?;
    let is_implied = !data_dir_given && arguments.server.is_none();
    if is_implied && client.is_none() && unasked_server::usual_server().is_some() {
        let advice = "to ask the server, add `--server {server}`";
        return unasked_server::on_data_dir(&config.data_dir, advice, || {
            execute(config, None, &arguments)
        });
    }

    if is_implied && !super::failure::is_json_requested() {
        output::error_line(match &client {
            Some(client) => format!("using server `{}`", client.server()),
            None => format!("using data directory `{}`", config.data_dir.display()),
        });
    }
    execute(config, client.as_ref(), &arguments)
}

fn execute(
    config: &NodeConfig,
    client: Option<&ApiClient>,
    arguments: &DlqArgs,
) -> Result<ProcessExit, CommandError> {
    let request = match (&arguments.action, client) {
        (DlqCommand::Jobs { common }, Some(client)) => {
            job::list(client, common.workflow.as_deref(), common.output.output)?;
            return Ok(ProcessExit::Success);
        }
        (DlqCommand::Cancel { job, output }, Some(client)) => {
            job::cancel(client, job, output.output)?;
            return Ok(ProcessExit::Success);
        }
        (action, _) => invocation(action),
    };
    let Some(DlqInvocation {
        common,
        filter,
        job_options,
        operation,
    }) = request
    else {
        return Err(server_required("`jobs` and `cancel`"));
    };
    if let Some(client) = client {
        let context = remote::RemoteDlq {
            client,
            workflow: common.workflow.as_deref(),
            node: common.node.as_deref(),
            filter,
            job_options,
        };
        remote::run(&context, &operation, common.output.output)?;
        return Ok(ProcessExit::Success);
    }
    if common.node.is_some() || !filter.is_none() || !job_options.is_none() {
        let message =
            "`--node`, `--sink`, `--kind`, `--origin`, `--reason`, `--rate` and `--dry-run`";
        return Err(server_required(message));
    }
    let response = local::run(config, common.workflow.as_deref(), &operation)?;
    match common.output.output {
        CliOutputFormat::Json => output::json(&response),
        CliOutputFormat::Table => print::result(&operation, &response)?,
    }
    Ok(ProcessExit::Success)
}

fn server_required(options: &str) -> CommandError {
    CommandError::new(
        ErrorCode::Configuration,
        format!("{options} require a server"),
    )
    .with_hint("specify the server with `--server`, or omit them")
}

/// Returns a client if the target is a server, or `None` if it is a data directory.
fn client(
    config: &NodeConfig,
    data_dir_given: bool,
    arguments: &DlqArgs,
) -> Result<Option<ApiClient>, CommandError> {
    let server = arguments.server.as_deref();
    if server.is_some() && data_dir_given {
        let message = "`--server` and `--data-dir` cannot be used together";
        return Err(CommandError::new(ErrorCode::Configuration, message)
            .with_hint("specify only one of them"));
    }
    let is_local =
        data_dir_given || client::env_var(SERVER_VARIABLE).is_none() && config.data_dir.is_dir();
    if server.is_none() && is_local {
        return Ok(None);
    }
    let server_given = server.is_some() || client::env_var(SERVER_VARIABLE).is_some();
    if !server_given && SavedLogin::read()?.is_none() {
        // Fall back to the data directory so that its error is reported.
        return Ok(None);
    }
    ApiClient::signed_in(server).map(Some)
}

/// A dead-letter operation with its options.
struct DlqInvocation<'a> {
    common: &'a DlqScopeArgs,
    filter: &'a DlqFilterArgs,
    job_options: &'a DlqJobArgs,
    operation: DlqOperation,
}

/// Converts a subcommand to an invocation. Returns `None` for job commands.
fn invocation(action: &DlqCommand) -> Option<DlqInvocation<'_>> {
    let basic = |common, operation| DlqInvocation {
        common,
        filter: &DlqFilterArgs::NONE,
        job_options: &DlqJobArgs::NONE,
        operation,
    };
    Some(match action {
        DlqCommand::List {
            common,
            from,
            limit,
            closed,
            filter,
        } => {
            let operation = DlqOperation::List(DlqPageRequest {
                from: *from,
                limit: *limit,
                closed: *closed,
            });
            DlqInvocation {
                filter,
                ..basic(common, operation)
            }
        }
        DlqCommand::Groups { common } => basic(common, DlqOperation::Groups),
        DlqCommand::Show { common, seq } => basic(common, DlqOperation::Show { seq: *seq }),
        DlqCommand::Replay {
            common,
            chosen: selection,
            filter,
            pace: job_options,
            overwrite,
        } => DlqInvocation {
            common,
            filter,
            job_options,
            operation: DlqOperation::Replay {
                selection: selection.into(),
                overwrite: *overwrite,
            },
        },
        DlqCommand::Discard {
            common,
            chosen: selection,
            filter,
            pace: job_options,
        } => DlqInvocation {
            common,
            filter,
            job_options,
            operation: DlqOperation::Discard {
                selection: selection.into(),
            },
        },
        DlqCommand::Jobs { .. } | DlqCommand::Cancel { .. } => return None,
    })
}

impl From<&DlqSelectionArgs> for DlqSelection {
    fn from(selection: &DlqSelectionArgs) -> Self {
        if selection.all {
            DlqSelection::AllOpen
        } else {
            DlqSelection::Ranges(selection.seqs.clone())
        }
    }
}
