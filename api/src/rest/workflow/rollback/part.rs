//! One source, sink or connection of a version, compared with what is stored.

use std::collections::BTreeMap;

use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectKey, ObjectPrecondition,
    internal::{
        ConnectorSnapshot, SnapshotKind, UNVERSIONED_FIELDS, connection_users, object_name,
    },
    registry::{AccessRole, ConnectorWrite, RegistryEntity},
};
use hyper::StatusCode;
use serde_json::{Map, Value};

use super::secrets::{self, SecretComparison, SecretState};
use crate::{
    http::problem::HttpProblem,
    rest::{
        connection_use,
        context::ApiContext,
        dependents::is_audit_sink,
        dto::{NotRestored, NotRestoredReason, RollbackChange, RollbackRequest},
        named_connection::definition,
        request::ApiRequest,
        resources, secret,
        workflow::version::{direction_of, part_label, part_name, visible_document},
    },
};

/// How many other workflows a message names.
const NAMED_WORKFLOWS_MAX: usize = 5;

/// A source, sink or connection that a rollback may have to restore.
pub(super) struct RollbackPart {
    pub(super) target: ConnectorSnapshot,
    pub(super) comparison: SecretComparison,
    stored: Option<RegistryEntity>,
    /// What a version would hold of `stored`.
    current: Option<ConnectorSnapshot>,
    /// The other workflows that use it.
    other_workflows: Vec<String>,
    receives_audit_log: bool,
    /// Why the caller may not restore it.
    denial: Option<String>,
}

impl RollbackPart {
    pub(super) async fn load(
        context: &ApiContext,
        request: &ApiRequest,
        target: ConnectorSnapshot,
        connection_moves: bool,
    ) -> Result<Self, HttpProblem> {
        let key = target.key();
        let mut stored = context.registry.latest(key.kind, &key.id).await?;
        if let Some(stored) = &mut stored {
            // Give it the shape that a version's pointers refer to.
            let connectors = context.platform.connectors.connectors();
            secret::plain_secrets(connectors, &key, &mut stored.document);
        }

        let document = stored.as_ref().map(|stored| &stored.document);
        let mut part = Self {
            comparison: secrets::compare(context, &target, document, connection_moves)?,
            current: document
                .map(|document| ConnectorSnapshot::new(&context.registry, &key, document)),
            target,
            stored,
            other_workflows: Vec::new(),
            receives_audit_log: false,
            denial: None,
        };

        part.other_workflows = context.registry.users_of(&key).await?;
        part.other_workflows.retain(|id| id != request.id());
        part.receives_audit_log = receives_audit_log(context, &key).await?;
        part.denial = part.find_denial(context, request).await?;
        Ok(part)
    }

    async fn find_denial(
        &self,
        context: &ApiContext,
        request: &ApiRequest,
    ) -> Result<Option<String>, HttpProblem> {
        let caller = request.caller()?;
        if let Err(problem) = caller.scopes.authorize_object("change", &self.target.key()) {
            return Ok(Some(problem.detail().to_owned()));
        }

        let needs_administrator =
            self.target.kind == SnapshotKind::Connection || self.receives_audit_log;
        if needs_administrator && caller.role < AccessRole::Administrator {
            return Ok(Some("only an administrator can change it".to_owned()));
        }

        match connection_use::authorize(context, request, &self.target.document).await {
            Ok(()) => Ok(None),
            // Its connection is reserved for administrators, or only they can create it again.
            Err(problem) if problem.status() == StatusCode::FORBIDDEN => {
                Ok(Some(problem.detail().to_owned()))
            }
            Err(problem) if problem.status().is_client_error() => {
                Ok(Some("its connection has been deleted".to_owned()))
            }
            Err(problem) => Err(problem),
        }
    }

    fn is_shared(&self) -> bool {
        self.receives_audit_log || !self.other_workflows.is_empty()
    }

    /// Returns whether a rollback with these options has anything to write.
    pub(super) fn needs_write(&self, options: &RollbackRequest) -> bool {
        let mut secrets = self.comparison.secrets.iter();
        self.current
            .as_ref()
            .is_none_or(|current| current.document != self.target.document)
            || secrets
                .any(|secret| secret.is_required() || options.secrets.contains_key(&secret.name))
    }

    /// Returns why a rollback with these options must leave it alone, if it must.
    pub(super) fn obstacle(&self, options: &RollbackRequest) -> Option<NotRestored> {
        let name = part_name(&self.target);
        let (reason, explanation) = if let Some(denial) = &self.denial {
            (NotRestoredReason::NotPermitted, denial.clone())
        } else if options.keep.contains(&name) {
            (NotRestoredReason::Kept, "kept on request".to_owned())
        } else if self.is_shared() && !options.shared {
            (NotRestoredReason::Shared, self.describe_sharing())
        } else {
            return None;
        };

        Some(NotRestored {
            name,
            reason,
            message: format!("{}: {explanation}", part_label(&self.target)),
        })
    }

    fn describe_sharing(&self) -> String {
        let mut users: Vec<String> = self
            .other_workflows
            .iter()
            .take(NAMED_WORKFLOWS_MAX)
            .map(|id| format!("workflow `{id}`"))
            .collect();
        if self.other_workflows.len() > users.len() {
            users.push(format!("{} more", self.other_workflows.len() - users.len()));
        }
        if self.receives_audit_log {
            users.push("the audit log export".to_owned());
        }
        format!("it is shared with {}", users.join(", "))
    }

    /// Lists the secrets that keep their current value although it may not be the version's.
    pub(super) fn kept_secrets(&self, options: &RollbackRequest, version: u64) -> Vec<NotRestored> {
        self.comparison
            .secrets
            .iter()
            .filter(|secret| !options.secrets.contains_key(&secret.name))
            .filter_map(|secret| secret.view(version))
            .map(|secret| NotRestored {
                message: format!(
                    "the secret `{}` of {}: {}; versions hold no secrets, so the current one is kept",
                    secret.option,
                    part_label(&self.target),
                    secret.reason
                ),
                name: secret.name,
                reason: NotRestoredReason::SecretChanged,
            })
            .collect()
    }

    /// Returns whether it differs from the version in any way, even one that needs no write.
    pub(super) fn differs(&self) -> bool {
        let mut secrets = self.comparison.secrets.iter();
        self.needs_write(&RollbackRequest::default())
            || secrets.any(|secret| secret.state != SecretState::Same)
    }

    pub(super) fn change(
        &self,
        context: &ApiContext,
        request: &ApiRequest,
        version: u64,
    ) -> RollbackChange {
        let secrets = self.comparison.secrets.iter();
        RollbackChange {
            name: part_name(&self.target),
            kind: object_name(&self.target.key()).0.to_owned(),
            id: self.target.id.clone(),
            before: self
                .current
                .as_ref()
                .map(|current| visible_document(context, request, current)),
            after: visible_document(context, request, &self.target),
            shared: self.is_shared(),
            workflows: self.other_workflows.clone(),
            secrets: secrets.filter_map(|secret| secret.view(version)).collect(),
        }
    }

    /// Returns the write that restores it. `entered` must have all its required secrets.
    pub(super) async fn write(
        &self,
        context: &ApiContext,
        request: &ApiRequest,
        entered: &BTreeMap<String, String>,
    ) -> Result<ConnectorWrite, HttpProblem> {
        let key = self.target.key();
        let direction = direction_of(&self.target);
        let stored = self.stored.as_ref().map(|stored| &stored.document);
        let document = self.restored_document(context, entered)?;

        if self.target.kind == SnapshotKind::Connection {
            let encrypted = Value::Object(document.clone());
            let decrypted = secret::decrypt_all(&*context.platform.secrets, &key, &encrypted)?;
            definition::validate(context, request, &decrypted).await?;
        } else {
            // I10: an old version gives an Editor no access that the policy denies today.
            resources::authorize_connection(context, request, direction, &document, stored).await?;
        }

        let connectors = &*context.platform.connectors;
        let mut audit = request.audit(self.audit_action());
        if let Some(stored) = stored {
            audit = audit.with("before", secret::masked(connectors, direction, stored));
        }
        let revision = self.stored.as_ref().map(|stored| stored.version);
        Ok(ConnectorWrite {
            key,
            expect: revision.map_or(ObjectPrecondition::Absent, ObjectPrecondition::Version),
            audit: audit.with("after", secret::masked(connectors, direction, &document)),
            document,
        })
    }

    fn restored_document(
        &self,
        context: &ApiContext,
        entered: &BTreeMap<String, String>,
    ) -> Result<Map<String, Value>, HttpProblem> {
        let stored = self.stored.as_ref().map(|stored| stored.document.clone());
        let stored = Value::Object(stored.unwrap_or_default());
        let mut document = Value::Object(self.target.document.clone());
        for name in UNVERSIONED_FIELDS {
            if let Some(value) = stored.get(name) {
                document[name] = value.clone();
            }
        }

        for secret in &self.comparison.secrets {
            let current = stored.pointer(&secret.pointer);
            let value = match entered.get(&secret.name) {
                Some(text) => secret::store_entered(
                    &*context.platform.secrets,
                    &self.target.key(),
                    current,
                    text,
                )?,
                // I10: a stored secret never follows its object to another address.
                None if secret.is_required() => Value::Null,
                None => current.cloned().unwrap_or_default(),
            };
            if let Some(place) = document.pointer_mut(&secret.pointer) {
                *place = value;
            }
        }
        Ok(document.as_object().cloned().unwrap_or_default())
    }

    fn audit_action(&self) -> AuditKind {
        match (self.target.kind, &self.stored) {
            (SnapshotKind::Source, None) => AuditKind::SourceCreate,
            (SnapshotKind::Source, Some(_)) => AuditKind::SourceUpdate,
            (SnapshotKind::Sink, None) => AuditKind::SinkCreate,
            (SnapshotKind::Sink, Some(_)) => AuditKind::SinkUpdate,
            (SnapshotKind::Connection, None) => AuditKind::ConnectionCreate,
            (SnapshotKind::Connection, Some(_)) => AuditKind::ConnectionUpdate,
        }
    }
}

/// Returns whether the audit log is exported to a sink, or through a connection.
async fn receives_audit_log(context: &ApiContext, key: &ObjectKey) -> Result<bool, HttpProblem> {
    let mut candidates = connection_users(&context.registry, key).await?;
    candidates.push(key.clone());

    for candidate in &candidates {
        if is_audit_sink(context, candidate).await? {
            return Ok(true);
        }
    }
    Ok(false)
}
