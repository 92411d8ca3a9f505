//! Serves a single HTTP connection.

mod activity;

use std::{
    convert::Infallible,
    future::{Future, ready},
    io::Cursor,
    net::IpAddr,
    pin::{Pin, pin},
    sync::{Arc, atomic::Ordering},
    task::Poll,
    time::Duration,
};

use axum::body::Body;
use hermod_sdk::PushProtocol;
use hyper::{
    Request, Response, StatusCode,
    body::{Body as _, Incoming},
    server::conn::http1,
    service::{Service, service_fn},
};
use hyper_util::{rt::TokioIo, service::TowerToHyperService};
use tokio::{io::AsyncReadExt, time::Instant};
use tokio_util::sync::CancellationToken;

use self::activity::{ActivityTrackingStream, ConnectionActivity};
use super::{
    probes,
    state::{HttpServerState, ListenerContext},
    worker,
};
use crate::{
    ErrorCode, Node,
    http::{
        busy_guard::ConnectionBusyGuard,
        problem::HttpProblem,
        proxies::RequestPeer,
        transport::{ClientTransport, linger},
        url_path,
    },
    ingress::{push, sqs, sse},
    rest,
};

/// Size of a connection's read buffer, which also limits the size of a request head.
const BUFFER_BYTES: usize = 64 << 10;

/// How long an idle connection stays open after the server has stopped, because a request may
/// already be on its way. The response to such a request tells the client to close. A load
/// balancer reuses idle connections until its health checks have failed, which takes it a second.
const IDLE_STOP_GRACE: Duration = Duration::from_millis(1200);

type ResponseFuture = Pin<Box<dyn Future<Output = Result<Response<Body>, Infallible>> + Send>>;

/// Serves a connection until it closes. Once `stop` is cancelled, only one more request is
/// completed.
pub(crate) async fn serve<N: Node>(
    stream: ClientTransport,
    address: IpAddr,
    (state, listener): (Arc<HttpServerState<N>>, Arc<ListenerContext>),
    stop: CancellationToken,
) {
    let peer = RequestPeer {
        address,
        https: matches!(stream, ClientTransport::Tls(_)),
    };
    let activity = Arc::new(ConnectionActivity::new());
    let stream = ActivityTrackingStream {
        stream,
        activity: activity.clone(),
    };
    let (deadline_activity, deadline_state, deadline_listener) =
        (activity.clone(), state.clone(), listener.clone());
    let workers = state.workers.clone();
    let head_timeout = state.options.head_timeout;
    let deadline = || {
        let idle_timeout = idle_timeout(&deadline_state, &deadline_listener);
        deadline_activity.deadline(head_timeout, idle_timeout)
    };
    let (service_stop, connection_activity) = (stop.clone(), activity.clone());
    let service = service_fn(move |request| {
        dispatch(
            (&state, &listener),
            (peer, &service_stop),
            &activity,
            request,
        )
    });
    let mut connection = http1::Builder::new()
        .max_buf_size(BUFFER_BYTES)
        .serve_connection(TokioIo::new(stream), service);
    let mut stopping = pin!(wait_until_closable(&stop, &connection_activity));
    let mut timer = pin!(tokio::time::sleep_until(deadline()));
    let mut shutdown_started = false;
    let outcome = std::future::poll_fn(|cx| {
        if !shutdown_started && stopping.as_mut().poll(cx).is_ready() {
            shutdown_started = true;
            Pin::new(&mut connection).graceful_shutdown();
        }
        if let Poll::Ready(result) = connection.poll_without_shutdown(cx) {
            return Poll::Ready(Some(result));
        }
        while timer.as_mut().poll(cx).is_ready() {
            let (now, deadline) = (Instant::now(), deadline());
            if deadline <= now {
                return Poll::Ready(None);
            }
            // Wake up before the deadline: it moves earlier if the listener nears its connection
            // limit or a request head starts to arrive.
            timer.as_mut().reset(deadline.min(now + head_timeout));
        }
        Poll::Pending
    })
    .await;
    match outcome {
        Some(Ok(())) => {}
        // The peer disconnected or sent invalid HTTP. hyper has already responded if it could.
        Some(Err(error)) => tracing::debug!(%error, "connection ended early"),
        None => tracing::debug!("connection timed out waiting for a request"),
    }
    let parts = connection.into_parts();
    let stream = parts.io.into_inner().stream;
    if let (Some(upgrade), Some(workers)) = (connection_activity.worker.get(), workers) {
        // Bytes buffered along with the upgrade request are the start of the worker's stream.
        let (reader, writer) = tokio::io::split(stream);
        let reader = Cursor::new(parts.read_buf).chain(reader);
        let stream = Box::new(tokio::io::join(reader, writer));
        return upgrade.serve(&*workers, stream, stop.clone()).await;
    }
    linger(stream).await;
}

/// Waits until the server has stopped, and the connection is serving its last request or has stayed
/// idle. Must be polled whenever the connection is, because a new request does not wake it.
async fn wait_until_closable(stop: &CancellationToken, activity: &ConnectionActivity) {
    stop.cancelled().await;
    let mut grace = pin!(tokio::time::sleep(IDLE_STOP_GRACE));
    let closable = std::future::poll_fn(|cx| match grace.as_mut().poll(cx) {
        Poll::Pending if !activity.is_busy() => Poll::Pending,
        _ => Poll::Ready(()),
    });
    closable.await;
}

/// Returns the time allowed between requests, which is shorter while the listener is short of
/// connections.
fn idle_timeout<N>(state: &HttpServerState<N>, listener: &ListenerContext) -> Duration {
    if listener.is_under_pressure.load(Ordering::Relaxed) {
        state.limits.idle_timeout.min(state.options.head_timeout)
    } else {
        state.limits.idle_timeout
    }
}

fn dispatch<N: Node>(
    (state, listener): (&Arc<HttpServerState<N>>, &ListenerContext),
    (peer, stop): (RequestPeer, &CancellationToken),
    activity: &Arc<ConnectionActivity>,
    mut request: Request<Incoming>,
) -> ResponseFuture {
    let (state, guard) = (state.clone(), activity.begin());
    // A signature covers the path as it was sent.
    if listener.roles.ingress && sqs::is_call(&request) {
        return Box::pin(serve_queue(state, peer, request, stop.clone(), guard));
    }

    if let Some(normalized) = url_path::normalize_uri(request.uri()) {
        *request.uri_mut() = normalized;
    }
    if let Some(detail) = listener.roles.rejection_reason(request.uri().path()) {
        return Box::pin(ready(Ok(wrong_listener(&state, peer, &request, detail))));
    }
    if let Some(protocol) = push::path::protocol(request.uri().path()) {
        return Box::pin(async move {
            let _guard = guard;
            let https = state.api.is_some() && state.is_https(peer, &request);
            let mut response = push::handle(&state.ingress, protocol, request).await;
            // Skip the security headers for successful webhook responses: browsers never read them,
            // and this is the hot path.
            let skip_headers =
                protocol == PushProtocol::Webhook && response.status() == StatusCode::OK;
            if let Some(api) = state.api.as_ref().filter(|_| !skip_headers) {
                api.add_security_headers(https, &mut response);
            }
            Ok(response)
        });
    }
    if let Some(workers) = state
        .workers
        .as_ref()
        .filter(|_| request.uri().path() == worker::PATH)
    {
        let peer = state.proxies.origin(peer, request.headers());
        let (mut response, upgrade) = worker::handle_upgrade(&**workers, peer, &request);
        if let Some(upgrade) = upgrade {
            // Set only once: the connection serves no more HTTP requests after the upgrade.
            activity.worker.get_or_init(|| upgrade);
        } else if let Some(api) = &state.api {
            api.add_security_headers(peer.https, &mut response);
        }
        return Box::pin(ready(Ok(response)));
    }
    if let Some(api) = state.api.as_ref().filter(|_| is_api(request.uri().path())) {
        let router = TowerToHyperService::new(api.router.clone());
        let peer = state.proxies.origin(peer, request.headers());
        request.extensions_mut().insert(peer);
        // The request and any streaming response hold the guard, so the connection does not count
        // as idle.
        let busy_guard = ConnectionBusyGuard::new(guard);
        request.extensions_mut().insert(busy_guard);
        return Box::pin(router.call(request));
    }
    if request.uri().path() == sse::PATH {
        let stop = stop.clone();
        return Box::pin(async move {
            let https = state.is_https(peer, &request);
            let busy_guard = ConnectionBusyGuard::new(guard);
            let mut response = sse::handle(state.ingress.clone(), request, busy_guard, stop).await;
            if let Some(api) = &state.api {
                api.add_security_headers(https, &mut response);
            }
            Ok(response)
        });
    }
    let router = TowerToHyperService::new(state.router.clone());
    let https = state.is_https(peer, &request);
    Box::pin(async move {
        let _guard = guard;
        let mut response = match serve_ui(&state, &request).await {
            Some(response) => response,
            None => router.call(request).await?,
        };
        if let Some(api) = &state.api {
            api.add_security_headers(https, &mut response);
        }
        Ok(response)
    })
}

async fn serve_queue<N: Node>(
    state: Arc<HttpServerState<N>>,
    peer: RequestPeer,
    request: Request<Incoming>,
    stop: CancellationToken,
    _busy: impl Send,
) -> Result<Response<Body>, Infallible> {
    let client = state.proxies.origin(peer, request.headers());
    Ok(sqs::handle(&state.ingress, request, client, &stop).await)
}

/// Responds with 404 for a path that is served on a different listener.
fn wrong_listener<N>(
    state: &HttpServerState<N>,
    peer: RequestPeer,
    request: &Request<Incoming>,
    detail: &str,
) -> Response<Body> {
    let problem = HttpProblem::new(ErrorCode::NotFound, StatusCode::NOT_FOUND, detail);
    // The body is left unread, so the connection must be closed.
    let mut response = problem
        .close_connection_if(!request.body().is_end_stream())
        .into_response();
    if let Some(api) = &state.api {
        api.add_security_headers(state.is_https(peer, request), &mut response);
    }
    response
}

/// Serves the web UI, if the API is enabled and the request is for it.
async fn serve_ui<N>(
    state: &HttpServerState<N>,
    request: &Request<Incoming>,
) -> Option<Response<Body>> {
    let api = state.api.as_ref()?;
    let path = request.uri().path();
    if probes::PROBE_PATHS.contains(&path) {
        return None;
    }
    api.ui()
        .serve(request.method(), path, request.headers())
        .await
}

fn is_api(path: &str) -> bool {
    let suffix = path.strip_prefix(rest::PREFIX);
    suffix.is_some_and(|suffix| suffix.is_empty() || suffix.starts_with('/'))
}
