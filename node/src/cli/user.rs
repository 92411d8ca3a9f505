//! `hermod user`: manages users on a server.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use hermod_host::{
    client::{self, PasswordPrompt},
    console::output::{self, cell},
    error::{CommandError, ProcessExit},
};
use hermod_model::resources::{
    CurrentUserView, NewUser, PasswordChange, PasswordReset, UnpagedList, UserView,
};
use reqwest::Method;
use serde_json::json;

use super::{ClientArgs, RoleArg};

const AFTER_HELP: &str = "Passwords are read from the terminal without echo, or from the first line of a file or \
 standard input.\n\n\
 Examples:\n  \
 hermod user list\n  \
 hermod user create ann --role editor --full-name 'Ann Smith'\n  \
 hermod user password                      change your own password\n  \
 hermod user password ann --password-file new.password\n  \
 hermod user delete ann";

/// List, create and delete users on a server, and set passwords
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct UserArgs {
    #[command(flatten)]
    client: ClientArgs,
    #[command(subcommand)]
    action: UserCommand,
}

#[derive(Subcommand)]
enum UserCommand {
    /// List users
    List {
        /// Only users whose name contains this text
        #[arg(long, value_name = "TEXT")]
        search: Option<String>,
    },
    /// Create a user
    Create {
        /// Username: lowercase letters, digits, `.`, `_`, `-`, `@`
        #[arg(value_name = "NAME")]
        name: String,
        /// Role of the user
        #[arg(
            long,
            value_name = "ROLE",
            value_enum,
            ignore_case = true,
            default_value = "viewer"
        )]
        role: RoleArg,
        /// Display name
        #[arg(
            long,
            value_name = "TEXT",
            default_value = "",
            hide_default_value = true
        )]
        full_name: String,
        /// Email address
        #[arg(
            long,
            value_name = "ADDRESS",
            default_value = "",
            hide_default_value = true
        )]
        email: String,
        /// File whose first line is the user's password, `-` for standard input
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
    },
    /// Delete a user along with their sessions and tokens
    Delete {
        /// Username
        #[arg(value_name = "NAME")]
        name: String,
    },
    /// Set a user's password and end their sessions
    Password {
        /// Username [default: your own]
        #[arg(value_name = "NAME")]
        name: Option<String>,
        /// File whose first line is the new password, `-` for standard input
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
        /// File whose first line is your current password
        #[arg(long, value_name = "FILE", conflicts_with = "name")]
        current_password_file: Option<PathBuf>,
    },
}

pub(super) fn run(arguments: &UserArgs) -> Result<ProcessExit, CommandError> {
    match &arguments.action {
        UserCommand::List { search } => {
            let users = arguments
                .client
                .client()?
                .list_all("users", search.as_deref())?;
            arguments
                .client
                .print_as(&json!(UnpagedList { data: users }), print)?;
        }
        UserCommand::Create {
            name,
            role,
            full_name,
            email,
            password_file,
        } => {
            let client = arguments.client.client()?;
            let prompt = format!("Password for `{name}`");
            let password =
                client::read_password(password_file.as_deref(), PasswordPrompt::New(&prompt))?;
            let body = NewUser {
                username: name.clone(),
                password: password.reveal().to_owned(),
                role: (*role).into(),
                full_name: full_name.clone(),
                email: email.clone(),
            };
            let response = client.post_json(&["users"], &body)?;
            arguments.client.print(&response.body, |_| {
                output::line(format!("created user `{name}` ({})", cell(&body.role)));
            });
        }
        UserCommand::Delete { name } => {
            arguments.client.client()?.remove(&["users", name], false)?;
            print_outcome(arguments, name, "removed");
        }
        UserCommand::Password {
            name: Some(name),
            password_file,
            ..
        } => {
            let client = arguments.client.client()?;
            let prompt = format!("New password for `{name}`");
            let password =
                client::read_password(password_file.as_deref(), PasswordPrompt::New(&prompt))?;
            client
                .request(Method::PUT, &["users", name, "password"])
                .body(&PasswordReset {
                    new: password.reveal().to_owned(),
                })
                .send()?;
            print_outcome(arguments, name, "given a new password");
        }
        UserCommand::Password {
            name: None,
            password_file,
            current_password_file,
        } => change_own_password(
            arguments,
            current_password_file.as_deref(),
            password_file.as_deref(),
        )?,
    }
    Ok(ProcessExit::Success)
}

/// Changes the password of the current user, which requires the current password.
fn change_own_password(
    arguments: &UserArgs,
    current_password_file: Option<&Path>,
    password_file: Option<&Path>,
) -> Result<(), CommandError> {
    let server = client::resolve_server(arguments.client.server.as_deref())?;
    let client = arguments.client.client()?;
    let me: CurrentUserView = client.get(&["me"])?.parse()?;
    let name = me.username.as_str();
    let current = format!("Current password for `{name}`");
    let current = client::read_password(current_password_file, PasswordPrompt::Existing(&current))?;
    let new = format!("New password for `{name}`");
    let new = client::read_password(password_file, PasswordPrompt::New(&new))?;
    let session = client::PasswordSession::open(&server, name, &current)?;
    let body = PasswordChange {
        current: current.reveal().to_owned(),
        new: new.reveal().to_owned(),
    };
    session.run_and_close(|client, _| {
        let request = client.request(Method::PUT, &["me", "password"]);
        request.body(&body).send().map(drop)
    })?;
    print_outcome(arguments, name, "given a new password");
    Ok(())
}

fn print_outcome(arguments: &UserArgs, name: &str, outcome: &str) {
    let response = json!({"username": name, "done": outcome});
    arguments.client.print(&response, |_| {
        output::line(format!("user `{name}` was {outcome}"));
    });
}

fn print(users: &UnpagedList<UserView>) {
    let rows = users.data.iter().map(|user| {
        [
            cell(&user.username),
            cell(&user.role),
            cell(&user.disabled),
            cell(&user.full_name),
            cell(&user.email),
            cell(&user.changed_at),
        ]
    });
    output::table(
        ["NAME", "ROLE", "DISABLED", "FULL NAME", "EMAIL", "CHANGED"],
        rows,
    );
}
