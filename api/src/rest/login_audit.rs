//! Audit entries for failed logins.
//!
//! Anyone can trigger them, and a full audit log blocks every administrative change, so they are
//! rate-limited and capped (I9).

use std::{
    collections::HashMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use hermod_storage::internal::AuditKind;
use hermod_storage::{
    AuditEntryDraft, AuditQuery, ObjectKind,
    limits::{ENTRIES_MAX, PAGE_MAX},
    registry::{self, ExternalIdentity, MetadataRegistry},
};
use tokio::time::{sleep, timeout};

use super::request::ApiRequest;

const ACTION: AuditKind = AuditKind::UserLoginFailed;

/// Recorded as the user when no account matches. It is not a valid username; an empty one would
/// mean the node itself.
const UNKNOWN_USER: &str = "(unknown)";

/// The period that the rate limits apply to.
const WINDOW: Duration = Duration::from_hours(1);

/// Maximum entries per window for one account and reason. Attempts that match no account count as
/// one account.
const MAX_PER_REASON: u32 = 20;

/// The corresponding limit for attempts during a lockout, which add little information.
const MAX_LOCKED_OUT: u32 = 3;

/// Maximum entries per window across all existing accounts.
const MAX_FOR_ACCOUNTS: u32 = 200;

/// Maximum number of failed logins in the audit log: one tenth of its capacity.
const MAX_STORED: usize = PAGE_MAX;

/// Capacity of the audit log that failed logins never use.
const RESERVED_ENTRIES: u64 = ENTRIES_MAX / 10;

/// How long a response waits for its entry to be written.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a login failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum LoginFailure {
    UnknownUser,
    WrongPassword,
    WrongSecondFactor,
    AccountDisabled,
    LockedOut,
    /// The callback does not match a sign-in that this browser started.
    InvalidState,
    /// The identity provider is unreachable or returned an error.
    ProviderError,
    InvalidToken,
    EmailUnverified,
    DomainNotAllowed,
    NoRole,
    /// The username is missing or belongs to another account.
    NameUnavailable,
    /// The node could not read its settings or write to its store.
    InternalError,
}

impl LoginFailure {
    fn as_str(self) -> &'static str {
        match self {
            Self::UnknownUser => "unknown_user",
            Self::WrongPassword => "wrong_password",
            Self::WrongSecondFactor => "wrong_second_factor",
            Self::AccountDisabled => "account_disabled",
            Self::LockedOut => "locked_out",
            Self::InvalidState => "invalid_state",
            Self::ProviderError => "provider_error",
            Self::InvalidToken => "invalid_token",
            Self::EmailUnverified => "email_unverified",
            Self::DomainNotAllowed => "domain_not_allowed",
            Self::NoRole => "no_role",
            Self::NameUnavailable => "name_unavailable",
            Self::InternalError => "internal_error",
        }
    }
}

/// A failed login.
pub(super) struct FailedLogin<'a> {
    /// `password` or `oidc`.
    pub(super) method: &'static str,
    pub(super) reason: LoginFailure,
    /// The name of an existing account. I10: never the raw input, which may be a password typed
    /// into the wrong field.
    pub(super) account: Option<&'a str>,
    /// The subject of a verified ID token.
    pub(super) identity: Option<&'a ExternalIdentity>,
}

impl<'a> FailedLogin<'a> {
    pub(super) fn password(reason: LoginFailure, account: Option<&'a str>) -> Self {
        Self {
            method: "password",
            reason,
            account,
            identity: None,
        }
    }
}

/// This node's rate limiter for failed login entries.
#[derive(Default)]
pub(super) struct LoginAudit(Mutex<LoginAuditRateLimit>);

impl LoginAudit {
    fn lock(&self) -> MutexGuard<'_, LoginAuditRateLimit> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Default)]
struct LoginAuditRateLimit {
    window_end: Option<Instant>,
    /// Bounded, because a key is added only together with an entry.
    recorded: HashMap<(Option<String>, LoginFailure), u32>,
    recorded_for_accounts: u32,
    /// Number of failures suppressed since the last entry.
    suppressed: u64,
    last_write_duration: Duration,
}

/// Permission to write one entry.
#[derive(Debug, PartialEq, Eq)]
struct EntryPermit {
    suppressed_before: u64,
    /// Whether further failures of this kind are suppressed for the rest of the window.
    is_last: bool,
}

impl LoginAuditRateLimit {
    fn admit(
        &mut self,
        now: Instant,
        account: Option<&str>,
        reason: LoginFailure,
    ) -> Option<EntryPermit> {
        if self.window_end.is_none_or(|end| end <= now) {
            self.window_end = Some(now + WINDOW);
            self.recorded.clear();
            self.recorded_for_accounts = 0;
        }
        let max_entries = match reason {
            LoginFailure::LockedOut => MAX_LOCKED_OUT,
            _ => MAX_PER_REASON,
        };
        let key = (account.map(str::to_owned), reason);
        let mut remaining = max_entries - self.recorded.get(&key).copied().unwrap_or_default();
        if account.is_some() {
            remaining = remaining.min(MAX_FOR_ACCOUNTS - self.recorded_for_accounts);
        }
        if remaining == 0 {
            self.suppressed += 1;
            return None;
        }
        *self.recorded.entry(key).or_default() += 1;
        self.recorded_for_accounts += u32::from(account.is_some());
        Some(EntryPermit {
            suppressed_before: std::mem::take(&mut self.suppressed),
            is_last: remaining == 1,
        })
    }
}

/// Logs a failed login and, within the limits, writes its audit entry. Errors do not change the response.
pub(super) async fn record(
    limiter: &LoginAudit,
    registry: &MetadataRegistry,
    request: &ApiRequest,
    failure: FailedLogin<'_>,
) {
    let started = Instant::now();
    let permit = limiter
        .lock()
        .admit(started, failure.account, failure.reason);
    let (user, reason) = (failure.account.unwrap_or(UNKNOWN_USER), failure.reason);
    // Nothing else rate-limits these two reasons, so log them only when an entry is written.
    let is_unlimited = matches!(reason, LoginFailure::LockedOut | LoginFailure::InvalidState);
    if permit.is_some() || !is_unlimited {
        tracing::warn!(address = %request.address, user, reason = reason.as_str(), "login failed");
    }
    let Some(permit) = permit else {
        // Take as long as a write, so that the response time does not reveal whether the account
        // exists.
        let delay = limiter.lock().last_write_duration;
        return sleep(delay).await;
    };
    let mut audit = request
        .audit(ACTION)
        .with("method", failure.method)
        .with("reason", reason.as_str());
    audit.user = user.into();
    if let Some(identity) = failure.identity {
        audit = audit
            .with("issuer", identity.issuer.as_str())
            .with("subject", identity.subject.as_str());
    }
    if permit.suppressed_before > 0 {
        audit = audit.with("suppressed_before", permit.suppressed_before);
    }
    if permit.is_last {
        audit = audit.with("rate_limited", true);
    }
    let entry = audit.draft_of(
        ObjectKind::User.as_str(),
        failure.account.unwrap_or_default(),
    );
    let result = timeout(WRITE_TIMEOUT, write(registry, entry)).await;
    limiter.lock().last_write_duration = started.elapsed();
    match result {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::error!(%error, "cannot audit a failed login"),
        Err(_) => tracing::error!("cannot audit a failed login: the metadata store timed out"),
    }
}

async fn write(
    registry: &MetadataRegistry,
    entry: AuditEntryDraft,
) -> Result<(), registry::RegistryError> {
    let total = registry.store().health().entries;
    let query = AuditQuery {
        action: Some(ACTION.as_str().into()),
        limit: MAX_STORED,
        ..AuditQuery::default()
    };
    let is_exhausted = total >= ENTRIES_MAX - RESERVED_ENTRIES
        || (total >= MAX_STORED as u64 && registry.entries(&query).await?.len() >= MAX_STORED);
    if is_exhausted {
        let reason = "the audit log has no capacity left for failed logins; trim it with `POST /api/audit/trim`";
        let reason = reason.to_owned();
        return Err(registry::RegistryError::Denied { reason });
    }
    registry.record(entry).await.map(drop)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use hermod_storage::{MemoryStore, StoreTransaction};

    use super::*;

    #[test]
    fn i9_flood_is_counted_and_does_not_hide_other_accounts() {
        let (mut limiter, now) = (LoginAuditRateLimit::default(), Instant::now());
        let permits: Vec<_> = (0..1_000)
            .filter_map(|_| limiter.admit(now, None, LoginFailure::UnknownUser))
            .collect();
        assert_eq!(permits.len(), MAX_PER_REASON as usize);
        assert!(permits.last().unwrap().is_last && !permits[0].is_last);
        let ann = limiter.admit(now, Some("ann"), LoginFailure::WrongPassword);
        assert_eq!(ann.unwrap().suppressed_before, 980);

        for number in 0..1_000 {
            limiter.admit(now, Some(&number.to_string()), LoginFailure::WrongPassword);
        }
        assert_eq!(limiter.recorded.len(), MAX_FOR_ACCOUNTS as usize + 1);
        let later = limiter.admit(now + WINDOW, None, LoginFailure::UnknownUser);
        assert_eq!(later.unwrap().suppressed_before, 801);
    }

    #[tokio::test]
    async fn i9_failed_logins_never_fill_the_audit_log() {
        let registry = MetadataRegistry::new(Arc::new(MemoryStore::new()));
        let entry = ACTION.of_node().draft_of("user", "");
        for _ in 0..MAX_STORED / 100 {
            let entries = std::iter::repeat_n(entry.clone(), 100);
            let transaction = entries.fold(StoreTransaction::new(), StoreTransaction::record);
            registry.commit(transaction).await.unwrap();
        }
        assert!(write(&registry, entry.clone()).await.is_err());
        let trim = AuditKind::AuditTrim.of_node();
        registry.trim_journal(1, &trim).await.unwrap();
        write(&registry, entry).await.unwrap();
    }
}
