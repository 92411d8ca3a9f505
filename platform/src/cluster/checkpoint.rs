//! Source checkpoints as they are stored in the metadata store.

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use hermod_model::document::{StepRef, WorkflowRef};
use hermod_sdk::Position;
use hermod_storage::{ObjectKey, ObjectKind};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::context::PlatformContext;

/// A source checkpoint in the metadata store.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct StoredSourceCheckpoint {
    /// Generation of the source's positions, shared by all owners.
    pub generation: u64,
    /// The base64-encoded position, once there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<String>,
    /// The position in the newest encoding, if `position` uses an older one for older members. They
    /// drop this field when they write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "newest")]
    pub newest_position: Option<String>,
    /// The base64-encoded operator state at the position, if another node can resume from it. Older
    /// members drop this field when they write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "remembered")]
    pub operator_state: Option<String>,
    /// Epoch of the lease under which it was saved.
    pub epoch: u64,
}

impl StoredSourceCheckpoint {
    /// Returns the position, if there is one.
    ///
    /// # Errors
    /// Fails if it cannot be decoded. Starting over instead would redeliver everything.
    pub(crate) fn position(&self) -> Result<Option<Position>, String> {
        let Some(text) = self.newest_position.as_ref().or(self.position.as_ref()) else {
            return Ok(None);
        };
        let bytes = BASE64.decode(text).map_err(|error| error.to_string())?;
        let position = Position::from_bytes(&bytes.into()).map_err(|error| error.to_string())?;
        Ok(Some(position))
    }

    /// Returns the operator state at the position.
    ///
    /// # Errors
    /// Fails if it cannot be decoded. Starting over instead would lose the accumulated state.
    pub(crate) fn operator_state(&self) -> Result<Option<Bytes>, String> {
        let bytes = self.operator_state.as_ref().map(|text| BASE64.decode(text));
        let bytes = bytes.transpose().map_err(|error| error.to_string())?;
        Ok(bytes.map(Bytes::from))
    }
}

/// Returns the key of the checkpoint of a workflow's source.
pub(crate) fn checkpoint_key(workflow: &str, source: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Checkpoint, format!("{workflow}/{source}"))
}

/// Returns whether the store holds a stateful workflow's operator state, so that another node can
/// resume it.
pub(crate) async fn has_saved_state(
    context: &PlatformContext,
    workflow: &str,
    document: &Map<String, Value>,
) -> bool {
    let source = WorkflowRef::from(document).steps_of("source").next();
    let Some(source) = source.and_then(StepRef::ref_id) else {
        return false;
    };
    let key = checkpoint_key(workflow, source);
    let stored = context.local_object(&key);
    let checkpoint =
        stored.await.ok().flatten().and_then(|object| {
            serde_json::from_slice::<StoredSourceCheckpoint>(&object.document).ok()
        });
    checkpoint.is_some_and(|checkpoint| checkpoint.operator_state.is_some())
}
