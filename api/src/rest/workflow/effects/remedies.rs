//! The previews of the actions that end a failure.

use hermod_model::{
    operations::{HealingObstacle, Remedy, TargetLoss, TargetLossState},
    resources::{ActionEffect, ActionPreview},
};

use crate::{
    clock::rfc3339_ms,
    platform::extended::{ExtendedSinkState, ExtendedWorkflowStatus},
};

pub(super) fn accept_gap(status: Option<&ExtendedWorkflowStatus>) -> ActionPreview {
    let gap_in = |remedy: Remedy| status?.gap_in(remedy);
    let Some(source) = gap_in(Remedy::AcceptGap) else {
        return ActionPreview::refused(
            "The workflow has not failed because of a gap that can be accepted. If it is stopped, start it first.",
        );
    };

    // Only a database can take a snapshot.
    let skip = match gap_in(Remedy::Snapshot) {
        Some(_) => skip_gap(source, "takes no snapshot"),
        None => ActionEffect::of_workflow(format!(
            "Source `{source}` goes on with the oldest message that it still has. The missing ones are never \
             delivered. A later gap stops the workflow again."
        ))
        .destructive(),
    };
    ActionPreview::of([
        skip,
        ActionEffect::of_workflow(
            "Any tables are marked as diverged, until a snapshot or a repair has replaced their rows.",
        ),
    ])
}

pub(super) fn skip_gap(source: &str, predicate: &str) -> ActionEffect {
    ActionEffect::of_workflow(format!(
        "Source `{source}` starts over at the present, and {predicate}. The changes since its position are never \
         delivered. A PostgreSQL source drops its slot, and creates it anew."
    ))
    .destructive()
}

/// Describes a remedy for each sink that offers it.
pub(super) fn of_sinks(status: Option<&ExtendedWorkflowStatus>, remedy: Remedy) -> ActionPreview {
    let sinks = status.iter().flat_map(|status| &status.sinks);
    let effects: Vec<_> = sinks
        .filter(|sink| sink.more.remedies.contains(&remedy))
        .map(|sink| effect(sink, remedy))
        .collect();
    if effects.is_empty() {
        return ActionPreview::refused("No sink has a failure that this action ends.");
    }
    ActionPreview::of(effects)
}

pub(super) fn unblock_key(status: Option<&ExtendedWorkflowStatus>) -> ActionPreview {
    let mut preview = of_sinks(status, Remedy::Unblock);
    for effect in &mut preview.effects {
        *effect = ActionEffect::of_sink(
            effect.sink.as_deref().unwrap_or_default(),
            "sends the messages that the key has now to the dead-letter queue, most of them untried.",
        );
    }
    preview
}

fn effect(sink: &ExtendedSinkState, remedy: Remedy) -> ActionEffect {
    let of_sink = |predicate: &str| ActionEffect::of_sink(&sink.id, predicate);
    match (remedy, sink.more.target_loss) {
        (Remedy::Heal, Some(loss)) => of_sink(&format!(
            "delivers {} again, in order, and then goes on. That undoes a restore on purpose.",
            describe(loss)
        )),
        (Remedy::AcceptLoss, Some(loss)) if loss.state == TargetLossState::Waiting => {
            of_sink(&format!(
                "goes on without {}. Any tables are marked as diverged.",
                describe(loss)
            ))
            .destructive()
        }
        (Remedy::AcceptLoss, Some(loss)) => {
            of_sink(&format!("no longer reports {}.", describe(loss)))
        }
        _ => of_sink(
            "sends its blocking message to the dead-letter queue, and delivers the later ones before it.",
        ),
    }
}

fn describe(loss: TargetLoss) -> String {
    if loss.obstacle == Some(HealingObstacle::NodeRemoved) {
        return "the messages that may have been lost with a node".to_owned();
    }

    let messages = loss.messages.map_or_else(
        || "messages".to_owned(),
        |messages| super::count(messages, "message"),
    );
    match loss.oldest_ms {
        Some(oldest_ms) => format!(
            "the lost {messages} (received from {} on)",
            rfc3339_ms(oldest_ms.cast_signed())
        ),
        None => format!("the lost {messages}"),
    }
}
