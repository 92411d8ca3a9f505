use super::*;

fn position(file: &str, offset: u64, (events, rows): (u64, u64)) -> MysqlCdcPosition {
    MysqlCdcPosition {
        server: "a".into(),
        file: file.into(),
        at: offset,
        events,
        rows,
        ..MysqlCdcPosition::default()
    }
}

fn snapshot_position(snapshot_id: u64, opened: u64, rows: u64) -> MysqlCdcPosition {
    MysqlCdcPosition {
        copies: snapshot_id,
        copy: Some(MysqlSnapshotProgress {
            rows,
            opened,
            ..MysqlSnapshotProgress::default()
        }),
        ..position("binlog.000001", 4, (0, 0))
    }
}

#[test]
fn positions_are_ordered_by_file_transaction_event_and_row() {
    let ordered = [
        position("binlog.999999", 700, (0, 0)),
        position("binlog.1000000", 4, (0, 0)),
        position("binlog.1000000", 4, (0, 2)),
        position("binlog.1000000", 4, (1, 1)),
        position("binlog.1000000", 90, (0, 0)),
    ];
    for (low_index, low) in ordered.iter().enumerate() {
        for (high_index, high) in ordered.iter().enumerate() {
            assert_eq!(
                high.covers(low),
                high_index >= low_index,
                "{low:?} {high:?}"
            );
        }
    }
}

#[test]
fn positions_on_different_servers_are_compared_by_gtid() {
    let on_server = |server: &str, gtids: &str, rows: u64| MysqlCdcPosition {
        server: server.into(),
        gtids: gtids.into(),
        ..position("binlog.000001", 4, (0, rows))
    };
    assert!(on_server("b", "0-2-9", 0).covers(&on_server("a", "0-1-8", 0)));
    assert!(!on_server("b", "0-2-7", 0).covers(&on_server("a", "0-1-8", 0)));
    assert!(!on_server("b", "", 0).covers(&on_server("a", "", 0)));
    // Both are partway through the transaction after number 8, which is not the same transaction on
    // both servers.
    assert!(!on_server("b", "0-1-8", 5).covers(&on_server("a", "0-1-8", 3)));
    assert!(on_server("b", "0-1-9", 0).covers(&on_server("a", "0-1-8", 3)));
}

#[test]
fn snapshot_row_counts_from_different_sessions_are_not_comparable() {
    assert!(snapshot_position(7, 1, 9).covers(&snapshot_position(7, 1, 8)));
    assert!(!snapshot_position(7, 1, 8).covers(&snapshot_position(7, 1, 9)));
    assert!(!snapshot_position(7, 1, 9).covers(&snapshot_position(7, 2, 8)));
    assert!(!snapshot_position(7, 2, 9).covers(&snapshot_position(7, 1, 8)));
}

#[test]
fn finished_snapshot_covers_its_own_rows_but_not_a_later_snapshot() {
    let finished = MysqlCdcPosition {
        copies: 7,
        ..position("binlog.000001", 4, (0, 0))
    };
    assert!(finished.covers(&snapshot_position(7, 1, 9)));
    assert!(!snapshot_position(7, 1, 9).covers(&finished));
    assert!(
        !finished.covers(&snapshot_position(8, 1, 1)),
        "the binlog did not advance"
    );
    assert!(snapshot_position(8, 1, 1).covers(&finished));
}

#[test]
fn generated_numbers_strictly_increase() {
    let now = timestamp_after(0);
    assert!(now > 1_700_000_000_000);
    assert_eq!(timestamp_after(now + 5000), now + 5001);
}

#[test]
fn i12_messages_between_transactions_are_not_covered_until_emitted() {
    let idle = position("binlog.000001", 90, (0, 0));
    let pending = MysqlCdcPosition {
        altered: vec![PendingSchemaChange {
            id: "change".into(),
            ..PendingSchemaChange::default()
        }],
        ..idle.clone()
    };
    let announcement = MysqlCdcPosition {
        announces: "change".into(),
        ..idle.clone()
    };
    assert!(!pending.covers(&announcement) && idle.covers(&announcement));
    let repaired = MysqlCdcPosition {
        repair: 7,
        ..idle.clone()
    };
    assert!(!idle.covers(&repaired) && repaired.covers(&idle));
}

#[test]
fn position_of_released_version_is_read_and_written_unchanged() {
    let text = r#"{"server":"1","file":"binlog.000001","born":5,"at":90,"prepared":[7],"again":[{"database":"shop","table":"t","replaces":true}]}"#;
    let position: MysqlCdcPosition = serde_json::from_str(text).unwrap();
    assert!(position.again[0].requires_truncate());
    assert_eq!(serde_json::to_string(&position).unwrap(), text);
}
