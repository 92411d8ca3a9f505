//! Creates, updates and validates workflows on a server.

use clap::Args;
use hermod_api::{ErrorCode, platform::DocumentDiagnostic};
use hermod_host::{
    bundle::{FileFindingSeverity, ParsedDocument, edition},
    client::{ApiClient, RequestBodyOrigin},
    console::output::{self, cell},
    error::{CommandError, ProcessExit},
};
use reqwest::Method;
use serde_json::{Value, json};

use super::{super::document, ClientArgs, WorkflowFileArg};

#[derive(Args)]
pub(super) struct WorkflowCreateArgs {
    #[command(flatten)]
    file: WorkflowFileArg,
    /// Change description for the version history
    #[arg(long, value_name = "TEXT")]
    message: Option<String>,
    /// Start the workflow immediately
    #[arg(long)]
    start: bool,
}

#[derive(Args)]
pub(super) struct WorkflowUpdateArgs {
    #[command(flatten)]
    file: WorkflowFileArg,
    /// Change description for the version history
    #[arg(long, value_name = "TEXT")]
    message: Option<String>,
    /// The `etag` of the version to update [default: the one in the document, then the current one]
    #[arg(long, value_name = "ETAG")]
    if_match: Option<String>,
    /// Also apply the new steps to the messages that are still waiting
    #[arg(long)]
    apply_to_backlog: bool,
}

#[derive(Args)]
#[group(required = true, multiple = false)]
pub(super) struct WorkflowValidateArgs {
    /// ID of a saved workflow
    #[arg(value_name = "ID")]
    id: Option<String>,
    /// File with an unsaved workflow
    #[arg(short, long, value_name = "FILE")]
    file: Option<std::path::PathBuf>,
}

/// Returns the JSON pointer to the workflow, which is either the whole file or part of a bundle.
fn workflow_pointer(document: &ParsedDocument) -> &'static str {
    if document.value.get("workflow").is_some() {
        "/workflow"
    } else {
        ""
    }
}

/// Returns whether a file also defines sources or sinks.
fn has_connections(document: &ParsedDocument) -> bool {
    ["sources", "sinks"].iter().any(|section| {
        let items = document.value.get(section).and_then(Value::as_array);
        items.is_some_and(|items| !items.is_empty())
    })
}

impl WorkflowCreateArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let document = document::read(&self.file.file)?;
        let pointer = workflow_pointer(&document);
        let request = if !pointer.is_empty() && has_connections(&document) {
            if self.message.is_some() {
                let message = "`--message` is not supported when importing a bundle";
                return Err(CommandError::new(ErrorCode::Configuration, message)
                    .with_hint("omit `--message`, or use `hermod apply`, which supports it"));
            }
            client
                .request(Method::POST, &["workflows", "import"])
                .body(&document.value)
                .with_origin(RequestBodyOrigin::at(&document, ""))
        } else {
            let workflow = document::object(&document, pointer)?.clone();
            client
                .request(Method::POST, &["workflows"])
                .query_if("message", self.message.as_deref())
                .body(&Value::Object(workflow))
                .with_origin(RequestBodyOrigin::at(&document, pointer))
        };
        let mut response = request.send()?.body;
        if self.start
            && let Some(id) = response["id"].as_str()
        {
            response = client.post(&["workflows", id, "start"])?.body;
        }
        let start = self.start;
        client_args.print(&response, |created| {
            let suffix = if start {
                " and requested its start"
            } else {
                ""
            };
            output::line(format!(
                "created workflow `{}`{suffix}",
                cell(&created["id"])
            ));
        });
        Ok(())
    }
}

impl WorkflowUpdateArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let document = document::read(&self.file.file)?;
        let pointer = workflow_pointer(&document);
        if !pointer.is_empty() && has_connections(&document) {
            let message =
                "the file is a bundle; use `hermod apply -f` to also save its sources and sinks";
            return Err(document::invalid_at(&document, "", message));
        }
        let (workflow, id) = (
            document::object(&document, pointer)?,
            document::id(&document, pointer)?,
        );
        let etag = base_etag(
            client,
            &["workflows", id],
            self.if_match.as_deref(),
            workflow,
        )?;
        let response = client
            .request(Method::PUT, &["workflows", id])
            .query_if("message", self.message.as_deref())
            .query_if("apply_to_backlog", self.apply_to_backlog.then_some("true"))
            .if_match(etag)
            .body(&Value::Object(workflow.clone()))
            .with_origin(RequestBodyOrigin::at(&document, pointer))
            .send()?;
        client_args.print(&response.body, print_saved);
        Ok(())
    }
}

/// Returns the ETag that a change is based on: the explicit one, else the one in the document, else
/// the current one.
pub(in crate::cli) fn base_etag(
    client: &ApiClient,
    path: &[&str],
    explicit: Option<&str>,
    document: &serde_json::Map<String, Value>,
) -> Result<Option<String>, CommandError> {
    let in_document = document.get("etag").and_then(Value::as_str);
    match explicit.or(in_document) {
        // Shells strip the quotes.
        Some(tag) => Ok(Some(format!("\"{}\"", tag.trim().trim_matches('"')))),
        None => Ok(client.get(path)?.etag),
    }
}

fn print_saved(workflow: &Value) {
    let (id, version) = (cell(&workflow["id"]), cell(&workflow["version"]));
    output::line(format!("saved workflow `{id}` as version {version}"));
    super::preview::print_backlog(&id, &workflow["backlog"]);
}

impl WorkflowValidateArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<ProcessExit, CommandError> {
        let mut edition_changes: Option<Vec<String>> = None;
        let findings = match (&self.id, &self.file) {
            (Some(id), _) => {
                let response = client.get(&["workflows", id, "validate"])?.body;
                edition_changes = serde_json::from_value(response["edition_changes"].clone()).ok();
                saved_findings(&response)
            }
            (None, Some(file)) => {
                let document = document::read(file)?;
                let pointer = workflow_pointer(&document);
                let (body, origin) = match pointer {
                    "" => (
                        json!({"workflow": document.value}),
                        RequestBodyOrigin::at(&document, "").wrapped_in("/workflow"),
                    ),
                    _ => (document.value.clone(), RequestBodyOrigin::at(&document, "")),
                };
                if has_connections(&document) {
                    edition_changes = edition::describe_changes(&body);
                }
                let diagnostics = validate_bundle(client, &body, &origin)?;
                diagnostics
                    .iter()
                    .map(|problem| json!(origin.finding(problem)))
                    .collect()
            }
            (None, None) => Vec::new(),
        };
        let is_error =
            |finding: &&Value| finding["severity"] != json!(FileFindingSeverity::Warning);
        let valid = findings.iter().find(is_error).is_none();
        let report =
            json!({"valid": valid, "problems": findings, "edition_changes": edition_changes});
        client_args.print(&report, |_| {
            for finding in &findings {
                output::line(format_finding(finding));
            }
            if valid {
                output::line("valid");
                for note in edition::notes(edition_changes) {
                    output::error_line(format!("note: {note}"));
                }
            }
        });
        Ok(if valid {
            ProcessExit::Success
        } else {
            ProcessExit::InvalidInput
        })
    }
}

/// Has the server validate a bundle.
pub(in crate::cli) fn validate_bundle(
    client: &ApiClient,
    body: &Value,
    origin: &RequestBodyOrigin<'_>,
) -> Result<Vec<DocumentDiagnostic>, CommandError> {
    let response = client
        .request(Method::POST, &["workflows", "validate"])
        .body(body)
        .with_origin(origin.clone())
        .send()?;
    Ok(problems(&response.body))
}

fn saved_findings(response: &Value) -> Vec<Value> {
    let diagnostics = problems(response).into_iter();
    let finding = |problem: DocumentDiagnostic| {
        let severity = if problem.warning {
            FileFindingSeverity::Warning
        } else {
            FileFindingSeverity::Error
        };
        json!({"pointer": problem.pointer, "message": problem.message, "severity": severity})
    };
    diagnostics.map(finding).collect()
}

fn problems(response: &Value) -> Vec<DocumentDiagnostic> {
    serde_json::from_value(response["problems"].clone()).unwrap_or_default()
}

/// Formats a finding like a compiler message.
fn format_finding(finding: &Value) -> String {
    let mut parts = Vec::new();
    if let Some(file) = finding["file"].as_str() {
        match finding["line"].as_u64() {
            Some(line) => parts.push(format!("{file}:{line}:")),
            None => parts.push(format!("{file}:")),
        }
    }
    if let Some(pointer) = finding["pointer"].as_str().filter(|text| !text.is_empty()) {
        parts.push(format!("{pointer}:"));
    }
    if finding["severity"] == json!(FileFindingSeverity::Warning) {
        parts.push("warning:".to_owned());
    }
    parts.push(finding["message"].as_str().unwrap_or_default().to_owned());
    parts.join(" ")
}
