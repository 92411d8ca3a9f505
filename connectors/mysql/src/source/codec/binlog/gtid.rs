//! Global transaction IDs (GTIDs), which identify executed transactions independently of any
//! server's binlog files.

use std::{collections::BTreeMap, fmt, str::FromStr};

/// A set of executed transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum GtidSet {
    /// MySQL: inclusive ranges of transaction numbers, by originating server. A tagged
    /// GTID counts under `server:tag`.
    Mysql(BTreeMap<String, Vec<(u64, u64)>>),
    /// MariaDB: the last transaction of each domain, with its server ID.
    MariaDb(BTreeMap<u32, (u32, u64)>),
}

/// The error for text that is not a GTID set.
#[derive(Debug, thiserror::Error)]
#[error("`{0}` is not a valid GTID set")]
pub(crate) struct ParseGtidSetError(String);

impl GtidSet {
    pub(crate) fn empty(is_mariadb: bool) -> Self {
        if is_mariadb {
            Self::MariaDb(BTreeMap::new())
        } else {
            Self::Mysql(BTreeMap::new())
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        match self {
            Self::Mysql(ranges) => ranges.is_empty(),
            Self::MariaDb(last) => last.is_empty(),
        }
    }

    pub(crate) fn add_mariadb(&mut self, domain: u32, server: u32, number: u64) {
        if let Self::MariaDb(last) = self {
            last.insert(domain, (server, number));
        }
    }

    pub(crate) fn add_mysql(&mut self, server: &str, number: u64) {
        let Self::Mysql(sets) = self else { return };
        if !sets.contains_key(server) {
            sets.insert(server.to_owned(), Vec::new());
        }
        let Some(ranges) = sets.get_mut(server) else {
            return;
        };
        // Fast path: the number almost always extends the last range.
        match ranges.last_mut() {
            Some((_, last)) if *last + 1 == number => *last = number,
            _ => {
                ranges.push((number, number));
                *ranges = merge_ranges(std::mem::take(ranges));
            }
        }
    }

    /// Returns whether this set contains all of `other`.
    pub(crate) fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Mysql(ours), Self::Mysql(theirs)) => theirs.iter().all(|(server, ranges)| {
                let ours = ours.get(server).map_or_default(Vec::as_slice);
                ranges.iter().all(|(first, last)| {
                    let contains = |(a, b): &(u64, u64)| a <= first && last <= b;
                    ours.iter().any(contains)
                })
            }),
            (Self::MariaDb(ours), Self::MariaDb(theirs)) => theirs
                .iter()
                .all(|(domain, last)| ours.get(domain).is_some_and(|ours| ours.1 >= last.1)),
            _ => false,
        }
    }

    /// Returns the set difference. MySQL only.
    pub(crate) fn difference(&self, other: &Self) -> Self {
        let (Self::Mysql(ours), Self::Mysql(theirs)) = (self, other) else {
            return self.clone();
        };
        let mut difference = BTreeMap::new();
        for (server, ranges) in ours {
            let theirs = theirs.get(server).map_or_default(Vec::as_slice);
            let mut missing = Vec::new();
            for (first, last) in ranges {
                let mut next = *first;
                for (from, to) in theirs.iter().filter(|(_, to)| to >= first) {
                    if *from > *last {
                        break;
                    }
                    if *from > next {
                        missing.push((next, from - 1));
                    }
                    next = next.max(to + 1);
                }
                if next <= *last {
                    missing.push((next, *last));
                }
            }
            if !missing.is_empty() {
                difference.insert(server.clone(), missing);
            }
        }
        Self::Mysql(difference)
    }

    /// Returns the GTIDs that a MariaDB server does not have. `logged` lists the last GTID of each
    /// domain and server, because a partitioned primary and its replacement may both have assigned
    /// the same number.
    pub(crate) fn missing_from(&self, logged: &str) -> Self {
        let Self::MariaDb(ours) = self else {
            return self.clone();
        };
        let logged: Vec<Vec<u64>> = logged
            .split(',')
            .map(|id| {
                id.split('-')
                    .filter_map(|n| n.trim().parse().ok())
                    .collect()
            })
            .collect();
        let is_missing = |domain: u32, (server, number): (u32, u64)| {
            !logged.iter().any(|id| {
                matches!(id[..], [d, s, n] if d == u64::from(domain) && s == u64::from(server) && n >= number)
            })
        };
        let missing = ours
            .iter()
            .filter(|(domain, last)| is_missing(**domain, **last));
        Self::MariaDb(missing.map(|(domain, last)| (*domain, *last)).collect())
    }

    /// Encodes the set for a MySQL binlog dump request. Returns `None` if this format cannot
    /// represent it.
    ///
    /// Source: MySQL, `Gtid_set::encode`: the number of servers, then for each its UUID, the number
    /// of ranges, and each range's start and exclusive end. A set with tags, which only MySQL 8.3
    /// and later can read, has the format number 1 on both sides of the count, and a
    /// length-prefixed tag after each UUID.
    pub(crate) fn encode(&self) -> Option<Vec<u8>> {
        let Self::Mysql(sets) = self else { return None };
        let has_tags = sets.keys().any(|name| name.contains(':'));
        let count = sets.len() as u64;
        let header = if has_tags {
            1 << 56 | count << 8 | 1
        } else {
            count
        };
        let mut out = header.to_le_bytes().to_vec();
        for (name, ranges) in sets {
            let (server, tag) = name.split_once(':').unwrap_or((name.as_str(), ""));
            let digits = server.replace('-', "");
            if digits.len() != 32 {
                return None;
            }
            let id = u128::from_str_radix(&digits, 16).ok()?;
            out.extend(id.to_be_bytes());
            if has_tags {
                // A tag has at most 32 characters, so its length is a one-byte varint.
                out.push(u8::try_from(2 * tag.len()).ok()?);
                out.extend(tag.as_bytes());
            }
            out.extend((ranges.len() as u64).to_le_bytes());
            for (first, last) in ranges {
                out.extend(first.to_le_bytes());
                out.extend((last + 1).to_le_bytes());
            }
        }
        Some(out)
    }
}

fn merge_ranges(mut ranges: Vec<(u64, u64)>) -> Vec<(u64, u64)> {
    ranges.sort_unstable();
    let mut merged: Vec<(u64, u64)> = Vec::with_capacity(ranges.len());
    for (first, last) in ranges {
        match merged.last_mut() {
            Some(previous) if first <= previous.1.saturating_add(1) => {
                previous.1 = previous.1.max(last);
            }
            _ => merged.push((first, last)),
        }
    }
    merged
}

/// Formats the set as the servers do: `3e11fa47-…:1-5:7` or `0-1-5,1-2-7`.
impl fmt::Display for GtidSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Mysql(sets) => {
                for (index, (server, ranges)) in sets.iter().enumerate() {
                    let comma = if index > 0 { "," } else { "" };
                    write!(f, "{comma}{server}")?;
                    for (first, last) in ranges {
                        write!(f, ":{first}")?;
                        if last > first {
                            write!(f, "-{last}")?;
                        }
                    }
                }
            }
            Self::MariaDb(last) => {
                for (index, (domain, (server, number))) in last.iter().enumerate() {
                    let comma = if index > 0 { "," } else { "" };
                    write!(f, "{comma}{domain}-{server}-{number}")?;
                }
            }
        }
        Ok(())
    }
}

impl FromStr for GtidSet {
    type Err = ParseGtidSetError;

    fn from_str(text: &str) -> Result<Self, ParseGtidSetError> {
        let invalid = || ParseGtidSetError(text.chars().take(120).collect());
        let parts = || {
            text.split(',')
                .map(str::trim)
                .filter(|part| !part.is_empty())
        };
        if !text.contains(':') {
            let mut last = BTreeMap::new();
            for part in parts() {
                let numbers: Vec<u64> = part.split('-').filter_map(|n| n.parse().ok()).collect();
                let [domain, server, number] = numbers[..] else {
                    return Err(invalid());
                };
                last.insert(domain as u32, (server as u32, number));
            }
            return Ok(Self::MariaDb(last));
        }
        let mut sets: BTreeMap<String, Vec<(u64, u64)>> = BTreeMap::new();
        for part in parts() {
            let mut pieces = part.split(':').map(str::trim);
            let server = pieces.next().ok_or_else(invalid)?.to_ascii_lowercase();
            let mut name = server.clone();
            for piece in pieces {
                let (first, last) = piece.split_once('-').unwrap_or((piece, piece));
                match (first.parse::<u64>(), last.parse::<u64>()) {
                    (Ok(first), Ok(last)) => {
                        sets.entry(name.clone()).or_default().push((first, last));
                    }
                    // Since MySQL 8.3, a tag applies to the ranges that follow it.
                    _ => name = format!("{server}:{}", piece.to_ascii_lowercase()),
                }
            }
        }
        let sets = sets
            .into_iter()
            .map(|(name, ranges)| (name, merge_ranges(ranges)));
        Ok(Self::Mysql(sets.collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: &str = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

    #[test]
    fn mysql_sets_grow_and_compare() {
        let mut set: GtidSet = format!("{}:1-3:7,\n{A}:5", A.to_uppercase())
            .parse()
            .unwrap();
        assert_eq!(set.to_string(), format!("{A}:1-3:5:7"));
        set.add_mysql(A, 8);
        set.add_mysql(A, 4);
        assert_eq!(set.to_string(), format!("{A}:1-5:7-8"));
        let purged: GtidSet = format!("{A}:1-4").parse().unwrap();
        assert!(set.covers(&purged));
        assert!(!purged.covers(&set));
        let encoded = set.encode().unwrap();
        assert_eq!(encoded.len(), 8 + 16 + 8 + 2 * 16);
        assert_eq!(encoded[8..12], [0x3e, 0x11, 0xfa, 0x47]);
        assert_eq!(
            encoded[32..48],
            [1, 0, 0, 0, 0, 0, 0, 0, 6, 0, 0, 0, 0, 0, 0, 0]
        );
    }

    /// The bytes are those of MySQL 8.4's `Previous_gtids` event for this set.
    #[test]
    fn tag_applies_only_to_the_ranges_after_it() {
        let server = "c2616af8-0172-11f2-b59c-02fc00000001";
        let set: GtidSet = format!("{server}:1-21:admin:1").parse().unwrap();
        assert_eq!(set.to_string(), format!("{server}:1-21,{server}:admin:1"));
        assert_eq!(set.to_string().parse::<GtidSet>().unwrap(), set);
        let expected = "0102000000000001\
            c2616af8017211f2b59c02fc0000000100010000000000000001000000000000001600000000000000\
            c2616af8017211f2b59c02fc000000010a61646d696e010000000000000001000000000000000200000000000000";
        let encoded = set.encode().unwrap();
        assert_eq!(crate::source::codec::value::hex(&encoded), expected);
    }

    #[test]
    fn computes_missing_transactions() {
        let ours: GtidSet = format!("{A}:3-9:12").parse().unwrap();
        for (theirs, missing) in [
            (format!("{A}:1-20"), String::new()),
            (format!("{A}:1-8:10-20"), format!("{A}:9")),
            (format!("{A}:4-5:7"), format!("{A}:3:6:8-9:12")),
            (String::new(), format!("{A}:3-9:12")),
        ] {
            let theirs = theirs.parse().unwrap_or_else(|_| GtidSet::empty(false));
            let theirs = if theirs.is_empty() {
                GtidSet::empty(false)
            } else {
                theirs
            };
            assert_eq!(ours.difference(&theirs).to_string(), missing);
        }
        let ours: GtidSet = "0-1-9,4-1-2".parse().unwrap();
        assert_eq!(ours.missing_from("0-1-9,0-2-20,4-1-3").to_string(), "");
        // Server 2 assigned the number 9 to a different transaction.
        assert_eq!(ours.missing_from("0-1-8,0-2-20").to_string(), "0-1-9,4-1-2");
    }

    #[test]
    fn mariadb_tracks_one_gtid_per_domain() {
        let mut set: GtidSet = "0-1-5,7-2-9".parse().unwrap();
        set.add_mariadb(0, 3, 6);
        assert_eq!(set.to_string(), "0-3-6,7-2-9");
        assert!(set.covers(&"0-1-6".parse().unwrap()));
        assert!(!set.covers(&"0-1-7".parse().unwrap()));
        assert!(!set.covers(&"1-1-1".parse().unwrap()));
        assert!("0-1".parse::<GtidSet>().is_err());
        assert!("".parse::<GtidSet>().unwrap().is_empty());
    }
}
