//! The commands that end a failure: `accept-gap`, `heal`, `accept-loss` and `unblock`.

use clap::Args;
use hermod_api::rfc3339_ms;
use hermod_host::{client::ApiClient, console::output, error::CommandError};
use hermod_model::operations::{
    DeadLetterBlockingRequest, DeadLetterKeyRequest, Remedy, TargetLossDecision, TargetLossRequest,
    extended::{ExtendedSinkState, ExtendedWorkflowStatus},
};
use serde_json::json;

use super::{
    ClientArgs, WorkflowIdArg,
    preview::{PreviewArgs, WorkflowAction},
    status::full_cell,
};

#[derive(Args)]
pub(super) struct AcceptGapArgs {
    #[command(flatten)]
    named: WorkflowIdArg,
    #[command(flatten)]
    preview: PreviewArgs,
}

#[derive(Args)]
pub(super) struct SinkRemedyArgs {
    #[command(flatten)]
    named: WorkflowIdArg,
    /// Sink ID
    #[arg(value_name = "SINK")]
    sink: String,
    #[command(flatten)]
    preview: PreviewArgs,
}

#[derive(Args)]
pub(super) struct UnblockArgs {
    #[command(flatten)]
    remedy: SinkRemedyArgs,
    /// Fail unless the blocking message has this sequence number, which `status` shows
    #[arg(long, value_name = "N")]
    seq: Option<u64>,
    /// Give up all waiting messages of this failing key, which `status` shows
    #[arg(long, conflicts_with = "seq")]
    key: Option<String>,
}

impl AcceptGapArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let id = self.named.id.as_str();
        let action = WorkflowAction::new(id, "accept_gap", &[]);
        if !self.preview.show(client_args, client, &action)? {
            return Ok(());
        }

        client.post(&["workflows", id, "accept-gap"])?;
        client_args.print(&json!({"id": id, "requested": true}), |_| {
            output::line(format!(
                "the workflow goes on within seconds. See `hermod workflow status {id}`"
            ));
        });
        Ok(())
    }
}

impl SinkRemedyArgs {
    pub(super) fn decide_loss(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
        decision: TargetLossDecision,
    ) -> Result<(), CommandError> {
        let (action, route, result) = match decision {
            TargetLossDecision::Heal => ("heal", "heal", "is being healed"),
            TargetLossDecision::Accept => (
                "accept_loss",
                "accept-loss",
                "goes on without what it has lost",
            ),
        };
        let id = self.named.id.as_str();
        let sink = self.sink.as_str();

        // The decision is about the loss of the preview, and not about a later one.
        let status: ExtendedWorkflowStatus = client.get(&["workflows", id, "status"])?.parse()?;
        let mut request = TargetLossRequest::default();
        request.since_ms = status
            .open_target_losses()
            .find_map(|(lossy, loss)| (lossy == sink).then_some(loss.since_ms));
        if !self.show(client_args, client, action)? {
            return Ok(());
        }

        client.post_json(&["workflows", id, "sinks", sink, route], &request)?;
        self.confirm(
            client_args,
            &format!("the target of sink `{sink}` {result}"),
        );
        Ok(())
    }

    fn show(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
        name: &str,
    ) -> Result<bool, CommandError> {
        let action = WorkflowAction::new(&self.named.id, name, std::slice::from_ref(&self.sink));
        self.preview.show(client_args, client, &action)
    }

    fn confirm(&self, client_args: &ClientArgs, result: &str) {
        let response = json!({"id": self.named.id, "sink": self.sink, "requested": true});
        client_args.print(&response, |_| output::line(result));
    }
}

impl UnblockArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let action = self.key.as_ref().map_or("unblock", |_| "unblock_key");
        if !self.remedy.show(client_args, client, action)? {
            return Ok(());
        }

        let id = self.remedy.named.id.as_str();
        let sink = self.remedy.sink.as_str();
        let subject = if let Some(key) = &self.key {
            let mut request = DeadLetterKeyRequest::default();
            request.key.clone_from(key);
            client.post_json(
                &["workflows", id, "sinks", sink, "dead-letter-key"],
                &request,
            )?;
            format!("the key's messages for sink `{sink}` go")
        } else {
            let mut request = DeadLetterBlockingRequest::default();
            request.seq = self.seq;
            client.post_json(&["workflows", id, "sinks", sink, "dead-letter"], &request)?;
            format!("the message that blocks sink `{sink}` goes")
        };
        self.remedy.confirm(
            client_args,
            &format!("{subject} to the dead-letter queue. See `hermod dlq list {id}`"),
        );
        Ok(())
    }
}

/// Prints the commands that end the failure of a workflow's source, for `workflow status`.
pub(super) fn print_for_source(workflow: &str, remedies: &[Remedy]) {
    if !remedies.is_empty() {
        output::line("");
    }
    for remedy in remedies {
        match remedy {
            Remedy::Snapshot => output::line(format!(
                "to copy all tables again: hermod workflow snapshot {workflow}"
            )),
            Remedy::AcceptGap => output::line(format!(
                "to go on without the missing changes: hermod workflow accept-gap {workflow}"
            )),
            _ => {}
        }
    }
}

/// Prints what a sink's target has lost, and the commands that end the sink's failure.
pub(super) fn print_for_sink(workflow: &str, sink: &ExtendedSinkState) {
    let id = full_cell(Some(&sink.id));
    if let Some(loss) = sink.more.target_loss {
        output::line(format!(
            "\nsink `{id}`, {}: {loss}",
            rfc3339_ms(loss.since_ms.cast_signed())
        ));
    }
    if sink.more.remedies.contains(&Remedy::Heal) {
        output::line(format!(
            "to deliver them again: hermod workflow heal {workflow} {id}"
        ));
    }
    if sink.more.remedies.contains(&Remedy::AcceptLoss) {
        output::line(format!(
            "to go on without them: hermod workflow accept-loss {workflow} {id}"
        ));
    }
    // The status of an earlier release lists no remedies.
    if let Some(seq) = sink.more.blocking_seq
        && sink.more.operator.is_none()
    {
        output::line(format!(
            "\nif one message is the cause, send it to the dead-letter queue: hermod workflow unblock {workflow} {id} --seq {seq}"
        ));
    }
}
