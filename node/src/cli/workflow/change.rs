//! Creates, updates and validates workflows on a server.

use clap::Args;
use hermod_api::{ErrorCode, platform::DocumentDiagnostic};
use hermod_host::{
    bundle::{FileFinding, FileFindingSeverity, ParsedDocument, edition},
    client::{ApiClient, RequestBodyOrigin},
    console::output::{self, cell},
    error::{CommandError, ProcessExit},
};
use hermod_model::{
    document::{BundleRef, WorkflowRef},
    resources::{ValidationResponse, WorkflowView},
};
use reqwest::Method;
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    super::document,
    ClientArgs, WorkflowFileArg,
    edit::{self, SinkOrderArgs},
};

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
    #[command(flatten)]
    orders: SinkOrderArgs,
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
    if BundleRef::from(&document.value)
        .workflow_section()
        .is_some()
    {
        "/workflow"
    } else {
        ""
    }
}

/// Returns whether a file also defines sources or sinks.
fn has_connections(document: &ParsedDocument) -> bool {
    let bundle = BundleRef::from(&document.value);
    bundle.sources().chain(bundle.sinks()).next().is_some()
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
            && let Some(id) = WorkflowRef::from(&response).id()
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
                cell(&WorkflowRef::from(created).id())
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
                "the file is a bundle. Use `hermod apply -f` to also save its sources and sinks";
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
        let response = self
            .orders
            .add_to(client.request(Method::PUT, &["workflows", id]))
            .query_if("message", self.message.as_deref())
            .query_if("apply_to_backlog", self.apply_to_backlog.then_some("true"))
            .if_match(etag)
            .body(&Value::Object(workflow.clone()))
            .with_origin(RequestBodyOrigin::at(&document, pointer))
            .send()?;
        client_args.print_as(&response.body, print_saved)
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
    let in_document = WorkflowRef::from(document).etag();
    match explicit.or(in_document) {
        // Shells strip the quotes.
        Some(tag) => Ok(Some(format!("\"{}\"", tag.trim().trim_matches('"')))),
        None => Ok(client.get(path)?.etag),
    }
}

fn print_saved(workflow: &WorkflowView<Value>) {
    let id = cell(&workflow.id);
    output::line(format!(
        "saved workflow `{id}` as version {}",
        workflow.version
    ));
    workflow.plan.iter().for_each(edit::print);
    super::preview::print_backlog(&id, workflow.backlog.as_ref());
}

impl WorkflowValidateArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<ProcessExit, CommandError> {
        let mut edition_changes: Option<Vec<String>> = None;
        let findings: Vec<WorkflowFinding> = match (&self.id, &self.file) {
            (Some(id), _) => {
                let response: ValidationResponse =
                    client.get(&["workflows", id, "validate"])?.parse()?;
                edition_changes = response.edition_changes;
                response
                    .problems
                    .into_iter()
                    .map(WorkflowFinding::saved)
                    .collect()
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
                    .map(|problem| WorkflowFinding::InFile(origin.finding(problem)))
                    .collect()
            }
            (None, None) => Vec::new(),
        };
        let valid = findings.iter().all(WorkflowFinding::is_warning);
        let report =
            json!({"valid": valid, "problems": findings, "edition_changes": edition_changes});
        client_args.print(&report, |_| {
            for finding in &findings {
                output::line(finding.describe());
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
    Ok(response.parse::<ValidationResponse>()?.problems)
}

/// An error or warning about a workflow.
#[derive(Serialize)]
#[serde(untagged)]
enum WorkflowFinding {
    InFile(FileFinding),
    Saved {
        pointer: String,
        message: String,
        severity: FileFindingSeverity,
    },
}

impl WorkflowFinding {
    fn saved(problem: DocumentDiagnostic) -> Self {
        let severity = FileFindingSeverity::new(problem.warning);
        Self::Saved {
            pointer: problem.pointer,
            message: problem.message,
            severity,
        }
    }

    fn is_warning(&self) -> bool {
        let (Self::InFile(FileFinding { severity, .. }) | Self::Saved { severity, .. }) = self;
        *severity == FileFindingSeverity::Warning
    }

    /// Formats the finding like a compiler message.
    fn describe(&self) -> String {
        let label = if self.is_warning() { "warning: " } else { "" };
        match self {
            Self::InFile(finding) => finding.to_string(),
            Self::Saved {
                pointer, message, ..
            } if pointer.is_empty() => format!("{label}{message}"),
            Self::Saved {
                pointer, message, ..
            } => format!("{pointer}: {label}{message}"),
        }
    }
}
