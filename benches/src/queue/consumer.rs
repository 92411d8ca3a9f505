//! A consumer that parses each response into types, as an SDK does.

use anyhow::ensure;
use bytes::Bytes;
use http::{HeaderName, Method, StatusCode};
use serde::{Deserialize, Serialize, de::IgnoredAny};

use super::{QUEUE, SECRET};
use crate::http_client::HttpConnection;

/// The longest visibility timeout, in seconds.
const POSTPONEMENT: u32 = 43_200;

pub(super) struct QueueConsumer(HttpConnection);

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct QueuedMessage {
    pub(super) message_id: String,
    receipt_handle: String,
    body: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ReceiveOutput {
    #[serde(default)]
    messages: Vec<QueuedMessage>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct BatchInput<'a> {
    queue_url: &'a str,
    entries: Vec<BatchEntry<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct BatchEntry<'a> {
    id: &'a str,
    receipt_handle: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    visibility_timeout: Option<u32>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct BatchOutput {
    successful: Vec<IgnoredAny>,
}

impl QueueConsumer {
    pub(super) async fn open(port: u16) -> anyhow::Result<Self> {
        Ok(Self(HttpConnection::open(port, SECRET).await?))
    }

    pub(super) async fn receive(&mut self, count: usize) -> anyhow::Result<Vec<QueuedMessage>> {
        let input = format!(
            r#"{{"QueueUrl":"{QUEUE}","MaxNumberOfMessages":{count},"WaitTimeSeconds":2}}"#
        );
        let body = self.call("AmazonSQS.ReceiveMessage", input.into()).await?;
        let ReceiveOutput { messages } = serde_json::from_slice(&body)?;
        ensure!(
            messages.iter().all(|message| message.body.ends_with('}')),
            "a body is incomplete"
        );
        Ok(messages)
    }

    pub(super) async fn delete(&mut self, messages: &[QueuedMessage]) -> anyhow::Result<()> {
        self.update("AmazonSQS.DeleteMessageBatch", messages, None)
            .await
    }

    pub(super) async fn postpone(&mut self, messages: &[QueuedMessage]) -> anyhow::Result<()> {
        self.update(
            "AmazonSQS.ChangeMessageVisibilityBatch",
            messages,
            Some(POSTPONEMENT),
        )
        .await
    }

    async fn update(
        &mut self,
        target: &str,
        messages: &[QueuedMessage],
        visibility_timeout: Option<u32>,
    ) -> anyhow::Result<()> {
        let entries = messages.iter().map(|message| BatchEntry {
            id: &message.message_id,
            receipt_handle: &message.receipt_handle,
            visibility_timeout,
        });
        let input = BatchInput {
            queue_url: QUEUE,
            entries: entries.collect(),
        };

        let body = self
            .call(target, serde_json::to_vec(&input)?.into())
            .await?;
        let output: BatchOutput = serde_json::from_slice(&body)?;
        ensure!(
            output.successful.len() == messages.len(),
            "{}",
            String::from_utf8_lossy(&body)
        );
        Ok(())
    }

    async fn call(&mut self, target: &str, input: Bytes) -> anyhow::Result<Bytes> {
        let header = (HeaderName::from_static("x-amz-target"), target);
        let response = self
            .0
            .send(Method::POST, "/api/queues", Some(header), input)
            .await?;
        Ok(response.expect(StatusCode::OK)?.body)
    }
}
