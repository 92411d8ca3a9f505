//! The queue of tables awaiting an incremental snapshot, encoded compactly so that thousands fit
//! into a position.
//!
//! OIDs are sorted, delta-encoded and run-length-encoded: `16400 6*4999` is 5,000 consecutively
//! created tables. Tables listed after a `!` are truncated in the target first.

use std::{collections::BTreeMap, fmt::Write as _};

use hermod_sdk::Text;

/// Maps table OIDs to whether the table is truncated first.
pub(crate) type PendingSnapshotTables = BTreeMap<u32, bool>;

/// Adds tables. A table that is flagged for truncation stays flagged.
pub(crate) fn add(pending: &mut PendingSnapshotTables, tables: &PendingSnapshotTables) {
    for (table, replaces) in tables {
        *pending.entry(*table).or_default() |= *replaces;
    }
}

/// Returns an encoded list with one more table.
pub(crate) fn with(text: &str, table: u32) -> Text {
    let mut tables = decode(text);
    tables.entry(table).or_default();
    encode(&tables)
}

/// Returns an encoded list without a table.
pub(crate) fn without(text: &str, table: u32) -> Text {
    let mut tables = decode(text);
    tables.remove(&table);
    encode(&tables)
}

pub(crate) fn contains(text: &str, table: u32) -> bool {
    decode(text).contains_key(&table)
}

pub(crate) fn encode(tables: &PendingSnapshotTables) -> Text {
    let encode_group = |truncates: bool| {
        let group = tables
            .iter()
            .filter(move |(_, replaces)| **replaces == truncates);
        encode_oids(group.map(|(table, _)| *table))
    };
    let (mut text, truncated) = (encode_group(false), encode_group(true));
    if !truncated.is_empty() {
        text.push('!');
        text.push_str(&truncated);
    }
    text.into()
}

fn encode_oids(tables: impl Iterator<Item = u32>) -> String {
    let (mut text, mut last) = (String::new(), 0);
    let mut runs: Vec<(u32, u32)> = Vec::new();
    for table in tables {
        let delta = table - last;
        last = table;
        match runs.last_mut() {
            Some((run_delta, count)) if *run_delta == delta => *count += 1,
            _ => runs.push((delta, 1)),
        }
    }
    for (delta, count) in runs {
        let separator = if text.is_empty() { "" } else { " " };
        // Writing to a `String` cannot fail.
        write!(text, "{separator}{delta}").ok();
        if count > 1 {
            write!(text, "*{count}").ok();
        }
    }
    text
}

pub(crate) fn decode(text: &str) -> PendingSnapshotTables {
    let (untruncated, truncated) = text.split_once('!').unwrap_or((text, ""));
    let untruncated = decode_oids(untruncated).map(|table| (table, false));
    untruncated
        .chain(decode_oids(truncated).map(|table| (table, true)))
        .collect()
}

fn decode_oids(text: &str) -> impl Iterator<Item = u32> {
    let runs = text.split(' ').filter_map(|run| {
        let (delta, count) = run.split_once('*').unwrap_or((run, "1"));
        Some((delta.parse::<u32>().ok()?, count.parse::<usize>().ok()?))
    });
    let deltas = runs.flat_map(|(delta, count)| std::iter::repeat_n(delta, count));
    // Stop when the OID overflows.
    deltas.scan(0_u32, |last, delta| {
        *last = last.checked_add(delta.max(1))?;
        Some(*last)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_of_tables_round_trip_compactly() {
        let sequential: PendingSnapshotTables = (0..5000).map(|n| (16_400 + 6 * n, true)).collect();
        assert_eq!(&*encode(&sequential), "!16400 6*4999");
        // OIDs scattered across the whole range.
        let scattered: PendingSnapshotTables = (0..5000_u32)
            .map(|n| (n.wrapping_mul(2_654_435_761).max(1), n % 2 == 0))
            .collect();
        for tables in [
            sequential,
            scattered,
            PendingSnapshotTables::new(),
            PendingSnapshotTables::from([(7, false)]),
        ] {
            let text = encode(&tables);
            assert!(text.len() < 40 << 10, "{}", text.len());
            assert_eq!(decode(&text), tables);
        }
    }

    #[test]
    fn decoding_corrupt_text_stops_at_overflow() {
        assert_eq!(decode("4294967295 1*4000000000").len(), 1);
        assert!(decode("0*x y").is_empty());
    }
}
