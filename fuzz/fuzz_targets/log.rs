//! Verifies, opens and reads an arbitrary segment file. Nothing may panic, and only records that
//! were written may be returned (I6).
#![no_main]

use std::path::PathBuf;
use std::sync::OnceLock;

use hermod_fuzz::{options, private_dir, read_everything};
use hermod_wal::{Batch, Log, LogStreamRecord, Seq};
use libfuzzer_sys::fuzz_target;

/// Maximum number of bytes to change. This is too few to also forge a matching checksum.
const EDITS_MAX: usize = 3;
const RECORDS: u64 = 40;
const STREAMS: [&str; 2] = ["a", "b"];

struct Template {
    name: PathBuf,
    bytes: Vec<u8>,
}

fuzz_target!(|data: &[u8]| {
    static TEMPLATE: OnceLock<Template> = OnceLock::new();
    let template = TEMPLATE.get_or_init(template);
    let Some((mode, rest)) = data.split_first() else {
        return;
    };
    let ours = mode % 4 != 0;
    let bytes = if ours {
        edited(&template.bytes, rest)
    } else {
        rest.to_vec()
    };
    let dir = private_dir();
    std::fs::write(dir.path().join(&template.name), bytes).unwrap();
    let seen = read_everything(dir.path(), |stream, record| {
        if ours {
            assert_written(stream, record);
        }
    });
    if let Some(online) = seen.online {
        assert_eq!(seen.offline, online, "offline and online reads differ");
    }
});

/// Changes a few bytes of a segment at offsets taken from the input, and may truncate it.
fn edited(segment: &[u8], input: &[u8]) -> Vec<u8> {
    let mut bytes = segment.to_vec();
    for edit in input.chunks_exact(4).take(EDITS_MAX) {
        let at = u32::from_le_bytes([edit[0], edit[1], edit[2], 0]) as usize % bytes.len();
        bytes[at] ^= edit[3];
    }
    if let Some(cut) = input.chunks_exact(4).nth(EDITS_MAX) {
        let length = u32::from_le_bytes([cut[0], cut[1], cut[2], 0]) as usize;
        bytes.truncate(length);
    }
    bytes
}

/// A stream with a corrupt name appears under a different name, but must keep its own records.
fn assert_written(stream: &str, record: &LogStreamRecord) {
    let known = STREAMS.contains(&stream);
    let of = |name: &&str| record.payload == payload(name, record.seq);
    let written = if known {
        of(&stream)
    } else {
        STREAMS.iter().any(of)
    };
    assert!(
        written,
        "`{stream}` {}: {:?} was not written",
        record.seq, record.payload
    );
}

/// Builds a segment that contains records of two streams, a register and a trim.
fn template() -> Template {
    let dir = private_dir();
    let log = Log::open(options(dir.path())).unwrap();
    for seq in 0..RECORDS {
        let mut batch = Batch::new();
        for stream in STREAMS {
            let id = log.stream(stream).unwrap();
            batch.append(id, payload(stream, Seq(seq)).as_bytes());
        }
        batch.set("cursor", &seq.to_le_bytes());
        if seq == RECORDS / 2 {
            batch.trim(log.stream("a").unwrap(), Seq(3));
        }
        log.append(batch).unwrap().wait().unwrap();
    }
    log.close().unwrap();
    drop(log);
    let newest = std::fs::read_dir(dir.path())
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| {
            std::fs::read(path)
                .unwrap()
                .windows(6)
                .any(|bytes| bytes == b"a-7 ab")
        })
        .max()
        .expect("a segment holds the records");
    let bytes = std::fs::read(&newest).unwrap();
    Template {
        name: newest.file_name().unwrap().into(),
        bytes,
    }
}

fn payload(stream: &str, seq: Seq) -> String {
    let Seq(seq) = seq;
    format!("{stream}-{seq} {}", "abcdefgh".repeat(seq as usize % 9))
}
