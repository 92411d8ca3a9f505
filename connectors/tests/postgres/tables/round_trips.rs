//! The number of sequential round trips that a batch costs.

use std::time::Duration;

use hermod_sdk::{Message, Operation, Sink, SinkWriteResult};
use hermod_testkit::DelayingProxy;
use serde_json::json;

use super::{
    batch, create_schema, minimal_config, note_change, open, outcome_codes, select, shared,
};

const TABLES: u64 = 20;

/// Long enough that a busy machine still sends a whole pipeline before the first answer arrives.
const ROUND_TRIP: Duration = Duration::from_millis(100);

/// A sink behind a proxy, for the tables `t0`, `t1`, … of a schema.
struct FarSink {
    schema: String,
    proxy: DelayingProxy,
    sink: Box<dyn Sink>,
    next_seq: u64,
}

impl FarSink {
    async fn open(schema: &str, next_seq: u64) -> Self {
        let port = shared().port();
        let proxy = DelayingProxy::to(port, Duration::ZERO);
        let mut config = minimal_config(schema, json!({}));
        config["connection_string"] = shared()
            .url()
            .replace(&format!(":{port}/"), &format!(":{}/", proxy.port()))
            .into();

        let sink = open(&config).await;
        proxy.set_round_trip(ROUND_TRIP);
        Self {
            schema: schema.to_owned(),
            proxy,
            sink,
            next_seq,
        }
    }

    /// Returns the same changes for each table, interleaved.
    fn changes(&self, changes: &[(Operation, u64, &str)]) -> Vec<Message> {
        changes
            .iter()
            .flat_map(|(operation, id, note)| {
                (0..TABLES).map(move |table| {
                    note_change(&self.schema, &format!("t{table}"), *operation, *id, note)
                })
            })
            .collect()
    }

    /// Writes a batch, and returns its round trips.
    async fn write(&mut self, changes: &[(Operation, u64, &str)]) -> u64 {
        let batch = batch(self.next_seq, self.changes(changes));
        self.next_seq = batch.token.last + 1;

        let before = self.proxy.round_trips();
        assert_eq!(self.sink.write(&batch).await.unwrap(), SinkWriteResult::All);
        self.proxy.round_trips() - before
    }

    /// Returns the distinct contents of the tables.
    fn contents(&self) -> String {
        let tables: Vec<_> = (0..TABLES)
            .map(|table| {
                let rows = "string_agg(id || note, ',' ORDER BY id)";
                format!("SELECT {rows} FROM {}.t{table}", self.schema)
            })
            .collect();
        select(&tables.join(" UNION "))
    }
}

#[tokio::test]
async fn round_trips_do_not_depend_on_the_number_of_tables() {
    use Operation::{Create, Delete, Snapshot, Update};
    let schema = create_schema();
    let mut far = FarSink::open(&schema, 1).await;

    let creating = far.write(&[(Snapshot, 1, "a"), (Snapshot, 2, "b")]).await;
    let changing = far
        .write(&[
            (Create, 3, "c"),
            (Update, 1, "d"),
            (Create, 4, "e"),
            (Delete, 2, "b"),
            (Create, 5, "f"),
            (Update, 3, "g"),
            (Create, 6, "h"),
            (Update, 4, "i"),
            (Update, 1, "j"),
            (Delete, 5, "f"),
        ])
        .await;
    far.sink.close().await.unwrap();

    let mut far = FarSink::open(&schema, far.next_seq).await;
    let resuming = far.write(&[(Update, 6, "k")]).await;

    assert_eq!(far.contents(), "1j,3g,4i,6k");
    assert!(changing <= 6, "{changing} round trips for 200 changes");
    assert!(creating < TABLES, "{creating} round trips to create");
    assert!(resuming < TABLES, "{resuming} round trips after a restart");
}

#[tokio::test]
async fn i3_row_that_fails_within_a_pipeline_is_the_only_one_rejected() {
    let schema = create_schema();
    let mut far = FarSink::open(&schema, 1).await;
    far.proxy.set_round_trip(Duration::ZERO);
    far.write(&[(Operation::Snapshot, 1, "a")]).await;
    shared().psql(&format!("ALTER TABLE {schema}.t2 ADD CHECK (note <> 'b')"));

    let changes = far.changes(&[(Operation::Update, 1, "b")]);
    let result = far.sink.write(&batch(far.next_seq, changes)).await.unwrap();

    let SinkWriteResult::Each(outcomes) = result else {
        panic!("a row should be rejected");
    };
    assert_eq!(outcome_codes(&outcomes[..4]), "wwxr");
    let notes: Vec<_> = (0..4)
        .map(|table| select(&format!("SELECT note FROM {schema}.t{table}")))
        .collect();
    assert_eq!(notes, ["b", "b", "a", "a"]);
}
