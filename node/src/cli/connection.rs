//! `hermod source`, `hermod sink` and `hermod connection`: manage those objects on a server.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use hermod_host::{
    client::{ApiClient, RequestBodyOrigin},
    console::output::{self, cell},
    error::{CommandError, ProcessExit},
};
use hermod_model::{
    document::ConnectorRef,
    operations::extended::ExtendedConnectionTestResult,
    resources::{ConnectionView, NamedConnectionView, UnpagedList},
};
use reqwest::Method;
use serde_json::json;

use super::{ClientArgs, document, workflow};

pub(super) const SOURCE_HELP: &str = "FILE is a document {id, type, config} (*.json, *.yaml, *.yml, `-` for standard input). \
 `hermod connectors TYPE` lists the\n\
 keys of `config`. Secrets are shown as `{\"$secret\": \"set\"}`; sending that placeholder back \
 keeps the stored value.\n\n\
 Examples:\n  \
 hermod source list\n  \
 hermod source create -f hook.yaml\n  \
 hermod source test -f hook.yaml\n  \
 hermod source show hook > hook.json; vi hook.json; hermod source update -f hook.json\n  \
 hermod source delete hook";

pub(super) const SINK_HELP: &str = "FILE is a document {id, type, config} (*.json, *.yaml, *.yml, `-` for standard input). \
 `hermod connectors TYPE` lists the\n\
 keys of `config`. Secrets are shown as `{\"$secret\": \"set\"}`; sending that placeholder back \
 keeps the stored value.\n\n\
 Examples:\n  \
 hermod sink list\n  \
 hermod sink create -f warehouse.yaml\n  \
 hermod sink test warehouse\n  \
 hermod sink show warehouse > sink.json; vi sink.json; hermod sink update -f sink.json\n  \
 hermod sink delete warehouse";

pub(super) const CONNECTION_HELP: &str = "FILE is a document {id, type, config, allow_editors} (*.json, *.yaml, *.yml, `-` for standard input), such as\n  \
 {id: shop, type: postgres, config: {host: db, user: app, password: s3cret, dbname: shop}, allow_editors: true}\n\
 A source or sink uses it with `connection: shop`. Only administrators can change a connection; with `allow_editors`,\n\
 Editors can use it. Updating it restarts the workflows that use it.\n\n\
 Examples:\n  \
 hermod connection create -f shop.yaml\n  \
 hermod connection test shop\n  \
 hermod connection show shop > shop.json; vi shop.json; hermod connection update -f shop.json\n  \
 hermod connection delete shop";

#[derive(Args)]
pub(super) struct ConnectionArgs {
    #[command(flatten)]
    client: ClientArgs,
    #[command(subcommand)]
    action: ConnectionCommand,
}

#[derive(Subcommand)]
enum ConnectionCommand {
    /// List the saved definitions
    List {
        /// Only those whose ID or name contains this text
        #[arg(long, value_name = "TEXT")]
        search: Option<String>,
    },
    /// Show a definition, with secrets redacted
    Show {
        /// ID of the definition
        #[arg(value_name = "ID")]
        id: String,
    },
    /// Create a definition from a file
    Create {
        /// File with the definition
        #[arg(short, long, value_name = "FILE")]
        file: PathBuf,
    },
    /// Update a definition from a file
    Update {
        /// File with the definition
        #[arg(short, long, value_name = "FILE")]
        file: PathBuf,
        /// The `etag` of the version to update [default: the one in the document, then the current
        /// one]
        #[arg(long, value_name = "ETAG")]
        if_match: Option<String>,
    },
    /// Delete a definition that is not in use
    Delete {
        /// ID of the definition
        #[arg(value_name = "ID")]
        id: String,
    },
    /// Test the connection without reading or writing messages
    Test(ConnectionTestArgs),
}

#[derive(Args)]
#[group(required = true, multiple = false)]
struct ConnectionTestArgs {
    /// ID of a saved definition
    #[arg(value_name = "ID")]
    id: Option<String>,
    /// File with an unsaved definition; omitted secrets are taken from the saved one with the same
    /// ID
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
}

/// Runs the subcommand. `kind` is `source`, `sink` or `connection`.
pub(super) fn run(kind: &str, arguments: &ConnectionArgs) -> Result<ProcessExit, CommandError> {
    let (client_args, client) = (&arguments.client, arguments.client.client()?);
    let collection = format!("{kind}s");
    let collection = collection.as_str();
    match &arguments.action {
        ConnectionCommand::List { search } => {
            let definitions = client.list_all(collection, search.as_deref())?;
            let response = json!(UnpagedList { data: definitions });
            match kind {
                "connection" => client_args.print_as(&response, print_connections)?,
                _ => client_args.print_as(&response, print_connectors)?,
            }
        }
        ConnectionCommand::Show { id } => output::json(&client.get(&[collection, id])?.body),
        ConnectionCommand::Create { file } => {
            let document = document::read(file)?;
            let response = client
                .request(Method::POST, &[collection])
                .body(&document.value)
                .with_origin(RequestBodyOrigin::at(&document, ""))
                .send()?;
            client_args.print(&response.body, |created| {
                output::line(format!(
                    "created {kind} `{}`",
                    cell(&ConnectorRef::from(created).id())
                ));
            });
        }
        ConnectionCommand::Update { file, if_match } => {
            let document = document::read(file)?;
            let (members, id) = (
                document::object(&document, "")?,
                document::id(&document, "")?,
            );
            let etag =
                workflow::base_etag(&client, &[collection, id], if_match.as_deref(), members)?;
            let response = client
                .request(Method::PUT, &[collection, id])
                .if_match(etag)
                .body(&document.value)
                .with_origin(RequestBodyOrigin::at(&document, ""))
                .send()?;
            client_args.print(&response.body, |_| {
                output::line(format!("updated {kind} `{id}`"));
            });
        }
        ConnectionCommand::Delete { id } => {
            client.remove(&[collection, id], false)?;
            let response = json!({"id": id, "deleted": true});
            client_args.print(&response, |_| {
                output::line(format!("deleted {kind} `{id}`"));
            });
        }
        ConnectionCommand::Test(target) => {
            return test(client_args, &client, kind, collection, target);
        }
    }
    Ok(ProcessExit::Success)
}

fn test(
    client_args: &ClientArgs,
    client: &ApiClient,
    kind: &str,
    collection: &str,
    target: &ConnectionTestArgs,
) -> Result<ProcessExit, CommandError> {
    let response = match (&target.id, &target.file) {
        (Some(id), _) => client.post(&[collection, id, "test"])?,
        (None, _) if kind == "connection" => {
            return Err(CommandError::new(
                hermod_api::ErrorCode::Configuration,
                "only a saved connection can be tested",
            )
            .with_hint("save it with `hermod connection create`, then test it by its ID"));
        }
        (None, file) => {
            let document = document::read(file.as_deref().unwrap_or("-".as_ref()))?;
            client
                .request(Method::POST, &[collection, "test"])
                .body(&document.value)
                .with_origin(RequestBodyOrigin::at(&document, ""))
                .send()?
        }
    };
    let probe: ExtendedConnectionTestResult = response.parse()?;
    client_args.print(&response.body, |_| print_test(kind, &probe));
    Ok(ProcessExit::success_if(probe.ok))
}

/// Prints the result of a connection test, and each of its findings with the fix.
fn print_test(kind: &str, probe: &ExtendedConnectionTestResult) {
    let step = cell(&probe.step);
    let findings = &probe.more.findings;
    // If there are findings, the message only repeats them.
    let message = probe.message.as_ref().filter(|_| findings.is_empty());
    if probe.ok {
        let took_ms = probe.took_ms;
        output::line(format!("{kind} test passed: {step} ({took_ms} ms)"));
        if let Some(message) = message {
            output::line(format!("warning: {message}"));
        }
    } else {
        let reason = message.map_or_default(|text| format!(": {text}"));
        let is_unmet = step == "prerequisites" && message.is_none();
        let summary = if is_unmet {
            "prerequisites are not met"
        } else {
            step.as_str()
        };
        output::line(format!("{kind} test failed: {summary}{reason}"));
    }
    for finding in findings {
        let level = match finding.weight.as_str() {
            "fault" => "error",
            other => other,
        };
        output::line(format!("{level}: {}", sanitize(&finding.text)));
        if let Some(fix) = &finding.mend {
            output::line(format!("  fix: {}", sanitize(fix)));
        }
    }
}

/// Returns text without the control characters that a table's name could smuggle into a terminal.
fn sanitize(text: &str) -> String {
    text.replace(char::is_control, " ")
}

fn print_connectors(connectors: &UnpagedList<ConnectionView>) {
    let rows = connectors.data.iter().map(|connector| {
        [
            cell(&connector.id),
            cell(&connector.kind),
            cell(&connector.name),
            cell(&connector.worker_id),
            cell(&connector.metadata.changed_at),
        ]
    });
    output::table(["ID", "TYPE", "NAME", "WORKER", "CHANGED"], rows);
}

fn print_connections(connections: &UnpagedList<NamedConnectionView>) {
    let rows = connections.data.iter().map(
        |NamedConnectionView {
             definition,
             metadata,
         }| {
            [
                cell(&definition.id),
                cell(&definition.kind),
                cell(&definition.name),
                cell(&definition.allow_editors),
                cell(&metadata.changed_at),
            ]
        },
    );
    output::table(["ID", "TYPE", "NAME", "EDITORS", "CHANGED"], rows);
}
