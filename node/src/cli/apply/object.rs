//! Applies one source, sink or workflow to the server.

use std::fmt;

use hermod_api::ErrorCode;
use hermod_engine::internal::Edition;
use hermod_host::{
    bundle::ParsedDocument,
    client::{
        self, ApiClient, ApiRequestBuilder, ClientResponse, DocumentChange, RequestBodyOrigin,
    },
    console::output::truncate,
    error::CommandError,
};
use hermod_model::{
    document::{ConnectorRef, WorkflowRef},
    operations::ConnectorDescriptor,
    resources::{BacklogEffect, DependentWorkflows, EditPlan, WorkflowView},
};
use reqwest::Method;
use serde_json::{Map, Value, json};

use super::{
    ApplyArgs,
    owned_parts::{DEFINED_HEADER, OwnedParts},
    plan::ApplyPlan,
    versions::{DEFER_HEADER, DeferredVersions},
    warnings,
};

/// Fields that the API adds, and others that are not part of the desired state.
const SERVER_FIELDS: [&str; 13] = [
    "etag",
    "created_at",
    "changed_at",
    "changed_by",
    "owner_id",
    "owner",
    "lease_until",
    "epoch",
    "status",
    "version",
    "active",
    "draining",
    "shared_definition",
];

/// Maximum length of a value shown in a diff.
const SHOWN_CHARS: usize = 60;

/// The kind of an object, in the order in which objects are saved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ApplyObjectKind {
    Connection,
    Source,
    Sink,
    Workflow,
}

impl ApplyObjectKind {
    /// Returns the name of the API collection.
    pub(super) fn collection(self) -> &'static str {
        match self {
            Self::Connection => "connections",
            Self::Source => "sources",
            Self::Sink => "sinks",
            Self::Workflow => "workflows",
        }
    }
}

impl fmt::Display for ApplyObjectKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.collection().trim_end_matches('s'))
    }
}

/// The effect of applying an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ApplyEffect {
    Created,
    Updated,
    Unchanged,
}

impl ApplyEffect {
    pub(super) const ALL: [Self; 3] = [Self::Created, Self::Updated, Self::Unchanged];

    /// Returns the label shown in the output.
    pub(super) fn label(self, dry_run: bool) -> &'static str {
        match (self, dry_run) {
            (Self::Created, false) => "created",
            (Self::Updated, false) => "updated",
            (Self::Created, true) => "would be created",
            (Self::Updated, true) => "would be updated",
            (Self::Unchanged, _) => "unchanged",
        }
    }
}

/// An object as defined in a file.
#[derive(Clone, Debug)]
pub(super) struct ApplyObject<'a> {
    pub(super) kind: ApplyObjectKind,
    pub(super) id: &'a str,
    pub(super) members: &'a Map<String, Value>,
    pub(super) document: &'a ParsedDocument,
    /// JSON pointer to the object in its file.
    pub(super) pointer: String,
}

/// The result of applying one object.
pub(super) struct ApplyOutcome {
    pub(super) kind: ApplyObjectKind,
    pub(super) id: String,
    pub(super) effect: ApplyEffect,
    pub(super) started: bool,
    /// What the save has done to a workflow's backlog.
    pub(super) backlog: Option<BacklogEffect>,
    /// What a workflow's new version does, or would do.
    pub(super) plan: Option<EditPlan>,
    /// The error, if the object was saved but could not be started.
    pub(super) start_error: Option<CommandError>,
    pub(super) changes: Vec<RedactedChange>,
    file: String,
}

impl ApplyOutcome {
    pub(super) fn to_json(&self) -> Value {
        let changes: Vec<_> = self.changes.iter().map(RedactedChange::to_json).collect();
        let mut object = json!({
            "file": self.file, "kind": self.kind.to_string(), "id": self.id,
            "result": self.effect.label(false), "started": self.started, "changes": changes,
        });
        if let Some(plan) = &self.plan {
            object["plan"] = json!(plan);
        }
        object
    }
}

/// Returns a document without the fields that the API adds.
pub(super) fn strip_server_fields(document: &Value) -> Map<String, Value> {
    let mut members = document.as_object().cloned().unwrap_or_default();
    for name in SERVER_FIELDS {
        members.remove(name);
    }
    members
}

impl ApplyObject<'_> {
    fn path(&self) -> [&str; 2] {
        [self.kind.collection(), self.id]
    }

    /// Returns what the file says about the object itself.
    pub(super) fn definition(&self) -> Map<String, Value> {
        let mut members = self.members.clone();
        members.shift_remove("shared_definition");
        members
    }

    /// Returns the saved workflows that use this object.
    pub(super) fn workflows(&self, client: &ApiClient) -> Result<Vec<String>, CommandError> {
        let route = match self.kind {
            ApplyObjectKind::Workflow => return Ok(Vec::new()),
            ApplyObjectKind::Connection => "usage",
            ApplyObjectKind::Source | ApplyObjectKind::Sink => "workflows",
        };
        let usage: DependentWorkflows = client
            .get(&[self.kind.collection(), self.id, route])?
            .parse()?;
        Ok(usage.workflows)
    }

    /// Returns whether the object is new or changed.
    pub(super) fn differs(&self, client: &ApiClient) -> Result<bool, CommandError> {
        let existing = client.find(&self.path())?;
        let desired = self.desired_document(existing.as_ref(), false);
        Ok(existing.is_none_or(|it| {
            !client::diff_documents(&strip_server_fields(&it.body), &desired).is_empty()
        }))
    }

    /// Creates or updates the object on the server.
    pub(super) fn apply(
        &self,
        client: &ApiClient,
        arguments: &ApplyArgs,
        files: &ApplyPlan<'_>,
        mut plan: Option<EditPlan>,
        versions: &mut DeferredVersions<'_>,
        owned: &mut OwnedParts<'_>,
    ) -> Result<ApplyOutcome, CommandError> {
        let existing = client.find(&self.path())?;
        owned.ensure_unchanged(self, existing.as_ref())?;
        let desired = self.desired_document(existing.as_ref(), arguments.keep_secrets);
        let (effect, changes) = match &existing {
            None => (ApplyEffect::Created, Vec::new()),
            Some(existing) => {
                let changes =
                    client::diff_documents(&strip_server_fields(&existing.body), &desired);
                // An order may be all that a saved version needs in order to start.
                let has_orders = plan
                    .as_ref()
                    .is_some_and(|plan| arguments.orders.sinks().any(|sink| plan.concerns(sink)));
                if changes.is_empty() && !has_orders {
                    (ApplyEffect::Unchanged, changes)
                } else {
                    (ApplyEffect::Updated, changes)
                }
            }
        };
        let changes = RedactedChange::from_changes(self, client, &desired, changes)?;
        if let Some(existing) = &existing {
            warnings::print(client, files, self, &existing.body, effect);
        }
        plan.take_if(|_| effect != ApplyEffect::Updated);
        let is_active = existing
            .as_ref()
            .is_some_and(|existing| WorkflowRef::from(&existing.body).is_active());
        let should_start = arguments.start && self.kind == ApplyObjectKind::Workflow && !is_active;
        let mut start_error = None;
        let mut backlog = None;
        if !arguments.dry_run {
            let is_edit = existing.is_some();
            if let Some(request) = self.save_request(client, arguments, effect, existing, versions)
            {
                let request = request.header_if(DEFINED_HEADER, owned.header_for(self));
                let saved = self.send(request, desired, is_edit)?;
                owned.note_saved(self, &saved);
                if self.kind == ApplyObjectKind::Workflow {
                    let saved: WorkflowView<Value> = saved.parse()?;
                    backlog = saved.backlog;
                    plan = saved.plan;
                }
            }
            if should_start {
                start_error = client.post(&["workflows", self.id, "start"]).err();
            }
        }
        Ok(ApplyOutcome {
            kind: self.kind,
            id: self.id.to_owned(),
            effect,
            started: should_start && start_error.is_none(),
            start_error,
            changes,
            backlog,
            plan,
            file: self.document.file.display().to_string(),
        })
    }

    /// Returns the request that saves the object, unless nothing needs saving.
    fn save_request<'c>(
        &self,
        client: &'c ApiClient,
        arguments: &ApplyArgs,
        effect: ApplyEffect,
        existing: Option<ClientResponse>,
        versions: &mut DeferredVersions<'_>,
    ) -> Option<ApiRequestBuilder<'c>> {
        let mut default_message = None;
        let request = match existing {
            None => client.request(Method::POST, &[self.kind.collection()]),
            Some(existing) => {
                if effect == ApplyEffect::Unchanged {
                    default_message =
                        Some(versions.missing_version(client, self, &existing.body)?);
                }
                let mut request = client.request(Method::PUT, &self.path());
                if self.kind == ApplyObjectKind::Workflow {
                    let applies = arguments.apply_to_backlog.then_some("true");
                    request = arguments
                        .orders
                        .add_to(request)
                        .query_if("apply_to_backlog", applies);
                }
                // Do not overwrite changes saved since the comparison.
                request
                    .if_match(existing.etag)
                    .header_if("x-defer-validation", Some("true".to_owned()))
                    .header_if(DEFER_HEADER, versions.defer(client, self))
            }
        };

        let message = arguments
            .message
            .as_deref()
            .or(default_message.as_deref())
            .filter(|_| self.kind == ApplyObjectKind::Workflow);
        Some(request.query_if("message", message))
    }

    fn send(
        &self,
        request: ApiRequestBuilder<'_>,
        desired: Map<String, Value>,
        is_edit: bool,
    ) -> Result<ClientResponse, CommandError> {
        let result = request
            .body(&Value::Object(desired))
            .with_origin(RequestBodyOrigin::at(self.document, self.pointer.clone()))
            .send();
        result.map_err(|failure| match failure.code {
            ErrorCode::Conflict if is_edit => failure,
            ErrorCode::Stale | ErrorCode::Conflict => failure
                .with_hint("the object was changed concurrently. Review the difference with `--dry-run` and apply again"),
            _ => failure,
        })
    }

    /// Returns the schema of a source's or sink's configuration.
    fn schema(&self) -> Option<Value> {
        let kind = ConnectorRef::from(self.members).kind();
        match self.kind {
            ApplyObjectKind::Source => {
                hermod_connectors::source(kind).map(hermod_sdk::SourceEntry::schema)
            }
            ApplyObjectKind::Sink => {
                hermod_connectors::sink(kind).map(hermod_sdk::SinkEntry::schema)
            }
            ApplyObjectKind::Connection | ApplyObjectKind::Workflow => None,
        }
    }

    /// Returns the document to send.
    fn desired_document(
        &self,
        existing: Option<&ClientResponse>,
        keep_secrets: bool,
    ) -> Map<String, Value> {
        let mut desired = strip_server_fields(&Value::Object(self.members.clone()));
        if self.kind == ApplyObjectKind::Workflow {
            if let Some(stored) = existing.and_then(|existing| existing.body.as_object()) {
                Edition::inherit(&mut desired, stored);
            }
            return desired;
        }
        desired.entry("config").or_insert_with(|| json!({}));
        let old = existing.map_or(&Value::Null, |existing| {
            ConnectorRef::from(&existing.body).config()
        });
        if let Some(Value::Object(config)) = ConnectorRef::config_mut(&mut desired) {
            // `null` removes an existing value or suppresses a default on creation. Otherwise it
            // has no effect.
            let is_meaningful = |name: &str| existing.is_none() || old.get(name).is_some();
            config.retain(|name, value| !value.is_null() || is_meaningful(name));
        }
        if let (Some(existing), Some(schema)) = (existing, self.schema()) {
            // Defaults that the server adds on creation are not a difference.
            hermod_sdk::apply_new_defaults(&mut desired, &schema, existing.body.as_object());
        }
        if keep_secrets && let Some(config) = ConnectorRef::config_mut(&mut desired) {
            keep_existing_secrets(old, config);
        }
        desired
    }
}

/// Replaces the file's value with the API's placeholder wherever a secret is already set.
fn keep_existing_secrets(old: &Value, new: &mut Value) {
    match (old, new) {
        (old, new) if *old == json!({"$secret": "set"}) => *new = old.clone(),
        (Value::Object(old), Value::Object(new)) => {
            for (name, new) in new {
                if let Some(old) = old.get(name) {
                    keep_existing_secrets(old, new);
                }
            }
        }
        (Value::Array(old), Value::Array(new)) => {
            old.iter()
                .zip(new)
                .for_each(|(old, new)| keep_existing_secrets(old, new));
        }
        _ => {}
    }
}

/// A change with secrets redacted for display.
pub(super) struct RedactedChange {
    change: DocumentChange,
    /// Whether the new value is redacted.
    secret: bool,
}

impl RedactedChange {
    /// Marks the changes to secret values, according to the server's connector schemas (I10).
    fn from_changes(
        object: &ApplyObject<'_>,
        client: &ApiClient,
        desired: &Map<String, Value>,
        changes: Vec<DocumentChange>,
    ) -> Result<Vec<Self>, CommandError> {
        if object.kind == ApplyObjectKind::Workflow || changes.is_empty() {
            let unredacted = |change| Self {
                change,
                secret: false,
            };
            return Ok(changes.into_iter().map(unredacted).collect());
        }
        let desired = ConnectorRef::from(desired);
        // A connection has the schema of a sink.
        let direction = if object.kind == ApplyObjectKind::Source {
            "source"
        } else {
            "sink"
        };
        let connector = client.find(&["connectors", direction, desired.kind()])?;
        let connector: Option<ConnectorDescriptor> =
            connector.map(|found| found.parse()).transpose()?;
        let secrets = connector
            .map(|connector| hermod_api::secret_pointers(&connector.schema, desired.config()));
        let is_secret =
            |change: &DocumentChange| match (change.pointer.strip_prefix("/config"), &secrets) {
                (None, _) => false,
                // For an unknown connector, any value may be a secret.
                (Some(_), None) => true,
                (Some(pointer), Some(secrets)) => {
                    let contains = |outer: &str, inner: &str| {
                        let rest = inner.strip_prefix(outer);
                        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
                    };
                    change.unknown
                        || secrets
                            .iter()
                            .any(|secret| contains(secret, pointer) || contains(pointer, secret))
                }
            };
        let redact = |change: DocumentChange| Self {
            secret: is_secret(&change),
            change,
        };
        Ok(changes.into_iter().map(redact).collect())
    }

    fn after(&self) -> Option<Value> {
        let after = self.change.after.as_ref()?;
        Some(if self.secret {
            "[secret]".into()
        } else {
            after.clone()
        })
    }

    fn to_json(&self) -> Value {
        json!({
            "pointer": self.change.pointer, "before": self.change.before, "after": self.after(),
            "cannot_be_compared": self.change.unknown,
        })
    }
}

impl fmt::Display for RedactedChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pointer = &self.change.pointer;
        let text = |value: &Value| truncate(&value.to_string(), SHOWN_CHARS);
        match (&self.change.before, self.after()) {
            _ if self.change.unknown => {
                write!(f, "~ {pointer}: secret (cannot be compared)")
            }
            (Some(before), Some(after)) => {
                write!(f, "~ {pointer}: {} -> {}", text(before), text(&after))
            }
            (Some(before), None) => write!(f, "- {pointer}: {}", text(before)),
            (None, Some(after)) => write!(f, "+ {pointer}: {}", text(&after)),
            (None, None) => write!(f, "~ {pointer}"),
        }
    }
}
