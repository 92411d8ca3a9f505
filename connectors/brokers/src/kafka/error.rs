//! Classification of Kafka errors.
//!
//! Source: `Errors.java` of Apache Kafka 4.4 for the codes.

use hermod_sdk::{ConnectorError, ErrorKind};
use krafka::{KrafkaError, error::ErrorCode};

/// Converts a library error, adding the kind that tells the engine how to react and a hint for the
/// user.
pub(crate) fn connector_error(error: &KrafkaError) -> ConnectorError {
    let converted = ConnectorError::new(kind(error), error.to_string()).denied_if(is_denial(error));
    match error {
        KrafkaError::Broker { code, .. } => match hint_for(*code) {
            Some(hint) => converted.with_remedy(hint),
            None => converted,
        },
        _ => converted,
    }
}

/// Makes a fencing error retryable. Losing a transactional ID says nothing about who owns the
/// workflow; only the committed offset does, so it is read again (I5).
pub(crate) fn fenced_as_retryable(error: ConnectorError) -> ConnectorError {
    match error.kind() {
        ErrorKind::Fenced => ConnectorError::new(ErrorKind::Unavailable, error.to_string()),
        _ => error,
    }
}

/// Returns whether an `Auth` error is a rejection of the credentials or their permissions.
fn is_denial(error: &KrafkaError) -> bool {
    if let KrafkaError::Broker { code, .. } = error {
        return !matches!(code, ErrorCode::UnsupportedSaslMechanism);
    }
    // The library uses one variant for rejected credentials and for TLS and SASL setup failures.
    let text = error.to_string();
    let patterns = [
        "SASL authentication",
        "OAUTHBEARER authentication",
        "SCRAM server error",
    ];
    patterns.iter().any(|pattern| text.contains(pattern))
}

fn kind(error: &KrafkaError) -> ErrorKind {
    match error {
        KrafkaError::Auth { .. } => ErrorKind::ACTION_REQUIRED,
        KrafkaError::Fenced { .. } => ErrorKind::Fenced,
        KrafkaError::Broker { code, .. } => kind_of_code(*code),
        KrafkaError::Compression { .. } | KrafkaError::Serialization { .. } => ErrorKind::Invalid,
        // Treated as an outage: after an aborted transaction or a delivery timeout, the records are
        // rewritten from the cursor.
        _ => ErrorKind::Unavailable,
    }
}

fn kind_of_code(code: ErrorCode) -> ErrorKind {
    use ErrorCode as E;
    match code {
        E::ThrottlingQuotaExceeded | E::PolicyViolation => ErrorKind::Throttled,
        E::TopicAuthorizationFailed
        | E::GroupAuthorizationFailed
        | E::ClusterAuthorizationFailed
        | E::TransactionalIdAuthorizationFailed
        | E::SaslAuthenticationFailed
        | E::UnsupportedSaslMechanism => ErrorKind::ACTION_REQUIRED,
        E::ProducerFenced | E::InvalidProducerEpoch => ErrorKind::Fenced,
        code if is_record_rejection(code) => ErrorKind::Rejected,
        _ => ErrorKind::Unavailable,
    }
}

/// Returns whether a code rejects the record itself, so that retrying cannot help.
pub(crate) fn is_record_rejection(code: ErrorCode) -> bool {
    use ErrorCode as E;
    matches!(
        code,
        E::MessageTooLarge | E::RecordListTooLarge | E::InvalidTimestamp | E::InvalidRecord
    )
}

fn hint_for(code: ErrorCode) -> Option<&'static str> {
    use ErrorCode as E;
    Some(match code {
        E::TopicAuthorizationFailed => {
            "grant the user read or write access to the topic: `kafka-acls.sh --add`"
        }
        E::GroupAuthorizationFailed => {
            "grant the user read access to the group: `kafka-acls.sh --add --group`"
        }
        E::TransactionalIdAuthorizationFailed => {
            "grant the user write access to transactional IDs with the prefix `hermod/`, or set \
             `exactly_once: false`"
        }
        E::InconsistentGroupProtocol => {
            "the group's other members must support the `cooperative-sticky`, `range` or `roundrobin` \
             assignor; otherwise use another `group_id`"
        }
        E::NotEnoughReplicas | E::NotEnoughReplicasAfterAppend => {
            "restore the brokers that are down, or lower the topic's `min.insync.replicas`"
        }
        _ => return None,
    })
}
