//! Test certificates, and TLS clients that verify them.

use std::{fs, io, net::SocketAddr, path::PathBuf, sync::Arc};

use hermod_api::{Tls, TlsFiles};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, ExtendedKeyUsagePurpose, IsCa, KeyPair,
};
use rustls::{
    ClientConfig, RootCertStore,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName},
};
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, client::TlsStream};

/// A certificate authority.
pub(crate) struct TestCertificateAuthority(CertifiedIssuer<'static, KeyPair>);

/// A certificate and its key.
pub(crate) struct TestTlsIdentity {
    certificate: rcgen::Certificate,
    key: KeyPair,
}

impl TestCertificateAuthority {
    pub(crate) fn new() -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Self(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    pub(crate) fn issue(&self, name: &str) -> TestTlsIdentity {
        let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        let key = KeyPair::generate().unwrap();
        TestTlsIdentity {
            certificate: params.signed_by(&key, &self.0).unwrap(),
            key,
        }
    }

    /// Creates a client that trusts this authority and presents `identity`, if given.
    pub(crate) fn client(
        &self,
        identity: Option<&TestTlsIdentity>,
        protocol: &str,
    ) -> TlsConnector {
        let mut roots = RootCertStore::empty();
        roots.add(self.0.der().clone()).unwrap();
        let builder = ClientConfig::builder_with_provider(hermod_tls::provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots);
        let mut config = match identity {
            None => builder.with_no_client_auth(),
            Some(identity) => {
                let key = PrivateKeyDer::try_from(identity.key.serialize_der()).unwrap();
                let chain = vec![identity.der()];
                builder.with_client_auth_cert(chain, key).unwrap()
            }
        };
        config.alpn_protocols = vec![protocol.as_bytes().to_vec()];
        TlsConnector::from(Arc::new(config))
    }
}

impl TestTlsIdentity {
    pub(crate) fn der(&self) -> CertificateDer<'static> {
        self.certificate.der().clone()
    }
}

/// A server's certificate files, which tests can replace.
pub(crate) struct TestCertificateFiles {
    directory: TempDir,
}

impl TestCertificateFiles {
    pub(crate) fn new(identity: &TestTlsIdentity) -> Self {
        let files = Self {
            directory: tempfile::tempdir().unwrap(),
        };
        files.write(identity);
        files
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(crate) fn write(&self, identity: &TestTlsIdentity) {
        fs::write(self.path("cert.pem"), identity.certificate.pem()).unwrap();
        fs::write(self.path("key.pem"), identity.key.serialize_pem()).unwrap();
    }

    pub(crate) fn tls_files(&self) -> TlsFiles {
        TlsFiles::new(self.path("cert.pem"), self.path("key.pem"))
    }

    /// Returns TLS settings that require client certificates issued by `authority`.
    pub(crate) fn with_client_auth(&self, authority: &TestCertificateAuthority) -> TlsFiles {
        fs::write(self.path("clients.pem"), authority.0.pem()).unwrap();
        let mut files = self.tls_files();
        files.client_authority = Some(self.path("clients.pem"));
        files
    }

    pub(crate) fn tls(&self) -> Tls {
        Tls::load(self.tls_files()).unwrap()
    }
}

/// Connects with the server name `localhost`, which the certificate must match.
pub(crate) async fn connect(
    client: &TlsConnector,
    address: SocketAddr,
) -> io::Result<TlsStream<TcpStream>> {
    let stream = TcpStream::connect(address).await.unwrap();
    let name = ServerName::try_from("localhost").unwrap();
    client.connect(name, stream).await
}
