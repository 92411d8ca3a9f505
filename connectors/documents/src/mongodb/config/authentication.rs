//! The authentication mechanisms.

use mongodb::options::AuthMechanism;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How Hermod authenticates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum MongodbAuthMechanism {
    /// A password, with SCRAM-SHA-256.
    #[serde(rename = "scram_sha_256")]
    ScramSha256,
    /// A password, with SCRAM-SHA-1.
    #[serde(rename = "scram_sha_1")]
    ScramSha1,
    /// The TLS client certificate.
    #[serde(rename = "x509")]
    X509,
    /// A password that the server checks against LDAP.
    #[serde(rename = "plain")]
    Plain,
}

impl MongodbAuthMechanism {
    /// Parses `authMechanism`. Returns `None` if the mechanism is to be negotiated.
    pub(super) fn from_uri(name: &str) -> Result<Option<Self>, String> {
        Ok(Some(match &*name.to_ascii_uppercase() {
            "" | "DEFAULT" => return Ok(None),
            "SCRAM-SHA-256" => Self::ScramSha256,
            "SCRAM-SHA-1" => Self::ScramSha1,
            "MONGODB-X509" => Self::X509,
            "PLAIN" => Self::Plain,
            _ => {
                return Err(format!(
                    "`authMechanism={name}` is not supported. Use SCRAM-SHA-256, SCRAM-SHA-1, \
                     MONGODB-X509 or PLAIN"
                ));
            }
        }))
    }
}

impl From<MongodbAuthMechanism> for AuthMechanism {
    fn from(mechanism: MongodbAuthMechanism) -> Self {
        match mechanism {
            MongodbAuthMechanism::ScramSha256 => Self::ScramSha256,
            MongodbAuthMechanism::ScramSha1 => Self::ScramSha1,
            MongodbAuthMechanism::X509 => Self::MongoDbX509,
            MongodbAuthMechanism::Plain => Self::Plain,
        }
    }
}
