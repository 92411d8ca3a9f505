use proptest::prelude::*;

use super::*;
use crate::format::VERSION;

fn table() -> impl Strategy<Value = SegmentTable> {
    let entry = ("[a-z/é]{1,40}", any::<[u64; 5]>()).prop_map(
        |(name, [first, next, bytes, lowest_next, rewound])| {
            let mut relocations = RelocationMap::default();
            for number in 0..first % 4 {
                let records = SeqRange {
                    first: Seq(number * 10),
                    next: Seq(number * 10 + 1 + next % 20),
                };
                relocations.insert(records, RecordLocation::Segment(number));
            }
            StreamTableEntry {
                name: name.as_str().into(),
                contents: LogStreamContents {
                    first: Seq(first.min(next)),
                    next: Seq(first.max(next)),
                    bytes,
                },
                lowest_next: Seq(lowest_next),
                rewound_in: rewound,
                relocations,
            }
        },
    );
    let streams = prop::collection::btree_map(any::<u32>().prop_map(StreamId), entry, 0..20);
    let value = prop::collection::vec(any::<u8>(), 0..300).prop_map(Bytes::from);
    let name = "[a-z/é]{1,40}".prop_map(|name| Arc::from(name.as_str()));
    let registers = prop::collection::btree_map(name, value, 0..20);
    (any::<u32>(), streams, registers).prop_map(|(next_id, streams, registers)| SegmentTable {
        next_id,
        streams,
        registers,
    })
}

proptest! {
    #[test]
    fn table_round_trips(table in table()) {
        let bytes = table.encode();
        prop_assert_eq!(bytes.len(), table.bytes());
        prop_assert_eq!(SegmentTable::decode(VERSION, &bytes), Some(table));
    }

    #[test]
    fn truncated_table_is_rejected(table in table(), cut in any::<prop::sample::Index>()) {
        let bytes = table.encode();
        prop_assert_eq!(SegmentTable::decode(VERSION, &bytes[..cut.index(bytes.len())]), None);
    }

    #[test]
    fn decoding_arbitrary_bytes_never_panics(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        if let Some(table) = SegmentTable::decode(VERSION, &bytes) {
            prop_assert_eq!(table.encode().len(), bytes.len());
        }
    }
}
