//! Follows the driver's server monitoring, to fail promptly and with the real cause.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

use hermod_sdk::{ConnectorError, ErrorKind};
use mongodb::{
    ServerType,
    error::{Error as DriverError, ErrorKind as DriverErrorKind},
    event::sdam::SdamEvent,
    options::ServerAddress,
};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::mongodb::config::connection_string::{DEFAULT_PORT, MongodbHost};

/// What is known about the servers of a deployment.
pub(super) struct MongodbTopology {
    is_encrypted: bool,
    /// By `host:port`.
    servers: Mutex<BTreeMap<String, ServerState>>,
    changed: Notify,
}

#[derive(Default)]
struct ServerState {
    is_member: bool,
    /// Why the latest heartbeat failed.
    heartbeat_failure: Option<String>,
    /// Why the latest connection attempt failed, which the driver does not learn.
    dial_failure: Option<(ErrorKind, String)>,
    /// Canceled when the server becomes unusable.
    lost: CancellationToken,
}

fn name_of(address: &ServerAddress) -> String {
    match address {
        ServerAddress::Tcp { host, port } => {
            let (name, port) = (host.clone(), port.unwrap_or(DEFAULT_PORT));
            MongodbHost { name, port }.to_string()
        }
        other => other.to_string(),
    }
}

/// Returns whether an error came from the server, which is thus not frozen.
fn is_response(error: &DriverError) -> bool {
    matches!(
        *error.kind,
        DriverErrorKind::Authentication { .. } | DriverErrorKind::Command(_)
    )
}

impl MongodbTopology {
    pub(super) fn new(is_encrypted: bool) -> Self {
        Self {
            is_encrypted,
            servers: Mutex::default(),
            changed: Notify::new(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, ServerState>> {
        self.servers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn observe(&self, event: SdamEvent) {
        let mut servers = self.lock();
        match event {
            SdamEvent::TopologyDescriptionChanged(event) => {
                for server in servers.values_mut() {
                    server.is_member = false;
                }
                for address in event.new_description.servers().into_keys() {
                    servers.entry(name_of(address)).or_default().is_member = true;
                }
            }
            // The driver would wait for a frozen primary's responses even after it has seen another
            // member being elected.
            SdamEvent::ServerDescriptionChanged(event)
                if event.new_description.server_type() == ServerType::Unknown
                    && event.previous_description.server_type() != ServerType::Unknown
                    && !event.new_description.error().is_some_and(is_response) =>
            {
                let server = servers.entry(name_of(&event.address)).or_default();
                std::mem::take(&mut server.lost).cancel();
            }
            SdamEvent::ServerHeartbeatFailed(event) => {
                let server = servers.entry(name_of(&event.server_address)).or_default();
                server.heartbeat_failure = Some(event.failure.kind.to_string());
            }
            SdamEvent::ServerHeartbeatSucceeded(event) => {
                let server = servers.entry(name_of(&event.server_address)).or_default();
                server.heartbeat_failure = None;
            }
            _ => return,
        }
        self.changed.notify_one();
    }

    /// Returns a token that is canceled when the server next becomes unusable.
    pub(super) fn loss_of(&self, host: &MongodbHost) -> CancellationToken {
        let mut servers = self.lock();
        servers.entry(host.to_string()).or_default().lost.clone()
    }

    pub(super) fn record_dial(&self, host: &MongodbHost, failure: Option<&ConnectorError>) {
        let failure = failure.map(|error| (error.kind(), error.to_string()));
        let mut servers = self.lock();
        servers.entry(host.to_string()).or_default().dial_failure = failure;
    }

    /// Waits until no member responds, so that waiting for an election is pointless.
    pub(super) async fn until_unreachable(&self) {
        loop {
            self.changed.notified().await;
            let servers = self.lock();
            let mut members = servers.values().filter(|server| server.is_member);
            if !servers.is_empty() && members.all(|server| server.heartbeat_failure.is_some()) {
                return;
            }
        }
    }

    /// Returns whether the driver has discarded a seed, because its replica set does not list it
    /// under that address.
    pub(super) fn is_unlisted(&self, host: &MongodbHost) -> bool {
        let servers = self.lock();
        let server = servers.get(&host.to_string().to_ascii_lowercase());
        server.is_some_and(|server| !server.is_member)
    }

    /// Explains why no server can run a command.
    pub(super) fn selection_error(&self) -> ConnectorError {
        let hint = if self.is_encrypted {
            "If the server requires a client certificate, set `tls.certificate_file`"
        } else {
            "If the server requires TLS, set `tls: {}`"
        };
        let (mut kind, mut reasons) = (ErrorKind::Unavailable, Vec::new());
        for (name, server) in self.lock().iter().filter(|(_, server)| server.is_member) {
            reasons.push(match (&server.dial_failure, &server.heartbeat_failure) {
                (Some((dial_kind, reason)), _) => {
                    if *dial_kind != ErrorKind::Unavailable {
                        kind = *dial_kind;
                    }
                    reason.clone()
                }
                (None, Some(reason)) => format!("`{name}` does not respond ({reason}). {hint}"),
                (None, None) => format!("`{name}` is not available as the primary"),
            });
        }
        let message = format!("no suitable server is available: {}", reasons.join("; "));
        ConnectorError::new(kind, message).denied()
    }
}
