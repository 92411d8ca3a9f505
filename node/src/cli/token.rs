//! `hermod token`: API tokens.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use hermod_host::{
    client,
    console::output::{self, cell},
    error::{CommandError, ProcessExit},
};
use hermod_model::resources::{NewToken, TokenView, UnpagedList};
use serde_json::json;

use super::{ClientArgs, RoleArg, login};

const AFTER_HELP: &str = "A token cannot create other tokens, so `create` prompts for your password. The new token is \
 shown only once; the server\n\
 stores only its hash.\n\n\
 Examples:\n  \
 hermod token list\n  \
 hermod token create ci --role editor --expires-in-days 365\n  \
 hermod token create dashboard --scope overview,workflows\n  \
 hermod token create ci --password-file ann.password > ci.token\n  \
 hermod token revoke 3f0c…";

/// List, create and revoke API tokens on a server
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct TokenArgs {
    #[command(flatten)]
    client: ClientArgs,
    #[command(subcommand)]
    action: TokenCommand,
}

#[derive(Subcommand)]
enum TokenCommand {
    /// List your tokens; administrators see all tokens
    List,
    /// Create a token and print it
    Create {
        /// Display name of the token
        #[arg(value_name = "NAME")]
        name: String,
        /// Role of the token
        #[arg(
            long,
            value_name = "ROLE",
            value_enum,
            ignore_case = true,
            default_value = "viewer"
        )]
        role: RoleArg,
        /// Days until the token expires [default: valid until revoked]
        #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u32).range(1..=3650))]
        expires_in_days: Option<u32>,
        /// API areas that the token can access, each named by the path segment after `/api/`
        /// [default: all]
        #[arg(long, value_name = "AREA", value_delimiter = ',')]
        scope: Vec<String>,
        /// Owner of the token [default: the logged-in user]
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
        /// File whose first line is the user's password, `-` for standard input
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
    },
    /// Revoke a token immediately
    Revoke {
        /// Token ID
        #[arg(value_name = "ID")]
        id: String,
    },
}

pub(super) fn run(arguments: &TokenArgs) -> Result<ProcessExit, CommandError> {
    match &arguments.action {
        TokenCommand::List => {
            let response = arguments.client.client()?.get(&["tokens"])?;
            arguments.client.print_as(&response.body, print)?;
        }
        TokenCommand::Create {
            name,
            role,
            expires_in_days,
            scope,
            user,
            password_file,
        } => {
            let server = client::resolve_server(arguments.client.server.as_deref())?;
            let session = login::open_session(&server, user.as_deref(), password_file.as_deref())?;
            let body = NewToken {
                name: name.clone(),
                role: (*role).into(),
                expires_in_days: *expires_in_days,
                scopes: (!scope.is_empty()).then(|| scope.clone()),
            };
            let created = session.run_and_close(|client, _| login::create_token(client, &body))?;
            // This is the only time that the token can be shown.
            let response = json!({"id": created.id, "token": created.token.reveal()});
            arguments.client.print(&response, |_| {
                output::error_line(format!("token {} is shown only once:", created.id));
                output::line(created.token.reveal());
            });
        }
        TokenCommand::Revoke { id } => {
            let client = arguments.client.client()?;
            client.delete(&["tokens", id])?;
            let response = json!({"id": id, "revoked": true});
            arguments.client.print(&response, |_| {
                output::line(format!("revoked token `{id}`"));
            });
        }
    }
    Ok(ProcessExit::Success)
}

fn print(tokens: &UnpagedList<TokenView>) {
    let rows = tokens.data.iter().map(|token| {
        let scopes = match token.scopes.as_slice() {
            [] => "all".to_owned(),
            scopes => scopes.join(","),
        };
        [
            cell(&token.id),
            cell(&token.name),
            cell(&token.user),
            cell(&token.role),
            scopes,
            cell(&token.created_at),
            cell(&token.expires_at),
        ]
    });
    output::table(
        ["ID", "NAME", "USER", "ROLE", "SCOPES", "CREATED", "EXPIRES"],
        rows,
    );
}
