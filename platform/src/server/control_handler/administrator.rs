//! `hermod setup` on the node: creates the first administrator, or restores an administrator's access.

use std::time::Duration;

use hermod_api::{ErrorCode, FirstAdministratorError};
use hermod_host::{
    admin::{audit_log::LocalAuditLog, control::PendingRecovery},
    error::CommandError,
};
use hermod_model::control::AdministratorSetup;
use hermod_sdk::Secret;
use hermod_storage::{
    ObjectKind, StoreErrorKind,
    registry::{self, AdministratorRecovery},
};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::PlatformControlHandler;
use crate::base::error::store_failure;

/// Hint for a platform that is already set up.
pub(super) const RECOVERY_HINT: &str =
    "to reset an administrator's password, run `hermod setup --user NAME`";

/// Interval for polling whether the starting node has the store key.
const KEY_POLL: Duration = Duration::from_millis(5);

/// Delay before retrying while the store is unavailable.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// How long setup waits for the store to have a leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(15);

impl PlatformControlHandler {
    /// Creates the first administrator. With `recover`, resets or adds one on a platform that is already set up.
    pub(super) async fn set_up(
        &self,
        audit_log: &LocalAuditLog<'_>,
        user: &str,
        password: &Secret,
        recover: bool,
    ) -> Result<Value, CommandError> {
        let password = password.resolve();
        let password =
            &password.map_err(|error| CommandError::new(ErrorCode::Configuration, error))?;
        let registry = self.context.registry();
        match self.create_first_administrator(user, password).await {
            Ok(()) => {
                return Ok(json!(AdministratorSetup {
                    user: user.to_owned(),
                    reset: false
                }));
            }
            Err(FirstAdministratorError::Registry(registry::RegistryError::SetUp)) if recover => {}
            Err(error @ FirstAdministratorError::Registry(registry::RegistryError::SetUp)) => {
                let message = format!("{error}; {RECOVERY_HINT}");
                return Err(CommandError::new(ErrorCode::Configuration, message));
            }
            Err(error @ FirstAdministratorError::Registry(registry::RegistryError::Store(_))) => {
                return Err(store_failure(error));
            }
            Err(error) => return Err(CommandError::new(ErrorCode::Configuration, error)),
        }
        let hash = hermod_api::hash_password(user, password);
        let hash = hash.map_err(|error| CommandError::new(ErrorCode::Configuration, error))?;
        let audit = audit_log.audit(PendingRecovery::ACTION);
        let outcome = registry.recover_administrator(user, hash, &audit).await;
        let outcome = outcome.map_err(|error| match error {
            registry::RegistryError::Denied { .. } => {
                CommandError::new(ErrorCode::Configuration, error)
            }
            _ => store_failure(error),
        })?;
        tracing::warn!(user, by = %audit.user, ?outcome, "administrator access recovered");
        let reset = outcome == AdministratorRecovery::Reset;
        Ok(json!(AdministratorSetup {
            user: user.to_owned(),
            reset
        }))
    }

    /// Setup follows the start of a cluster, which may still be electing its leader.
    async fn create_first_administrator(
        &self,
        user: &str,
        password: &str,
    ) -> Result<(), FirstAdministratorError> {
        let (registry, deadline) = (self.context.registry(), Instant::now() + LEADER_TIMEOUT);
        loop {
            match hermod_api::create_first_administrator(registry, user, password).await {
                Err(FirstAdministratorError::Registry(registry::RegistryError::Store(error)))
                    if error.kind() == StoreErrorKind::Unavailable && Instant::now() < deadline =>
                {
                    sleep(RETRY_DELAY).await;
                }
                result => return result,
            }
        }
    }

    /// Applies a recovery that was requested while the node was stopped.
    pub(super) async fn apply_pending_recovery(&self) {
        if !PendingRecovery::exists(&self.directory) {
            return;
        }
        let key = loop {
            match self.context.key.get() {
                Some(key) => break key,
                None => sleep(KEY_POLL).await,
            }
        };
        let applied = match PendingRecovery::load(&self.directory, key) {
            Ok(pending) => self.apply(&pending).await,
            Err(reason) => Err(reason),
        };
        if let Err(reason) = applied {
            tracing::error!(
                reason,
                "the pending administrator recovery was discarded; run `hermod setup --user NAME` again"
            );
        }
        if let Err(error) = PendingRecovery::remove(&self.directory) {
            tracing::error!(%error, "cannot remove the pending administrator recovery from the data directory");
        }
    }

    async fn apply(&self, pending: &PendingRecovery) -> Result<(), String> {
        let (user, audit) = (pending.user.as_str(), pending.audit());
        loop {
            match self.apply_once(pending, &audit).await {
                Ok(outcome) => {
                    tracing::warn!(user, by = %audit.user, ?outcome, "administrator access recovered");
                    return Ok(());
                }
                Err(
                    registry::RegistryError::Store(_) | registry::RegistryError::Conflict { .. },
                ) => {
                    sleep(RETRY_DELAY).await;
                }
                Err(error) => return Err(error.to_string()),
            }
        }
    }

    async fn apply_once(
        &self,
        pending: &PendingRecovery,
        audit: &registry::AuditAction,
    ) -> Result<AdministratorRecovery, registry::RegistryError> {
        let registry = self.context.registry();
        let current = registry.latest(ObjectKind::User, &pending.user).await?;
        let changed_ms =
            current.and_then(|user| user.document.get("password_changed_ms")?.as_u64());
        // Other members may have kept running meanwhile, or this one crashed after applying the
        // request.
        if changed_ms.is_some_and(|changed_ms| changed_ms > pending.requested_ms) {
            let reason = "the password has been changed since the request".to_owned();
            return Err(registry::RegistryError::Denied { reason });
        }
        let password = pending.password.clone();
        registry
            .recover_administrator(&pending.user, password, audit)
            .await
    }
}
