//! Tracks the read position in one stream and checks it against the stream's state on the server.

use crate::redis::{entry::RedisEntryId, stream_info::RedisStreamInfo};

/// The read position in one stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RedisStreamCursor {
    pub(crate) stream: String,
    pub(crate) id: RedisEntryId,
    /// Number of entries ever added up to and including `id`, if known.
    pub(crate) number: Option<u64>,
}

impl RedisStreamCursor {
    /// Checks the cursor against the stream's current state before the next read. If entries were
    /// lost, returns a description and moves the cursor before the oldest remaining entry.
    ///
    /// Trimming removes entries from the front, so if more entries are gone than were read, the
    /// difference was lost. An explicit deletion is intentional, and makes the counts meaningless
    /// until the source has caught up.
    pub(crate) fn detect_loss(&mut self, info: Option<&RedisStreamInfo>) -> Option<String> {
        let (stream, id) = (&self.stream, self.id);
        let Some(info) = info else {
            if id == RedisEntryId::ZERO {
                return None;
            }
            let loss = format!(
                "stream `{stream}` disappeared after entry `{id}`: it was deleted, evicted or \
                 lost by the server"
            );
            (self.id, self.number) = (RedisEntryId::ZERO, Some(0));
            return Some(loss);
        };
        let no_longer_stored = info.added.map(|added| added.saturating_sub(info.length));
        let is_recreated = info.newest < id || info.added < self.number && info.added.is_some();
        if is_recreated {
            let loss = format!(
                "stream `{stream}` was recreated: it had been read up to entry `{id}`, but its \
                 newest entry is `{}`",
                info.newest
            );
            (self.id, self.number) = (RedisEntryId::ZERO, no_longer_stored);
            return Some(loss);
        }
        let mut loss = None;
        if let (Some(number), Some(no_longer_stored)) = (self.number, no_longer_stored)
            && no_longer_stored > number
            && info.max_deleted <= id
        {
            loss = Some(format!(
                "{} entries of stream `{stream}` after `{id}` were trimmed before they were read",
                no_longer_stored - number
            ));
            self.number = Some(no_longer_stored);
        }
        if id == info.newest {
            self.number = info.added;
        } else if info.max_deleted > id {
            self.number = None;
        } else if id == RedisEntryId::ZERO {
            self.number = no_longer_stored;
        }
        loss
    }

    /// Continues on a promoted replica that lacks the last entries that were read, and returns
    /// whether that was the case. Unlike a recreated stream, it still has older entries.
    pub(crate) fn follow_failover(&mut self, info: &RedisStreamInfo) -> bool {
        let is_behind = info.newest < self.id || info.added.is_some() && info.added < self.number;
        let is_rollback = is_behind && info.oldest.is_timestamp() && info.oldest <= self.id;
        if is_rollback {
            (self.id, self.number) = (self.id.min(info.newest), None);
        }
        is_rollback
    }

    /// Advances past an entry that was read.
    pub(crate) fn advance(&mut self, id: RedisEntryId) {
        self.id = id;
        self.number = self.number.map(|number| number + 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stream_info(length: u64, newest: &str, added: u64, max_deleted: &str) -> RedisStreamInfo {
        RedisStreamInfo {
            oldest: RedisEntryId::ZERO,
            length,
            newest: newest.parse().unwrap(),
            added: Some(added),
            max_deleted: max_deleted.parse().unwrap(),
        }
    }

    fn cursor(id: &str, number: Option<u64>) -> RedisStreamCursor {
        RedisStreamCursor {
            stream: "s".to_owned(),
            id: id.parse().unwrap(),
            number,
        }
    }

    #[test]
    fn reports_trimmed_unread_entries_once() {
        let mut cursor = cursor("2-0", Some(2));
        assert_eq!(
            cursor.detect_loss(Some(&stream_info(3, "5-0", 5, "0-0"))),
            None
        );
        let loss = cursor
            .detect_loss(Some(&stream_info(1, "5-0", 5, "0-0")))
            .unwrap();
        assert!(
            loss.starts_with("2 entries of stream `s` after `2-0`"),
            "{loss}"
        );
        assert_eq!(
            cursor.detect_loss(Some(&stream_info(1, "5-0", 5, "0-0"))),
            None
        );
    }

    #[test]
    fn explicit_deletion_is_not_a_loss() {
        let mut cursor = cursor("2-0", Some(2));
        // Entries 3 and 4 were deleted, then everything already read was trimmed.
        assert_eq!(
            cursor.detect_loss(Some(&stream_info(1, "5-0", 5, "4-0"))),
            None
        );
        assert_eq!(cursor.number, None);
        cursor.advance("5-0".parse().unwrap());
        assert_eq!(
            cursor.detect_loss(Some(&stream_info(0, "5-0", 5, "4-0"))),
            None
        );
        assert_eq!(cursor.number, Some(5));
    }

    #[test]
    fn reports_ids_that_went_backward() {
        let mut cursor = cursor("700-0", Some(9));
        let loss = cursor
            .detect_loss(Some(&stream_info(2, "3-0", 2, "0-0")))
            .unwrap();
        assert!(
            loss.contains("recreated") && loss.contains("`700-0`"),
            "{loss}"
        );
        assert_eq!((cursor.id, cursor.number), (RedisEntryId::ZERO, Some(0)));
    }

    #[test]
    fn detects_recreated_stream_by_lower_entry_count() {
        let mut cursor = cursor("700-0", Some(9));
        assert!(
            cursor
                .detect_loss(Some(&stream_info(2, "800-0", 2, "0-0")))
                .is_some()
        );
    }

    #[test]
    fn stream_not_yet_created_is_not_a_loss() {
        assert_eq!(cursor("0-0", None).detect_loss(None), None);
        assert!(cursor("1-0", None).detect_loss(None).is_some());
    }
}
