//! Puts a transition in words, for the user who is about to save a version.

use hermod_model::resources::{ActionEffect, BacklogEffect, EditPlan, EditRequest, RemovedSink};

use super::{BacklogFate, BacklogState, SinkRemoval, Transition, key_effects};
use crate::{graph::stateful_kind, plan::ExecutionPlan};

const STATE_WARNING: &str =
    " A message that a stateful step has already taken gets only the new steps after that one.";
const ROUTING_WARNING: &str = " With the new steps, a message that moves to a sink which has already passed it becomes a dead letter for that sink.";

/// What a summary needs besides the transition.
pub(crate) struct EditCircumstances<'a> {
    pub(crate) state: &'a BacklogState,
    pub(crate) plan: &'a ExecutionPlan,
    pub(crate) request: &'a EditRequest,
    /// Whether this or an earlier request, which has yet to run, gives the backlog the new steps.
    pub(crate) wants_new_steps: bool,
    pub(crate) is_running: bool,
    /// The step that messages are waiting for.
    pub(crate) slow_step: Option<String>,
    /// The open dead letters of a remote buffer, which do not move to another.
    pub(crate) remote_dead_letters: u64,
}

impl Transition {
    pub(crate) fn summarize(&self, edit: &EditCircumstances<'_>) -> EditPlan {
        // No backlog outlives a run, or there has been none.
        if edit.state.sinks.is_empty() {
            return EditPlan {
                checked: true,
                ..EditPlan::default()
            };
        }

        let mut effects: Vec<ActionEffect> = self
            .removals
            .iter()
            .filter(|removal| edit.state.sinks.contains_key(&removal.sink))
            .filter_map(describe)
            .collect();
        effects.extend(self.added.iter().map(|sink| {
            ActionEffect::of_sink(
                sink,
                "is new, and gets the messages that arrive from now on.",
            )
        }));

        effects.extend(key_effects::warnings(self, edit));

        // A stopped workflow is not replaced, and `--drop-removed-sinks` may follow its edit.
        let mut obstacle = self.obstacle_to_start(edit);
        if let Some(obstacle) = obstacle.take_if(|_| !edit.is_running && !edit.request.is_rollback)
        {
            effects.push(ActionEffect::of_workflow(format!(
                "The workflow will not start, because {obstacle}."
            )));
        }

        // I13: earlier editions have accepted such an edit, and a rollback must always be possible.
        let mut hidden_keys = key_effects::wait_of_all(edit);
        let is_accepted =
            !edit.plan.options.isolates_keys || !edit.is_running || edit.request.is_rollback;
        if let Some(wait) = hidden_keys.take_if(|_| is_accepted) {
            effects.push(ActionEffect::of_workflow(format!("The {wait}.")));
        }
        let hidden_keys = hidden_keys.map(|wait| {
            format!(
                "the {wait}. Let them be delivered first, or stop the workflow and save it once it has stopped"
            )
        });

        let is_open =
            |removal: &&SinkRemoval| removal.messages > 0 && removal.fate != BacklogFate::Delivered;
        let removed_sinks = self
            .removals
            .iter()
            .filter(is_open)
            .map(|removal| RemovedSink {
                id: removal.sink.to_string(),
                messages: removal.messages,
            });
        let successors = self.renames().map(|(_, successor)| successor);
        EditPlan {
            checked: true,
            refusal: self
                .invalid_successor(edit)
                .or(obstacle)
                .or(hidden_keys)
                .or_else(|| self.obstacle_to_steps(edit)),
            effects,
            removed_sinks: removed_sinks.collect(),
            added_sinks: self
                .added
                .iter()
                .chain(successors)
                .map(ToString::to_string)
                .collect(),
            backlog: self.backlog_effect(edit),
        }
    }

    fn invalid_successor(&self, edit: &EditCircumstances<'_>) -> Option<String> {
        let mut orders = edit.request.sink_orders.iter();
        orders.find_map(|order| {
            let successor = order.successor.as_ref()?;
            let removal = self.removals.iter().find(|it| *it.sink == *order.sink)?;
            (!matches!(removal.fate, BacklogFate::HandedTo(_))).then(|| {
                format!("`{successor}` cannot take over from `{}`: a backlog goes only from a removed sink to a new one", order.sink)
            })
        })
    }

    fn obstacle_to_start(&self, edit: &EditCircumstances<'_>) -> Option<String> {
        if let Some(removal) = self.stranded().next() {
            return Some(format!(
                "the version has no `{}`, for which {} waiting. Let it catch up first, discard its backlog, or hand that to a new sink",
                removal.sink,
                are(removal.messages),
            ));
        }
        if self.bypassed.is_some() {
            return self.bypassed.clone();
        }
        if let Some((id, owner)) = &self.taken_id {
            return Some(format!(
                "sink `{owner}` still has messages that it parked as `{id}`. Give the new sink another ID"
            ));
        }
        self.abandoned.as_ref().map(|left| {
            format!(
                "{} waiting in the current buffer, which the version does not use. Let them be delivered first, or skip them",
                are(left.messages())
            )
        })
        .or_else(|| {
            (edit.state.is_moved_by(edit.plan) && edit.remote_dead_letters > 0).then(|| {
                "the current buffer has dead letters, and the version does not use it. Replay or discard them first".to_owned()
            })
        })
    }

    fn obstacle_to_steps(&self, edit: &EditCircumstances<'_>) -> Option<String> {
        let part = self.parts.iter().rfind(|part| part.obstacle.is_some())?;
        let obstacle = part.obstacle.as_ref()?;
        if edit.request.applies_to_backlog {
            return Some(format!(
                "the new steps cannot be applied to the backlog, because {obstacle}"
            ));
        }

        let is_stuck = self
            .kept(edit.state)
            .any(super::SinkBacklog::is_left_behind);
        let step = part
            .stranded_lookup
            .as_ref()
            .filter(|_| edit.request.is_rollback && is_stuck)?;
        Some(format!(
            "messages are waiting for step `{step}`, whose source this version lacks, and they cannot get its steps because {obstacle}. Let them pass first, or skip them"
        ))
    }

    fn backlog_effect(&self, edit: &EditCircumstances<'_>) -> Option<BacklogEffect> {
        let newer = edit.state.end - self.parts.last()?.until;
        let slowest = self.kept(edit.state).map(|backlog| backlog.waiting).max();
        let messages = slowest.unwrap_or(0).saturating_sub(newer);
        if messages == 0 {
            return None;
        }

        let steps = &edit.plan.graph.nodes;
        let obstacle = self
            .parts
            .iter()
            .rev()
            .find_map(|part| part.obstacle.as_ref());
        let removed_step = self
            .parts
            .iter()
            .find_map(|part| part.stranded_lookup.as_ref())
            .or(edit.slow_step.as_ref().filter(|slow| {
                edit.request.is_rollback && steps.iter().all(|step| step.id != **slow)
            }));
        let can_apply = obstacle.is_none();
        let applied = can_apply && (edit.wants_new_steps || removed_step.is_some());
        let outcome = match (obstacle, removed_step) {
            (Some(obstacle), Some(step)) => format!(
                "keeps the old steps, because {obstacle}. It still needs step `{step}` and what that step uses"
            ),
            (Some(obstacle), None) => format!("keeps the old steps, because {obstacle}"),
            (None, Some(step)) if !edit.wants_new_steps => {
                format!("gets the new steps, because it could not pass the old step `{step}`")
            }
            (None, _) if applied => "gets the new steps".to_owned(),
            (None, _) => "keeps the old steps, unless you apply the new ones to it".to_owned(),
        };

        let mut message = format!("The backlog of {} {outcome}.", count(messages));
        let sinks = &edit.plan.sinks;
        let stateful = sinks
            .iter()
            .filter(|sink| stateful_kind(sink.kind).is_some())
            .count();
        if can_apply && sinks.len() > 1 + stateful {
            message.push_str(ROUTING_WARNING);
        }
        if can_apply && stateful > 0 {
            message.push_str(STATE_WARNING);
        }
        Some(BacklogEffect {
            messages,
            applied,
            can_apply,
            message,
        })
    }
}

fn describe(removal: &SinkRemoval) -> Option<ActionEffect> {
    let backlog = count(removal.messages);
    let sink = &removal.sink;
    let effect = |message: String| ActionEffect {
        sink: Some(sink.to_string()),
        ..ActionEffect::of_workflow(message)
    };

    let mut described = match &removal.fate {
        BacklogFate::Stranded => return None,
        BacklogFate::Delivered if removal.messages == 0 => {
            effect(format!("`{sink}` is removed. No message waits for it."))
        }
        BacklogFate::Delivered => effect(format!(
            "`{sink}` is removed once it has its backlog of {backlog}. Until then, the running version goes on."
        )),
        BacklogFate::Discarded => effect(format!(
            "`{sink}` is removed. Its backlog of {backlog} is discarded, with all that arrive until then."
        ))
        .destructive(),
        BacklogFate::HandedTo(successor) => effect(format!(
            "Sink `{successor}` takes over from `{sink}`, with its backlog of {backlog} and its dead letters. Those have passed the steps of `{sink}`, and a replay runs no others."
        )),
    };
    if !matches!(removal.fate, BacklogFate::HandedTo(_)) {
        described
            .message
            .push_str(" Its dead letters stay, and a later sink with this ID inherits them.");
    }
    Some(described)
}

fn count(messages: u64) -> String {
    format!("{messages} message{}", if messages == 1 { "" } else { "s" })
}

fn are(messages: u64) -> String {
    format!(
        "{} {}",
        count(messages),
        if messages == 1 { "is" } else { "are" }
    )
}
