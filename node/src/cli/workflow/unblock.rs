//! `hermod workflow unblock`: sends the message that blocks a sink to the dead-letter queue.

use clap::Args;
use hermod_host::{client::ApiClient, console::output, error::CommandError};
use hermod_model::operations::DeadLetterBlockingRequest;
use reqwest::Method;
use serde_json::json;

use super::{ClientArgs, WorkflowIdArg};

#[derive(Args)]
pub(super) struct WorkflowUnblockArgs {
    #[command(flatten)]
    named: WorkflowIdArg,
    /// Sink ID
    #[arg(value_name = "SINK")]
    sink: String,
    /// Fail unless the blocking message has this sequence number, which `status` shows
    #[arg(long, value_name = "N")]
    seq: Option<u64>,
}

impl WorkflowUnblockArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let id = self.named.id.as_str();
        let sink = self.sink.as_str();
        let mut request = DeadLetterBlockingRequest::default();
        request.seq = self.seq;
        client
            .request(
                Method::POST,
                &["workflows", id, "sinks", sink, "dead-letter"],
            )
            .body(&request)
            .send()?;

        client_args.print(&json!({"id": id, "sink": sink, "requested": true}), |_| {
            output::line(format!("the message that blocks sink `{sink}` goes to the dead-letter queue; see `hermod dlq list {id}`"));
        });
        Ok(())
    }
}
