//! Fencing: which writer may commit at which epoch.

use hermod_sdk::{ErrorKind, Position, SinkContext, SinkOwnership, SinkWriteResult, TypedPosition};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{
    batch, committed_offsets, config, context, create_schema, message, open_as, rows, shared,
};

fn stream_context(stream: &'static str, epoch: u64, ownership: SinkOwnership) -> SinkContext {
    SinkContext {
        stream: stream.into(),
        tenure: ownership,
        ..context(epoch)
    }
}

#[derive(Serialize, Deserialize)]
struct IndexPosition(u64);

impl TypedPosition for IndexPosition {
    const VERSION: u16 = 1;
    fn covers(&self, other: &Self) -> bool {
        self.0 >= other.0
    }
}

#[tokio::test]
async fn i5_stale_owner_is_fenced() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    let config = config(shared(), &table, json!({}));
    let mut old_owner = open_as(&config, context(5)).await.unwrap();
    let mut old_batch = batch(1, [message("a", "\"old\"")]);
    old_batch.token.epoch = 5;
    assert_eq!(
        old_owner.write(&old_batch).await.unwrap(),
        SinkWriteResult::All
    );

    let cx = stream_context("n2/1", 6, SinkOwnership::Owner);
    let mut new_owner = open_as(&config, cx).await.unwrap();
    let mut stale_batch = batch(2, [message("a", "\"late\"")]);
    stale_batch.token.epoch = 5;
    let error = old_owner.write(&stale_batch).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Fenced);
    // It stays fenced after reconnecting.
    let error = old_owner.write(&stale_batch).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Fenced);
    let error = open_as(&config, context(5)).await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::Fenced);

    let mut new_batch = batch(1, [message("b", "\"new\"")]);
    (new_batch.token.stream, new_batch.token.epoch) = ("n2/1".into(), 6);
    assert_eq!(
        new_owner.write(&new_batch).await.unwrap(),
        SinkWriteResult::All
    );
    assert_eq!(rows(&table), r#"a="old" b="new""#);
    assert_eq!(committed_offsets(&schema), "n1/1|6|1\nn2/1|6|1");
}

#[tokio::test]
async fn i5_stream_without_offset_row_is_fenced() {
    let schema = create_schema();
    let config = config(shared(), &format!("{schema}.t"), json!({}));
    let mut sink = open_as(&config, context(1)).await.unwrap();
    let mut foreign = batch(1, [message("a", "1")]);
    foreign.token.stream = "n9/9".into();
    let error = sink.write(&foreign).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Fenced);
}

#[tokio::test]
async fn i5_same_epoch_can_reopen() {
    let schema = create_schema();
    let config = config(shared(), &format!("{schema}.t"), json!({}));
    for _ in 0..2 {
        open_as(&config, context(7)).await.unwrap();
    }
    let error = open_as(&config, context(6)).await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::Fenced);
}

#[tokio::test]
async fn drain_bumps_only_its_own_epoch_and_owner_bumps_all() {
    let schema = create_schema();
    let config = config(shared(), &format!("{schema}.t"), json!({}));
    open_as(&config, context(1)).await.unwrap();
    let owner = stream_context("n2/1", 5, SinkOwnership::Owner);
    let mut owner = open_as(&config, owner).await.unwrap();

    let too_low = stream_context("n1/1", 4, SinkOwnership::Drain);
    let error = open_as(&config, too_low).await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::Fenced);
    let drain = stream_context("n1/1", 9, SinkOwnership::Drain);
    let mut drain = open_as(&config, drain).await.unwrap();
    let epochs = || {
        shared().psql(&format!(
            "SELECT stream, epoch FROM {schema}.hermod_tokens ORDER BY stream"
        ))
    };
    assert_eq!(epochs(), "|5\nn1/1|9\nn2/1|5");

    // Owner and drainer write side by side.
    let mut owner_batch = batch(1, [message("a", "1")]);
    (owner_batch.token.stream, owner_batch.token.epoch) = ("n2/1".into(), 5);
    assert_eq!(
        owner.write(&owner_batch).await.unwrap(),
        SinkWriteResult::All
    );
    let mut drain_batch = batch(1, [message("b", "1")]);
    drain_batch.token.epoch = 9;
    assert_eq!(
        drain.write(&drain_batch).await.unwrap(),
        SinkWriteResult::All
    );

    // The workflow's next owner also fences the drainer, which then reacquires its lease.
    let next_owner = stream_context("n3/1", 10, SinkOwnership::Owner);
    open_as(&config, next_owner).await.unwrap();
    drain_batch = batch(2, [message("c", "1")]);
    drain_batch.token.epoch = 9;
    let error = drain.write(&drain_batch).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Fenced);
    let reacquired = stream_context("n1/1", 11, SinkOwnership::Drain);
    let mut drain = open_as(&config, reacquired).await.unwrap();
    drain_batch.token.epoch = 11;
    assert_eq!(
        drain.write(&drain_batch).await.unwrap(),
        SinkWriteResult::All
    );
    assert_eq!(epochs(), "|10\nn1/1|11\nn2/1|10\nn3/1|10");
}

#[tokio::test]
async fn i2_position_is_committed_with_its_data() {
    let schema = create_schema();
    let config = config(shared(), &format!("{schema}.t"), json!({}));
    let position_at = |n| Position::encode(3, &IndexPosition(n));
    let mut sink = open_as(&config, context(1)).await.unwrap();
    assert_eq!(sink.committed(), []);

    let mut first = batch(1, [message("a", "1"), message("b", "2")]);
    first.token.position = Some(position_at(2));
    assert_eq!(sink.write(&first).await.unwrap(), SinkWriteResult::All);
    // After a rejection, the position is that of the last earlier message that has one.
    let mut second = batch(
        3,
        [
            message("c", "3").with_position(position_at(3)),
            message("d", "4"),
            message("e", "{"),
            message("f", "6").with_position(position_at(6)),
        ],
    );
    second.token.position = Some(position_at(6));
    assert!(matches!(
        sink.write(&second).await.unwrap(),
        SinkWriteResult::Each(_)
    ));

    let sink = open_as(&config, stream_context("n2/1", 2, SinkOwnership::Owner))
        .await
        .unwrap();
    let committed = sink.committed();
    assert_eq!(committed.len(), 1);
    assert_eq!(
        (&*committed[0].stream, committed[0].epoch, committed[0].last),
        ("n1/1", 2, 4)
    );
    assert_eq!(committed[0].position, Some(position_at(3)));
}

#[tokio::test]
async fn batch_without_position_keeps_stored_position() {
    let schema = create_schema();
    let config = config(shared(), &format!("{schema}.t"), json!({}));
    let mut sink = open_as(&config, context(1)).await.unwrap();
    let mut first = batch(1, [message("a", "1")]);
    first.token.position = Some(Position::encode(3, &IndexPosition(1)));
    assert_eq!(sink.write(&first).await.unwrap(), SinkWriteResult::All);
    let second = batch(2, [message("b", "1")]);
    assert_eq!(sink.write(&second).await.unwrap(), SinkWriteResult::All);
    let sink = open_as(&config, context(1)).await.unwrap();
    assert_eq!(sink.committed()[0].position, first.token.position);
    assert_eq!(sink.committed()[0].last, 2);
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn i5_evicts_and_fences_former_owners_through_a_pooler() {
    let server = hermod_testkit::PostgresTestServer::start();
    let pooler = hermod_testkit::PgBouncerTestServer::start(&server, &["default_pool_size = 1"]);
    let mut config = config(&server, "t", json!({}));
    config["connection_string"] = pooler.url("postgres").into();
    let mut former = open_as(&config, context(1)).await.unwrap();
    let _frozen = server.freeze("BEGIN; SELECT FROM hermod_tokens FOR UPDATE; COPY t FROM STDIN;");

    let mut owner = open_as(&config, context(2)).await.unwrap();

    let mut rows = batch(1, [message("a", "1")]);
    assert_eq!(
        former.write(&rows).await.unwrap_err().kind(),
        ErrorKind::Fenced
    );
    rows.token.epoch = 2;
    assert_eq!(owner.write(&rows).await.unwrap(), SinkWriteResult::All);
}
