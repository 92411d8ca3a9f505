//! Defines the command line and dispatches to subcommands.

mod alert;
mod apply;
mod audit;
mod backlog;
mod backup;
mod cluster;
mod cluster_buffer;
mod completions;
mod config_command;
mod connection;
mod connectors;
mod convert;
mod copy;
mod discover;
mod dlq;
mod document;
mod explain;
mod failure;
mod health;
mod help;
mod import;
mod init;
mod login;
mod logs;
mod node;
mod prove;
mod queue;
#[cfg(test)]
mod reference_page;
mod run;
mod schema;
mod setup;
mod store;
mod stored_metadata;
mod tap;
mod test;
mod token;
mod unasked_server;
mod unreplicated;
mod user;
mod validate;
mod verify;
mod wal;
mod worker;
mod workflow;

use std::{
    collections::BTreeMap,
    io::IsTerminal,
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::{
    ArgMatches, Args, Command, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum,
};
use hermod_api::{ErrorCode, LogRing};
use hermod_host::{
    client::ApiClient,
    config::{
        ConfigErrors, ConfigSources, NodeConfig, RawSettings, SettingOrigin,
        key::{self, KeyScope},
        variable,
    },
    console::{logging, output},
    data_dir,
    error::{CommandError, ProcessExit},
    process::reload::{HangupHandler, ReloadReceiver},
};
use hermod_model::resources::RoleName;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::Value;

const ABOUT: &str = "Moves data from sources to sinks without losing acknowledged messages.";

const AFTER_HELP: &str = "Examples:\n  \
 hermod copy orders.csv shop.db\n  \
 hermod copy postgres://ann@old/shop mysql://ann@new/shop --verify\n  \
 hermod migrate mysql://ann@old/shop postgres://ann@new/shop\n  \
 hermod --mode=standalone --workflows examples/workflows\n  \
 hermod run examples/workflows/orders.yaml --port 9000\n  \
 hermod validate workflows/*.yaml\n  \
 hermod test workflows/*.yaml\n  \
 hermod import exported.json -o orders.yaml\n  \
 hermod connectors webhook\n  \
 hermod dlq list\n  \
 hermod login --server https://hermod.example.org\n  \
 hermod apply -f workflows --dry-run\n\n\
 Exit codes:\n  \
 0    success\n  \
 1    runtime failure\n  \
 2    invalid input, configuration or data directory\n  \
 130  forced exit after a second Ctrl-C (143: after a second SIGTERM)\n\n\
 If an error has a code of the form HMD-nnnn, run `hermod explain HMD-nnnn` for its cause and \
 fix.";

#[derive(Parser)]
#[command(name = "hermod", version, about = ABOUT, after_help = AFTER_HELP)]
struct Cli {
    /// Configuration file [default: hermod.toml in the working directory, if it exists]
    #[arg(long = "config", value_name = "FILE", global = true)]
    config_file: Option<PathBuf>,
    /// Rebuild the web UI and serve it from the source checkout (for UI development)
    #[arg(long)]
    build_ui: bool,
    /// Print all commands and options
    #[arg(long)]
    help_all: bool,
    #[command(subcommand)]
    command: Option<CliCommand>,
}

#[derive(Subcommand)]
enum CliCommand {
    Copy(copy::CopyArgs),
    Migrate(copy::MigrateArgs),
    Run(run::RunArgs),
    Init(init::InitArgs),
    Validate(validate::ValidateArgs),
    Test(test::WorkflowTestArgs),
    Convert(convert::ConvertArgs),
    Import(import::ImportArgs),
    Connectors(connectors::ConnectorsArgs),
    Dlq(dlq::DlqArgs),
    Login(login::LoginArgs),
    Logout(login::LogoutArgs),
    Apply(apply::ApplyArgs),
    Workflow(workflow::WorkflowArgs),
    Status(workflow::StatusArgs),
    Logs(logs::LogsArgs),
    Queue(queue::QueueArgs),
    /// Start a server with the web UI. Unlike plain `hermod`, it runs workflows by default
    Serve,
    /// Print the version
    Version,
    Verify(verify::VerifyArgs),
    Tap(tap::TapArgs),
    /// List, create, update and test the named connections that sources and sinks share
    #[command(after_help = connection::CONNECTION_HELP)]
    Connection(connection::ConnectionArgs),
    /// List, create, update and test sources on a server
    #[command(after_help = connection::SOURCE_HELP)]
    Source(connection::ConnectionArgs),
    /// List, create, update and test sinks on a server
    #[command(after_help = connection::SINK_HELP)]
    Sink(connection::ConnectionArgs),
    Schema(schema::SchemaArgs),
    Token(token::TokenArgs),
    User(user::UserArgs),
    Worker(worker::WorkerArgs),
    Alert(alert::AlertArgs),
    Audit(audit::AuditArgs),
    Wal(wal::WalArgs),
    Setup(setup::SetupArgs),
    Health(health::HealthArgs),
    Cluster(cluster::ClusterArgs),
    Store(store::StoreArgs),
    Backup(backup::BackupArgs),
    Restore(backup::RestoreArgs),
    Backlog(backlog::BacklogArgs),
    Prove(prove::ProveArgs),
    Config(config_command::ConfigArgs),
    Explain(explain::ExplainArgs),
    Completions(completions::CompletionsArgs),
    Man(completions::ManArgs),
}

/// Runs the CLI and returns the process exit code.
pub(crate) fn main() -> ExitCode {
    let _flush = logging::FlushOnExit;
    let matches = match help::with_overview(command()).try_get_matches() {
        Ok(matches) => matches,
        Err(error) => return failure::report_usage(&error),
    };
    let outcome = match Cli::from_arg_matches(&matches) {
        Ok(cli) if cli.help_all => {
            output::line(command().render_help().to_string().trim_end());
            Ok(ProcessExit::Success)
        }
        Ok(cli) => dispatch(cli, &matches),
        Err(error) => Err(CommandError::new(ErrorCode::Configuration, error)),
    };
    match outcome {
        Ok(exit) => exit.into(),
        Err(error) => failure::report(&error),
    }
}

fn command() -> Command {
    const NODE: &[KeyScope] = &[
        KeyScope::Node,
        KeyScope::Serve,
        KeyScope::Data,
        KeyScope::All,
    ];
    const SERVE: &[KeyScope] = &[KeyScope::Serve, KeyScope::Data, KeyScope::All];
    const DATA: &[KeyScope] = &[KeyScope::Data, KeyScope::All];
    key::add_flags(Cli::command(), NODE)
        .mut_subcommand("copy", |command| {
            key::add_flags(command, DATA).mut_args(copy::describe_flag)
        })
        .mut_subcommand("migrate", |command| {
            key::add_flags(copy::describe_migrate(command), DATA).mut_args(copy::describe_flag)
        })
        .mut_subcommand("run", |command| key::add_flags(command, SERVE))
        .mut_subcommand("serve", |command| key::add_flags(command, NODE))
        .mut_subcommand("config", |command| key::add_flags(command, NODE))
        .mut_subcommand("dlq", |command| {
            command.mut_subcommands(|sub| key::add_flags(sub, DATA))
        })
        .mut_subcommand("wal", |command| {
            command.mut_subcommands(|sub| key::add_flags(sub, DATA))
        })
        .mut_subcommand("verify", |command| key::add_flags(command, DATA))
        .mut_subcommand("setup", |command| key::add_flags(command, DATA))
        .mut_subcommand("health", |command| key::add_flags(command, DATA))
        .mut_subcommand("cluster", |command| {
            command.mut_subcommands(|sub| key::add_flags(sub, DATA))
        })
        .mut_subcommand("backup", |command| key::add_flags(command, DATA))
        .mut_subcommand("restore", |command| key::add_flags(command, NODE))
        .mut_subcommand("store", |command| {
            command.mut_subcommands(|sub| key::add_flags(sub, NODE))
        })
        .mut_subcommand("backlog", |command| {
            command.mut_subcommands(|sub| key::add_flags(sub, DATA))
        })
}

#[expect(clippy::too_many_lines, reason = "one line per command")]
fn dispatch(cli: Cli, matches: &ArgMatches) -> Result<ProcessExit, CommandError> {
    let file = cli.config_file;
    if cli.build_ui && !matches!(cli.command, None | Some(CliCommand::Serve)) {
        let message =
            "`--build-ui` applies only when running a node; subcommands do not serve the web UI";
        return Err(CommandError::new(ErrorCode::Configuration, message));
    }
    let load_config = || {
        let configured = configure(matches, file.as_deref());
        configured.map(|(config, _)| config).map_err(invalid_config)
    };
    let data_dir_given = key::flag_values(matches).contains_key("data_dir");
    let locally = |command: &dyn Fn(&NodeConfig) -> Result<ProcessExit, CommandError>| {
        let config = load_config()?;
        if data_dir_given {
            return command(&config);
        }
        let advice = "to use this command there, run it on the server's machine";
        unasked_server::on_data_dir(&config.data_dir, advice, || command(&config))
    };

    match cli.command {
        None | Some(CliCommand::Serve) => {
            let (config, logs, reloads) = configure_node(matches, file.as_deref())?;
            log_failure(&config, node::run(&config, &logs, cli.build_ui, reloads))
        }
        Some(CliCommand::Copy(arguments)) => copy::run(load_config()?, &arguments),
        Some(CliCommand::Migrate(arguments)) => copy::migrate(load_config()?, arguments),
        Some(CliCommand::Run(arguments)) => {
            let (config, _, reloads) = configure_node(matches, file.as_deref())?;
            log_failure(&config, run::run(&config, &arguments, reloads))
        }
        Some(CliCommand::Validate(arguments)) => Ok(validate::run(&arguments)),
        Some(CliCommand::Test(arguments)) => test::run(&arguments),
        Some(CliCommand::Init(arguments)) => init::run(&arguments),
        Some(CliCommand::Convert(arguments)) => convert::run(&arguments),
        Some(CliCommand::Import(arguments)) => import::run(&arguments),
        Some(CliCommand::Connectors(arguments)) => connectors::run(&arguments),
        Some(CliCommand::Dlq(arguments)) => dlq::run(&load_config()?, data_dir_given, arguments),
        Some(CliCommand::Login(arguments)) => login::run(&arguments),
        Some(CliCommand::Logout(arguments)) => login::logout(&arguments),
        Some(CliCommand::Apply(arguments)) => apply::run(&arguments),
        Some(CliCommand::Workflow(arguments)) => workflow::run(&arguments),
        Some(CliCommand::Verify(arguments)) => verify::run(&arguments, data_dir_given, load_config),
        Some(CliCommand::Status(arguments)) => arguments.run(),
        Some(CliCommand::Logs(arguments)) => logs::run(&arguments),
        Some(CliCommand::Queue(arguments)) => queue::run(&arguments),
        Some(CliCommand::Version) => Ok(print_version()),
        Some(CliCommand::Tap(arguments)) => tap::run(&arguments),
        Some(CliCommand::Connection(arguments)) => connection::run("connection", &arguments),
        Some(CliCommand::Source(arguments)) => connection::run("source", &arguments),
        Some(CliCommand::Sink(arguments)) => connection::run("sink", &arguments),
        Some(CliCommand::Schema(arguments)) => schema::run(&arguments),
        Some(CliCommand::Token(arguments)) => token::run(&arguments),
        Some(CliCommand::User(arguments)) => user::run(&arguments),
        Some(CliCommand::Worker(arguments)) => worker::run(&arguments),
        Some(CliCommand::Alert(arguments)) => alert::run(&arguments),
        Some(CliCommand::Audit(arguments)) => audit::run(&arguments),
        Some(CliCommand::Wal(arguments)) => locally(&|config| wal::run(config, &arguments)),
        Some(CliCommand::Setup(arguments)) => locally(&|config| setup::run(config, &arguments)),
        Some(CliCommand::Backlog(arguments)) => locally(&|config| backlog::run(config, &arguments)),
        Some(CliCommand::Health(arguments)) => locally(&|config| health::run(config, &arguments)),
        Some(CliCommand::Cluster(arguments)) => {
            cluster::run(&load_config()?, data_dir_given, &arguments)
        }
        Some(CliCommand::Backup(arguments)) => locally(&|config| backup::run(config, &arguments)),
        Some(CliCommand::Restore(arguments)) => backup::restore(&load_config()?, &arguments),
        Some(CliCommand::Store(arguments)) => locally(&|config| store::run(config, &arguments)),
        Some(CliCommand::Prove(arguments)) => prove::run(&arguments),
        Some(CliCommand::Explain(arguments)) => explain::run(&arguments),
        Some(CliCommand::Completions(arguments)) => Ok(completions::run(command(), &arguments)),
        Some(CliCommand::Man(arguments)) => completions::man(command(), &arguments),
        Some(CliCommand::Config(arguments)) => {
            let settings = settings(matches, file.as_deref()).map_err(invalid_config)?;
            config_command::run(&settings, &arguments)
        }
    }
}

fn print_version() -> ProcessExit {
    output::line(command().render_version().trim_end());
    ProcessExit::Success
}

fn settings(matches: &ArgMatches, file: Option<&Path>) -> Result<RawSettings, ConfigErrors> {
    let flags = key::flag_values(matches);
    load_settings(matches.subcommand_name(), &flags, file)
}

fn load_settings(
    subcommand: Option<&str>,
    flags: &BTreeMap<&'static str, String>,
    file: Option<&Path>,
) -> Result<RawSettings, ConfigErrors> {
    let environment: BTreeMap<_, _> = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    let sources = ConfigSources {
        flags,
        file,
        environment: &environment,
    };
    let mut settings = RawSettings::load(&sources)?;
    set_command_defaults(&mut settings, subcommand);
    Ok(settings)
}

/// Replaces a server's defaults for the commands that report to a person.
fn set_command_defaults(settings: &mut RawSettings, subcommand: Option<&str>) {
    let log_format = if failure::is_json_requested() {
        "json"
    } else {
        "text"
    };
    for setting in &mut settings.all {
        if setting.origin != SettingOrigin::Default {
            continue;
        }
        setting.text = match (subcommand, setting.key.name) {
            (Some("run"), "log") if !std::io::stderr().is_terminal() => continue,
            (Some("copy" | "migrate"), "log") => copy::DEFAULT_LOG.to_owned(),
            (Some("serve"), "mode") => "standalone".to_owned(),
            (Some("run" | "verify"), "log") => "warn".to_owned(),
            (Some("copy" | "migrate" | "verify"), "log_format") => log_format.to_owned(),
            (Some("copy" | "migrate"), "data_dir") => {
                hermod_copy::default_data_dir().display().to_string()
            }
            _ => continue,
        };
    }
}

/// Loads the configuration and initializes logging from it.
fn configure(
    matches: &ArgMatches,
    file: Option<&Path>,
) -> Result<(NodeConfig, LogRing), ConfigErrors> {
    init(&settings(matches, file)?)
}

fn init(settings: &RawSettings) -> Result<(NodeConfig, LogRing), ConfigErrors> {
    let config = NodeConfig::new(settings)?;
    let logs = logging::start(&config);

    for unknown in settings
        .unknown_variables
        .iter()
        .filter(|unknown| unknown.has_hint())
    {
        tracing::warn!("{unknown}");
    }
    Ok((config, logs))
}

/// Like [`configure`], but for a node, which also logs configuration errors. From here on, the node
/// survives SIGHUP and a blocked log output.
fn configure_node(
    matches: &ArgMatches,
    file: Option<&Path>,
) -> Result<(NodeConfig, LogRing, ReloadReceiver), CommandError> {
    let config_error = |error| CommandError::new(ErrorCode::Configuration, error);
    let hangups = HangupHandler::install().map_err(config_error)?;
    logging::start_queues().map_err(config_error)?;
    let configured = settings(matches, file).and_then(|settings| {
        let configured = init(&settings)?;
        log_ignored_variables(&settings);
        hermod_host::process::protection::install(&configured.0, file);
        Ok((configured, settings))
    });
    let ((config, logs), settings) = configured
        .map_err(|errors| logging::log_fatal(errors.log_format, invalid_config(errors)))?;
    let (flags, file) = (key::flag_values(matches), file.map(Path::to_owned));
    let subcommand = matches.subcommand_name().map(str::to_owned);
    let reload_settings = move || load_settings(subcommand.as_deref(), &flags, file.as_deref());
    let reloads = hangups.start(config.clone(), settings, reload_settings);
    Ok((config, logs, reloads.map_err(config_error)?))
}

/// Logs environment variables that look like Hermod settings but are ignored, one line per kind.
fn log_ignored_variables(settings: &RawSettings) {
    if !settings.service_variables.is_empty() {
        tracing::info!("{}", variable::ignored_notice(&settings.service_variables));
    }
    let unknown_variables = settings
        .unknown_variables
        .iter()
        .filter(|unknown| !unknown.has_hint());
    let names: Vec<_> = unknown_variables
        .map(|unknown| unknown.name.as_str())
        .collect();
    if !names.is_empty() {
        let names = names.join("`, `");
        tracing::info!(
            "these variables are not configuration keys and are only read if a document \
             references them: `{names}`"
        );
    }
}

/// Writes a node's failure to its log if the log format is machine-readable.
fn log_failure(
    config: &NodeConfig,
    outcome: Result<ProcessExit, CommandError>,
) -> Result<ProcessExit, CommandError> {
    outcome.map_err(|failure| {
        let failure = data_dir::attribute_to_full_disk(&config.data_dir, failure);
        logging::log_fatal(config.log_format, failure)
    })
}

fn invalid_config(errors: ConfigErrors) -> CommandError {
    CommandError::new(ErrorCode::Configuration, ErrorCode::Configuration.title())
        .with_details(errors.details)
}

/// Arguments that select the output format.
#[derive(Args)]
struct OutputArgs {
    /// Output format
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t)]
    output: output::CliOutputFormat,
}

/// Arguments shared by all commands that call a server.
#[derive(Args)]
struct ClientArgs {
    /// Server URL [default: `HERMOD_SERVER`, then the logged-in server, then
    /// <http://127.0.0.1:8080>]
    #[arg(long, value_name = "URL", global = true)]
    server: Option<String>,
    /// Output format
    #[arg(
        long,
        value_name = "FORMAT",
        value_enum,
        default_value_t,
        global = true
    )]
    output: output::CliOutputFormat,
}

impl ClientArgs {
    /// Returns a client authenticated for the selected server.
    fn client(&self) -> Result<ApiClient, CommandError> {
        let client = ApiClient::signed_in(self.server.as_deref())?;
        // A saved login or a forgotten variable may point somewhere that the person does not expect.
        if self.server.is_none()
            && self.output == output::CliOutputFormat::Table
            && std::io::stderr().is_terminal()
        {
            output::error_line(format!("using server `{}`", client.server()));
        }
        Ok(client)
    }

    /// Prints a response as JSON or as a table.
    fn print(&self, response: &Value, table: impl FnOnce(&Value)) {
        match self.output {
            output::CliOutputFormat::Json => output::json(response),
            output::CliOutputFormat::Table => table(response),
        }
    }

    /// Like [`print`](Self::print), for a table that is made from the response's type.
    fn print_as<T: DeserializeOwned + JsonSchema>(
        &self,
        response: &Value,
        table: impl FnOnce(&T),
    ) -> Result<(), CommandError> {
        match self.output {
            output::CliOutputFormat::Json => output::json(response),
            output::CliOutputFormat::Table => table(&hermod_host::client::parse(response)?),
        }
        Ok(())
    }
}

/// The role of a user or token.
#[derive(Clone, Copy, ValueEnum)]
enum RoleArg {
    /// Read-only access
    Viewer,
    /// Can change workflows, sources and sinks
    Editor,
    /// Full access
    Administrator,
}

impl From<RoleArg> for RoleName {
    fn from(role: RoleArg) -> Self {
        match role {
            RoleArg::Viewer => Self::Viewer,
            RoleArg::Editor => Self::Editor,
            RoleArg::Administrator => Self::Administrator,
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::error::ErrorKind;

    use super::*;

    #[test]
    fn cli_definition_is_valid() {
        command().debug_assert();
    }

    /// Returns the literal commands that `text` mentions in backticks.
    fn commands_in(text: &str) -> Vec<String> {
        let quoted = text.split('`').skip(1).step_by(2);
        let commands =
            quoted.filter(|part| part.starts_with("hermod ") && !part.contains(['{', '…']));
        commands.map(str::to_owned).collect()
    }

    /// Collects all files under a directory.
    fn collect_files(directory: &Path, files: &mut Vec<PathBuf>) {
        for entry in std::fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                collect_files(&path, files);
            } else {
                files.push(path);
            }
        }
    }

    #[test]
    fn commands_mentioned_in_messages_and_error_pages_exist() {
        let root = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."));
        let mut paths = vec![root.join("api/src/code.rs")];
        for directory in [
            "copy/src",
            "docs/errors",
            "host/src",
            "node/src",
            "platform/src",
        ] {
            collect_files(&root.join(directory), &mut paths);
        }
        let mut count = 0;
        for path in paths {
            let text = std::fs::read_to_string(&path).unwrap();
            for line in text.lines().flat_map(commands_in) {
                count += 1;
                // An uppercase word is a placeholder for a value.
                let is_value = |word: &str| word.chars().all(|c| c.is_ascii_uppercase());
                let words = line.split_whitespace();
                let words = words.map(|word| if is_value(word) { "1" } else { word });
                let Err(error) = command().try_get_matches_from(words) else {
                    continue;
                };
                let is_unknown = matches!(
                    error.kind(),
                    ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand
                );
                assert!(!is_unknown, "{}: `{line}`: {error}", path.display());
            }
        }
        assert!(count > 50, "{count} commands were found");
    }

    #[test]
    fn flags_parse_on_either_side_of_subcommand_and_last_wins() {
        let line = [
            "hermod", "--port", "1", "--listen", "::1", "run", "x.yaml", "--port=2",
        ];
        let flags = key::flag_values(&command().try_get_matches_from(line).unwrap());
        assert_eq!(flags.get("port").map(String::as_str), Some("2"));
        assert_eq!(flags.get("listen").map(String::as_str), Some("::1"));
        assert_eq!(flags.len(), 2);
    }

    #[test]
    fn boolean_flag_does_not_consume_next_argument() {
        let line = ["hermod", "run", "--idempotency-required", "x.yaml"];
        let flags = key::flag_values(&command().try_get_matches_from(line).unwrap());
        assert_eq!(
            flags.get("idempotency_required").map(String::as_str),
            Some("true")
        );
    }
}
