//! Cluster membership credentials: a certificate that can only be issued with the cluster secret.
//!
//! Every node derives the same certificate authority key from the secret (HKDF-SHA256, RFC 5869,
//! then Ed25519) and never stores it. On each start, a node generates its own key pair and signs
//! its certificate with the authority's key. A peer is trusted if and only if that authority signed
//! its certificate or, while the secret is rotated, the authority of another accepted secret did.
//!
//! Anyone who can connect can use a certificate to test guesses of the secret offline, so the
//! secret must be random rather than chosen by a person.

use std::{error::Error, fmt, sync::Arc};

use hkdf::Hkdf;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PKCS_ED25519,
};
use rustls::{
    ClientConfig, RootCertStore, ServerConfig,
    client::Resumption,
    crypto::CryptoProvider,
    pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName},
    server::WebPkiClientVerifier,
    version::TLS13,
};
use sha2::Sha256;

use super::mismatches::SecretMismatches;

/// Minimum length of the cluster secret, in bytes. 16 random bytes cannot be guessed.
pub const SECRET_BYTES_MIN: usize = 16;

/// The host name in every node's certificate. Nodes are distinguished by ID, not by address.
const CERTIFICATE_HOST_NAME: &str = "node.hermod.internal";

/// HKDF context that separates the authority's key from any other key derived from the secret.
const PURPOSE: &[u8] = b"hermod cluster authority v1";

/// The PKCS#8 prefix of a 32-byte Ed25519 key. Source: RFC 8410, section 7.
const PKCS8_ED25519: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// Nodes communicate only over HTTP/2.
const PROTOCOL: &[u8] = b"h2";

/// Error returned when a node's identity cannot be created.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The secret is too short.
    #[error(
        "the cluster secret is {bytes} bytes long, but must be at least {SECRET_BYTES_MIN}. \
         Generate one with `openssl rand -hex 32`"
    )]
    ShortSecret {
        /// Length of the secret.
        bytes: usize,
    },
    /// The certificate could not be created.
    #[error("cannot create the certificate of node `{node}`")]
    Certificate {
        /// The name of the node.
        node: String,
        /// The cause.
        #[source]
        source: Box<dyn Error + Send + Sync>,
    },
}

/// A node's TLS identity within its cluster. Cheap to clone.
#[derive(Clone)]
pub struct NodeTlsIdentity {
    node: Arc<str>,
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    /// Shared by all connections that use this identity.
    pub(super) mismatches: Arc<SecretMismatches>,
}

impl NodeTlsIdentity {
    /// Creates a node's identity from the cluster secret. The secret is used verbatim, including
    /// any trailing newline.
    ///
    /// # Errors
    ///
    /// Fails if the secret is shorter than [`SECRET_BYTES_MIN`] or the system's random number
    /// generator fails.
    pub fn from_secret(secret: &[u8], node: &str) -> Result<Self, IdentityError> {
        Self::from_secrets(secret, &[], node)
    }

    /// Like [`Self::from_secret`], but also trusts the peers that use one of the `accepted` secrets.
    /// Two nodes connect if each trusts the secret that the other uses.
    ///
    /// # Errors
    ///
    /// As [`Self::from_secret`], for any of the secrets.
    pub fn from_secrets(
        secret: &[u8],
        accepted: &[&[u8]],
        node: &str,
    ) -> Result<Self, IdentityError> {
        let bytes = accepted
            .iter()
            .map(|other| other.len())
            .fold(secret.len(), usize::min);
        if bytes < SECRET_BYTES_MIN {
            return Err(IdentityError::ShortSecret { bytes });
        }

        build_identity(secret, accepted, node).map_err(|source| IdentityError::Certificate {
            node: node.to_owned(),
            source,
        })
    }

    /// Returns the name of the node.
    pub fn node(&self) -> &str {
        &self.node
    }

    /// Returns the addresses that this node has recently failed to connect to because one side does
    /// not trust the other's secret.
    pub fn secret_mismatches(&self) -> Vec<String> {
        self.mismatches.addresses()
    }

    pub(super) fn server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.server)
    }

    pub(super) fn client(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.client)
    }

    pub(super) fn peer_name() -> Result<ServerName<'static>, rustls::pki_types::InvalidDnsNameError>
    {
        ServerName::try_from(CERTIFICATE_HOST_NAME)
    }
}

/// I10: never prints the secret or a key.
impl fmt::Debug for NodeTlsIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity")
            .field("node", &self.node)
            .finish_non_exhaustive()
    }
}

fn build_identity(
    secret: &[u8],
    accepted: &[&[u8]],
    node: &str,
) -> Result<NodeTlsIdentity, Box<dyn Error + Send + Sync>> {
    let issuer = Issuer::new(authority_params(), authority_key(secret)?);
    let key = KeyPair::generate_for(&PKCS_ED25519)?;
    let certificate = member_params(node)?.signed_by(&key, &issuer)?;
    let chain: Vec<CertificateDer<'static>> = vec![certificate.der().clone()];
    let key = || PrivateKeyDer::from(PrivatePkcs8KeyDer::from(key.serialize_der()));

    let mut roots = RootCertStore::empty();
    for trusted in accepted.iter().chain([&secret]) {
        let root = authority_params().self_signed(&authority_key(trusted)?)?;
        roots.add(root.der().clone())?;
    }
    let roots = Arc::new(roots);
    let provider: Arc<CryptoProvider> = hermod_tls::provider();

    let verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
            .build()?;
    let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&[&TLS13])?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain.clone(), key())?;
    server.alpn_protocols = vec![PROTOCOL.to_vec()];
    // Connections are few and long-lived. With resumption disabled, each one presents its
    // certificate.
    server.send_tls13_tickets = 0;

    let mut client = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS13])?
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key())?;
    client.alpn_protocols = vec![PROTOCOL.to_vec()];
    client.resumption = Resumption::disabled();

    Ok(NodeTlsIdentity {
        node: node.into(),
        server: Arc::new(server),
        client: Arc::new(client),
        mismatches: Arc::default(),
    })
}

fn authority_key(secret: &[u8]) -> Result<KeyPair, Box<dyn Error + Send + Sync>> {
    let mut pkcs8 = [0; PKCS8_ED25519.len() + 32];
    let (head, seed) = pkcs8.split_at_mut(PKCS8_ED25519.len());
    head.copy_from_slice(&PKCS8_ED25519);
    Hkdf::<Sha256>::new(None, secret)
        .expand(PURPOSE, seed)
        .map_err(|error| error.to_string())?;
    let key = PrivatePkcs8KeyDer::from(pkcs8.as_slice());
    Ok(KeyPair::from_pkcs8_der_and_sign_algo(&key, &PKCS_ED25519)?)
}

fn authority_params() -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = common_name("Hermod cluster");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params
}

/// The certificate is valid from 1975 to 4096: a wrong clock must not lock a node out, and its key
/// lives only as long as the process.
fn member_params(node: &str) -> Result<CertificateParams, rcgen::Error> {
    let mut params = CertificateParams::new(vec![CERTIFICATE_HOST_NAME.to_owned()])?;
    params.distinguished_name = common_name(node);
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    Ok(params)
}

fn common_name(name: &str) -> DistinguishedName {
    let mut distinguished_name = DistinguishedName::new();
    distinguished_name.push(DnType::CommonName, name);
    distinguished_name
}
