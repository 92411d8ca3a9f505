//! SCRAM-SHA-256 authentication, in which neither side sends the password.
//!
//! Source: RFC 5802, RFC 7677.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};

/// Accepted iteration counts. Fewer than the RFC's minimum do not protect the password, and more
/// would keep the client busy for minutes.
const ITERATIONS: std::ops::RangeInclusive<u32> = 4096..=1_000_000;

type ScramKey = [u8; 32];

/// A SCRAM exchange that is waiting for the server's challenge.
pub(crate) struct MongodbScramClient {
    /// The client-first message without its GS2 header.
    client_first_bare: String,
    nonce: String,
    password: String,
}

/// A SCRAM exchange in which the server has yet to prove that it knows the user's credentials.
pub(crate) struct MongodbScramProof {
    /// The client-final message.
    pub(crate) message: String,
    server_signature: ScramKey,
}

impl MongodbScramClient {
    /// Starts an exchange. The nonce must never be reused.
    pub(crate) fn new(user: &str, password: &str, nonce: &[u8]) -> Self {
        // Source: RFC 5802, section 5.1.
        let user = user.replace('=', "=3D").replace(',', "=2C");
        let nonce = BASE64_STANDARD.encode(nonce);
        let prepared = stringprep::saslprep(password).map(std::borrow::Cow::into_owned);
        Self {
            client_first_bare: format!("n={user},r={nonce}"),
            nonce,
            // If SASLprep fails, the server will have stored the password unprepared too.
            password: prepared.unwrap_or_else(|_| password.to_owned()),
        }
    }

    /// Returns the client-first message.
    pub(crate) fn client_first(&self) -> String {
        format!("n,,{}", self.client_first_bare)
    }

    /// Responds to the server's challenge. Returns `None` if it is not a valid reply to the
    /// client-first message.
    pub(crate) fn respond(self, server_first: &str) -> Option<MongodbScramProof> {
        let [nonce, salt, iterations] = fields(server_first, ["r=", "s=", "i="])?;
        let salt = BASE64_STANDARD.decode(salt).ok()?;
        let iterations = iterations
            .parse()
            .ok()
            .filter(|iterations| ITERATIONS.contains(iterations))?;
        if !nonce.starts_with(&self.nonce) || nonce.len() == self.nonce.len() {
            return None;
        }
        let salted = salted_password(self.password.as_bytes(), &salt, iterations);
        let client_final = format!("c=biws,r={nonce}");
        let auth_message = format!("{},{server_first},{client_final}", self.client_first_bare);
        let client_key = mac(&salted, b"Client Key");
        let signature = mac(&Sha256::digest(client_key), auth_message.as_bytes());
        let proof: Vec<u8> = client_key
            .iter()
            .zip(signature)
            .map(|(a, b)| a ^ b)
            .collect();
        let proof = BASE64_STANDARD.encode(proof);
        Some(MongodbScramProof {
            message: format!("{client_final},p={proof}"),
            server_signature: mac(&mac(&salted, b"Server Key"), auth_message.as_bytes()),
        })
    }
}

impl MongodbScramProof {
    /// Verifies the server's signature, which proves that it knows the user's credentials too.
    pub(crate) fn verify_server(&self, server_final: &str) -> bool {
        let signature = fields(server_final, ["v="]).map(|[signature]| signature);
        signature
            .is_some_and(|signature| signature == BASE64_STANDARD.encode(self.server_signature))
    }
}

/// Returns the values of the given attributes, which must appear in this order.
fn fields<'a, const N: usize>(text: &'a str, names: [&str; N]) -> Option<[&'a str; N]> {
    let mut parts = text.split(',');
    let mut values = [""; N];
    for (value, name) in values.iter_mut().zip(names) {
        *value = parts.next()?.strip_prefix(name)?;
    }
    Some(values)
}

fn mac(key: &[u8], data: &[u8]) -> ScramKey {
    let mut mac = new_hmac(key);
    mac.update(data);
    mac.finalize().into_bytes().into()
}

fn new_hmac(key: &[u8]) -> Hmac<Sha256> {
    Hmac::new_from_slice(key).expect("HMAC accepts keys of any length")
}

/// The `Hi` function from RFC 5802, section 2.2.
fn salted_password(password: &[u8], salt: &[u8], iterations: u32) -> ScramKey {
    let keyed = new_hmac(password);
    let sign = |parts: &[&[u8]]| -> ScramKey {
        let mut mac = keyed.clone();
        for part in parts {
            mac.update(part);
        }
        mac.finalize().into_bytes().into()
    };
    let mut block = sign(&[salt, &1_u32.to_be_bytes()]);
    let mut result = block;
    for _ in 1..iterations {
        block = sign(&[&block]);
        result
            .iter_mut()
            .zip(block)
            .for_each(|(result, byte)| *result ^= byte);
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Source: RFC 7677, section 3.
    #[test]
    fn matches_rfc_test_vector() {
        let mut client = MongodbScramClient::new("user", "pencil", b"");
        client.nonce = "rOprNGfwEbeRWgbNEkqO".to_owned();
        client.client_first_bare = format!("n=user,r={}", client.nonce);
        let server_first = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
        let proof = client.respond(server_first).unwrap();
        assert_eq!(
            proof.message,
            "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
        );
        assert!(proof.verify_server("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
        assert!(!proof.verify_server("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G8="));
        assert!(!proof.verify_server("e=other-error"));
    }

    #[test]
    fn rejects_invalid_server_challenge() {
        let new_client = || MongodbScramClient::new("a=b,c", "x", b"nonce");
        let message = new_client().client_first();
        assert_eq!(message, "n,,n=a=3Db=2Cc,r=bm9uY2U=");
        for server_first in [
            "",
            "r=other,s=W22Z,i=4096",
            "r=bm9uY2U=,s=W22Z,i=4096",
            "r=bm9uY2U=x,s=W22Z,i=1",
            "r=bm9uY2U=x,s=W22Z,i=4000000000",
        ] {
            assert!(
                new_client().respond(server_first).is_none(),
                "{server_first}"
            );
        }
        assert!(new_client().respond("r=bm9uY2U=x,s=W22Z,i=4096").is_some());
    }
}
