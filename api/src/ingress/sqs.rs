//! Serves `queue` sinks with the JSON protocol of Amazon SQS: at `/api/queues`, and for clients that
//! insist on the addresses of SQS, at `/` and `/ACCOUNT/NAME`.

mod action;
mod authentication;
mod credentials;
mod error;
mod output;

use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use hermod_engine::internal::{
    QueueError, QueueRequest, QueueResponse, ReceiptError, ReceiptUpdate,
};
use http_body_util::{BodyExt, Limited};
use hyper::{
    Method, Request, Response, StatusCode,
    body::Incoming,
    header::{CONTENT_TYPE, HOST, HeaderValue},
    http::request::Parts,
};
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use self::{
    action::{SqsAction, SqsInput},
    authentication::{authenticate, open_queues},
    credentials::SqsCredentials,
    error::SqsError,
};
use super::state::IngressState;
use crate::{
    http::proxies::RequestPeer,
    node::{Node, queues::QueueService},
};
pub(super) use authentication::RefusalLog;

const PATH: &str = "/api/queues";

/// What stands for the account in URLs and ARNs. Requests may have any other number.
const ACCOUNT: &str = "000000000000";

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

/// Returns whether a request is for a queue. No other route has a number as its first segment.
pub(crate) fn is_call<B>(request: &Request<B>) -> bool {
    let path = request.uri().path();
    let is_sqs_address = || {
        let mut segments = path.split('/').filter(|segment| !segment.is_empty());
        let account = segments.next().unwrap_or_default();
        account.bytes().all(|byte| byte.is_ascii_digit()) && segments.count() <= 1
    };
    has_path(path) || (request.headers().contains_key("x-amz-target") && is_sqs_address())
}

pub(crate) async fn handle<N: Node>(
    state: &IngressState<N>,
    request: Request<Incoming>,
    client: RequestPeer,
    stop: &CancellationToken,
) -> Response<Body> {
    let (head, body) = request.into_parts();
    let result = async {
        let body = read_body(body, state.options.body_timeout).await?;
        let queues = state.node.queues().ok_or(SqsError::UnsupportedOperation)?;
        stop.run_until_cancelled(answer(queues, &head, &body, client))
            .await
            .unwrap_or(Err(QueueError::Unavailable.into()))
            .inspect_err(|error| state.queue_refusals.record(queues, error, client.address))
    };

    match result.await {
        Ok(output) => json_response(StatusCode::OK, output),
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
    client: RequestPeer,
) -> Result<Vec<u8>, SqsError> {
    let credentials = SqsCredentials::parse(head, body)?;
    let action = SqsAction::of(&head.headers)
        .filter(|_| head.method == Method::POST)
        .ok_or(SqsError::UnsupportedOperation)?;
    let input = SqsInput::parse(body)?;
    if action == SqsAction::List {
        let mut names = open_queues(queues, &credentials).await?;
        let next_token = input.select_page(&mut names)?;
        let urls = names.iter().map(|name| queue_url(head, client, name));
        return Ok(output::queues(urls.collect(), next_token));
    }

    let queue = input.queue(action)?;
    authenticate(queues, queue, &credentials).await?;
    match action {
        SqsAction::GetUrl | SqsAction::List => Ok(output::encode(
            &json!({"QueueUrl": queue_url(head, client, queue)}),
        )),
        SqsAction::Receive => receive(queues, queue, &input, &credentials).await,
        SqsAction::Delete | SqsAction::ChangeVisibility => {
            let results = update(queues, queue, vec![input.update(action)?]).await?;
            results.into_iter().try_for_each(|result| result)?;
            Ok(output::encode(&json!({})))
        }
        SqsAction::DeleteBatch | SqsAction::ChangeVisibilityBatch => {
            let entries = input.updates(action)?;
            let valid = entries.iter().flatten().cloned().collect();
            let mut results = update(queues, queue, valid).await?.into_iter();
            let results = entries.into_iter().map(|entry| {
                entry?;
                Ok(results.next().ok_or(QueueError::Unavailable)??)
            });
            Ok(output::batch(results, &input))
        }
        SqsAction::GetAttributes => match call(queues, queue, QueueRequest::Describe).await? {
            QueueResponse::Describe(depth, visibility) => {
                output::attributes(queue, depth, visibility, &input)
            }
            _ => Err(QueueError::Unavailable.into()),
        },
        SqsAction::Purge => {
            queues.audit_purge(queue, client.address).await?;
            call(queues, queue, QueueRequest::Purge).await?;
            Ok(output::encode(&json!({})))
        }
    }
}

/// Returns a URL of the form that the request has.
fn queue_url(head: &Parts, client: RequestPeer, queue: &str) -> String {
    let scheme = if client.https { "https" } else { "http" };
    let host = (head.headers.get(HOST))
        .and_then(|host| host.to_str().ok())
        .unwrap_or("localhost");
    if has_path(head.uri.path()) {
        format!("{scheme}://{host}{PATH}/{queue}")
    } else {
        format!("{scheme}://{host}/{ACCOUNT}/{queue}")
    }
}

async fn receive(
    queues: &dyn QueueService,
    queue: &str,
    input: &SqsInput,
    credentials: &SqsCredentials,
) -> Result<Vec<u8>, SqsError> {
    let request = QueueRequest::Receive(input.receive_options()?);
    let QueueResponse::Receive(messages) = call(queues, queue, request).await? else {
        return Err(QueueError::Unavailable.into());
    };

    // I10: the secret may have been replaced while the poll waited.
    if let Err(error) = authenticate(queues, queue, credentials).await {
        let releases = messages.into_iter().map(|message| ReceiptUpdate {
            receipt: message.receipt,
            visibility: Some(Duration::ZERO),
        });
        let request = QueueRequest::Update(releases.collect());
        drop(timeout(OWNER_WAIT, queues.call(queue, request)).await);
        return Err(error);
    }
    Ok(output::messages(&messages, input))
}

async fn update(
    queues: &dyn QueueService,
    queue: &str,
    updates: Vec<ReceiptUpdate>,
) -> Result<Vec<Result<(), ReceiptError>>, QueueError> {
    match call(queues, queue, QueueRequest::Update(updates)).await? {
        QueueResponse::Update(results) => Ok(results),
        _ => Err(QueueError::Unavailable),
    }
}

async fn call(
    queues: &dyn QueueService,
    queue: &str,
    request: QueueRequest,
) -> Result<QueueResponse, QueueError> {
    let response = timeout(RESPONSE_TIMEOUT, call_owner(queues, queue, request)).await;
    response.unwrap_or(Err(QueueError::Unavailable))
}

/// Repeats a request while its queue is between owners, and a poll until its time is up.
async fn call_owner(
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

    let mut response = json_response(code.status, output::encode(&body));
    let header =
        HeaderValue::try_from(format!("{};{party}", code.query_name)).expect("codes are ASCII");
    response.headers_mut().insert("x-amzn-query-error", header);
    response
}

fn json_response(status: StatusCode, body: Vec<u8>) -> Response<Body> {
    let mut response = Response::new(Body::from(body));
    *response.status_mut() = status;
    response.headers_mut().insert(
        CONTENT_TYPE,
        HeaderValue::from_static("application/x-amz-json-1.0"),
    );
    response
}
