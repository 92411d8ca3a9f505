//! Dead letters, on whichever node they are.

use std::sync::Arc;

use bytes::Bytes;
use hermod_storage::{Kind, registry::Audit};

use super::{
    Shared,
    call::{Call, Reply},
    failure::{forbidden, invalid_at, missing},
    workflow::redact::{for_caller, may_see_payloads},
};
use crate::{
    platform::{DeadLetterQuery, Payload, Replay, Selection},
    problem::Problem,
};

pub(crate) async fn list(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    shared.registry.get(Kind::Workflow, call.id()).await?;
    let text = |name| call.text(name).map(str::to_owned);
    let may_read = may_see_payloads(&call);
    let query = DeadLetterQuery {
        node: text("node"),
        sink: text("sink"),
        kind: text("kind"),
        message: text("message"),
        origin: text("origin"),
        // I10: a Viewer's groups are by origin and kind alone, and a filter on the real reason would confirm guesses.
        reason: text("reason").filter(|_| may_read),
        closed: call.flag("closed"),
        from: call.number("from", 0),
        limit: call.number("limit", 50) as usize,
    };
    let contains = call.text("contains");
    if (contains.is_some() || query.message.is_some()) && !may_read {
        let message = "searching by message content or message id needs the role Editor";
        return Err(forbidden(message));
    }
    let platform = &shared.platform;
    let mut page = match contains {
        Some(text) => platform.dead_letters_with(call.id(), &query, text).await?,
        None => platform.dead_letters_extended(call.id(), &query).await?,
    };
    let is_shown = may_read && call.flag("preview");
    for letter in &mut page.data {
        letter.message = None;
        letter.content = letter.content.take().filter(|_| is_shown);
    }
    page.data = for_caller(&call, page.data);
    Ok(Reply::json(&page))
}

pub(crate) async fn read(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    shared.registry.get(Kind::Workflow, call.id()).await?;
    let seq = call.number_named("seq")?;
    let found = shared
        .platform
        .dead_letter_extended(call.id(), call.name("node"), seq)
        .await?;
    match found {
        Some(found) => Ok(Reply::json(&found)),
        None => Err(missing("there is no such dead letter (any more)")),
    }
}

/// Reads which are meant, and writes that into the journal before anything is done.
async fn selected(
    shared: &Shared,
    call: &Call,
    action: &'static str,
) -> Result<Selection, Problem> {
    shared.registry.get(Kind::Workflow, call.id()).await?;
    let which: Selection = call.body()?;
    is_one_choice(&which)?;
    let audit = call.audit(action);
    let audit = with_choice(audit, &which);
    shared
        .registry
        .record(audit.draft_of("workflow", call.id()))
        .await?;
    Ok(which)
}

/// Makes sure that it is clear which dead letters are meant.
pub(crate) fn is_one_choice(which: &Selection) -> Result<(), Problem> {
    if which.all == which.seqs.is_some() {
        return Err(invalid_at("", "either `all` or `seqs` says which"));
    }
    if which.seqs.is_some() && which.node.is_none() {
        return Err(invalid_at(
            "",
            "numbers are of one node; `node` says of which",
        ));
    }
    Ok(())
}

/// Adds to a journal entry which dead letters are meant.
pub(crate) fn with_choice(mut audit: Audit, which: &Selection) -> Audit {
    if let Ok(serde_json::Value::Object(members)) = serde_json::to_value(which) {
        audit.details.extend(members);
    }
    audit
}

pub(crate) async fn replay(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let which = selected(&shared, &call, "dead_letter.replay").await?;
    Ok(Reply::json(
        &shared.platform.replay(call.id(), &which).await?,
    ))
}

pub(crate) async fn discard(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let which = selected(&shared, &call, "dead_letter.discard").await?;
    Ok(Reply::json(
        &shared.platform.discard(call.id(), &which).await?,
    ))
}

pub(crate) async fn groups(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    shared.registry.get(Kind::Workflow, call.id()).await?;
    let of = Some(call.id());
    let groups = shared.platform.dead_letter_groups_extended(of).await?;
    Ok(Reply::json(&for_caller(&call, groups)))
}

/// Counts those of all workflows.
pub(crate) async fn all_groups(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let groups = shared.platform.dead_letter_groups_extended(None).await?;
    Ok(Reply::json(&for_caller(&call, groups)))
}

/// Puts one back, changed where another payload is given.
pub(crate) async fn replay_one(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    shared.registry.get(Kind::Workflow, call.id()).await?;
    let (node, seq) = (call.name("node"), call.number_named("seq")?);
    let given: Replay = call.body()?;
    let payload = given.message.map(bytes_of).transpose()?;
    let audit = call
        .audit("dead_letter.replay")
        .with("node", node)
        .with("seqs", vec![seq])
        .with("payload_changed", payload.is_some());
    let entry = audit.draft_of("workflow", call.id());
    shared.registry.record(entry).await?;
    let replayed = shared
        .platform
        .replay_one(call.id(), node, seq, payload)
        .await;
    replayed?;
    Ok(Reply::done())
}

/// Returns a payload as it is given, byte for byte.
fn bytes_of(given: Payload) -> Result<Bytes, Problem> {
    let bytes = given.into_bytes();
    bytes.ok_or_else(|| invalid_at("/message/payload", "this is no base64"))
}
