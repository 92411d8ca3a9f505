//! Operator-facing error codes.

use crate::assets::Assets;

/// An error code. Each has a page, `docs/errors/HMD-nnnn.md`, that describes its causes and
/// remedies.
///
/// Codes below 100 are for the process and its CLI; codes from 100 up are for HTTP responses.
/// Numbers are never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ErrorCode {
    /// A configuration key is unknown or has an invalid value.
    Configuration,
    /// A workflow document is invalid.
    Document,
    /// Another process has locked the data directory.
    DirectoryLocked,
    /// The data directory was written by a newer version.
    DirectoryNewer,
    /// The data directory cannot be used.
    DirectoryUnusable,
    /// Another process is listening on the port.
    PortInUse,
    /// The listen address cannot be bound.
    AddressUnusable,
    /// The run mode is unknown.
    Mode,
    /// The write-ahead log cannot be opened.
    Log,
    /// A workflow stopped with an error.
    WorkflowFailed,
    /// A workflow cannot be started.
    WorkflowStart,
    /// The write-ahead log is corrupt.
    LogDamaged,
    /// The running node cannot be reached over its control socket.
    Control,
    /// The workflow does not exist.
    NoSuchWorkflow,
    /// A dead letter cannot be read, replayed or discarded.
    DeadLetter,
    /// Two push sources use the same path.
    PathTaken,
    /// The process was forced to exit before all messages were delivered.
    Forced,
    /// A crash test was inconclusive.
    NoVerdict,
    /// The metadata store cannot be opened or has stopped.
    Store,
    /// The metadata store does not match the data directory or the encryption key.
    StoreMismatch,
    /// No such resource.
    NotFound,
    /// The method is not allowed here.
    MethodNotAllowed,
    /// The body is too large.
    BodyTooLarge,
    /// The request body was not received in time.
    BodyTimeout,
    /// Credentials are missing or invalid.
    Unauthenticated,
    /// The request is malformed.
    Malformed,
    /// The content type is not supported.
    UnsupportedType,
    /// The buffer is full.
    Full,
    /// The node is shutting down.
    Draining,
    /// The workflow is not running.
    NotRunning,
    /// It is unknown whether the messages were stored.
    OutcomeUnknown,
    /// The source is temporarily not accepting messages.
    Unavailable,
    /// Too many connections are open.
    TooManyConnections,
    /// A plain HTTP request was sent to a TLS port.
    HttpsNeeded,
    /// The user's role lacks the required permission.
    Forbidden,
    /// A browser request failed the CSRF check.
    Csrf,
    /// The request conflicts with the current state.
    Conflict,
    /// An update does not specify the version it is based on.
    PreconditionRequired,
    /// An update is based on an outdated version.
    Stale,
    /// The document is well-formed but invalid.
    Invalid,
    /// Too many attempts.
    TooManyAttempts,
    /// The metadata store is temporarily unavailable.
    StoreUnavailable,
    /// It is unknown whether the change was applied.
    StoreUnknown,
    /// The setup token was rejected.
    Setup,
    /// The metadata store is full.
    StoreFull,
    /// The metadata store has stopped, or an object in it cannot be read.
    StoreDamaged,
    /// The object does not exist.
    NoSuchObject,
    /// The client is not logged in.
    SignIn,
    /// A required node is not responding.
    NodeUnavailable,
}

impl ErrorCode {
    /// Every code, ordered by number.
    pub const ALL: [Self; 49] = [
        Self::Configuration,
        Self::Document,
        Self::DirectoryLocked,
        Self::DirectoryNewer,
        Self::DirectoryUnusable,
        Self::PortInUse,
        Self::AddressUnusable,
        Self::Mode,
        Self::Log,
        Self::WorkflowFailed,
        Self::WorkflowStart,
        Self::LogDamaged,
        Self::Control,
        Self::NoSuchWorkflow,
        Self::DeadLetter,
        Self::PathTaken,
        Self::Forced,
        Self::NoVerdict,
        Self::Store,
        Self::StoreMismatch,
        Self::NotFound,
        Self::MethodNotAllowed,
        Self::BodyTooLarge,
        Self::BodyTimeout,
        Self::Unauthenticated,
        Self::Malformed,
        Self::UnsupportedType,
        Self::Full,
        Self::Draining,
        Self::NotRunning,
        Self::OutcomeUnknown,
        Self::Unavailable,
        Self::TooManyConnections,
        Self::HttpsNeeded,
        Self::Forbidden,
        Self::Csrf,
        Self::Conflict,
        Self::PreconditionRequired,
        Self::Stale,
        Self::Invalid,
        Self::TooManyAttempts,
        Self::StoreUnavailable,
        Self::StoreUnknown,
        Self::Setup,
        Self::StoreFull,
        Self::StoreDamaged,
        Self::NoSuchObject,
        Self::SignIn,
        Self::NodeUnavailable,
    ];

    /// Returns the code in `HMD-nnnn` form.
    pub const fn text(self) -> &'static str {
        match self {
            Self::Configuration => "HMD-0001",
            Self::Document => "HMD-0002",
            Self::DirectoryLocked => "HMD-0003",
            Self::DirectoryNewer => "HMD-0004",
            Self::DirectoryUnusable => "HMD-0005",
            Self::PortInUse => "HMD-0006",
            Self::AddressUnusable => "HMD-0007",
            Self::Mode => "HMD-0008",
            Self::Log => "HMD-0009",
            Self::WorkflowFailed => "HMD-0010",
            Self::WorkflowStart => "HMD-0011",
            Self::LogDamaged => "HMD-0012",
            Self::Control => "HMD-0013",
            Self::NoSuchWorkflow => "HMD-0014",
            Self::DeadLetter => "HMD-0015",
            Self::PathTaken => "HMD-0016",
            Self::Forced => "HMD-0017",
            Self::NoVerdict => "HMD-0018",
            Self::Store => "HMD-0019",
            Self::StoreMismatch => "HMD-0020",
            Self::NotFound => "HMD-0100",
            Self::MethodNotAllowed => "HMD-0101",
            Self::BodyTooLarge => "HMD-0102",
            Self::BodyTimeout => "HMD-0103",
            Self::Unauthenticated => "HMD-0104",
            Self::Malformed => "HMD-0105",
            Self::UnsupportedType => "HMD-0106",
            Self::Full => "HMD-0107",
            Self::Draining => "HMD-0108",
            Self::NotRunning => "HMD-0109",
            Self::OutcomeUnknown => "HMD-0110",
            Self::Unavailable => "HMD-0111",
            Self::TooManyConnections => "HMD-0112",
            Self::HttpsNeeded => "HMD-0113",
            Self::Forbidden => "HMD-0120",
            Self::Csrf => "HMD-0121",
            Self::Conflict => "HMD-0122",
            Self::PreconditionRequired => "HMD-0123",
            Self::Stale => "HMD-0124",
            Self::Invalid => "HMD-0125",
            Self::TooManyAttempts => "HMD-0126",
            Self::StoreUnavailable => "HMD-0127",
            Self::StoreUnknown => "HMD-0128",
            Self::Setup => "HMD-0129",
            Self::StoreFull => "HMD-0130",
            Self::StoreDamaged => "HMD-0131",
            Self::NoSuchObject => "HMD-0132",
            Self::SignIn => "HMD-0133",
            Self::NodeUnavailable => "HMD-0134",
        }
    }

    /// Parses a code written as `HMD-0012`, `hmd-12` or `12`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim().to_ascii_uppercase();
        let digits = match text.strip_prefix("HMD") {
            Some(rest) => rest.trim_start_matches(['-', ' ']),
            None => &text,
        };
        // Integer parsing accepts a sign, which a code never has.
        let digits = Some(digits)
            .filter(|digits_text| digits_text.bytes().all(|byte| byte.is_ascii_digit()))?;
        let number: u16 = digits.parse().ok()?;
        let canonical = format!("HMD-{number:04}");
        Self::ALL.into_iter().find(|code| code.text() == canonical)
    }

    /// Returns the code's documentation page, as Markdown.
    pub fn page(self) -> &'static str {
        let page = Assets::current()
            .error_pages
            .iter()
            .find(|(code, _)| *code == self.text());
        page.map_or(self.hint(), |(_, page)| page)
    }

    /// Returns a short title that is the same for every occurrence.
    pub const fn title(self) -> &'static str {
        match self {
            Self::Configuration => "invalid configuration",
            Self::Document => "invalid workflow document",
            Self::DirectoryLocked => "data directory is in use",
            Self::DirectoryNewer => "data directory is from a newer version",
            Self::DirectoryUnusable => "cannot use the data directory",
            Self::PortInUse => "port is in use",
            Self::AddressUnusable => "cannot listen on the address",
            Self::Mode => "unknown mode",
            Self::Log => "cannot open the write-ahead log",
            Self::WorkflowFailed => "workflow failed",
            Self::WorkflowStart => "cannot start the workflow",
            Self::LogDamaged => "write-ahead log is damaged",
            Self::Control => "cannot reach the running node",
            Self::NoSuchWorkflow => "workflow not found",
            Self::DeadLetter => "dead-letter operation failed",
            Self::PathTaken => "path is already in use",
            Self::Forced => "forced shutdown",
            Self::NoVerdict => "crash test was inconclusive",
            Self::Store => "cannot open the metadata store",
            Self::StoreMismatch => "metadata store does not match",
            Self::NotFound => "not found",
            Self::MethodNotAllowed => "method not allowed",
            Self::BodyTooLarge => "request body too large",
            Self::BodyTimeout => "request body timed out",
            Self::Unauthenticated => "authentication failed",
            Self::Malformed => "malformed request",
            Self::UnsupportedType => "unsupported content type",
            Self::Full => "out of capacity",
            Self::Draining => "shutting down",
            Self::NotRunning => "workflow is not running",
            Self::OutcomeUnknown => "outcome unknown",
            Self::Unavailable => "source is unavailable",
            Self::TooManyConnections => "too many connections",
            Self::HttpsNeeded => "HTTPS required",
            Self::Forbidden => "permission denied",
            Self::Csrf => "invalid CSRF token",
            Self::Conflict => "conflict",
            Self::PreconditionRequired => "If-Match header required",
            Self::Stale => "version conflict",
            Self::Invalid => "validation failed",
            Self::TooManyAttempts => "too many requests",
            Self::StoreUnavailable => "metadata store is unavailable",
            Self::StoreUnknown => "outcome of the change is unknown",
            Self::Setup => "setup rejected",
            Self::StoreFull => "metadata store is full",
            Self::StoreDamaged => "metadata store error",
            Self::NoSuchObject => "object not found",
            Self::SignIn => "not logged in",
            Self::NodeUnavailable => "node is unreachable",
        }
    }

    /// Returns a one-sentence remedy.
    #[expect(
        clippy::too_many_lines,
        reason = "a lookup table with one entry per code"
    )]
    pub const fn hint(self) -> &'static str {
        match self {
            Self::Configuration => {
                "run `hermod config` to see every key and where its value comes from"
            }
            Self::Document => {
                "fix the reported errors; `hermod connectors TYPE` lists a connector's options"
            }
            Self::DirectoryLocked => {
                "stop the other process, or choose a different directory with `--data-dir`"
            }
            Self::DirectoryNewer => {
                "use the version that wrote the directory, or a newer one; nothing was changed"
            }
            Self::DirectoryUnusable => {
                "check that the path is a directory that this user can write to, and that the \
                 disk has free space"
            }
            Self::PortInUse => {
                "stop the other process, or choose another port with `--port` or `--grpc-port` \
                 (0 picks a free port)"
            }
            Self::AddressUnusable => {
                "set `--listen` to an address of this machine; ports below 1024 require elevated privileges"
            }
            Self::Mode => {
                "start with `--mode=standalone`, or run one workflow with `hermod run FILE`"
            }
            Self::Log => {
                "run `hermod wal verify --data-dir DIR` to diagnose the problem; nothing was changed"
            }
            Self::WorkflowFailed => {
                "fix the cause and restart; acknowledged messages are retained and will be delivered"
            }
            Self::WorkflowStart => "fix the cause and restart",
            Self::LogDamaged => {
                "back up the data directory first; the corrupt parts are reported, and the rest is still served"
            }
            Self::Control => {
                "check that the node is responding on `control.sock` in its data directory"
            }
            Self::NoSuchWorkflow => "select one of the listed workflows with `--workflow`",
            Self::DeadLetter => "list open dead letters with `hermod dlq list`",
            Self::PathTaken => "give each source of the same type a unique path",
            Self::Forced => {
                "messages acknowledged at level `durable` are on disk and will be delivered \
                 after the next start"
            }
            Self::NoVerdict => {
                "fix the reported problem and run the test again; this result neither confirms \
                 nor rules out data loss"
            }
            Self::Store => {
                "fix the reported problem; acknowledged messages are in the write-ahead log, \
                 which is not affected"
            }
            Self::StoreMismatch => {
                "start the node with its original store and encryption key, or with a new data directory"
            }
            Self::NotFound => "check the path; webhooks are served at `POST /api/webhooks/PATH`",
            Self::MethodNotAllowed => "use a method listed in the `Allow` header",
            Self::BodyTooLarge => {
                "send a smaller body, or raise the limit: the source's `body_bytes_max` (at most 16 MiB, or 25 MiB for a webhook), or the node's `data_quota` if that is small"
            }
            Self::BodyTimeout => "retry over a faster connection, or send a smaller body",
            Self::Unauthenticated => {
                "sign the body with the source's secret or send its API key, depending on how \
                 the source is configured"
            }
            Self::Malformed => "check that the request is in the format that the source expects",
            Self::UnsupportedType => "use a content type that the source accepts",
            Self::Full | Self::Unavailable | Self::TooManyAttempts => {
                "retry after the delay in `Retry-After`"
            }
            Self::Draining => {
                "retry after the delay in `Retry-After`, or send the request to another node"
            }
            Self::NotRunning => "check the workflow's status and the node's log for the cause",
            Self::OutcomeUnknown => "retry with the same `Idempotency-Key`",
            Self::TooManyConnections => {
                "keep connections open and reuse them, or raise `--connections-max`"
            }
            Self::HttpsNeeded => "use an `https://` URL",
            Self::Forbidden => "ask an administrator to grant you the role named in `detail`",
            Self::Csrf => "send the session's `csrf_token` in the `X-CSRF-Token` header",
            Self::Conflict => {
                "resolve the conflict described in `detail`, or use a different ID, and retry"
            }
            Self::PreconditionRequired => {
                "fetch the object first, and send its `ETag` in `If-Match`"
            }
            Self::Stale => "fetch the object again, and retry the change with the new `ETag`",
            Self::Invalid => "fix each entry in `errors`; `pointer` gives its location",
            Self::StoreUnavailable => {
                "retry after the delay in `Retry-After`; `GET /api/cluster` shows the state of the cluster"
            }
            Self::StoreUnknown => "fetch the object to check whether the change was applied",
            Self::Setup => {
                "use the setup link from the log of the node that printed it, or restart the \
                 node after an hour to get a new one"
            }
            Self::StoreFull => "delete unused objects, or prune old audit log entries",
            Self::StoreDamaged => "check the node's log for the cause",
            Self::NoSuchObject => {
                "list the existing objects to check the ID; IDs are case-sensitive"
            }
            Self::SignIn => {
                "log in at `POST /api/login`, or send `Authorization: Bearer` with an API token"
            }
            Self::NodeUnavailable => {
                "retry after the delay in `Retry-After`; `GET /api/cluster` shows which nodes are up"
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_are_unique_and_ordered() {
        let texts: Vec<_> = ErrorCode::ALL.iter().map(|code| code.text()).collect();
        assert!(texts.windows(2).all(|pair| pair[0] < pair[1]), "{texts:?}");
    }

    #[test]
    fn every_code_parses_in_all_notations() {
        for code in ErrorCode::ALL {
            let digits = code.text().trim_start_matches("HMD-");
            let short = digits.trim_start_matches('0');
            for text in [code.text(), &format!("hmd-{short}"), short, digits] {
                assert_eq!(ErrorCode::parse(text), Some(code), "{text}");
            }
        }
        for text in ["", "HMD-", "HMD-9999", "x", "-1", "HMD-0001x"] {
            assert_eq!(ErrorCode::parse(text), None, "{text}");
        }
    }
}
