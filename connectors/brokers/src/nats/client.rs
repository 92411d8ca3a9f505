//! A NATS connection that does not reconnect.
//!
//! The client library normally reconnects and continues with the next message, which silently drops
//! the messages that were in flight. Here, a lost connection stays failed until the caller opens a
//! new one from a known position.

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use async_nats::{
    Client, ConnectOptions, Event, RequestErrorKind, ServerError,
    jetstream::{
        Context,
        context::{ContextBuilder, GetStreamByNameErrorKind},
    },
};
use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use hermod_sdk::{ConnectorError, ErrorKind};
use tokio::sync::watch;

use super::{config::NatsConnectionConfig, error};

/// A fault on a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
enum NatsConnectionFault {
    Disconnected,
    /// An asynchronous error from the server about an operation that gets no other response.
    ServerError(String),
}

pub(crate) struct NatsConnection {
    pub(crate) client: Client,
    servers: String,
    fault: watch::Receiver<Option<NatsConnectionFault>>,
    /// Number of received messages dropped because the reader was too slow.
    dropped: Arc<AtomicU64>,
    /// Blocks the library's reconnection attempts until it is dropped.
    _reconnect_guard: watch::Sender<()>,
}

impl NatsConnection {
    /// Connects.
    pub(crate) fn open(
        config: &NatsConnectionConfig,
    ) -> BoxFuture<'_, Result<Self, ConnectorError>> {
        Box::pin(async move {
            let internal_error = |message| ConnectorError::new(ErrorKind::Internal, message);
            let servers = config.servers().map_err(internal_error)?;
            let (fault_sender, fault) = watch::channel(None);
            let (fault_sender, dropped) = (Arc::new(fault_sender), Arc::new(AtomicU64::new(0)));
            let drop_counter = Arc::clone(&dropped);
            let (guard, released) = watch::channel(());
            let options = config
                .options()?
                .name("hermod")
                // Counted since the last successful connection. Once this connection is dropped, one
                // round of attempts ends the library's task.
                .max_reconnects(servers.len());
            let options = disable_reconnect(options, Arc::clone(&fault_sender), released);
            let options = options.event_callback(move |event| {
                match event {
                    Event::ServerError(ServerError::Other(text)) => {
                        fault_sender.send_if_modified(|fault| {
                            let is_first = fault.is_none();
                            fault.get_or_insert(NatsConnectionFault::ServerError(text));
                            is_first
                        });
                    }
                    Event::SlowConsumer(_) => {
                        drop_counter.fetch_add(1, Ordering::Relaxed);
                    }
                    _ => {}
                }
                std::future::ready(())
            });
            let result = options.connect(&servers[..]).await;
            let client = result.map_err(|error| error::connect_error(&config.url, &error))?;
            Ok(Self {
                client,
                servers: config.url.clone(),
                fault,
                dropped,
                _reconnect_guard: guard,
            })
        })
    }

    /// Returns a JetStream context, optionally for another domain.
    pub(crate) fn jetstream(&self, config: &NatsConnectionConfig, domain: Option<&str>) -> Context {
        let timeout = config.timeout();
        match domain {
            Some(domain) => ContextBuilder::new()
                .domain(domain)
                .timeout(timeout)
                .ack_timeout(timeout)
                .build(self.client.clone()),
            None => ContextBuilder::new()
                .timeout(timeout)
                .ack_timeout(timeout)
                .build(self.client.clone()),
        }
    }

    /// Waits for a connection fault.
    ///
    /// # Cancel safety
    /// A fault is permanent, so the next call returns it.
    pub(crate) fn wait_for_fault(&self) -> impl Future<Output = ConnectorError> + Send + use<> {
        let (mut fault, servers) = (self.fault.clone(), self.servers.clone());
        async move {
            let current = fault.wait_for(Option::is_some).await;
            match current.as_deref() {
                Ok(Some(NatsConnectionFault::ServerError(text))) => error::server_error(text),
                _ => ConnectorError::new(
                    ErrorKind::Unavailable,
                    format!("connection to `{servers}` was lost"),
                ),
            }
        }
    }

    /// Waits until the server has processed everything sent so far.
    pub(crate) async fn round_trip(&self) -> Result<(), ConnectorError> {
        // The inbox has no subscribers, and the server reports that only after it has processed
        // earlier messages.
        let unused_inbox = self.client.new_inbox();
        let round_trip = async {
            match self.client.request(unused_inbox, Bytes::new()).await {
                Err(error) if error.kind() != RequestErrorKind::NoResponders => {
                    let message = format!("`{}` did not respond: {error}", self.servers);
                    Err(ConnectorError::new(ErrorKind::Unavailable, message))
                }
                _ => Ok(()),
            }
        };
        self.run(round_trip).await?;
        // Server errors are delivered separately from responses.
        tokio::task::yield_now().await;
        match self.wait_for_fault().now_or_never() {
            Some(fault) => Err(fault),
            None => Ok(()),
        }
    }

    /// Returns the number of received messages dropped because they were not read in time.
    pub(crate) fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// Runs a future, failing early on a connection fault.
    pub(crate) async fn run<T>(
        &self,
        future: impl Future<Output = Result<T, ConnectorError>>,
    ) -> Result<T, ConnectorError> {
        tokio::select! {
            biased;
            result = future => result,
            fault = self.wait_for_fault() => Err(fault),
        }
    }
}

/// Allows only the first connection. A reconnection attempt is reported as a fault and blocks until
/// the connection is dropped.
fn disable_reconnect(
    options: ConnectOptions,
    fault_sender: Arc<watch::Sender<Option<NatsConnectionFault>>>,
    released: watch::Receiver<()>,
) -> ConnectOptions {
    let has_connected = AtomicBool::new(false);
    options.reconnect_to_server_callback(move |_, _| {
        let is_first = !has_connected.swap(true, Ordering::Relaxed);
        if !is_first {
            fault_sender.send_replace(Some(NatsConnectionFault::Disconnected));
        }
        let mut released = released.clone();
        async move {
            if !is_first {
                // Nothing is ever sent, so this completes when the sender is dropped.
                released.changed().await.ok();
            }
            None
        }
    })
}

/// Returns the name of the stream that is bound to a subject, if there is one.
pub(crate) async fn find_stream_name(
    context: &Context,
    subject: &str,
) -> Result<Option<String>, ConnectorError> {
    match context.stream_by_subject(subject).await {
        Ok(name) => Ok(Some(name)),
        Err(error) if error.kind() == GetStreamByNameErrorKind::NotFound => Ok(None),
        Err(error) => Err(error::request_error(&error)),
    }
}
