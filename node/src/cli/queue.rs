//! `hermod queue receive`: a consumer for trying out a `queue` sink.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use hermod_api::ErrorCode;
use hermod_host::{
    client::{ApiClient, env_var},
    console::output::{self, CliOutputFormat},
    error::{CommandError, ProcessExit},
};

use hermod_sdk::{Secret, view};
use reqwest::Method;
use serde_json::{Value, json};

use super::ClientArgs;

const SECRET_VARIABLE: &str = "QUEUE_SECRET";

const AFTER_HELP: &str = "Requires the queue's secret, but no login.\n\n\
    Examples:\n  QUEUE_SECRET=… hermod queue receive orders\n  \
    hermod queue receive orders --secret-file secret.txt --delete --follow";

/// Pull messages from a `queue` sink
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct QueueArgs {
    #[command(flatten)]
    client: ClientArgs,
    #[command(subcommand)]
    command: QueueCommand,
}

#[derive(Subcommand)]
enum QueueCommand {
    /// Print messages, in order per key. Without `--delete`, each is redelivered and counts as a
    /// failed attempt
    Receive(QueueReceiveArgs),
}

#[derive(Args)]
struct QueueReceiveArgs {
    /// Name of the queue
    #[arg(value_name = "NAME")]
    queue: String,
    /// File with the queue's secret [default: the variable `QUEUE_SECRET`]
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Maximum number of messages per request
    #[arg(short = 'n', long, value_name = "N", default_value_t = 10)]
    limit: u16,
    /// How long to wait for a message, up to 20
    #[arg(long, value_name = "SECONDS", default_value_t = 5)]
    wait: u8,
    /// Delete each message once it is printed
    #[arg(long)]
    delete: bool,
    /// Keep receiving until Ctrl-C
    #[arg(short, long, requires = "delete")]
    follow: bool,
}

view! {
    /// The response to `ReceiveMessage`, in the protocol of SQS.
    struct ReceivedMessages<'a> {
        messages: &'a [Value] = "Messages",
    }
}

view! {
    struct ReceivedMessage<'a> {
        receipt: &'a str = "ReceiptHandle",
        body: &'a str = "Body",
    }
}

pub(super) fn run(arguments: &QueueArgs) -> Result<ProcessExit, CommandError> {
    let QueueCommand::Receive(receive) = &arguments.command;
    let client = ApiClient::with_secret(arguments.client.server.as_deref(), &receive.secret()?)?;

    loop {
        let parameters = json!({
            "MaxNumberOfMessages": receive.limit,
            "WaitTimeSeconds": receive.wait.max(u8::from(receive.follow)),
            "MessageSystemAttributeNames": ["All"],
            "MessageAttributeNames": ["All"],
        });
        let response = receive.call(&client, "ReceiveMessage", parameters)?;
        let messages = ReceivedMessages::from(&response).messages();
        if messages.is_empty() && !receive.follow {
            output::error_line("no message is available");
        }

        let mut is_printed = true;
        for message in messages {
            is_printed =
                is_printed && output::try_line(format_message(message, arguments.client.output));
            let action = if receive.delete && is_printed {
                "DeleteMessage"
            } else {
                "ChangeMessageVisibility"
            };
            receive.call(
                &client,
                action,
                json!({"ReceiptHandle": ReceivedMessage::from(message).receipt(), "VisibilityTimeout": 0}),
            )?;
        }

        if !receive.follow || !is_printed {
            return Ok(ProcessExit::Success);
        }
    }
}

impl QueueReceiveArgs {
    fn secret(&self) -> Result<String, CommandError> {
        match &self.secret_file {
            Some(path) => Secret::read(path).map_err(|error| {
                CommandError::new(
                    ErrorCode::Configuration,
                    format!("cannot read `{}`: {error}", path.display()),
                )
            }),
            None => env_var(SECRET_VARIABLE).ok_or_else(|| {
                CommandError::new(ErrorCode::Configuration, "the queue's secret is missing")
                    .with_hint("set QUEUE_SECRET, or pass `--secret-file`")
            }),
        }
    }

    fn call(
        &self,
        client: &ApiClient,
        action: &str,
        mut parameters: Value,
    ) -> Result<Value, CommandError> {
        parameters["QueueUrl"] = self.queue.as_str().into();
        let response = client
            .request(Method::POST, &["queues"])
            .header_if("x-amz-target", Some(format!("AmazonSQS.{action}")))
            .body(&parameters)
            .send()?;
        Ok(response.body)
    }
}

fn format_message(message: &Value, format: CliOutputFormat) -> String {
    match format {
        CliOutputFormat::Json => message.to_string(),
        CliOutputFormat::Table => {
            output::truncate(ReceivedMessage::from(message).body(), usize::MAX)
        }
    }
}
