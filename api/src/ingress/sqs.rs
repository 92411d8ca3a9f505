//! `POST /api/queues`: serves `queue` sinks with the JSON protocol of Amazon SQS.

mod action;
mod credentials;
mod error;
mod output;

use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use hermod_engine::internal::{QueueError, QueueRequest, QueueResponse, ReceiptUpdate};
use http_body_util::{BodyExt, Limited};
use hyper::{
    Method, Request, Response, StatusCode,
    body::Incoming,
    header::{CONTENT_TYPE, HOST, HeaderValue},
    http::request::Parts,
};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use self::{
    action::{SqsAction, SqsInput},
    credentials::SqsCredentials,
    error::SqsError,
};
use super::state::IngressState;
use crate::node::{Node, queues::QueueService};

const PATH: &str = "/api/queues";

/// Room for the largest batch (I9).
const BODY_BYTES_MAX: usize = 128 << 10;

/// How long a request waits for its queue's next owner. Clients allow at least this for a long poll.
const OWNER_WAIT: Duration = Duration::from_secs(20);

/// Ends a request whose queue cannot write to its log.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(28);

const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Some clients post to the endpoint, and others to the queue's URL.
pub(crate) fn has_path(path: &str) -> bool {
    path.strip_prefix(PATH)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

pub(crate) async fn handle<N: Node>(
    state: &IngressState<N>,
    request: Request<Incoming>,
    is_https: bool,
    stop: &CancellationToken,
) -> Response<Body> {
    let (head, body) = request.into_parts();
    let result = async {
        let body = read_body(body, state.options.body_timeout).await?;
        let queues = state.node.queues().ok_or(SqsError::UnsupportedOperation)?;
        stop.run_until_cancelled(answer(queues, &head, &body, is_https))
            .await
            .unwrap_or(Err(QueueError::Unavailable.into()))
    };

    match result.await {
        Ok(output) => json_response(StatusCode::OK, &output),
        Err(error) => error_response(&error),
    }
}

async fn read_body(body: Incoming, limit: Duration) -> Result<Bytes, SqsError> {
    match timeout(limit, Limited::new(body, BODY_BYTES_MAX).collect()).await {
        Ok(Ok(body)) => Ok(body.to_bytes()),
        _ => Err(SqsError::InvalidParameterValue(format!(
            "the request is incomplete, or larger than {BODY_BYTES_MAX} bytes"
        ))),
    }
}

async fn answer(
    queues: &dyn QueueService,
    head: &Parts,
    body: &[u8],
    is_https: bool,
) -> Result<Value, SqsError> {
    let credentials = SqsCredentials::parse(head, body)?;
    let action = SqsAction::of(&head.headers)
        .filter(|_| head.method == Method::POST)
        .ok_or(SqsError::UnsupportedOperation)?;
    let input = SqsInput::parse(body)?;
    let queue = input.queue(action)?;
    authenticate(queues, queue, &credentials).await?;

    let Some(request) = input.request(action)? else {
        let scheme = if is_https { "https" } else { "http" };
        let host = head
            .headers
            .get(HOST)
            .and_then(|host| host.to_str().ok())
            .unwrap_or("localhost");
        return Ok(json!({"QueueUrl": format!("{scheme}://{host}{PATH}/{queue}")}));
    };

    let response = timeout(RESPONSE_TIMEOUT, call(queues, queue, request)).await;
    match response.unwrap_or(Err(QueueError::Unavailable))? {
        QueueResponse::Receive(messages) => {
            // I10: the secret may have been replaced while the poll waited.
            if let Err(error) = authenticate(queues, queue, &credentials).await {
                let releases = messages.into_iter().map(|message| ReceiptUpdate {
                    receipt: message.receipt,
                    visibility: Some(Duration::ZERO),
                });
                drop(
                    timeout(
                        OWNER_WAIT,
                        queues.call(queue, QueueRequest::Update(releases.collect())),
                    )
                    .await,
                );
                return Err(error);
            }
            Ok(output::messages(&messages, &input))
        }
        QueueResponse::Update(results) if action.is_batch() => Ok(output::batch(&results, &input)),
        QueueResponse::Update(results) => {
            results.into_iter().try_for_each(|result| result)?;
            Ok(json!({}))
        }
        QueueResponse::Describe(depth, visibility) => {
            output::attributes(queue, depth, visibility, &input)
        }
    }
}

/// I10: the answer does not depend on whether the queue exists, unless the caller has its secret.
async fn authenticate(
    queues: &dyn QueueService,
    queue: &str,
    credentials: &SqsCredentials,
) -> Result<(), SqsError> {
    if queues
        .secrets()
        .await
        .get(queue)
        .is_some_and(|secret| credentials.prove(secret))
    {
        return Ok(());
    }

    let secrets = queues.latest_secrets().await?;
    if secrets
        .get(queue)
        .is_some_and(|secret| credentials.prove(secret))
    {
        Ok(())
    } else if secrets.values().any(|secret| credentials.prove(secret)) {
        Err(SqsError::QueueDoesNotExist)
    } else {
        Err(SqsError::SignatureDoesNotMatch)
    }
}

/// Repeats a request while its queue is between owners, and a poll until its time is up.
async fn call(
    queues: &dyn QueueService,
    queue: &str,
    request: QueueRequest,
) -> Result<QueueResponse, QueueError> {
    let started = Instant::now();
    let wait = match &request {
        QueueRequest::Receive(options) => options.wait,
        _ => Duration::ZERO,
    };

    loop {
        let mut attempt = request.clone();
        if let QueueRequest::Receive(options) = &mut attempt {
            options.wait = wait.saturating_sub(started.elapsed());
        }

        match queues.call(queue, attempt).await {
            Ok(QueueResponse::Receive(messages))
                if messages.is_empty() && started.elapsed() < wait => {}
            Err(QueueError::Unavailable) if started.elapsed() < OWNER_WAIT => {
                sleep(RETRY_INTERVAL).await;
            }
            result => return result,
        }
    }
}

fn error_response(error: &SqsError) -> Response<Body> {
    let code = error.code();
    let body =
        json!({"__type": format!("com.amazonaws.sqs#{}", code.name), "message": error.to_string()});
    let party = if code.status.is_server_error() {
        "Receiver"
    } else {
        "Sender"
    };

    let mut response = json_response(code.status, &body);
    let header =
        HeaderValue::try_from(format!("{};{party}", code.query_name)).expect("codes are ASCII");
    response.headers_mut().insert("x-amzn-query-error", header);
    response
}

fn json_response(status: StatusCode, body: &Value) -> Response<Body> {
    let mut response = Response::new(Body::from(
        serde_json::to_vec(body).expect("it is a JSON value"),
    ));
    *response.status_mut() = status;
    response.headers_mut().insert(
        CONTENT_TYPE,
        HeaderValue::from_static("application/x-amz-json-1.0"),
    );
    response
}
