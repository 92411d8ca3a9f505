//! Checks each key's values as a reader of the sink sees them, whichever owner wrote them (I4).
//!
//! A sender starts a key's next message only after the previous one was acknowledged, so a key's
//! numbers must never decrease.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::{
    effects::SinkRow,
    pushes::{self, PushRecord},
};

/// Result of checking the order of all keys.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct KeyOrderVerdict {
    /// Rows, including duplicates, that were committed after a newer value of their key.
    pub(super) regressions: Vec<String>,
    /// Descriptions of the keys whose final value is older than their last acknowledged one.
    pub(super) stale_keys: Vec<String>,
}

/// Checks `rows`, which must be in commit order.
pub(super) fn check(
    rows: &[SinkRow],
    pushes: &[PushRecord],
    dead_letters: &HashSet<String>,
) -> KeyOrderVerdict {
    let mut verdict = KeyOrderVerdict::default();
    let mut newest_values: HashMap<&str, u64> = HashMap::new();
    let mut final_values: HashMap<&str, u64> = HashMap::new();
    for row in rows {
        let newest = newest_values.entry(&row.key).or_default();
        if row.n < *newest {
            verdict.regressions.push(format!("{}-{}", row.key, row.n));
        }
        *newest = row.n.max(*newest);
        final_values.insert(&row.key, row.n);
    }
    let mut last_acknowledged: BTreeMap<u32, u64> = BTreeMap::new();
    for push in pushes.iter().filter(|push| push.acknowledged_at.is_some()) {
        if !dead_letters.contains(&pushes::message_id(push.key, push.n)) {
            let last = last_acknowledged.entry(push.key).or_default();
            *last = push.n.max(*last);
        }
    }
    for (key, expected) in last_acknowledged {
        let key = format!("k{key}");
        let found = match final_values.get(key.as_str()) {
            Some(found) if *found >= expected => continue,
            Some(found) => found.to_string(),
            None => "no value".to_owned(),
        };
        let description = format!("{key} ends with {found} instead of {expected}");
        verdict.stale_keys.push(description);
    }
    verdict
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks the values that the sink committed for a key whose values 1 to 3 were acknowledged.
    fn check_values(values: &[u64], dead_letters: &[&str]) -> KeyOrderVerdict {
        let row = |n: &u64| SinkRow {
            seq: 0,
            xact: 0,
            key: "k0".to_owned(),
            n: *n,
        };
        let push = |n| PushRecord {
            key: 0,
            n,
            attempts: 1,
            started_at: 0,
            acknowledged_at: (n <= 3).then_some(1),
        };
        let rows: Vec<_> = values.iter().map(row).collect();
        let dead_letters = dead_letters.iter().map(|id| (*id).to_owned()).collect();
        check(&rows, &[1, 2, 3, 4].map(push), &dead_letters)
    }

    #[test]
    fn accepts_ascending_values_with_or_without_the_unacknowledged_one() {
        assert_eq!(check_values(&[1, 2, 3], &[]), KeyOrderVerdict::default());
        assert_eq!(check_values(&[1, 2, 3, 4], &[]), KeyOrderVerdict::default());
        assert_eq!(check_values(&[1, 2], &["k0-3"]), KeyOrderVerdict::default());
    }

    #[test]
    fn i4_detects_a_late_backlog_that_overwrites_the_final_value() {
        let verdict = check_values(&[3, 1, 2], &[]);
        assert_eq!(verdict.regressions, ["k0-1", "k0-2"]);
        assert_eq!(verdict.stale_keys, ["k0 ends with 2 instead of 3"]);
    }

    #[test]
    fn i4_detects_a_late_duplicate_although_the_final_value_is_right() {
        let verdict = check_values(&[1, 2, 1, 3], &[]);
        assert_eq!(verdict.regressions, ["k0-1"]);
        assert!(verdict.stale_keys.is_empty());
    }

    #[test]
    fn detects_a_key_without_rows() {
        let verdict = check_values(&[], &[]);
        assert_eq!(verdict.stale_keys, ["k0 ends with no value instead of 3"]);
    }
}
