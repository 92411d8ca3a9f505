//! Tests of the binlog decoder with hand-assembled MySQL events.

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, Message, ReadLimit};
use tokio::sync::mpsc::{Receiver, channel};

use super::{BinlogDecoder, DecoderSettings};
use crate::source::{
    catalog::scope::MysqlTableFilter,
    codec::value::charset::{MysqlCharset, MysqlCharsetInfo, MysqlCharsets},
    output::{BinlogOutput, BinlogOutputItem, BinlogOutputResult, BinlogResumePoint},
    position::{MysqlCdcPosition, MysqlSnapshotRequest},
};

const SERVER: [u8; 16] = [0x11; 16];
const TABLE: u8 = 9;
const NO_LIMIT: ReadLimit = ReadLimit {
    messages: usize::MAX,
    bytes: usize::MAX,
};

/// Builds an event as it is stored in a binlog file, and advances `offset` to the offset of the
/// next event.
fn event(offset: &mut u32, kind: u8, body: &[u8]) -> Vec<u8> {
    let size = 19 + body.len() as u32;
    if *offset > 0 {
        *offset += size;
    }
    let mut event = 1_800_000_000_u32.to_le_bytes().to_vec();
    event.push(kind);
    event.extend(1_u32.to_le_bytes());
    event.extend(size.to_le_bytes());
    event.extend(offset.to_le_bytes());
    event.extend(0_u16.to_le_bytes());
    event.extend(body);
    event
}

/// Builds a GTID event body: the transaction ID and its commit time in microseconds.
fn gtid(number: u64) -> Vec<u8> {
    let mut body = vec![0];
    body.extend(SERVER);
    body.extend(number.to_le_bytes());
    body.extend([0; 17]);
    body.extend(&1_800_000_000_123_456_u64.to_le_bytes()[..7]);
    body
}

fn query(text: &str) -> Vec<u8> {
    let mut body = vec![0; 8];
    body.extend([4, 0, 0, 0, 0]);
    body.extend(b"shop\0");
    body.extend(text.as_bytes());
    body
}

/// `shop.t (id int PRIMARY KEY, doc json)`.
fn table_map() -> Vec<u8> {
    let mut body = vec![TABLE, 0, 0, 0, 0, 0, 1, 0, 4];
    body.extend(b"shop\0\x01t\0");
    body.extend([2, 3, 245, 1, 4, 0b10]);
    body.extend([1, 1, 0]);
    body.extend(b"\x04\x07\x02id\x03doc");
    body.extend([8, 1, 0]);
    body
}

/// Builds a rows event body. Each row has an ID and a JSON document containing that ID.
fn rows(ids: &[u8]) -> Vec<u8> {
    let mut body = vec![TABLE, 0, 0, 0, 0, 0, 1, 0, 2, 0, 2, 0b11];
    for id in ids {
        body.extend([0, *id, 0, 0, 0]);
        body.extend([3, 0, 0, 0, 5, *id, 0]);
    }
    body
}

fn transaction(offset: &mut u32, ids: &[u8]) -> Vec<Vec<u8>> {
    vec![
        event(offset, 2, &query("BEGIN")),
        event(offset, 19, &table_map()),
        event(offset, 30, &rows(ids)),
        event(offset, 16, &[0; 8]),
    ]
}

/// Creates a decoder positioned at the start of a binlog file.
fn decoder() -> (BinlogDecoder, Receiver<BinlogOutputResult>) {
    let (sender, outputs) = channel(9);
    let collation = MysqlCharsetInfo {
        name: "binary".into(),
        max_char_bytes: 1,
        charset: MysqlCharset::Binary,
        is_case_sensitive: false,
    };
    let scope = MysqlTableFilter::parse(&["shop.t".to_owned()], None).unwrap();
    let position = MysqlCdcPosition {
        file: "binlog.000001".into(),
        at: 4,
        ..MysqlCdcPosition::default()
    };
    let charsets = MysqlCharsets::from_collations([(63, collation)]);
    let decoder = BinlogDecoder::new(
        BinlogOutput::new(sender, 1),
        scope,
        charsets,
        position,
        DecoderSettings::default(),
    );
    (decoder, outputs)
}

/// Decodes events and returns their messages.
async fn decode_all(
    events: Vec<Vec<u8>>,
) -> (Result<(), ConnectorError>, MysqlCdcPosition, Vec<Message>) {
    let (mut decoder, mut outputs) = decoder();
    let result = events.into_iter().try_for_each(|event| {
        decoder.decode(Bytes::from(event))?;
        while decoder.decode_compressed()? {}
        Ok(())
    });
    let position = decoder.position();
    decoder.output.send(false).await.unwrap();
    drop(decoder);
    let mut messages = Vec::new();
    while let Some(Ok(BinlogOutputItem::Messages(mut pending))) = outputs.recv().await {
        messages.extend(pending.take(NO_LIMIT).0);
    }
    (result, position, messages)
}

fn payloads(messages: &[Message]) -> Vec<Bytes> {
    messages
        .iter()
        .map(|message| message.payload.bytes())
        .collect()
}

#[tokio::test]
async fn mysql_transactions_have_gtids_and_exact_commit_times() {
    let mut offset = 4;
    let mut events = vec![event(&mut offset, 33, &gtid(7))];
    events.extend(transaction(&mut offset, &[1, 2]));
    let (result, position, messages) = decode_all(events).await;
    result.unwrap();
    assert_eq!(
        payloads(&messages),
        [r#"{"id":1,"doc":1}"#, r#"{"id":2,"doc":2}"#]
    );
    assert_eq!(messages[0].event_time_ms, Some(1_800_000_000_123));
    assert_eq!(messages[1].id, "binlog.000001:4:1");
    assert_eq!(position.gtids, "11111111-1111-1111-1111-111111111111:7");
    assert_eq!(position.at, u64::from(offset));
    let stored: MysqlCdcPosition = messages[1].position.as_ref().unwrap().decode().unwrap();
    assert_eq!(stored, position);
}

/// The event is one that MySQL 8.4 wrote for `gtid_next = 'AUTOMATIC:admin'`.
#[tokio::test]
async fn tagged_gtid_is_added_to_the_position() {
    let digits = "0272000000020903c2d4e10302e422c903d502710204f103000000020404060a61646d696e\
                  08340a380c7f2a06be119063061091041293d009";
    let byte = |index: usize| u8::from_str_radix(&digits[index..index + 2], 16).unwrap();
    let body: Vec<u8> = (0..digits.len()).step_by(2).map(byte).collect();
    let mut offset = 4;
    let mut events = vec![event(&mut offset, 42, &body)];
    events.extend(transaction(&mut offset, &[1]));
    let (result, position, messages) = decode_all(events).await;
    result.unwrap();
    assert_eq!(
        position.gtids,
        "c2616af8-0172-11f2-b59c-02fc00000001:admin:1"
    );
    assert_eq!(
        messages[0].event_time_ms,
        Some(0x0006_6390_11be_062a / 1000)
    );
}

#[tokio::test]
async fn resnapshot_request_during_transaction_is_stored_with_next_message() {
    let mut offset = 4;
    let mut events = transaction(&mut offset, &[1]);
    events.insert(3, event(&mut offset, 30, &rows(&[2])));
    let (mut decoder, mut outputs) = decoder();
    for (index, event) in events.into_iter().take(4).enumerate() {
        if index == 3 {
            decoder.request_snapshot(MysqlSnapshotRequest {
                table: "t".into(),
                ..MysqlSnapshotRequest::default()
            });
        }
        decoder.decode(Bytes::from(event)).unwrap();
    }
    decoder.output.send(false).await.unwrap();
    let Some(Ok(BinlogOutputItem::Messages(mut pending))) = outputs.recv().await else {
        panic!("expected messages")
    };
    let requests_and_events = |resume_point: &BinlogResumePoint| match resume_point {
        BinlogResumePoint::InTransaction {
            transaction_start: from,
            events,
            ..
        } => (from.as_ref().unwrap().again.len(), *events),
        _ => panic!("the transaction has not ended"),
    };
    assert_eq!(
        pending
            .take(NO_LIMIT)
            .1
            .iter()
            .map(requests_and_events)
            .collect::<Vec<_>>(),
        [(0, 0), (1, 1)]
    );
}

/// Compresses events into one transaction payload.
fn compress_transaction(events: &[Vec<u8>]) -> Vec<u8> {
    let events = events.concat();
    let compressed = zstd::encode_all(&events[..], 3).unwrap();
    let mut body = vec![2, 1, 0, 3, 5, 0xfd];
    body.extend(&(events.len() as u32).to_le_bytes()[..3]);
    body.extend([0, 1, 3, 0xfc]);
    body.extend((compressed.len() as u16).to_le_bytes());
    body.push(0);
    body.extend(compressed);
    body
}

#[tokio::test]
async fn compressed_transaction_has_one_position_for_all_events() {
    let (mut offset, mut inner_offset) = (4, 0);
    let body = compress_transaction(&transaction(&mut inner_offset, &[1, 2, 3]));
    let events = vec![
        event(&mut offset, 33, &gtid(7)),
        event(&mut offset, 40, &body),
    ];
    let (result, position, messages) = decode_all(events).await;
    result.unwrap();
    assert_eq!(messages.len(), 3);
    assert_eq!(messages[2].id, "binlog.000001:4:2");
    let has_position: Vec<_> = messages
        .iter()
        .map(|message| message.position.is_some())
        .collect();
    assert_eq!(has_position, [false, false, true]);
    assert_eq!(position.at, u64::from(offset));
}

#[tokio::test]
async fn compressed_transaction_is_decompressed_incrementally() {
    let (mut offset, mut inner_offset) = (4, 0);
    let mut events = transaction(&mut inner_offset, &[1]);
    let rows = events[2].clone();
    events.splice(2..3, std::iter::repeat_n(rows, 1000));
    let begin = event(&mut offset, 33, &gtid(7));
    let body = event(&mut offset, 40, &compress_transaction(&events));
    let (mut decoder, _outputs) = decoder();
    decoder.decode(Bytes::from(begin)).unwrap();
    decoder.decode(Bytes::from(body)).unwrap();
    let mut counts = Vec::new();
    while decoder.decode_compressed().unwrap() {
        assert!(decoder.position().at <= u64::from(offset));
        counts.push(decoder.output.len());
    }
    let expected: Vec<usize> = [0, 0]
        .into_iter()
        .chain(1..=1000)
        .chain([1000, 1000])
        .collect();
    assert_eq!(counts, expected, "BEGIN, table, rows, COMMIT and the end");
    assert_eq!(decoder.position().at, u64::from(offset));
    assert!(!decoder.in_transaction());
}

#[test]
fn cached_table_map_does_not_retain_event_buffer() {
    let mut offset = 4;
    let (mut decoder, _outputs) = decoder();
    for event in transaction(&mut offset, &[1]).into_iter().take(2) {
        let event = Bytes::from(event);
        decoder.decode(event.clone()).unwrap();
        assert!(event.is_unique());
    }
}

#[tokio::test]
async fn events_that_may_change_rows_are_never_skipped() {
    // Partial JSON updates, pre-GA MySQL 5.1 row events, and an unknown event type.
    for kind in [39, 20, 99] {
        let mut offset = 4;
        let mut events = transaction(&mut offset, &[1]);
        events.push(event(&mut offset, kind, &rows(&[2])));
        let (result, position, messages) = decode_all(events).await;
        let error = result.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Corrupt);
        assert!(
            error.report().contains(&format!("event type {kind}")),
            "{}",
            error.report()
        );
        assert_eq!(messages.len(), 1);
        assert!(
            position.at < u64::from(offset),
            "the position stays before the unsupported event"
        );
    }
}

#[tokio::test]
async fn truncated_events_never_panic() {
    let mut offset = 4;
    let complete = transaction(&mut offset, &[1]);
    for index in 0..3 {
        for length in 19..complete[index].len() {
            let mut events = complete[..=index].to_vec();
            events[index].truncate(length);
            // Some truncations decode as a shorter statement or table map; none may panic.
            drop(decode_all(events).await);
        }
    }
}
