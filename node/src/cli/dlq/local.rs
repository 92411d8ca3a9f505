//! Dead letters in a local data directory, accessed through its running node or directly in its
//! write-ahead log.

use std::path::PathBuf;

use hermod_api::{
    ErrorCode,
    platform::{
        DeadLetterQuery, DeadLetterSelection,
        extended::{ExtendedDeadLetter, ExtendedDeadLetterGroups},
    },
};
use hermod_host::{
    admin::{
        audit_log::LocalAuditLog,
        control,
        dead_letters::{
            self, LocalDeadLetterRequest, LocalDeadLetters, NodeCauseGroups, NodeDeadLetterPage,
        },
    },
    config::NodeConfig,
    data_dir::{DataDir, DataDirError, log_dir},
    data_log,
    error::CommandError,
};
use hermod_model::{operations::UnreplicatedData, resources::WithDocument};
use hermod_platform::buffer_records::name_workflows;
use hermod_wal::Log;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{
    operation::{DlqOperation, DlqPageRequest, DlqSelection, expand_ranges},
    view::{DlqListEntry, DlqListPage, DlqWorkflowCount, decode},
};
use crate::cli::{
    cluster_buffer::{ReportedGroups, replica_directories, warn},
    unreplicated,
};

/// Maximum number of sequence numbers per command.
const SEQS_MAX: usize = 1_000_000;

/// The backend that serves local requests.
enum LocalDlq {
    /// The node running on this directory.
    Node(PathBuf),
    /// The log of a directory that is not in use.
    Log {
        log: Log,
        data_dir: DataDir,
        runtime: Runtime,
    },
}

/// Executes the operation and returns its result.
pub(super) fn run(
    config: &NodeConfig,
    workflow: Option<&str>,
    operation: &DlqOperation,
) -> Result<Value, CommandError> {
    let target = LocalDlq::open(config)?;
    target.warn_of_other_disks(workflow);
    let response = target
        .check_cluster_buffer(workflow)
        .and_then(|()| target.execute(workflow, operation));
    target.close();
    response
}

impl LocalDlq {
    fn open(config: &NodeConfig) -> Result<Self, CommandError> {
        let directory = &config.data_dir;
        let data_dir = match DataDir::open(directory) {
            Ok(data_dir) => data_dir,
            Err(DataDirError::Locked { .. }) => return Ok(Self::Node(directory.to_owned())),
            Err(error @ DataDirError::Missing { .. }) => {
                return Err(CommandError::from(error).with_hint(
                    "pass the node's data directory with `--data-dir`, or its URL with `--server`",
                ));
            }
            Err(error) => return Err(error.into()),
        };
        if !log_dir(data_dir.path()).is_dir() {
            let message = format!(
                "`{}` contains no write-ahead log",
                data_dir.path().display()
            );
            return Err(CommandError::new(ErrorCode::NoSuchWorkflow, message));
        }
        Ok(Self::Log {
            runtime: control::runtime()?,
            log: data_log::open(data_log::options(config, &data_dir))?,
            data_dir,
        })
    }

    /// Dead letters in the cluster buffer are available only on the running leader of their group.
    /// Fails if the requested workflow's are out of reach, and warns if others are.
    fn check_cluster_buffer(&self, workflow: Option<&str>) -> Result<(), CommandError> {
        let problem = match self {
            Self::Node(directory) => {
                let mut elsewhere = ReportedGroups::request(directory).workflows_led_elsewhere();
                elsewhere.retain(|id| workflow.is_none_or(|workflow| workflow == id));
                if elsewhere.is_empty() {
                    return Ok(());
                }
                format!(
                    "this node does not lead the buffer group that holds the dead letters of {}",
                    name_workflows(&elsewhere)
                )
            }
            Self::Log { data_dir, .. } if replica_directories(data_dir.path()).is_empty() => {
                return Ok(());
            }
            Self::Log { .. } => {
                "dead letters in the cluster buffer are not available on a stopped node".to_owned()
            }
        };
        let hint = "use `--server URL` with any running node to reach them";
        if let Some(workflow) = workflow {
            let local: Vec<String> = self.request(LocalDeadLetterRequest::Workflows)?;
            if !local.iter().any(|id| id == workflow) {
                return Err(CommandError::new(ErrorCode::NoSuchWorkflow, problem).with_hint(hint));
            }
        }
        warn(&format!("{problem}. To fix it: {hint}"));
        Ok(())
    }

    /// Warns if other nodes have dead letters in their file buffers.
    fn warn_of_other_disks(&self, workflow: Option<&str>) {
        let Self::Node(directory) = self else {
            return;
        };

        let mut missed = unreplicated::elsewhere(directory);
        missed.retain(|data| {
            data.dead_letters > 0 && workflow.is_none_or(|workflow| workflow == data.workflow)
        });
        if !missed.is_empty() {
            warn(&format!(
                "this does not include {}. Use `--server URL` to reach all nodes; {}",
                UnreplicatedData::describe(&missed),
                UnreplicatedData::REMEDY
            ));
        }
    }

    fn close(self) {
        if let Self::Log { log, runtime, .. } = self {
            runtime.block_on(data_log::close(log));
        }
    }

    fn request<T: DeserializeOwned>(
        &self,
        request: LocalDeadLetterRequest,
    ) -> Result<T, CommandError> {
        let response = match self {
            Self::Node(directory) => {
                control::request_node(directory, &control::ControlRequest::DeadLetters(request))?
            }
            Self::Log {
                log,
                data_dir,
                runtime,
            } => {
                let store = LocalDeadLetters::new(log.clone(), None, "");
                let audit_log = LocalAuditLog::for_directory(data_dir.path());
                runtime.block_on(dead_letters::handle_request(
                    &store, false, &audit_log, request,
                ))?
            }
        };
        decode(response)
    }

    fn execute(
        &self,
        workflow: Option<&str>,
        operation: &DlqOperation,
    ) -> Result<Value, CommandError> {
        let workflows: Vec<String> = self.request(LocalDeadLetterRequest::Workflows)?;
        let workflow = match (workflow, workflows.as_slice(), operation) {
            (Some(id), ..) if workflows.iter().any(|workflows| workflows == id) => id.to_owned(),
            (Some(id), ..) => return Err(unknown_workflow(id, &workflows)),
            (None, [only], _) => only.clone(),
            // An empty list is a valid result; scripts and new users query before the first dead
            // letter exists.
            (None, [], DlqOperation::List(_)) => return Ok(json!(DlqListPage::default())),
            (None, [], DlqOperation::Groups) => {
                return Ok(json!(ExtendedDeadLetterGroups {
                    complete: true,
                    ..ExtendedDeadLetterGroups::default()
                }));
            }
            (None, [], _) => {
                let message = "no workflow in this data directory has dead letters";
                return Err(CommandError::new(ErrorCode::NoSuchWorkflow, message));
            }
            (None, _, DlqOperation::List(page)) => {
                return Ok(json!(self.list_all(workflows, *page)?));
            }
            (None, _, DlqOperation::Groups) => return self.groups(None),
            (None, candidates, _) => return Err(ambiguous_workflow(candidates, operation)),
        };
        match operation {
            DlqOperation::List(page) => Ok(json!(self.list(&workflow, *page)?)),
            DlqOperation::Groups => self.groups(Some(workflow)),
            DlqOperation::Show { seq } => self.show(&workflow, *seq),
            DlqOperation::Replay {
                selection,
                overwrite,
            } => self.request(LocalDeadLetterRequest::Replay {
                workflow,
                selection: to_api_selection(selection)?,
                overwrite: *overwrite,
            }),
            DlqOperation::Discard {
                selection: selected,
            } => {
                let selected = to_api_selection(selected)?;
                self.request(LocalDeadLetterRequest::Discard {
                    workflow,
                    selection: selected,
                })
            }
        }
    }

    fn groups(&self, workflow: Option<String>) -> Result<Value, CommandError> {
        let causes: NodeCauseGroups = self.request(LocalDeadLetterRequest::Groups { workflow })?;
        Ok(json!(ExtendedDeadLetterGroups {
            groups: causes.groups,
            total: causes.total,
            nodes: Vec::new(),
            complete: causes.complete,
        }))
    }

    fn list(&self, workflow: &str, request: DlqPageRequest) -> Result<DlqListPage, CommandError> {
        let limit = usize::try_from(request.limit).unwrap_or(usize::MAX);
        let query = DeadLetterQuery {
            node: None,
            sink: None,
            kind: None,
            message: None,
            origin: None,
            reason: None,
            closed: request.closed,
            from: request.from,
            // Fetch one extra to find where the next page starts.
            limit: limit.saturating_add(1),
        };
        let workflow = workflow.to_owned();
        let page: NodeDeadLetterPage = self.request(LocalDeadLetterRequest::DeadLetters {
            contains: None,
            workflow: workflow.clone(),
            query,
        })?;
        Ok(DlqListPage {
            workflow: Some(workflow),
            open: page.open,
            dead_letters: page
                .data
                .iter()
                .take(limit)
                .map(DlqListEntry::from)
                .collect(),
            next: page.data.get(limit).map(|dead_letter| dead_letter.seq),
            damaged: page.damaged,
            workflows: Vec::new(),
        })
    }

    /// Lists the dead letters of each workflow in turn, up to a total limit. Counts always cover
    /// the whole workflow.
    fn list_all(
        &self,
        workflows: Vec<String>,
        request: DlqPageRequest,
    ) -> Result<DlqListPage, CommandError> {
        let mut merged = DlqListPage::default();
        for workflow in workflows {
            let limit = request.limit - merged.dead_letters.len() as u64;
            let mut page = self.list(&workflow, DlqPageRequest { limit, ..request })?;
            for dead_letter in &mut page.dead_letters {
                dead_letter.workflow = Some(workflow.clone());
            }
            let damaged = page.damaged.into_iter();
            merged
                .damaged
                .extend(damaged.map(|damage| format!("workflow `{workflow}`, {damage}")));
            merged.dead_letters.append(&mut page.dead_letters);
            merged.open += page.open;
            merged.workflows.push(DlqWorkflowCount {
                workflow,
                open: page.open,
                next: page.next,
            });
        }
        Ok(merged)
    }

    fn show(&self, workflow: &str, seq: u64) -> Result<Value, CommandError> {
        let dead_letter: ExtendedDeadLetter = self.request(LocalDeadLetterRequest::DeadLetter {
            workflow: workflow.to_owned(),
            seq,
        })?;
        let entry = json!(DlqListEntry::from(&dead_letter));
        Ok(json!(WithDocument::new(
            entry,
            json!({"workflow": workflow, "message": dead_letter.message})
        )))
    }
}

fn to_api_selection(selected: &DlqSelection) -> Result<DeadLetterSelection, CommandError> {
    Ok(match selected {
        DlqSelection::AllOpen => DeadLetterSelection {
            all: true,
            ..DeadLetterSelection::default()
        },
        DlqSelection::Ranges(ranges) => DeadLetterSelection {
            seqs: Some(expand_ranges(ranges, SEQS_MAX)?),
            ..DeadLetterSelection::default()
        },
    })
}

fn unknown_workflow(id: &str, workflows: &[String]) -> CommandError {
    let workflows = if workflows.is_empty() {
        "none".to_owned()
    } else {
        format!("`{}`", workflows.join("`, `"))
    };
    let message = format!(
        "workflow `{id}` has no dead letters in this data directory; workflows with dead letters: {workflows}"
    );
    CommandError::new(ErrorCode::NoSuchWorkflow, message)
}

fn ambiguous_workflow(candidates: &[String], operation: &DlqOperation) -> CommandError {
    let (ids, command) = (candidates.join("`, `"), operation.command());
    let first = candidates.first().map_or("ID", String::as_str);
    let message = format!(
        "multiple workflows have dead letters: `{ids}`. Specify one, for example `{command} --workflow {first}`"
    );
    CommandError::new(ErrorCode::NoSuchWorkflow, message)
}
