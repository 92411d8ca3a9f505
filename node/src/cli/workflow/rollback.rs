//! `hermod workflow rollback`: restores a version with its sources, sinks and connections.

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal, Read},
    path::Path,
};

use clap::Args;
use hermod_api::ErrorCode;
use hermod_host::{
    client::{ApiClient, PasswordPrompt, read_password},
    console::output,
    error::CommandError,
};
use hermod_model::resources::{
    NotRestoredReason, RollbackChange, RollbackPreview, RollbackRequest, RolledBackWorkflow,
};
use reqwest::Method;

use super::{
    ClientArgs, WorkflowIdArg, diff,
    edit::{self, SinkOrderArgs},
};

#[derive(Args)]
pub(super) struct WorkflowRollbackArgs {
    #[command(flatten)]
    workflow: WorkflowIdArg,
    /// Version number
    #[arg(value_name = "VERSION")]
    version: u64,
    /// Also restore the sources, sinks and connections that other workflows use
    #[arg(long)]
    shared: bool,
    /// Also apply the new steps to the messages that are still waiting
    #[arg(long)]
    apply_to_backlog: bool,
    #[command(flatten)]
    orders: SinkOrderArgs,
    /// Leave a source, sink or connection as it is, such as `sink/orders`
    #[arg(long, value_name = "NAME")]
    keep: Vec<String>,
    /// Enter a secret again from a file (`-` for standard input), such as
    /// `sink/orders/password=FILE` [default: ask at a terminal]
    #[arg(long, value_name = "NAME=FILE", value_parser = split_pair)]
    secret_file: Vec<(String, String)>,
    /// Enter a secret again from an environment variable
    #[arg(long, value_name = "NAME=VARIABLE", value_parser = split_pair)]
    secret_env: Vec<(String, String)>,
    /// Show what would change in sources, sinks and connections, and which secrets are needed
    #[arg(long)]
    dry_run: bool,
}

fn split_pair(text: &str) -> Result<(String, String), &'static str> {
    let (name, place) = text
        .split_once('=')
        .ok_or("write the secret's name, `=`, and where to read it")?;
    Ok((name.to_owned(), place.to_owned()))
}

impl WorkflowRollbackArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let id = self.workflow.id.as_str();
        let path = ["workflows", id, "rollback", &self.version.to_string()];
        let explained = self
            .orders
            .add_to(client.request(Method::GET, &path))
            .query_if("apply_to_backlog", self.apply_to_backlog.then_some("true"))
            .query("with_refusal", true)
            .send();
        // An earlier release refuses those parameters. A preview without the orders would be untrue.
        let has_orders = self.orders.sinks().next().is_some();
        let response = match explained {
            Err(_) if !has_orders => client.get(&path),
            response => response,
        };
        let preview = response
            .as_ref()
            .ok()
            .and_then(|response| response.parse::<RollbackPreview>().ok());
        if let Some(refusal) = preview
            .as_ref()
            .and_then(|preview| edit::refusal(id, &preview.plan))
        {
            return Err(refusal);
        }
        if self.dry_run {
            return client_args.print_as(&response?.body, |preview| self.print_preview(preview));
        }

        let etag = client.get(&["workflows", id])?.etag;
        let mut secrets = self.given_secrets()?;
        // An earlier release has no preview, and the rollback itself reports any other failure.
        if let Some(preview) = &preview {
            self.ask_for_secrets(preview, &mut secrets)?;
        }

        let options = RollbackRequest {
            shared: self.shared,
            apply_to_backlog: self.apply_to_backlog,
            keep: self.keep.clone(),
            secrets,
        };
        let response = self
            .orders
            .add_to(client.request(Method::POST, &path))
            .if_match(etag)
            .body(&options)
            .send()?;
        client_args.print_as(&response.body, print_report)
    }

    fn given_secrets(&self) -> Result<BTreeMap<String, String>, CommandError> {
        let from_files = self
            .secret_file
            .iter()
            .map(|(name, file)| (name, file, read_secret_file(file)));
        let from_variables = self.secret_env.iter().map(|(name, variable)| {
            let value = std::env::var(variable).map_err(|_| io::Error::other("it is not set"));
            (name, variable, value)
        });

        let mut secrets = BTreeMap::new();
        for (name, place, value) in from_files.chain(from_variables) {
            let invalid = |cause: String| {
                let message = format!("cannot read the secret `{name}` from `{place}`: {cause}");
                CommandError::new(ErrorCode::Configuration, message)
            };
            let value = value.map_err(|error| invalid(error.to_string()))?;
            if value.is_empty() {
                return Err(invalid("it is empty".to_owned()));
            }
            secrets.insert(name.clone(), value);
        }
        Ok(secrets)
    }

    /// Returns why the flags keep a previewed change from being restored, if they do.
    fn obstacle(&self, change: &RollbackChange) -> Option<&'static str> {
        if self.keep.contains(&change.name) {
            Some("kept because of `--keep`")
        } else if change.shared && !self.shared {
            Some("shared, so restored only with `--shared`")
        } else {
            None
        }
    }

    /// Adds the required secrets that were not given, by asking at the terminal.
    fn ask_for_secrets(
        &self,
        preview: &RollbackPreview,
        secrets: &mut BTreeMap<String, String>,
    ) -> Result<(), CommandError> {
        let missing: Vec<(&str, &str)> = preview
            .changes
            .iter()
            .filter(|change| self.obstacle(change).is_none())
            .flat_map(|change| &change.secrets)
            .filter(|secret| secret.required)
            .map(|secret| (secret.name.as_str(), secret.reason.as_str()))
            .filter(|(name, _)| !secrets.contains_key(*name))
            .collect();
        if !missing.is_empty() && !io::stdin().is_terminal() {
            return Err(missing_secrets_error(&missing));
        }

        for (name, reason) in missing {
            output::error_line(format!("enter the secret `{name}` again: {reason}"));
            let secret = read_password(None, PasswordPrompt::Existing(name))?;
            secrets.insert(name.to_owned(), secret.reveal().into());
        }
        Ok(())
    }

    fn print_preview(&self, preview: &RollbackPreview) {
        output::line(format!(
            "workflow `{}`: would be rolled back to version {}",
            self.workflow.id, self.version
        ));

        for change in &preview.changes {
            let effect = self.obstacle(change).unwrap_or(match &change.before {
                None => "would be created again",
                Some(before) if *before == change.after => "differs only in its secrets",
                Some(_) => "would be restored",
            });
            output::line(format!("{}: {effect}", label(&change.name)));
            for line in diff::changed_values(change.before.as_ref(), Some(&change.after)) {
                output::line(format!("  {}", diff::format_change(&line)));
            }
            for secret in &change.secrets {
                let verb = if secret.required {
                    "needs"
                } else {
                    "keeps the current"
                };
                output::line(format!(
                    "  {verb} secret `{}`: {}",
                    secret.name, secret.reason
                ));
            }
        }

        edit::sentences(&preview.plan).for_each(output::line);
        if let Some(backlog) = &preview.backlog {
            output::line(&backlog.message);
        }
        for item in &preview.not_restored {
            output::line(format!("would not be restored: {}", item.message));
        }
    }
}

/// Reads a whole file, because a key or a service account spans several lines.
fn read_secret_file(file: &str) -> io::Result<String> {
    let mut text = String::new();
    if file == "-" {
        io::stdin().read_to_string(&mut text)?;
    } else {
        text = hermod_sdk::read_text(Path::new(file))?;
    }
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}

fn missing_secrets_error(missing: &[(&str, &str)]) -> CommandError {
    let lines: Vec<String> = missing
        .iter()
        .map(|(name, reason)| format!("enter the secret `{name}` again: {reason}"))
        .collect();
    let message = format!("nothing was rolled back; {}", lines.join("; "));

    CommandError::new(ErrorCode::Invalid, message).with_hint(
        "add `--secret-file NAME=FILE` or `--secret-env NAME=VARIABLE`, or leave its source or \
         sink as it is, as in `--keep sink/ID`",
    )
}

fn print_report(RolledBackWorkflow { workflow, rollback }: &RolledBackWorkflow) {
    output::line(format!(
        "saved workflow `{}` as version {}",
        workflow.id, workflow.version
    ));
    let Some(report) = rollback else {
        return output::line(
            "not restored: its sources and sinks, because the server's release is too old",
        );
    };

    edit::print(&report.plan);
    super::preview::print_backlog(&workflow.id, report.backlog.as_ref());
    for name in &report.restored {
        output::line(format!("restored {}", label(name)));
    }
    for item in &report.not_restored {
        let remedy = match item.reason {
            NotRestoredReason::Shared => {
                ". Roll back again with `--shared` to restore it for all".to_owned()
            }
            NotRestoredReason::SecretChanged => {
                format!(". To replace it, add `--secret-file {}=FILE`", item.name)
            }
            _ => String::new(),
        };
        output::line(format!("not restored: {}{remedy}", item.message));
    }
}

/// Turns `sink/orders` into ``sink `orders` ``.
fn label(name: &str) -> String {
    let (kind, id) = name.split_once('/').unwrap_or_default();
    format!("{kind} `{id}`")
}
