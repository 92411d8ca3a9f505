//! Keys that are unusual, or that change without an ordinary row to show it.

use super::*;

/// Rows are found by keys that a server compares inexactly or defines in its own way.
async fn check_float_and_timestamp_key(target: &mut Target<'_>) {
    let mut single = Column::new("f", ColumnKind::Float);
    single.size = Some(32);
    let mut at = Column::new("at", ColumnKind::Instant);
    (at.native, at.size) = ("timestamp".into(), Some(0));
    let columns = [key(single), key(at)];
    let values = |f: f32| json!({"f": f, "at": "2020-01-01T00:00:00Z"});
    let rows = [1.1, f32::MAX].map(|f| row("odd_key", &columns, CREATE, &values(f)));
    target.write(&rows).await;
    let mut delete = row("odd_key", &columns, DELETE, &Value::Null);
    (delete.payload, delete.before) = (
        hermod_sdk::Payload::absent(),
        Some(values(1.1).to_string().into()),
    );
    target.write(&[delete]).await;
    assert_eq!(target.sql("SELECT count(*) FROM odd_key WHERE f < 2"), "0");
    assert_eq!(target.sql("SELECT count(*) FROM odd_key"), "1");
}

/// A table takes over the name of another, whose last event no longer knew its key.
async fn check_swapped_table(target: &mut Target<'_>) {
    let (old, new) = ([key(integer("a", 32))], [key(integer("b", 32))]);
    let messages = [
        row("swapped", &old, CREATE, &json!({"a": 1})),
        event("s1", "swapped", &[integer("a", 32)], Vec::new()),
        Message::of_table("s2", TableEvent::truncate_before_snapshot()).with_table("swapped"),
        row("swapped", &new, CREATE, &json!({"b": 2})),
    ];
    target.write(&messages).await;
    assert_eq!(target.sql("SELECT b FROM swapped WHERE a IS NULL"), "2");
}

/// A snapshot that is ahead of the source's log has no schema change event before it.
async fn check_unannounced_key(target: &mut Target<'_>) {
    let keyless = [integer("id", 32), integer("n", 32)];
    let values = json!({"id": 7, "n": 7});
    let twin = row("ahead", &keyless, Operation::Snapshot, &values);
    target.write(&[numbered("ahead", 1)]).await;
    target.sink.take_notices();
    target.write(std::slice::from_ref(&twin)).await;
    assert_eq!(diverged_tables(target), "ahead");
    let truncate = Message::of_table("t", TableEvent::truncate_before_snapshot());
    let snapshot = [truncate.with_table("ahead"), twin.clone(), twin];
    target.write(&snapshot).await;
    assert_eq!(target.sql("SELECT id FROM ahead"), "7 7");
    assert_eq!(diverged_tables(target), "");
}

/// No row follows the change, so the event alone must alter the table.
async fn check_empty_table(target: &mut Target<'_>) {
    let declared = |mut column: Column, native: &'static str| {
        column.native = native.into();
        column
    };
    let (id, code) = (
        declared(integer("id", 32), "integer"),
        declared(text("code", Some(9)), "varchar(9)"),
    );
    let old = [key(id.clone()), declared(integer("code", 32), "integer")];
    let new = [id, key(code)];
    let messages = [
        row("emptied", &old, CREATE, &json!({"id": 1, "code": 1})),
        event("e1", "emptied", &new, Vec::new()),
        Message::of_table("e2", TableEvent::truncate_before_snapshot()).with_table("emptied"),
    ];
    target.write(&messages).await;
    target.sql("INSERT INTO emptied (id, code) VALUES (1, '007'), (1, 'x')");
    let update = row("emptied", &new, UPDATE, &json!({"id": 2, "code": "x"}));
    target.write(&[update]).await;
    let query = "SELECT id, code FROM emptied ORDER BY id";
    assert_eq!(target.sql(query), "1|007 2|x");
}

pub(super) async fn check_all(target: &mut Target<'_>) {
    check_swapped_table(target).await;
    check_float_and_timestamp_key(target).await;
    check_empty_table(target).await;
    check_unannounced_key(target).await;
}
