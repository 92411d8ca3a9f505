//! `hermod setup`: creates the first administrator without a browser, or restores an administrator's access.

use std::path::PathBuf;

use clap::Args;
use hermod_api::{ErrorCode, FirstAdministratorError};
use hermod_host::{
    admin::{
        audit_log,
        control::{self, ControlRequest, PendingRecovery},
    },
    client::{self, ClientSecret, PasswordPrompt},
    config::NodeConfig,
    console::output,
    data_dir::{DataDir, DataDirError},
    error::{CommandError, ProcessExit},
};
use hermod_model::control::{AdministratorSetup, SetupLink};
use hermod_sdk::Secret;
use hermod_storage::registry::User;

/// Name of the first administrator unless `--user` is given.
const DEFAULT_USER: &str = "admin";

const AFTER_HELP: &str = "The password is read from the terminal without echo, or from the first line of a file or \
 standard input.\n\n\
 On a server that is already set up, `--user NAME` resets that administrator's password, \
 removes their second factor and\n\
 revokes their sessions, or creates the administrator if the name is unused. A stopped node applies this at startup.\n\n\
 Examples:\n  \
 hermod setup                                     create `admin` on the node running on this \
 data directory\n  \
 hermod setup --user ops --password-file FILE --data-dir /var/lib/hermod\n  \
 hermod setup --user admin                        reset a forgotten password\n  \
 hermod setup --renew                             print a new setup link";

/// Create the first administrator, or reset an administrator's password
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct SetupArgs {
    /// Name of the administrator; required for a reset [default: admin]
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// File whose first line is the password, `-` for standard input
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Print a new setup link instead
    #[arg(long, conflicts_with = "password_file")]
    renew: bool,
}

pub(super) fn run(config: &NodeConfig, arguments: &SetupArgs) -> Result<ProcessExit, CommandError> {
    if arguments.renew {
        let response = control::request_node(&config.data_dir, &ControlRequest::RenewSetup)?;
        let SetupLink { token } = client::parse(&response)?;
        output::line(format!("open /setup#{token} on the node within an hour"));
        return Ok(ProcessExit::Success);
    }
    let user = arguments.user.as_deref().unwrap_or(DEFAULT_USER);
    let prompt = format!("New password for administrator `{user}`");
    let password = client::read_password(
        arguments.password_file.as_deref(),
        PasswordPrompt::New(&prompt),
    )?;
    let recover = arguments.user.is_some();
    if recover && let Some(directory) = stopped_node(config)? {
        recover_at_next_start(config, &directory, user, &password).map_err(with_setup_hint)?;
        return Ok(ProcessExit::Success);
    }
    let request = ControlRequest::SetUp {
        user: user.to_owned(),
        password: password.reveal().to_owned(),
        recover,
    };
    let response = control::request_node(&config.data_dir, &request).map_err(with_setup_hint)?;
    let setup: AdministratorSetup = client::parse_partial(&response)?;
    output::line(if setup.reset {
        format!(
            "reset the password of administrator `{user}`, removed their second factor and revoked their sessions"
        )
    } else {
        format!("created administrator `{user}`")
    });
    Ok(ProcessExit::Success)
}

/// Replaces the default hint about node configuration, which does not apply to a rejected user name
/// or password.
fn with_setup_hint(failure: CommandError) -> CommandError {
    if failure.code == ErrorCode::Configuration && failure.hint.is_none() {
        return failure.with_hint("fix the problem above and try again. See `hermod setup --help`");
    }
    failure
}

/// Locks the data directory if it belongs to a metadata store and no node runs on it.
fn stopped_node(config: &NodeConfig) -> Result<Option<DataDir>, CommandError> {
    if !config.data_dir.join(audit_log::STORE).exists() {
        return Ok(None);
    }
    match DataDir::open(&config.data_dir) {
        Ok(directory) => Ok(Some(directory)),
        Err(DataDirError::Locked { .. }) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn recover_at_next_start(
    config: &NodeConfig,
    directory: &DataDir,
    user: &str,
    password: &ClientSecret,
) -> Result<(), CommandError> {
    if !User::is_valid_name(user) {
        return Err(CommandError::new(
            ErrorCode::Configuration,
            FirstAdministratorError::Name,
        ));
    }
    let password = Secret::new(password.reveal()).resolve();
    let password = password.map_err(|error| CommandError::new(ErrorCode::Configuration, error))?;
    let hash = hermod_api::hash_password(user, &password);
    let hash = hash.map_err(|error| CommandError::new(ErrorCode::Configuration, error))?;
    let (path, key) = (directory.path(), hermod_platform::store_key(config)?);
    let saved = PendingRecovery::new(path, user, hash).save(path, &key);
    saved.map_err(|error| {
        let message = format!("cannot write to `{}`: {error}", path.display());
        CommandError::new(ErrorCode::DirectoryUnusable, message)
    })?;
    output::line(format!(
        "the node is stopped. Start it within 24 hours to give administrator `{user}` this password"
    ));
    Ok(())
}
