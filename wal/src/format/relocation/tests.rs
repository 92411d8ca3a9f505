use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

fn extent(first: u64, next: u64) -> SeqRange {
    SeqRange {
        first: Seq(first),
        next: Seq(next),
    }
}

proptest! {
    #[test]
    fn matches_per_record_map_model(
        changes in prop::collection::vec((0..40_u64, 0..12_u64, 0..4_u64, any::<bool>()), 1..40),
        held in (0..40_u64, 0..40_u64),
    ) {
        let (mut moved, mut single) = (RelocationMap::default(), BTreeMap::new());
        for (first, count, number, lost) in changes {
            let place = if lost { RecordLocation::Lost(number) } else { RecordLocation::Segment(number) };
            moved.insert(extent(first, first + count), place);
            single.extend((first..first + count).map(|seq| (seq, place)));
        }
        moved.clip(extent(held.0, held.1));
        single.retain(|seq, _| (held.0..held.1).contains(seq));
        for seq in 0..60 {
            let found = moved.find(Seq(seq)).map(|part| part.location);
            prop_assert_eq!(found, single.get(&seq).copied());
        }
        let divided = moved.split(extent(5, 50));
        let mut next = 5;
        for (records, place) in divided {
            prop_assert_eq!(records.first.0, next);
            next = records.next.0;
            for seq in records.first.0..records.next.0 {
                prop_assert_eq!(place, single.get(&seq).copied());
            }
        }
        prop_assert_eq!(next, 50);
        let mut bytes = Vec::new();
        moved.encode(&mut bytes);
        prop_assert_eq!(bytes.len(), moved.bytes());
        prop_assert_eq!(RelocationMap::decode(&bytes), Some(moved));
    }
}
