//! Keeps two concurrent runs of `apply` from sharing a source or sink by accident (I16).
//!
//! The server checks once, before anything is saved, that a file's parts belong to no other workflow. That
//! holds as long as their revisions do, so these are read before the check and required until the workflow is saved.

use hermod_api::ErrorCode;
use hermod_engine::internal::Edition;
use hermod_host::{
    client::{ApiClient, ClientResponse},
    error::CommandError,
};
use hermod_model::document::{BundleRef, ConnectorRef};

use super::{
    object::{ApplyObject, ApplyObjectKind},
    plan::ApplyPlan,
};

/// The header that lists a workflow's parts with their revisions.
pub(super) const DEFINED_HEADER: &str = "x-defined-parts";

/// Keeps the header within what proxies accept.
const LISTED_MAX: usize = 50;

/// The sources and sinks that belong to the workflows of their files.
pub(super) struct OwnedParts<'a>(Vec<OwnedPart<'a>>);

struct OwnedPart<'a> {
    kind: ApplyObjectKind,
    id: &'a str,
    workflow: &'a str,
    /// `None` while the server lacks it.
    etag: Option<String>,
}

impl<'a> OwnedParts<'a> {
    pub(super) fn read(client: &ApiClient, files: &ApplyPlan<'a>) -> Result<Self, CommandError> {
        let mut parts = Vec::new();
        for object in files.objects() {
            let workflow = BundleRef::from(&object.document.value).workflow();
            let is_owned = workflow
                .members()
                .is_some_and(|it| Edition::of_workflow(it).owns_inline_parts())
                && matches!(object.kind, ApplyObjectKind::Source | ApplyObjectKind::Sink)
                && !ConnectorRef::from(object.members).is_shared();
            if let Some(workflow) = workflow.id().filter(|_| is_owned) {
                let stored = client.find(&[object.kind.collection(), object.id])?;
                parts.push(OwnedPart {
                    kind: object.kind,
                    id: object.id,
                    workflow,
                    etag: stored.and_then(|stored| stored.etag),
                });
            }
        }
        Ok(Self(parts))
    }

    /// Fails if somebody else has saved or adopted a part since it was read.
    pub(super) fn ensure_unchanged(
        &self,
        object: &ApplyObject<'_>,
        stored: Option<&ClientResponse>,
    ) -> Result<(), CommandError> {
        let etag = stored.and_then(|stored| stored.etag.as_ref());
        if !self
            .0
            .iter()
            .any(|part| part.is(object) && part.etag.as_ref() != etag)
        {
            return Ok(());
        }

        let message = format!("{} `{}` was changed concurrently", object.kind, object.id);
        Err(CommandError::new(ErrorCode::Stale, message)
            .with_hint("review the difference with `--dry-run` and apply again"))
    }

    pub(super) fn note_saved(&mut self, object: &ApplyObject<'_>, saved: &ClientResponse) {
        if let Some(part) = self.0.iter_mut().find(|part| part.is(object)) {
            part.etag.clone_from(&saved.etag);
        }
    }

    /// Returns the value of [`DEFINED_HEADER`], if the object is a workflow that owns parts.
    pub(super) fn header_for(&self, object: &ApplyObject<'_>) -> Option<String> {
        let items: Vec<String> = self
            .0
            .iter()
            .filter(|part| object.kind == ApplyObjectKind::Workflow && part.workflow == object.id)
            .filter(|part| {
                part.id
                    .bytes()
                    .all(|byte| byte.is_ascii_graphic() && byte != b',')
            })
            .filter_map(|part| {
                // A proxy that compresses responses makes their tags weak.
                let revision = part
                    .etag
                    .as_ref()?
                    .trim_start_matches("W/")
                    .trim_matches('"');
                Some(format!(
                    "{}/{}={}",
                    part.kind,
                    part.id,
                    revision.parse::<u64>().ok()?
                ))
            })
            .take(LISTED_MAX)
            .collect();
        (!items.is_empty()).then(|| items.join(","))
    }
}

impl OwnedPart<'_> {
    fn is(&self, object: &ApplyObject<'_>) -> bool {
        self.kind == object.kind && self.id == object.id
    }
}
