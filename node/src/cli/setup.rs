//! `hermod setup`: creates the first administrator without a browser, or restores an administrator's access.

use std::path::PathBuf;

use clap::Args;
use hermod_api::{Code, FirstError};
use hermod_sdk::Secret;
use hermod_storage::registry::User;

use crate::{
    client::{self, Hidden, Prompt},
    config::Config,
    control::{self, PendingRecovery, Request},
    data_dir::{DataDir, DataDirError},
    failure::{Exit, Failure},
    journal, output, platform,
};

/// Name of the first administrator unless `--user` gives another.
const DEFAULT_USER: &str = "admin";

const AFTER_HELP: &str = "\
The password is typed at the terminal and not shown, or is the first line of a file or of standard input.

On a platform that is already set up, `--user NAME` resets that administrator's password, removes their second factor and
revokes their sessions, or creates the administrator if the name is unused. A stopped node does so at its next start.

Examples:
  hermod setup                                     the user `admin`, on the node that runs on this data directory
  hermod setup --user ops --password-file FILE --data-dir /var/lib/hermod
  hermod setup --user admin                        reset a forgotten password
  hermod setup --renew                             print a new setup link";

/// Create the first administrator, or reset an administrator's password
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct Arguments {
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

pub(super) fn run(config: &Config, arguments: &Arguments) -> Result<Exit, Failure> {
    if arguments.renew {
        let answer = control::ask_node(&config.data_dir, &Request::RenewSetup)?;
        let token = answer["token"].as_str().unwrap_or_default();
        output::line(format!("open /setup#{token} on the node within an hour"));
        return Ok(Exit::Done);
    }
    let user = arguments.user.as_deref().unwrap_or(DEFAULT_USER);
    let prompt = format!("New password of the administrator `{user}`");
    let password = client::password(arguments.password_file.as_deref(), Prompt::New(&prompt))?;
    let recover = arguments.user.is_some();
    if recover && let Some(directory) = stopped_node(config)? {
        recover_at_next_start(config, &directory, user, &password)?;
        return Ok(Exit::Done);
    }
    let request = Request::SetUp {
        user: user.to_owned(),
        password: password.reveal().to_owned(),
        recover,
    };
    let answer = control::ask_node(&config.data_dir, &request)?;
    output::line(if answer["reset"] == true {
        format!(
            "reset the password of administrator `{user}`, removed their second factor and revoked their sessions"
        )
    } else {
        format!("administrator `{user}` is made")
    });
    Ok(Exit::Done)
}

/// Locks the data directory if it belongs to a metadata store and no node runs on it.
fn stopped_node(config: &Config) -> Result<Option<DataDir>, Failure> {
    if !config.data_dir.join(journal::STORE).exists() {
        return Ok(None);
    }
    match DataDir::open(&config.data_dir) {
        Ok(directory) => Ok(Some(directory)),
        Err(DataDirError::Locked { .. }) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn recover_at_next_start(
    config: &Config,
    directory: &DataDir,
    user: &str,
    password: &Hidden,
) -> Result<(), Failure> {
    if !User::is_valid_name(user) {
        return Err(Failure::new(Code::Configuration, FirstError::Name));
    }
    let password = Secret::new(password.reveal()).resolve();
    let password = password.map_err(|error| Failure::new(Code::Configuration, error))?;
    let hash = hermod_api::hash_password(user, &password);
    let hash = hash.map_err(|error| Failure::new(Code::Configuration, error))?;
    let (path, key) = (directory.path(), platform::store_key(config)?);
    let saved = PendingRecovery::new(path, user, hash).save(path, &key);
    saved.map_err(|error| {
        let message = format!("cannot write to `{}`: {error}", path.display());
        Failure::new(Code::DirectoryUnusable, message)
    })?;
    output::line(format!(
        "the node is stopped; start it within 24 hours to give administrator `{user}` this password"
    ));
    Ok(())
}
