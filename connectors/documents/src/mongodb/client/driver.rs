//! Configures the official driver.

use std::{sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind};
use mongodb::{
    Client,
    error::ErrorKind as DriverErrorKind,
    event::EventHandler,
    options::{ClientOptions, ConnectionString, SelectionCriteria},
};
use tokio::{runtime::Handle, time::timeout};

use super::{topology::MongodbTopology, tunnel::MongodbTunnel};
use crate::mongodb::config::{MongodbConnectOptions, connection_string::MongodbHost};

/// How long a dropped client may take to close its cursors and sessions on the server.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// A driver instance with its tunnel.
pub(super) struct MongodbDriver {
    pub(super) client: Client,
    pub(super) topology: Arc<MongodbTopology>,
    /// The members that the source reads from.
    pub(super) read_preference: Option<SelectionCriteria>,
    pub(super) app_name: String,
    tunnel: Option<MongodbTunnel>,
}

impl MongodbDriver {
    /// Starts monitoring the deployment, or only the server `direct`.
    pub(super) async fn start(
        options: &MongodbConnectOptions,
        direct: Option<&MongodbHost>,
    ) -> Result<Self, ConnectorError> {
        let mut uri = ConnectionString::parse(options.address.driver_uri(direct))
            .map_err(|error| invalid_settings(&error))?;
        uri.credential.clone_from(&options.credential);
        let resolved = timeout(options.connect_timeout, ClientOptions::parse(uri)).await;
        let seeds = options.address.seeds();
        let lookup_error = |reason: &str| {
            let name = seeds.first().map_or("", |seed| &seed.name);
            let message = format!("cannot look up the DNS seed list of `{name}`: {reason}");
            ConnectorError::new(ErrorKind::Unavailable, message)
        };
        let mut settings = resolved
            .map_err(|_| lookup_error("timed out"))?
            .map_err(|error| match &*error.kind {
                DriverErrorKind::DnsResolve { message, .. } => lookup_error(message),
                _ => invalid_settings(&error),
            })?;
        let topology = Arc::new(MongodbTopology::new(options.tls.is_some()));
        let tunnel = MongodbTunnel::open(options, Arc::clone(&topology)).await;
        let tunnel = tunnel.map_err(|error| {
            ConnectorError::new(ErrorKind::Unavailable, "cannot listen on 127.0.0.1")
                .with_source(error)
        })?;
        let observer = Arc::clone(&topology);
        let observe = move |event| observer.observe(event);
        settings.sdam_event_handler = Some(EventHandler::callback(observe));
        // The tunnel encrypts.
        (settings.tls, settings.socks5_proxy) = (None, Some(tunnel.proxy.clone()));
        let app_name = settings
            .app_name
            .get_or_insert_with(|| "hermod".to_owned())
            .clone();
        settings.connect_timeout = Some(options.connect_timeout);
        settings.server_selection_timeout = Some(options.connect_timeout);
        let read_preference = settings.selection_criteria.take();
        Ok(Self {
            client: Client::with_options(settings).map_err(|error| invalid_settings(&error))?,
            topology,
            read_preference,
            app_name,
            tunnel: Some(tunnel),
        })
    }
}

impl Drop for MongodbDriver {
    fn drop(&mut self) {
        let (client, tunnel) = (self.client.clone(), self.tunnel.take());
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(async move {
                timeout(SHUTDOWN_TIMEOUT, client.shutdown()).await.ok();
                drop(tunnel);
            });
        }
    }
}

/// I10: the driver is given no connection string with a password that it could quote.
fn invalid_settings(error: &mongodb::error::Error) -> ConnectorError {
    let message = format!("the connection settings are invalid: {}", error.kind);
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
}
