//! Messages that the buffers of this node have, in the API's words.

use hermod_api::platform::{
    Error, ErrorKind, KeptMessage, KeptPage, KeptPart, MessageQuery, MessageView, SendAgain,
    SentAgain,
};
use hermod_engine::{Again, Glimpse, LogError, Wanted, browse};

use super::{answerer::Answerer, core::Core, question::Work};

/// Characters of a payload in a list.
const SHOWN: usize = 4_000;

/// Returns messages that the buffer of a workflow has here.
pub(super) async fn here(
    core: &Core,
    workflow: &str,
    query: &MessageQuery,
) -> Result<KeptPage, Error> {
    let wanted = Wanted {
        before: query.before,
        from_ms: query.from_ms.map(u64::cast_signed),
        until_ms: query.until_ms.map(u64::cast_signed),
        contains: query.contains.clone(),
        limit: query.limit,
        is_whole: query.is_whole,
    };
    let (log, id) = (core.log.clone(), workflow.to_owned());
    // It reads from the disk.
    let found = tokio::task::spawn_blocking(move || browse(&log, &id, &wanted)).await;
    let found = found.map_err(|error| Error::new(ErrorKind::Unavailable, error.to_string()))?;
    let Some(found) = found else {
        return Ok(KeptPage::default());
    };
    let contains = query.contains.as_deref().unwrap_or_default();
    let shown = found.messages.into_iter().map(|one| KeptMessage {
        node: core.name.clone(),
        seq: one.seq,
        epoch: found.epoch,
        message: MessageView::of(&one.message).masked(),
    });
    // I10: what is masked is not to be found by searching either.
    let shown = shown.filter(|one| one.message.holds(contains));
    let shown = shown.map(|one| if query.is_whole { one } else { short(one) });
    Ok(KeptPage {
        data: shown.collect(),
        parts: vec![KeptPart {
            node: core.name.clone(),
            next: found.next,
            first: Some(found.first),
            oldest_ms: found.oldest_ms.map(i64::cast_unsigned),
        }],
        nodes: Vec::new(),
    })
}

/// Cuts what a list has no room for.
fn short(mut one: KeptMessage) -> KeptMessage {
    let payload = &mut one.message.payload;
    let end = payload.floor_char_boundary(SHOWN);
    let left_out = payload.len() - end;
    if left_out > 0 {
        payload.truncate(end);
        *one.message.truncated.get_or_insert(0) += left_out as u64;
    }
    one
}

/// Returns messages that the buffers of all nodes have.
pub(super) async fn everywhere(
    answerer: &Answerer,
    workflow: &str,
    query: &MessageQuery,
) -> Result<KeptPage, Error> {
    let work = Work::Messages {
        workflow: workflow.to_owned(),
        query: query.clone(),
    };
    let node = query.node.as_deref();
    let (answers, nodes) = answerer.everywhere::<KeptPage>(node, work).await?;
    let mut page = KeptPage {
        nodes,
        ..KeptPage::default()
    };
    for (_, part) in answers {
        page.data.extend(part.data);
        page.parts.extend(part.parts);
    }
    page.data
        .sort_by_key(|one| std::cmp::Reverse(one.message.at_ms));
    Ok(page)
}

/// Sends messages of a workflow that runs here once more.
pub(super) async fn send_again(
    core: &Core,
    workflow: &str,
    which: &SendAgain,
) -> Result<SentAgain, Error> {
    let conflict = |message: &str| Error::new(ErrorKind::Conflict, message);
    let running = core.engine.workflow(workflow);
    let running = running.filter(super::taps::is_running);
    let running = running.ok_or_else(|| conflict("the workflow does not run"))?;
    let known: Vec<_> = running
        .plan()
        .written()
        .map(|sink| sink.id.clone())
        .collect();
    let unknown = which
        .sinks
        .iter()
        .find(|id| !known.iter().any(|sink| **sink == ***id));
    if let Some(unknown) = unknown {
        let message = format!("the workflow has no sink `{unknown}`");
        return Err(Error::new(ErrorKind::Invalid, message));
    }
    let again = Again {
        seqs: (which.from, which.until),
        contains: which.contains.clone(),
        sinks: if which.sinks.is_empty() {
            known
        } else {
            which.sinks.iter().map(|id| id.as_str().into()).collect()
        },
    };
    // Those that a list shows for the text, and no others (I10).
    let holds = |message: &Glimpse, text: &str| MessageView::of(message).masked().holds(text);
    match running.send_again(&core.log, &again, holds).await {
        Ok(Some((sent, next))) => Ok(SentAgain { sent, next }),
        Ok(None) => Err(conflict("the workflow keeps its messages in memory")),
        Err(error @ LogError::Full(_)) => {
            Err(Error::new(ErrorKind::Unavailable, error.to_string()))
        }
        Err(error) => Err(Error::new(ErrorKind::Unknown, error.to_string())),
    }
}
