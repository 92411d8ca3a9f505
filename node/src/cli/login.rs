//! `hermod login` and `hermod logout`.

use std::path::{Path, PathBuf};

use clap::Args;
use hermod_api::ErrorCode;
use hermod_host::{
    client::{
        self, ApiClient, ClientSecret, PasswordPrompt, PasswordSession, SavedLogin, ServerAddress,
    },
    config::variable::TOKEN_VARIABLE,
    console::output,
    error::{CommandError, ProcessExit},
};
use hermod_model::resources::{CreatedTokenResponse, NewToken, RoleName};
use serde_json::json;

use super::{ClientArgs, RoleArg};

const AFTER_HELP: &str = "The password is read from the terminal without echo, or from the first line of a file or \
 standard input. It is not\n\
 stored. Instead, an API token is saved in `$XDG_CONFIG_HOME/hermod/client.toml`, readable only \
 by you. HERMOD_SERVER\n\
 and HERMOD_TOKEN take precedence over it.\n\n\
 Examples:\n  \
 hermod login --server https://hermod.example.org\n  \
 hermod login --user ann --password-file ann.password\n  \
 hermod login --role viewer --expires-in-days 7";

const AFTER_LOGOUT_HELP: &str = "Revokes the token on the server, then deletes the file. If the server is unreachable, the file \
 is kept unless you pass\n\
 `--forget`.\n\n\
 Examples:\n  \
 hermod logout\n  \
 hermod logout --forget";

/// Log in to a server and save an API token
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct LoginArgs {
    #[command(flatten)]
    client: ClientArgs,
    /// Username [default: that of the last login, then the operating system user]
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// File whose first line is the password, `-` for standard input
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Role of the token [default: the user's role]
    #[arg(long, value_name = "ROLE", value_enum, ignore_case = true)]
    role: Option<RoleArg>,
    /// Days until the token expires, unless a new login replaces it first
    #[arg(long, value_name = "DAYS", default_value_t = 90, value_parser = clap::value_parser!(u32).range(1..=3650))]
    expires_in_days: u32,
}

/// Revoke and delete the saved token
#[derive(Args)]
#[command(after_help = AFTER_LOGOUT_HELP)]
pub(super) struct LogoutArgs {
    /// Delete the saved token even if it cannot be revoked
    #[arg(long)]
    forget: bool,
}

pub(super) fn run(arguments: &LoginArgs) -> Result<ProcessExit, CommandError> {
    let server = client::resolve_server(arguments.client.server.as_deref())?;
    let previous = SavedLogin::read()?;
    let session = open_session(
        &server,
        arguments.user.as_deref(),
        arguments.password_file.as_deref(),
    )?;
    let (account, role, path) = session.run_and_close(|client, current_user| {
        let role = arguments.role.map_or(current_user.role, RoleName::from);
        let body = NewToken {
            name: token_name(),
            role,
            expires_in_days: Some(arguments.expires_in_days),
            scopes: None,
        };
        let created = create_token(client, &body)?;
        let account = SavedLogin {
            server: server.to_string(),
            user: current_user.username.clone(),
            token_id: created.id,
            token: created.token,
        };
        let written = account.write();
        if written.is_err() {
            // Revoke a token that could not be saved.
            client.delete(&["tokens", &account.token_id])?;
        }
        let path = written?;
        if let Some(previous) = previous.filter(|previous| previous.server == account.server) {
            revoke_previous(client, &previous);
        }
        Ok((account, role, path))
    })?;
    let response = json!({
        "server": account.server, "user": account.user, "role": role,
        "token_id": account.token_id, "file": path,
    });
    arguments.client.print(&response, |_| {
        let (user, role) = (&account.user, output::cell(&role));
        output::line(format!("logged in to {server} as `{user}` ({role})"));
        output::line(format!("token saved in {}", path.display()));
    });
    if client::env_var(TOKEN_VARIABLE).is_some() {
        output::error_line("warning: HERMOD_TOKEN is set and takes precedence over this login");
    }
    Ok(ProcessExit::Success)
}

/// Opens a session with a password from the terminal or a file.
pub(super) fn open_session(
    server: &ServerAddress,
    user: Option<&str>,
    password_file: Option<&Path>,
) -> Result<PasswordSession, CommandError> {
    if !server.is_encrypted() && !server.is_local() {
        output::error_line(format!(
            "warning: the connection to `{server}` is not encrypted; the password and token can be intercepted"
        ));
    }
    let user = match user {
        Some(user) => user.to_owned(),
        None => default_user(server)?,
    };
    let prompt = format!("Password for `{user}` at {server}");
    let password = client::read_password(password_file, PasswordPrompt::Existing(&prompt))?;
    PasswordSession::open(server, &user, &password)
}

fn default_user(server: &ServerAddress) -> Result<String, CommandError> {
    let account = SavedLogin::for_server(server)?.map(|account| account.user);
    let os_user = || client::env_var("USER").or_else(|| client::env_var("LOGNAME"));
    account.or_else(os_user).ok_or_else(|| {
        CommandError::new(ErrorCode::Configuration, "cannot determine the username")
            .with_hint("specify the user with `--user`")
    })
}

/// A newly created token.
pub(super) struct NewLoginToken {
    pub(super) id: String,
    pub(super) token: ClientSecret,
}

/// Creates a token using a session.
pub(super) fn create_token(
    client: &ApiClient,
    body: &NewToken,
) -> Result<NewLoginToken, CommandError> {
    let created: CreatedTokenResponse = client.post_json(&["tokens"], body)?.parse()?;
    Ok(NewLoginToken {
        id: created.id,
        token: ClientSecret::new(created.token),
    })
}

/// Returns a token name that identifies this machine in the token list.
fn token_name() -> String {
    let host = rustix::system::uname();
    let host = host.nodename().to_string_lossy();
    format!("login on {}", output::truncate(&host, 60))
}

/// Revokes the token that the new one replaces.
fn revoke_previous(client: &ApiClient, previous: &SavedLogin) {
    let revoked = client.delete(&["tokens", &previous.token_id]);
    match revoked {
        Ok(_) => {}
        Err(failure) if failure.code == ErrorCode::NoSuchObject => {}
        Err(failure) => output::error_line(format!(
            "warning: cannot revoke the previous login's token: {}",
            failure.message
        )),
    }
}

pub(super) fn logout(arguments: &LogoutArgs) -> Result<ProcessExit, CommandError> {
    let Some(account) = SavedLogin::read()? else {
        output::line("not logged in");
        return Ok(ProcessExit::Success);
    };
    match revoke(&account) {
        Ok(()) => {}
        // The token is already revoked or has expired.
        Err(failure) if matches!(failure.code, ErrorCode::SignIn | ErrorCode::NoSuchObject) => {}
        Err(failure) if arguments.forget => output::error_line(format!(
            "warning: cannot revoke token {}: {}",
            account.token_id, failure.message
        )),
        Err(failure) => return Err(failure),
    }
    SavedLogin::delete()?;
    output::line(format!("logged out of {}", account.server));
    Ok(ProcessExit::Success)
}

fn revoke(account: &SavedLogin) -> Result<(), CommandError> {
    let client = ApiClient::from_account(account)?;
    client.delete(&["tokens", &account.token_id]).map(drop)
}
