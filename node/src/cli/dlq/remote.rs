//! Dead letters on all nodes of a server.

use std::collections::BTreeSet;

use hermod_api::{
    ErrorCode,
    platform::{
        DeadLetterActionResult, DeadLetterSelection, JobAction, NodeResponseStatus,
        extended::{ExtendedDeadLetter, ExtendedDeadLetterGroups, ExtendedDeadLetterPage},
    },
};
use hermod_host::{
    client::{ApiClient, parse},
    console::output::{self, CliOutputFormat, truncate},
    error::CommandError,
};
use hermod_model::{
    operations::{DeadLetterJobOptions, DeadLetterJobRequest, DeadLetterPage, UnreplicatedData},
    resources::{WithDocument, WorkflowView},
};
use reqwest::Method;
use serde_json::{Value, json};

use super::{
    DlqFilterArgs, DlqJobArgs, job,
    operation::{DlqOperation, DlqPageRequest, DlqSelection, expand_ranges},
    print,
    replay_outcome::{self, ReplayWatch},
};

/// Maximum number of dead letters that the API lists per node and request.
pub(super) const LIMIT_MAX: u64 = 1000;

/// Maximum number of sequence numbers that the API accepts per request.
const SEQS_MAX: usize = 10_000;

/// The client and options of a remote operation.
pub(super) struct RemoteDlq<'a> {
    pub(super) client: &'a ApiClient,
    pub(super) workflow: Option<&'a str>,
    pub(super) node: Option<&'a str>,
    pub(super) filter: &'a DlqFilterArgs,
    pub(super) job_options: &'a DlqJobArgs,
}

/// Executes the operation.
pub(super) fn run(
    context: &RemoteDlq<'_>,
    operation: &DlqOperation,
    format: CliOutputFormat,
) -> Result<(), CommandError> {
    let workflows = context.workflows()?;
    let workflow = match (operation, workflows.as_slice()) {
        (_, [only]) => only.clone(),
        (DlqOperation::List(page), [_, _, ..]) => {
            return context.list_all(&workflows, *page, format);
        }
        (DlqOperation::Groups, [_, _, ..]) => {
            return print_groups(context, &["dead-letters", "groups"], format);
        }
        (_, result) => return Err(ambiguous_workflow(result)),
    };
    match operation {
        DlqOperation::List(page) => {
            let response = context.list(&workflow, page.from, page.limit, page.closed)?;
            match format {
                CliOutputFormat::Json => output::json(&response),
                CliOutputFormat::Table => print_list(&workflow, page.limit, &parse(&response)?),
            }
        }
        DlqOperation::Groups => {
            let path = ["workflows", &workflow, "dead-letters", "groups"];
            print_groups(context, &path, format)?;
        }
        DlqOperation::Show { seq } => {
            let node = context.node_of(&workflow, *seq)?;
            let path = [
                "workflows",
                &workflow,
                "dead-letters",
                &node,
                &seq.to_string(),
            ];
            output::json(&context.client.get(&path)?.body);
        }
        DlqOperation::Replay {
            selection: selected,
            overwrite,
        } => {
            context.replay_or_discard(
                &workflow,
                JobAction::Replay,
                selected,
                *overwrite,
                format,
            )?;
        }
        DlqOperation::Discard {
            selection: selected,
        } => context.replay_or_discard(&workflow, JobAction::Discard, selected, false, format)?,
    }
    Ok(())
}

fn print_groups(
    context: &RemoteDlq<'_>,
    path: &[&str],
    format: CliOutputFormat,
) -> Result<(), CommandError> {
    let response = context.client.get(path)?.body;
    match format {
        CliOutputFormat::Json => output::json(&response),
        CliOutputFormat::Table => {
            let result: ExtendedDeadLetterGroups = parse(&response)?;
            print::groups(&result);
            warn_unreachable(&result.nodes);
        }
    }
    Ok(())
}

impl RemoteDlq<'_> {
    /// Returns the candidate workflows: the specified one, else those with dead letters, else all.
    fn workflows(&self) -> Result<Vec<String>, CommandError> {
        if let Some(specified) = self.workflow {
            return Ok(vec![specified.to_owned()]);
        }
        let workflows: Vec<WorkflowView> = parse(&self.client.list_all("workflows", None)?.into())?;
        // A status counts only the dead letters on the workflow's owner; the groups cover all nodes.
        let groups: Option<ExtendedDeadLetterGroups> = self
            .client
            .find(&["dead-letters", "groups"])?
            .map(|response| response.parse())
            .transpose()?;

        let has_dead_letters = |workflow: &WorkflowView| {
            let on_owner = workflow
                .status
                .as_ref()
                .and_then(|view| view.status.dead_letters);
            on_owner > Some(0)
                || groups.as_ref().is_some_and(|causes| {
                    !causes.complete
                        || causes
                            .groups
                            .iter()
                            .any(|group| group.workflow == workflow.id)
                })
        };
        let has_any = workflows.iter().any(has_dead_letters);
        Ok(workflows
            .into_iter()
            .filter(|workflow| !has_any || has_dead_letters(workflow))
            .map(|workflow| workflow.id)
            .collect())
    }

    /// Lists the dead letters of each workflow in turn.
    fn list_all(
        &self,
        workflows: &[String],
        request: DlqPageRequest,
        format: CliOutputFormat,
    ) -> Result<(), CommandError> {
        let mut all = DeadLetterPage::default();
        let mut counts = Vec::new();
        for workflow in workflows {
            let response = self.list(workflow, request.from, request.limit, request.closed)?;
            let page: DeadLetterPage<Value> = parse(&response)?;
            let count = page.total;
            all.total += count;
            counts.push(json!({"workflow": workflow, "total": count}));
            if format == CliOutputFormat::Table {
                if count > 0 {
                    print_list(workflow, request.limit, &parse(&response)?);
                }
                continue;
            }
            all.nodes = page.nodes;
            all.data.extend(
                page.data
                    .into_iter()
                    .map(|letter| WithDocument::new(letter, json!({"workflow": workflow}))),
            );
        }
        match format {
            CliOutputFormat::Json => {
                output::json(&WithDocument::new(json!(all), json!({"workflows": counts})));
            }
            CliOutputFormat::Table => {
                output::line(format!(
                    "{} matching in {} workflows",
                    all.total,
                    workflows.len()
                ));
            }
        }
        Ok(())
    }

    fn list(
        &self,
        workflow: &str,
        from: u64,
        limit: u64,
        closed: bool,
    ) -> Result<Value, CommandError> {
        let mut request = self
            .client
            .request(Method::GET, &["workflows", workflow, "dead-letters"])
            .query("from", from)
            .query("limit", limit.min(LIMIT_MAX))
            .query_if("node", self.node)
            .query_if("sink", self.filter.sink.as_deref())
            .query_if("kind", self.filter.kind.as_deref())
            .query_if("origin", self.filter.origin.as_deref())
            .query_if("reason", self.filter.reason.as_deref());
        if closed {
            request = request.query("closed", true);
        }
        Ok(request.send()?.body)
    }

    /// Returns the node that holds the dead letter `seq`.
    fn node_of(&self, workflow: &str, seq: u64) -> Result<String, CommandError> {
        if let Some(node) = self.node {
            return Ok(node.to_owned());
        }
        let page: ExtendedDeadLetterPage = parse(&self.list(workflow, seq, 1, true)?)?;
        let mut matches = page
            .data
            .into_iter()
            .filter(|dead_letter| dead_letter.seq == seq);
        match (matches.next(), matches.next()) {
            (Some(only), None) => Ok(only.node),
            (None, _) => {
                warn_unreachable(&page.nodes);
                let message = format!("dead letter {seq} was not found in workflow `{workflow}`");
                Err(CommandError::new(ErrorCode::NoSuchObject, message)
                    .with_hint("list open dead letters with `hermod dlq list`"))
            }
            (Some(first), Some(second)) => {
                let message = format!(
                    "dead letter {seq} exists on multiple nodes, including `{}` and `{}`",
                    first.node, second.node
                );
                Err(ambiguous_node(message))
            }
        }
    }

    /// Returns the node that sequence numbers refer to: the specified one, or the only one on which
    /// some of them are open.
    fn only_node(&self, workflow: &str, seqs: &[u64]) -> Result<String, CommandError> {
        if let Some(node) = self.node {
            return Ok(node.to_owned());
        }

        let mut holders = BTreeSet::new();
        let mut any_node = None;
        for run in seqs.chunk_by(|seq, next| seq + 1 == *next) {
            let from = run.first().copied().unwrap_or_default();
            let page: ExtendedDeadLetterPage = parse(&self.list(workflow, from, 1, false)?)?;
            if let [only] = page.nodes.as_slice() {
                return Ok(only.node.clone());
            }

            let open = page.data.into_iter().filter(|it| run.contains(&it.seq));
            holders.extend(open.map(|dead_letter| dead_letter.node));
            for node in page.nodes {
                // One that did not respond may have the dead letters that are meant.
                if !node.answered {
                    holders.insert(node.node.clone());
                }
                any_node = Some(node.node);
            }
        }

        if holders.len() > 1 {
            let names: Vec<_> = holders.into_iter().collect();
            return Err(ambiguous_node(format!(
                "sequence numbers are per node, and multiple nodes may have these: `{}`",
                names.join("`, `")
            )));
        }
        Ok(holders.pop_first().or(any_node).unwrap_or_default())
    }

    fn replay_or_discard(
        &self,
        workflow: &str,
        action: JobAction,
        selected: &DlqSelection,
        overwrite: bool,
        format: CliOutputFormat,
    ) -> Result<(), CommandError> {
        let selection = match selected {
            DlqSelection::AllOpen => DeadLetterSelection {
                node: self.node.map(str::to_owned),
                all: true,
                sink: self.filter.sink.clone(),
                kind: self.filter.kind.clone(),
                origin: self.filter.origin.clone(),
                reason: self.filter.reason.clone(),
                ..DeadLetterSelection::default()
            },
            DlqSelection::Ranges(ranges) => {
                let seqs = expand_ranges(ranges, SEQS_MAX)?;
                DeadLetterSelection {
                    node: Some(self.only_node(workflow, &seqs)?),
                    seqs: Some(seqs),
                    ..DeadLetterSelection::default()
                }
            }
        };
        // Selecting all may match many dead letters, so the server runs it as a job.
        if selection.all || overwrite || !self.job_options.is_none() {
            let request = DeadLetterJobRequest {
                action,
                which: selection,
                rate_per_second: self.job_options.rate,
                dry_run: self.job_options.dry_run,
            };
            let mut options = DeadLetterJobOptions::default();
            options.overwrite = overwrite;
            let operation = json!(WithDocument::new(json!(request), options));
            return job::start(self.client, workflow, &operation, format);
        }
        self.change_listed(workflow, action, &selection, format)
    }

    /// Replays or discards dead letters of one node by their sequence numbers.
    fn change_listed(
        &self,
        workflow: &str,
        action: JobAction,
        selection: &DeadLetterSelection,
        format: CliOutputFormat,
    ) -> Result<(), CommandError> {
        let client = self.client;
        let watch = ReplayWatch { client, workflow };
        let node = selection.node.as_deref().unwrap_or_default();
        let end = match action {
            JobAction::Replay => Some(watch.end(node)?),
            JobAction::Discard => None,
        };

        let path = ["workflows", workflow, "dead-letters", job::verb(action)];
        let response = client.post_json(&path, selection)?.body;
        let result: DeadLetterActionResult = parse(&response)?;
        let outcome = end
            .filter(|_| result.changed > 0)
            .and_then(|end| watch.outcome(&[(node, end)]));

        if format == CliOutputFormat::Json {
            output::json(&replay_outcome::add_to(response, outcome.as_ref()));
            return Ok(());
        }
        let counts = [result.changed, result.skipped, result.failed];
        job::print_counts(action, counts, workflow);
        if let Some(outcome) = &outcome {
            replay_outcome::print(outcome, result.changed, workflow);
        }
        warn_unreachable(&result.nodes);
        Ok(())
    }
}

fn ambiguous_workflow(workflows: &[String]) -> CommandError {
    let message = match workflows {
        [] => "the server has no workflows".to_owned(),
        candidates => format!(
            "multiple workflows match: `{}`. Specify one with `--workflow`",
            candidates.join("`, `")
        ),
    };
    CommandError::new(ErrorCode::NoSuchWorkflow, message)
}

fn ambiguous_node(message: String) -> CommandError {
    CommandError::new(ErrorCode::Configuration, message).with_hint("specify the node with `--node`")
}

fn print_list(workflow: &str, limit: u64, page: &ExtendedDeadLetterPage) {
    output::table(
        print::prepend("NODE", print::HEADERS),
        page.data.iter().map(row),
    );
    output::line(format!(
        "matching dead letters in workflow `{workflow}`: {}",
        page.total
    ));
    let page_size = limit.min(LIMIT_MAX);
    let is_truncated = |node: &&NodeResponseStatus| {
        let on_node = page
            .data
            .iter()
            .filter(|dead_letter| dead_letter.node == node.node);
        on_node.count() as u64 >= page_size
    };
    for node in page.nodes.iter().filter(is_truncated) {
        let on_node_entries = page
            .data
            .iter()
            .filter(|dead_letter| dead_letter.node == node.node);
        let next = on_node_entries
            .map(|dead_letter| dead_letter.seq)
            .max()
            .unwrap_or(0)
            + 1;
        output::line(format!(
            "there may be more results: --node {} --from {next}",
            node.node
        ));
    }
    warn_unreachable(&page.nodes);
}

fn row(dead_letter: &ExtendedDeadLetter) -> [String; 10] {
    let origin = format!("{} {}", dead_letter.origin.at, dead_letter.origin.id);
    let original = dead_letter.replay_of.as_ref();
    let first_ms = original.and_then(|original| original.more.first_ms);
    let attempts = original.map_or(0, |original| original.attempts) + dead_letter.attempts;
    [
        dead_letter.node.clone(),
        dead_letter.seq.to_string(),
        hermod_api::rfc3339_ms(first_ms.unwrap_or(dead_letter.at_ms) as i64),
        hermod_api::rfc3339_ms(dead_letter.at_ms as i64),
        print::state(&dead_letter.state, original.is_some()),
        truncate(&print::origin(&origin), 40),
        dead_letter.kind.clone(),
        attempts.to_string(),
        truncate(&dead_letter.message_id, 40),
        truncate(&dead_letter.reason, 80),
    ]
}

/// Warns about nodes that did not respond, whose dead letters are unknown.
fn warn_unreachable(nodes: &[NodeResponseStatus]) {
    for unreachable in nodes.iter().filter(|node| !node.answered) {
        output::error_line(format!(
            "warning: node `{}` did not respond; its dead letters are not included. {}",
            unreachable.node,
            UnreplicatedData::REMEDY
        ));
    }
}
