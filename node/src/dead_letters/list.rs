//! Dead letters in the API's words.

use std::time::Instant;

use hermod_api::platform::{
    self, DeadLetterQuery, Error, MessageView, Payload,
    extended::{DeadLetter, ReplayOf},
};
use hermod_engine::{DeadLetterError, Fate, Glimpse};
use hermod_sdk::Format;
use serde_json::Value;

use super::{
    cause::origin_of,
    census::{Census, stretches},
    filter::Filter,
    group::LOOK_MAX,
    place::Place,
    question::Page,
    walk::{CHUNK, Walk, refused},
};

/// Lists those of a workflow. It reads the disk.
pub(super) fn list(
    place: Option<Place>,
    (node, census): (&str, &Census),
    (query, contains): (&DeadLetterQuery, Option<&str>),
) -> Result<Page, Error> {
    let mut page = Page::default();
    let Some(Place { id, letters, .. }) = place else {
        return Ok(page);
    };
    let filter = Filter::asked(query);
    let is_by_cause = filter.is_by_cause() && !query.closed && contains.is_none();
    let plain = is_by_cause && filter.takes_all();
    for stretch in stretches(&letters) {
        let shows_none = stretch.end <= query.from || page.data.len() >= query.limit;
        if plain && shows_none {
            continue;
        }
        if is_by_cause && !plain {
            let count = census.count(&id, &letters, stretch.clone(), Instant::now() + LOOK_MAX)?;
            let fitting = count.groups.iter().filter(|group| filter.fits_cause(group));
            let fitting: u64 = fitting.map(|group| group.count).sum();
            if count.complete && (shows_none || fitting == 0) {
                page.total += fitting;
                continue;
            }
        }
        let from = stretch.start.max(if plain { query.from } else { 0 });
        let mut walk = Walk::until(&letters, from, stretch.end);
        while !plain || page.data.len() < query.limit {
            let found = walk.read(CHUNK)?;
            if found.is_empty() {
                break;
            }
            let wanted = found
                .iter()
                .filter(|letter| query.closed || letter.state == Fate::Open)
                .filter(|letter| filter.fits(letter))
                .filter(|letter| contains.is_none_or(|text| letter.holds(text)));
            for letter in wanted {
                page.total += 1;
                if letter.seq >= query.from && page.data.len() < query.limit {
                    page.data.push(shown(node, letter, false));
                }
            }
        }
        page.damaged.extend(walk.damaged);
    }
    page.open = letters.count();
    if plain {
        page.total = page.open;
    }
    Ok(page)
}

/// Returns one with its message.
pub(super) fn show(
    place: Option<Place>,
    node: &str,
    seq: u64,
) -> Result<Option<DeadLetter>, Error> {
    let Some(Place { letters, .. }) = place else {
        return Ok(None);
    };
    match letters.get(seq) {
        Ok(letter) => Ok(Some(shown(node, &letter, true))),
        Err(DeadLetterError::Missing { .. }) => Ok(None),
        Err(error) => Err(refused(&error)),
    }
}

/// The beginning of a payload, credentials in it masked: what a list shows.
fn beginning(letter: &hermod_engine::DeadLetter) -> Payload {
    const BYTES: usize = 300;
    let view = MessageView::of(&Glimpse::of(&letter.message, Glimpse::BYTES_MAX)).masked();
    let mut payload = view.payload;
    payload.truncate(payload.floor_char_boundary(BYTES));
    Payload {
        payload,
        encoding: view.encoding,
    }
}

fn shown(node: &str, letter: &hermod_engine::DeadLetter, whole: bool) -> DeadLetter {
    let message = whole.then(|| {
        let body = Format::Json.body(&letter.message);
        serde_json::from_slice(&body).unwrap_or(Value::Null)
    });
    DeadLetter {
        node: node.to_owned(),
        seq: letter.seq,
        message_id: letter.message.id.to_string(),
        reason: letter.reason.clone(),
        kind: letter.kind.to_string(),
        origin: origin_of(&letter.origin),
        sinks: letter.sinks.iter().map(ToString::to_string).collect(),
        attempts: letter.attempts,
        at_ms: u64::try_from(letter.time_ms).unwrap_or(0),
        state: match letter.state {
            Fate::Open => "open",
            Fate::Replayed => "replayed",
            Fate::Discarded => "discarded",
        }
        .to_owned(),
        replay_of: letter.replay_of.map(|before| {
            let mut shown = ReplayOf::from(platform::ReplayOf {
                node: node.to_owned(),
                seq: before.seq,
                attempts: before.attempts,
            });
            shown.more.first_ms = before.first_ms.and_then(|ms| u64::try_from(ms).ok());
            shown
        }),
        message,
        content: Some(if whole {
            Payload::of(&letter.message.payload.bytes())
        } else {
            beginning(letter)
        }),
    }
}
