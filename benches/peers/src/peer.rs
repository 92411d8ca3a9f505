//! The peers and the workloads that each one runs.
//!
//! | peer | settings | skipped workloads |
//! |---|---|---|
//! | `okaywal` | zero-filled 64 MiB segments, recycled after 48 MiB | `w2p`: appends block; `w3`: every append is synced; `w5`, `untrimmed`: records can be read only on open, and recycling is automatic |
//! | `raft-engine` | no compression; 6 prefilled and recycled 128 MiB files; one Raft group per producer | `w2p`: appends block |
//! | `nano-wal` | 200 records per writev; growing file | `w4`, `w5`, `open`: no checksums, no trimming, and no scan on open |
//! | `mrecordlog` | release 0.4 | all except `w4` and `open`: `sync` does not flush to disk |
//! | `fjall` | no compression, `SyncAll` for each commit | |
//! | `redb` | `Durability::Immediate` | `w4`: reads are not verified |
//! | `sqlite` | WAL, `synchronous=FULL` | `w4`: reads are not verified |
//! | `glommio` | one zero-filled file, `O_DIRECT` through io_uring, then fdatasync; an I/O method rather than a log | all except `group` |
//!
//! `okaywal` and `raft-engine` have their own group commit. In `w2` and `w2p`, the other peers run
//! behind the benchmark's group commit thread.

mod fjall;
pub(crate) mod glommio;
mod mrecordlog;
mod nano_wal;
mod okaywal;
mod raft_engine;
mod redb;
mod sqlite;

use std::{path::Path, sync::Arc};

use anyhow::{Context as _, bail};

/// A log or database that stores records in append order.
pub(crate) trait Peer: Send + Sync {
    /// Appends records. With `durable`, returns once they and all earlier records are synced;
    /// otherwise, once the OS has them. Concurrent threads use distinct `producer` numbers.
    fn append(&self, producer: usize, records: &[&[u8]], durable: bool) -> anyhow::Result<()>;

    /// Discards all records, as if they had been consumed.
    fn consume(&self) -> anyhow::Result<()> {
        Ok(())
    }

    /// Returns the next sequence number of the first producer.
    fn next(&self) -> u64 {
        0
    }

    /// Reads and verifies up to `most` of the first producer's records, starting at `from`. Returns
    /// the number read.
    fn read(&self, _from: u64, _most: u64) -> anyhow::Result<u64> {
        bail!("this peer does not support reading while writing")
    }

    /// Discards the first producer's records below `to`. This does not have to be durable.
    fn trim(&self, _to: u64) -> anyhow::Result<()> {
        bail!("this peer does not support trimming")
    }
}

/// How a peer will be used.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Files are recycled.
    Recycled,
    /// Records are never trimmed.
    Kept,
}

/// A peer and its capabilities.
#[derive(Clone, Copy)]
pub(crate) struct Entry {
    name: &'static str,
    pub(crate) open: fn(&Path, Purpose) -> anyhow::Result<Arc<dyn Peer>>,
    /// Whether the peer has its own group commit.
    pub(crate) groups: bool,
    /// Whether the peer reads and verifies its records only on open.
    pub(crate) scans_when_opened: bool,
    workloads: &'static [&'static str],
}

const PEERS: [Entry; 7] = [
    Entry {
        name: "okaywal",
        open: okaywal::open,
        groups: true,
        scans_when_opened: true,
        workloads: &["w1", "w2-64", "w2-256", "w4", "open"],
    },
    Entry {
        name: "raft-engine",
        open: raft_engine::open,
        groups: true,
        scans_when_opened: false,
        workloads: &[
            "w1",
            "w2-64",
            "w2-256",
            "w5-64",
            "untrimmed",
            "w3-64",
            "w4",
            "open",
        ],
    },
    Entry {
        name: "nano-wal",
        open: nano_wal::open,
        groups: false,
        scans_when_opened: false,
        workloads: &["w1", "w2-64", "w2-256", "w2p-256", "untrimmed", "w3-64"],
    },
    Entry {
        name: "mrecordlog",
        open: mrecordlog::open,
        groups: false,
        scans_when_opened: true,
        workloads: &["w4", "open"],
    },
    Entry {
        name: "fjall",
        open: fjall::open,
        groups: false,
        scans_when_opened: false,
        workloads: &[
            "w1",
            "w2-64",
            "w2-256",
            "w2p-256",
            "w5-64",
            "untrimmed",
            "w3-64",
            "w4",
            "open",
        ],
    },
    Entry {
        name: "redb",
        open: redb::open,
        groups: false,
        scans_when_opened: false,
        workloads: &[
            "w1",
            "w2-64",
            "w2-256",
            "w2p-256",
            "w5-64",
            "untrimmed",
            "w3-64",
            "open",
        ],
    },
    Entry {
        name: "sqlite",
        open: sqlite::open,
        groups: false,
        scans_when_opened: false,
        workloads: &[
            "w1",
            "w2-64",
            "w2-256",
            "w2p-256",
            "w5-64",
            "untrimmed",
            "w3-64",
            "open",
        ],
    },
];

/// Returns every supported pair of peer and workload.
pub(crate) fn offers() -> impl Iterator<Item = (&'static str, &'static str)> {
    let of_peer = |entry: Entry| entry.workloads.iter().map(move |name| (entry.name, *name));
    let of_glommio = glommio::WORKLOADS.map(|(name, _)| ("glommio", name));
    PEERS.into_iter().flat_map(of_peer).chain(of_glommio)
}

/// Looks up a peer and checks that it supports the workload.
pub(crate) fn find(name: &str, workload: &str) -> anyhow::Result<Entry> {
    let known = PEERS.into_iter().find(|entry| entry.name == name);
    known
        .filter(|entry| entry.workloads.contains(&workload))
        .with_context(|| format!("`{name}` does not support `{workload}`"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{RECORD_BYTES, records};

    /// Checks the behavior that all peers share, as far as each one supports it.
    #[test]
    fn every_peer_keeps_what_it_is_given() {
        let records = records();
        let batch: Vec<&[u8]> = records[..64].iter().map(Vec::as_slice).collect();
        for entry in PEERS {
            let dir = tempfile::tempdir().unwrap();
            let peer = (entry.open)(dir.path(), Purpose::Kept).unwrap();
            peer.append(0, &batch, false).unwrap();
            peer.append(0, &batch, true).unwrap();
            assert!(batch.iter().all(|record| record.len() == RECORD_BYTES));
            if entry.workloads.contains(&"w5-64") {
                assert_eq!(peer.next(), 128, "{}", entry.name);
                assert_eq!(peer.read(100, 512).unwrap(), 28, "{}", entry.name);
                peer.trim(100).unwrap();
                assert_eq!(peer.read(100, 8).unwrap(), 8, "{}", entry.name);
                peer.consume().unwrap();
                peer.append(0, &batch, true).unwrap();
                assert_eq!(peer.read(128, 512).unwrap(), 64, "{}", entry.name);
            }
            drop(peer);
            if entry.workloads.contains(&"open") {
                (entry.open)(dir.path(), Purpose::Kept).unwrap();
            }
        }
    }
}
