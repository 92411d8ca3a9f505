//! Plugs ring, Hermod's only crypto provider, into `jsonwebtoken`. It verifies public-key signatures and nothing else.

use jsonwebtoken::{
    Algorithm, AlgorithmFamily, DecodingKey, DecodingKeyKind,
    crypto::{CryptoProvider, JwtVerifier, KeyUtils},
    errors::{Error, ErrorKind},
    signature::{Error as SignatureError, Verifier},
};
use ring::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};

static PROVIDER: CryptoProvider = CryptoProvider {
    signer_factory: |_, _| Err(ErrorKind::UnsupportedAlgorithm.into()),
    verifier_factory: |algorithm, key| verifier(*algorithm, key),
    key_utils: KeyUtils::new_unimplemented(),
};

/// Installs ring as the process-wide provider, unless one is already installed.
pub(super) fn install() {
    PROVIDER.install_default().unwrap_or_default();
}

enum SignatureSchemeKind {
    Rsa(&'static RsaParameters),
    Curve(&'static dyn VerificationAlgorithm),
}

struct RingVerifier {
    algorithm: Algorithm,
    scheme: SignatureSchemeKind,
    key: DecodingKey,
}

fn verifier(algorithm: Algorithm, key: &DecodingKey) -> Result<Box<dyn JwtVerifier>, Error> {
    if key.family() != algorithm.family() || key.family() == AlgorithmFamily::Hmac {
        return Err(ErrorKind::InvalidAlgorithm.into());
    }
    let scheme = match algorithm {
        Algorithm::RS256 => SignatureSchemeKind::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
        Algorithm::RS384 => SignatureSchemeKind::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
        Algorithm::RS512 => SignatureSchemeKind::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
        Algorithm::PS256 => SignatureSchemeKind::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
        Algorithm::PS384 => SignatureSchemeKind::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
        Algorithm::PS512 => SignatureSchemeKind::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
        Algorithm::ES256 => SignatureSchemeKind::Curve(&signature::ECDSA_P256_SHA256_FIXED),
        Algorithm::ES384 => SignatureSchemeKind::Curve(&signature::ECDSA_P384_SHA384_FIXED),
        Algorithm::EdDSA => SignatureSchemeKind::Curve(&signature::ED25519),
        _ => return Err(ErrorKind::UnsupportedAlgorithm.into()),
    };
    Ok(Box::new(RingVerifier {
        algorithm,
        scheme,
        key: key.clone(),
    }))
}

impl Verifier<Vec<u8>> for RingVerifier {
    fn verify(&self, message: &[u8], signature: &Vec<u8>) -> Result<(), SignatureError> {
        let verified = match (&self.scheme, self.key.kind()) {
            (
                SignatureSchemeKind::Rsa(parameters),
                DecodingKeyKind::RsaModulusExponent { n, e },
            ) => {
                // Some providers publish the modulus with a sign byte. Source: RFC 7518, section 6.3.1.1
                let n = n.strip_prefix(&[0]).unwrap_or(n);
                let e = e.as_slice();
                RsaPublicKeyComponents { n, e }.verify(parameters, message, signature)
            }
            (SignatureSchemeKind::Curve(curve), DecodingKeyKind::SecretOrDer(point)) => {
                UnparsedPublicKey::new(*curve, point).verify(message, signature)
            }
            _ => return Err(SignatureError::new()),
        };
        verified.map_err(|_| SignatureError::new())
    }
}

impl JwtVerifier for RingVerifier {
    fn algorithm(&self) -> Algorithm {
        self.algorithm
    }
}
