//! Puts in words what an edit does to the order of each key's messages (I4, I16).

use hermod_model::resources::ActionEffect;

use super::{EditCircumstances, Transition};
use crate::{graph::stateful_kind, plan::LaneKey};

const RESEND_WARNING: &str = "Earlier messages keep their old keys if they are resent or replayed, so messages with the new keys may pass them.";
const STATE_WARNING: &str = "Waiting messages keep their old keys behind a stateful step, so messages with the new keys may pass them.";
const EARLIER_EDIT_WARNING: &str = "Messages that wait only because an earlier edit gave them the key of older ones may now pass those.";
const EARLIER_WAIT_WARNING: &str = "If all keys wait because of an earlier edit, they go on waiting until the messages before it are delivered or dead-lettered.";

/// Describes the wait of all keys for a backlog whose new keys are unknown.
pub(super) fn wait_of_all(edit: &EditCircumstances<'_>) -> Option<String> {
    edit.plan.sinks.iter().find_map(|sink| {
        let backlog = edit.state.sinks.get(&sink.id)?;
        let is_held = backlog.waiting > 0
            && !backlog.keeps_up
            && edit.plan.ordering_key(sink).lanes == LaneKey::Key
            && (edit.state).hides_keys(&edit.plan.options.key_settings, backlog.oldest);
        is_held.then(|| {
            format!(
                "messages that wait for `{}` may get keys that cannot be computed, and all keys would wait for them",
                sink.id
            )
        })
    })
}

/// Describes the messages that later ones may pass after the edit, and those that they still cannot.
pub(super) fn warnings(
    transition: &Transition,
    edit: &EditCircumstances<'_>,
) -> impl Iterator<Item = ActionEffect> {
    let EditCircumstances { plan, state, .. } = edit;
    let sinks = plan.sinks.iter();
    let has_new_key = state.changes_keys(&plan.options.key_settings)
        && (sinks.clone()).any(|sink| plan.ordering_key(sink).lanes == LaneKey::Key);
    let has_new_steps = (transition.parts.last()).is_some_and(|part| part.until == state.end);
    let has_state = sinks.clone().any(|sink| stateful_kind(sink.kind).is_some());
    let has_backlog = (state.sinks.values()).any(|sink| sink.waiting + sink.held > 0);
    let spans_edits = sinks.clone().any(|sink| {
        let lanes = plan.ordering_key(sink).lanes;
        !matches!(lanes, LaneKey::Total | LaneKey::Unordered) && state.spans_edits(&sink.id)
    });
    let has_hidden_keys = sinks.clone().any(|sink| {
        let backlog = state.sinks.get(&sink.id).filter(|it| it.is_left_behind());
        plan.ordering_key(sink).lanes == LaneKey::Key
            && backlog.is_some_and(|it| state.has_hidden_keys(it.oldest))
    });

    let warnings = [
        (has_new_key && state.end > 0).then_some(RESEND_WARNING),
        (has_new_key && has_state && has_backlog).then_some(STATE_WARNING),
        // The search for moved keys leaves out the versions that the sink has read past.
        ((has_new_key || has_new_steps) && spans_edits).then_some(EARLIER_EDIT_WARNING),
        (has_new_key && has_hidden_keys).then_some(EARLIER_WAIT_WARNING),
    ];
    (warnings.into_iter().flatten()).map(|text| ActionEffect::of_workflow(text.to_owned()))
}
