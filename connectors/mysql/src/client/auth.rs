//! The connection handshake: TLS negotiation and authentication.

use std::{collections::HashMap, error::Error, io};

use hermod_connectors_kit::connection::{
    keepalive::set_default_keepalive, offload::blocking, proxy::dial,
};
use mysql_common::{
    auth::plugins::{
        AuthProc, ChallengeResponsePlugin as _, Context, mysql_native_password::SCRAMBLE_LENGTH,
    },
    constants::{CapabilityFlags, UTF8MB4_GENERAL_CI},
    io::ParseBuf,
    packets::{AuthPlugin, HandshakePacket, HandshakeResponse, SslRequest},
    proto::MySerialize,
};
use rustls::pki_types::ServerName;
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;

use super::packets::{MysqlPacketStream, MysqlTransport};
use crate::{
    config::{MysqlConnectOptions, MysqlTlsMode},
    error::MysqlSessionError,
};

/// Maximum packet size announced to the server, equal to the largest that a server supports.
const MAX_PACKET_BYTES: u32 = 1 << 30;

/// Returns the authenticated connection, the server version, and the capabilities of both sides.
pub(crate) async fn connect(
    options: &MysqlConnectOptions,
) -> Result<(MysqlPacketStream, String, CapabilityFlags), MysqlSessionError> {
    let options = &with_token(options).await?;
    let mut packets = MysqlPacketStream::new(open(options).await?, options.to_string());
    let handshake = packets.receive().await?;
    let handshake: HandshakePacket<'_> = ParseBuf(&handshake)
        .parse(())
        .map_err(|_| packets.protocol_error("an invalid MySQL handshake"))?;
    let server_flags = handshake.capabilities();
    let mut client_flags = requested_flags(options) & server_flags;
    let mut is_secure = options.is_local();
    if let Some(tls) = options.tls.clone().filter(|_| !options.is_local()) {
        if server_flags.contains(CapabilityFlags::CLIENT_SSL) {
            client_flags |= CapabilityFlags::CLIENT_SSL;
            let request = SslRequest::new(client_flags, MAX_PACKET_BYTES, UTF8MB4_GENERAL_CI as u8);
            packets.send(&serialize_packet(&request)).await?;
            let (stream, sequence) = packets.into_transport()?;
            let name = ServerName::try_from(options.host.clone());
            let name = name.map_err(|_| {
                MysqlSessionError::Login(format!("`{}` is not a valid host name", options.host))
            })?;
            let stream = TlsConnector::from(tls).connect(name, stream).await;
            let stream = stream.map_err(|source| MysqlSessionError::Io {
                server: format!("{options} (TLS)"),
                source,
            })?;
            packets = MysqlPacketStream::new(Box::new(stream), options.to_string());
            packets.set_sequence(sequence);
            is_secure = true;
        } else if options.mode != MysqlTlsMode::Prefer {
            return Err(MysqlSessionError::Login(format!(
                "`{options}` does not support TLS. Enable it on the server, or set `sslmode: disable`"
            )));
        }
    }
    let mut authenticator = MysqlAuthenticator {
        options,
        plugin: AuthPlugin::MysqlNativePassword,
        nonce: handshake.nonce()[..SCRAMBLE_LENGTH].to_vec(),
        is_secure,
    };
    // The server announces its default plugin, and requests a switch if the account uses a
    // different one.
    if let Some(plugin) = handshake.auth_plugin() {
        authenticator.plugin = match plugin {
            AuthPlugin::CachingSha2Password => AuthPlugin::CachingSha2Password,
            _ => AuthPlugin::MysqlNativePassword,
        };
    }
    let attributes = HashMap::from([("program_name".to_owned(), "hermod".to_owned())]);
    let response = HandshakeResponse::new(
        authenticator.auth_response()?,
        handshake.server_version_parsed().unwrap_or((8, 0, 0)),
        Some(options.user.as_bytes()),
        options.database.as_ref().map(String::as_bytes),
        Some(authenticator.plugin.borrow()),
        client_flags,
        client_flags
            .contains(CapabilityFlags::CLIENT_CONNECT_ATTRS)
            .then_some(attributes),
        MAX_PACKET_BYTES,
    );
    packets.send(&serialize_packet(&response)).await?;
    authenticator.finish(&mut packets).await?;
    let version = handshake.server_version_str().into_owned();
    Ok((packets, version, client_flags))
}

/// Returns the options with a fresh token as the password, if they have an identity.
async fn with_token(
    options: &MysqlConnectOptions,
) -> Result<MysqlConnectOptions, MysqlSessionError> {
    let mut options = options.clone();
    if let Some(identity) = &options.identity {
        let token = identity
            .database_password((&options.host, options.port), &options.user)
            .await;
        options.password =
            Some(token.map_err(|error| MysqlSessionError::Identity(Box::new(error)))?);
    }
    Ok(options)
}

/// Returns the capabilities that the client uses if the server has them.
fn requested_flags(options: &MysqlConnectOptions) -> CapabilityFlags {
    let mut flags = CapabilityFlags::CLIENT_LONG_PASSWORD
        | CapabilityFlags::CLIENT_LONG_FLAG
        | CapabilityFlags::CLIENT_PROTOCOL_41
        | CapabilityFlags::CLIENT_TRANSACTIONS
        | CapabilityFlags::CLIENT_SECURE_CONNECTION
        | CapabilityFlags::CLIENT_MULTI_STATEMENTS
        | CapabilityFlags::CLIENT_MULTI_RESULTS
        | CapabilityFlags::CLIENT_PLUGIN_AUTH
        | CapabilityFlags::CLIENT_PLUGIN_AUTH_LENENC_CLIENT_DATA
        | CapabilityFlags::CLIENT_CONNECT_ATTRS;
    // The flag must be set in both the TLS request and the handshake response.
    flags.set(
        CapabilityFlags::CLIENT_CONNECT_WITH_DB,
        options.database.is_some(),
    );
    flags
}

async fn open(options: &MysqlConnectOptions) -> Result<Box<dyn MysqlTransport>, MysqlSessionError> {
    let io_error = |source| MysqlSessionError::Io {
        server: options.to_string(),
        source,
    };
    if options.is_local() {
        let socket = UnixStream::connect(&options.host).await.map_err(io_error)?;
        return Ok(Box::new(socket));
    }
    Ok(Box::new(connect_tcp(options).await.map_err(io_error)?))
}

async fn connect_tcp(options: &MysqlConnectOptions) -> io::Result<TcpStream> {
    let socket = dial(options.proxy.as_ref(), &options.host, options.port).await?;
    socket.set_nodelay(true)?;
    // Snapshot reads and slow statements have no timeout, so use keepalive to detect a dead peer.
    set_default_keepalive(&socket)?;
    Ok(socket)
}

fn serialize_packet(packet: &impl MySerialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    packet.serialize(&mut bytes);
    bytes
}

/// Strips the NUL terminator from a nonce. That of Ed25519 has none, and may end in any byte.
fn trim_nonce(plugin: &AuthPlugin<'_>, bytes: &[u8]) -> Vec<u8> {
    let trimmed = bytes
        .strip_suffix(b"\0")
        .filter(|_| *plugin != AuthPlugin::Ed25519);
    trimmed.unwrap_or(bytes).to_vec()
}

/// State of the authentication exchange.
struct MysqlAuthenticator<'a> {
    options: &'a MysqlConnectOptions,
    plugin: AuthPlugin<'static>,
    nonce: Vec<u8>,
    /// Whether the connection is protected from eavesdropping.
    is_secure: bool,
}

impl Context for &MysqlAuthenticator<'_> {
    fn pass(&self) -> &[u8] {
        self.options.password.as_deref().unwrap_or("").as_bytes()
    }

    fn is_ipc_transport(&self) -> bool {
        self.options.is_local()
    }

    fn is_tls_transport(&self) -> bool {
        self.is_secure && !self.options.is_local()
    }

    fn scramble(&self) -> &[u8] {
        &self.nonce
    }

    fn server_key_pem(&self) -> Option<&[u8]> {
        None
    }
}

impl MysqlAuthenticator<'_> {
    /// Computes the authentication response for the current plugin.
    fn auth_response(&self) -> Result<Option<Vec<u8>>, MysqlSessionError> {
        let is_supported = match &self.plugin {
            AuthPlugin::CachingSha2Password
            | AuthPlugin::MysqlNativePassword
            | AuthPlugin::Ed25519 => true,
            // With an identity, TLS is off only on request, as for the Cloud SQL Auth Proxy.
            AuthPlugin::MysqlClearPassword => self.is_secure || self.options.identity.is_some(),
            _ => false,
        };
        if !is_supported {
            let name = String::from_utf8_lossy(self.plugin.as_bytes()).into_owned();
            let reason = match &self.plugin {
                AuthPlugin::MysqlClearPassword => "requires TLS. Set `sslmode: require`",
                // MySQL picks any of its plugins for an unknown user.
                _ => {
                    "is not supported. Check `user` and `password`, or switch the account to `caching_sha2_password` or `ed25519`"
                }
            };
            return Err(MysqlSessionError::Login(format!(
                "`{}` requested authentication plugin `{name}`, which {reason}",
                self.options
            )));
        }

        let failed = |error: &dyn Error| {
            MysqlSessionError::Login(format!("cannot log in to `{}`: {error}", self.options))
        };
        let mut plugin = AuthProc::init(&self.plugin).map_err(|error| failed(&error))?;
        let response = plugin
            .run(self, &self.nonce)
            .map_err(|error| failed(&error))?;
        Ok(response.data().map(<[u8]>::to_vec))
    }

    async fn finish(&mut self, packets: &mut MysqlPacketStream) -> Result<(), MysqlSessionError> {
        loop {
            let packet = packets.receive().await?;
            match packet.first() {
                Some(0) => return Ok(()),
                // The server requests a switch to another plugin.
                Some(0xfe) if packet.len() > 1 => {
                    let mut parts = packet[1..].splitn(2, |byte| *byte == 0);
                    let name = parts.next().unwrap_or_default();
                    self.plugin = AuthPlugin::from_bytes(name).into_owned();
                    self.nonce = trim_nonce(&self.plugin, parts.next().unwrap_or_default());
                    let response = self.auth_response()?.unwrap_or_default();
                    packets.send(&response).await?;
                }
                Some(1) if self.plugin == AuthPlugin::CachingSha2Password => {
                    // 3: fast authentication succeeded. 4: the server needs the full password.
                    if packet.get(1) == Some(&4) {
                        self.send_password(packets).await?;
                    }
                }
                _ => return Err(packets.protocol_error("an invalid authentication response")),
            }
        }
    }

    async fn send_password(
        &self,
        packets: &mut MysqlPacketStream,
    ) -> Result<(), MysqlSessionError> {
        let mut password = self.options.password.clone().unwrap_or_default();
        password.push('\0');
        if self.is_secure {
            return packets.send(password.as_bytes()).await;
        }
        if self.options.mode != MysqlTlsMode::Disable {
            // A man in the middle could have stripped TLS and could supply their own public key.
            return Err(MysqlSessionError::Login(format!(
                "`{}` requires the full password but does not support TLS. Enable TLS on the \
                 server, or set `sslmode: disable` to encrypt the password with the public key \
                 that the server provides",
                self.options
            )));
        }
        packets.send(&[2]).await?;
        let key = packets.receive().await?;
        let scrambled = password.bytes().zip(self.nonce.iter().cycle());
        let scrambled: Vec<u8> = scrambled.map(|(a, b)| a ^ b).collect();
        // The server chooses the key's size, and so the time that this takes.
        let encrypted = blocking(move || {
            let key = key.get(1..).unwrap_or_default();
            mysql_common::crypto::encrypt(&scrambled, key)
        });
        let Ok(Ok(encrypted)) = encrypted.await else {
            return Err(packets.protocol_error("an invalid public key"));
        };
        packets.send(&encrypted).await
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use socket2::SockRef;
    use tokio::net::TcpListener;

    use super::*;
    use crate::config::MysqlConnectParams;

    #[test]
    fn ed25519_nonce_keeps_a_final_zero() {
        assert_eq!(trim_nonce(&AuthPlugin::Ed25519, b"a\0"), b"a\0");
        assert_eq!(trim_nonce(&AuthPlugin::MysqlNativePassword, b"a\0"), b"a");
    }

    #[tokio::test]
    async fn enables_tcp_keepalive() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let params = MysqlConnectParams {
            host: Some("127.0.0.1".to_owned()),
            port: Some(listener.local_addr().unwrap().port()),
            ..MysqlConnectParams::default()
        };
        let options = MysqlConnectOptions::from_params(params, Duration::from_secs(10)).unwrap();
        let stream = connect_tcp(&options).await.unwrap();
        let socket = SockRef::from(&stream);
        assert!(socket.keepalive().unwrap());
        let times = [
            socket.tcp_keepalive_time().unwrap(),
            socket.tcp_keepalive_interval().unwrap(),
            socket.tcp_user_timeout().unwrap().unwrap_or_default(),
        ];
        assert_eq!(times, [30, 10, 60].map(Duration::from_secs));
        assert_eq!(socket.tcp_keepalive_retries().unwrap(), 3);
    }
}
