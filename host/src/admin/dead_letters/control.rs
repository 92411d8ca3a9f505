//! Handles dead-letter requests from a local user with access to the data directory.

use hermod_api::{ErrorCode, platform::DeadLetterSelection};
use hermod_storage::internal::AuditKind;
use serde_json::{Value, json};

use super::{
    local_change::{apply_change, command_error, count_selected},
    queue::DeadLetterChange,
    request::LocalDeadLetterRequest,
    store::LocalDeadLetters,
};
use crate::{
    admin::audit_log::{AuditObject, LocalAuditLog},
    error::CommandError,
};

/// Handles a request. Changes are recorded in the audit log before they are applied.
pub async fn handle_request(
    store: &LocalDeadLetters,
    is_owned_elsewhere: bool,
    audit_log: &LocalAuditLog<'_>,
    request: LocalDeadLetterRequest,
) -> Result<Value, CommandError> {
    let (workflow, selection, action_kind, overwrite) = match request {
        LocalDeadLetterRequest::Replay {
            workflow,
            selection,
            overwrite,
        } => (workflow, selection, DeadLetterChange::Replay, overwrite),
        LocalDeadLetterRequest::Discard {
            workflow,
            selection,
        } => (workflow, selection, DeadLetterChange::Discard, false),
        request => {
            prepare_request(store, audit_log, &request).await?;
            let response = store.handle(request, is_owned_elsewhere).await;
            return response.map_err(command_error);
        }
    };
    let Some(queue) = store.queue_for_update(&workflow, is_owned_elsewhere) else {
        let message = format!("workflow `{workflow}` has no dead letters on this node");
        return Err(CommandError::new(ErrorCode::NoSuchWorkflow, message));
    };
    let action = match action_kind {
        DeadLetterChange::Replay => AuditKind::DeadLetterReplay,
        DeadLetterChange::Discard => AuditKind::DeadLetterDiscard,
    };
    let mut details = audit_details(&selection, count_selected(&queue, &selection)?);
    if overwrite {
        details["overwrite"] = true.into();
    }
    audit_log
        .record(action, AuditObject::workflow(&workflow), details)
        .await?;
    Ok(json!(
        apply_change(&queue.overwriting(overwrite), &selection, action_kind).await?
    ))
}

/// Runs the checks and audit logging that a local request needs before it is handled.
async fn prepare_request(
    store: &LocalDeadLetters,
    audit_log: &LocalAuditLog<'_>,
    request: &LocalDeadLetterRequest,
) -> Result<(), CommandError> {
    match request {
        // For an unknown sequence number, return the error that lists the valid range.
        LocalDeadLetterRequest::DeadLetter { workflow, seq } => {
            let queue = store.queue(workflow);
            queue.map_or(Ok(()), |queue| {
                queue
                    .dead_letters
                    .get(*seq)
                    .map(drop)
                    .map_err(command_error)
            })
        }
        LocalDeadLetterRequest::ReplayOne { workflow, seq, .. } => {
            let details = json!({"seqs": seq.to_string(), "letters": 1});
            let workflow = AuditObject::workflow(workflow.as_str());
            audit_log
                .record(AuditKind::DeadLetterReplay, workflow, details)
                .await
        }
        _ => Ok(()),
    }
}

/// Returns the audit details: which dead letters are about to change, and how many.
fn audit_details(selection: &DeadLetterSelection, count: u64) -> Value {
    match &selection.seqs {
        Some(seqs) => json!({"seqs": format_ranges(seqs), "letters": count}),
        None => json!({"all": true, "letters": count}),
    }
}

/// Formats sequence numbers in CLI syntax: `17 20-35`.
fn format_ranges(seqs: &[u64]) -> String {
    let runs = seqs.chunk_by(|previous, next| previous.checked_add(1) == Some(*next));
    let runs = runs.filter_map(|run| match run {
        [] => None,
        [only] => Some(only.to_string()),
        [first, .., last] => Some(format!("{first}-{last}")),
    });
    runs.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_sequence_numbers_as_ranges() {
        assert_eq!(
            format_ranges(&[17, 20, 21, 22, u64::MAX]),
            format!("17 20-22 {}", u64::MAX)
        );
        assert_eq!(format_ranges(&[]), "");
    }
}
