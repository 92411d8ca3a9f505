//! Maps Redis error replies to error kinds and hints.

use hermod_sdk::{ConnectorError, ErrorKind};

use super::{config::RedisAddress, protocol::RespValue};

/// An error reply, split into its code (the first word) and the remaining text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RedisErrorReply {
    pub(crate) code: String,
    pub(crate) detail: String,
}

impl RedisErrorReply {
    /// Parses the text of an error reply.
    pub(crate) fn parse(text: &str) -> Self {
        let (code, detail) = text.split_once(' ').unwrap_or((text, ""));
        Self {
            code: code.to_owned(),
            detail: detail.to_owned(),
        }
    }

    /// Returns the address in a `MOVED` or `ASK` reply from the node at `sender`.
    pub(crate) fn redirection(&self, sender: &RedisAddress) -> Option<RedisAddress> {
        if !matches!(&*self.code, "MOVED" | "ASK") {
            return None;
        }

        let (_slot, endpoint) = self.detail.split_once(' ')?;
        let (host, port) = endpoint.rsplit_once(':')?;
        Some(sender.sibling(host, port.parse().ok()?))
    }

    /// Returns whether the reply rejects the credentials or their permissions.
    fn is_denial(&self) -> bool {
        matches!(&*self.code, "NOAUTH" | "WRONGPASS" | "NOPERM" | "DENIED")
    }

    /// Converts the reply into a connector error. `operation` describes the operation that failed.
    ///
    /// Source: `src/server.c` of Redis 7.0, which lists the shared errors.
    pub(crate) fn to_error(&self, operation: &str) -> ConnectorError {
        let (kind, hint) = match &*self.code {
            "NOAUTH" | "WRONGPASS" => (
                ErrorKind::ACTION_REQUIRED,
                "set `username` and `password` to the credentials of a Redis user",
            ),
            "NOPERM" => (
                ErrorKind::ACTION_REQUIRED,
                "grant the permission with `ACL SETUSER`; the connector's documentation lists \
                 the required permissions",
            ),
            "DENIED" => (
                ErrorKind::ACTION_REQUIRED,
                "the server is in protected mode. Configure a password on it and set `password`",
            ),
            "WRONGTYPE" => (
                ErrorKind::ACTION_REQUIRED,
                "the key is not a stream. Use a different key or delete this one",
            ),
            "CROSSSLOT" => (
                ErrorKind::ACTION_REQUIRED,
                "these streams are in different cluster slots. Use one source per stream, or put \
                 the same `{tag}` in every name",
            ),
            "MOVED" | "ASK" | "TRYAGAIN" => (
                ErrorKind::Unavailable,
                "the key is moving to another cluster node, which Hermod follows automatically",
            ),
            "CLUSTERDOWN" => (
                ErrorKind::Unavailable,
                "a failover is in progress, or a slot has no node. See `CLUSTER INFO`",
            ),
            "READONLY" => (
                ErrorKind::Unavailable,
                "the server is a replica, so Hermod reconnects. If this persists, set `addr` to the primary",
            ),
            "OOM" => (
                ErrorKind::Unavailable,
                "the server is out of memory. Raise `maxmemory` or trim streams",
            ),
            "MISCONF" => (
                ErrorKind::Unavailable,
                "the server cannot write to disk. Check its log for the cause",
            ),
            "NOREPLICAS" => (
                ErrorKind::Unavailable,
                "too few replicas are connected. Check the server's `min-replicas-to-write` setting",
            ),
            // Caused by a single message, which the engine will isolate.
            "ERR" if self.detail.contains("invalid bulk length") => (
                ErrorKind::Rejected,
                "a message exceeds the server's `proto-max-bulk-len` setting",
            ),
            "ERR" if self.detail.contains("unknown command") => (
                ErrorKind::ACTION_REQUIRED,
                "the server is too old, or the command is disabled",
            ),
            _ => {
                let message = format!("{operation} failed: {self}");
                return ConnectorError::new(ErrorKind::Unavailable, message);
            }
        };
        ConnectorError::new(kind, format!("{operation} failed: {self}"))
            .denied_if(self.is_denial())
            .with_remedy(hint)
    }
}

impl std::fmt::Display for RedisErrorReply {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.code, self.detail)
    }
}

/// Converts an error reply into `Err` and any other reply into `Ok`.
pub(crate) fn into_result(value: RespValue) -> Result<RespValue, RedisErrorReply> {
    match value {
        RespValue::Error(error) => Err(error),
        value => Ok(value),
    }
}
