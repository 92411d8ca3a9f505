//! A SOCKS5 listener on loopback through which the driver reaches every server.
//!
//! The driver cannot be handed a connection, but it can use a SOCKS5 proxy. Dialing on its behalf
//! gives it Hermod's address policy (I10), HTTP proxies and trust store, and lets Hermod close the
//! connections to a server that has stopped responding.
//!
//! Source: RFC 1928 and RFC 1929.

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr},
    sync::Arc,
    time::Duration,
};

use hermod_connectors_kit::connection::{
    handshake::{certificate_hint, connect_error},
    keepalive::set_default_keepalive,
    proxy::{ProxySelector, dial},
};
use hermod_sdk::{ConnectorError, ErrorKind};
use mongodb::options::Socks5Proxy;
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_rustls::TlsConnector;
use uuid::Uuid;

use super::topology::MongodbTopology;
use crate::mongodb::config::{MongodbConnectOptions, connection_string::MongodbHost};

const USER: &str = "hermod";
const BUFFER_BYTES: usize = 128 << 10;
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Hint for a failed handshake, as with a server that does not use TLS.
const TLS_UNSUPPORTED_HINT: &str = ". If the server does not use TLS on that port, remove `tls`";

trait Transport: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Transport for T {}

/// The listener. Dropping it closes all its connections.
pub(super) struct MongodbTunnel {
    pub(super) proxy: Socks5Proxy,
    _task: JoinSet<()>,
}

struct Dialer {
    /// Keeps other local processes from using the connector's proxy and client certificate.
    password: String,
    proxy: Option<ProxySelector>,
    tls: Option<Arc<ClientConfig>>,
    timeout: Duration,
    topology: Arc<MongodbTopology>,
}

impl MongodbTunnel {
    pub(super) async fn open(
        options: &MongodbConnectOptions,
        topology: Arc<MongodbTopology>,
    ) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let password = Uuid::new_v4().to_string();
        let mut proxy = Socks5Proxy::builder().host("127.0.0.1").build();
        proxy.port = Some(listener.local_addr()?.port());
        proxy.authentication = Some((USER.to_owned(), password.clone()));
        let dialer = Dialer {
            password,
            proxy: options.proxy.clone(),
            tls: options.tls.clone(),
            timeout: options.connect_timeout,
            topology,
        };
        let mut task = JoinSet::new();
        task.spawn(accept(listener, Arc::new(dialer)));
        Ok(Self { proxy, _task: task })
    }
}

async fn accept(listener: TcpListener, dialer: Arc<Dialer>) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        match listener.accept().await {
            // The driver learns of any failure from the closed connection.
            Ok((driver, _)) => drop(connections.spawn(Arc::clone(&dialer).serve(driver))),
            Err(_) => sleep(ACCEPT_RETRY_DELAY).await,
        }
    }
}

impl Dialer {
    async fn serve(self: Arc<Self>, mut driver: TcpStream) -> io::Result<()> {
        driver.set_nodelay(true)?;
        let host = timeout(self.timeout, self.read_request(&mut driver)).await??;
        let lost = self.topology.loss_of(&host);
        let mut server = match self.connect(&host).await {
            Ok(server) => server,
            Err(error) => {
                self.topology.record_dial(&host, Some(&error));
                // "Host unreachable".
                return driver.write_all(&[5, 4, 0, 1, 0, 0, 0, 0, 0, 0]).await;
            }
        };
        self.topology.record_dial(&host, None);
        driver.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await?;
        let copy = tokio::io::copy_bidirectional_with_sizes(
            &mut driver,
            &mut server,
            BUFFER_BYTES,
            BUFFER_BYTES,
        );
        lost.run_until_cancelled(copy).await.transpose().map(drop)
    }

    /// Authenticates the driver and returns the server that it asks for.
    async fn read_request(&self, driver: &mut TcpStream) -> io::Result<MongodbHost> {
        let _version = driver.read_u8().await?;
        let _methods = read_counted(driver).await?;
        driver.write_all(&[5, 2]).await?;
        let _version = driver.read_u8().await?;
        let _user = read_counted(driver).await?;
        if read_counted(driver).await? != self.password.as_bytes() {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        driver.write_all(&[1, 0]).await?;
        let name = match driver.read_u32().await?.to_be_bytes() {
            [5, 1, 0, 1] => Ipv4Addr::from(driver.read_u32().await?).to_string(),
            [5, 1, 0, 3] => String::from_utf8_lossy(&read_counted(driver).await?).into_owned(),
            [5, 1, 0, 4] => Ipv6Addr::from(driver.read_u128().await?).to_string(),
            _ => return Err(io::ErrorKind::InvalidData.into()),
        };
        let port = driver.read_u16().await?;
        Ok(MongodbHost { name, port })
    }

    async fn connect(&self, host: &MongodbHost) -> Result<Box<dyn Transport>, ConnectorError> {
        let address = host.to_string();
        let timed_out = |hint: &str| {
            let message = format!("timed out connecting to `{address}`{hint}");
            ConnectorError::new(ErrorKind::Unavailable, message)
        };
        // The driver's timeout covers both steps, and would hide which of them stalled.
        let step_timeout = self.timeout * 9 / 10;
        let stream = timeout(step_timeout, async {
            let stream = dial(self.proxy.as_ref(), &host.name, host.port).await?;
            stream.set_nodelay(true)?;
            set_default_keepalive(&stream)?;
            io::Result::Ok(stream)
        });
        let stream = stream.await.map_err(|_| timed_out(""))?.map_err(|error| {
            let hint = match error.kind() {
                io::ErrorKind::ConnectionRefused => {
                    ". Check that the server is running and that the host and port are correct"
                }
                _ => "",
            };
            connect_error(&address, hint, error)
        })?;
        let Some(tls) = &self.tls else {
            return Ok(Box::new(stream));
        };
        let name = ServerName::try_from(host.name.clone())
            .map_err(|error| connect_error(&address, "", io::Error::other(error)))?;
        let handshake = TlsConnector::from(Arc::clone(tls)).connect(name, stream);
        let stream = timeout(step_timeout, handshake).await;
        let stream = stream.map_err(|_| timed_out(TLS_UNSUPPORTED_HINT))?;
        let stream = stream.map_err(|error| {
            let hint = match error.get_ref().and_then(|cause| cause.downcast_ref()) {
                Some(rustls::Error::InvalidCertificate(problem)) => certificate_hint(problem),
                _ => TLS_UNSUPPORTED_HINT,
            };
            connect_error(&address, hint, error)
        })?;
        Ok(Box::new(stream))
    }
}

/// Reads a field that is prefixed with its length.
async fn read_counted(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; stream.read_u8().await?.into()];
    stream.read_exact(&mut bytes).await?;
    Ok(bytes)
}
