//! Stores a source position in the log, with one register for the whole position and one for each
//! part.

use hermod_sdk::{Message, Position, PositionError};
use hermod_wal::{Batch, Log};

/// Adds a position to a batch. Parts that it does not mention keep their stored value.
pub(crate) fn put(batch: &mut Batch, key: &str, position: &Position) {
    if position.is_unpartitioned() {
        batch.set(key, &position.to_bytes());
        return;
    }
    for (part, row) in position.rows() {
        let name = register_name(key, &part);
        match row {
            Some(row) => batch.set(&name, &row.to_bytes()),
            None => batch.unset(&name),
        }
    }
}

/// Reads the stored position, including all of its parts.
pub(crate) fn read(log: &Log, key: &str) -> Result<Option<Position>, PositionError> {
    let mut position: Option<Position> = None;
    let unpartitioned = log.register(key);
    let parts = log.registers(&register_name(key, "/"));
    let rows = unpartitioned
        .into_iter()
        .chain(parts.into_iter().map(|(_, row)| row));
    for row in rows {
        let row = Position::from_bytes(&row)?;
        merge(&mut position, &row);
    }
    Ok(position)
}

/// For a source that used to be merged with others and is now the only one, returns its position
/// and the obsolete registers. Returns `None` if it was not merged.
pub(crate) fn unmerge(
    log: &Log,
    key: &str,
    source: &str,
    position: &Position,
) -> Option<(Option<Position>, Vec<String>)> {
    let own = position.without_members();
    if own.as_ref() == Some(position) {
        return None;
    }
    let position = position.for_member(source).or(own);
    let obsolete = log.registers(&register_name(key, "/")).into_iter();
    let obsolete = obsolete.map(|(name, _)| name);
    let obsolete = obsolete.chain(log.register(key).map(|_| key.to_owned()));
    Some((position, obsolete.collect()))
}

/// Returns the position after consecutive messages: the last one overall, and the last one of each
/// part.
pub(crate) fn after_all<'a>(
    mut positions: impl DoubleEndedIterator<Item = &'a Position> + Clone,
) -> Option<Position> {
    if positions.clone().all(Position::is_unpartitioned) {
        return positions.next_back().cloned();
    }
    let mut merged: Option<Position> = None;
    positions.for_each(|position| merge(&mut merged, position));
    merged
}

/// Returns the position after a read: the read's own position, plus parts that only its messages
/// mention.
pub(crate) fn after_read(messages: &[Message], position: Position) -> Position {
    let positions = messages
        .iter()
        .filter_map(|message| message.position.as_ref());
    match after_all(positions) {
        Some(mut merged) if !merged.is_unpartitioned() => {
            merged.merge(&position);
            merged
        }
        _ => position,
    }
}

/// Merges a later position into the current one.
pub(crate) fn merge(current: &mut Option<Position>, later: &Position) {
    match current {
        Some(current) => current.merge(later),
        None => *current = Some(later.clone()),
    }
}

fn register_name(key: &str, part: &str) -> String {
    match part {
        "" => key.to_owned(),
        "/" => format!("{key}/"),
        part => format!("{key}/{part}"),
    }
}
