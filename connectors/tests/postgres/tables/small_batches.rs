//! Batches of a few rows, whose statements are prepared once they repeat.

use hermod_sdk::Operation;
use serde_json::json;

use super::{
    batch, create_schema, minimal_config, note_change, open, outcome_codes, select, write,
};

#[tokio::test]
async fn i12_prepared_insert_notices_a_column_that_would_cut_its_value() {
    let schema = create_schema();
    let mut sink = open(&minimal_config(&schema, json!({}))).await;
    let insert = |id, note| batch(id, [note_change("shop", "t", Operation::Create, id, note)]);
    write(&mut sink, &insert(1, "a")).await;
    select(&format!(
        "CREATE FUNCTION {schema}.plans() RETURNS bigint LANGUAGE sql AS \
         $$ SELECT max(generic_plans) FROM pg_prepared_statements WHERE statement LIKE 'INSERT%unnest%' $$; \
         ALTER TABLE {schema}.t ADD plans bigint DEFAULT {schema}.plans()"
    ));

    for id in 2..30 {
        assert_eq!(
            outcome_codes(&write(&mut sink, &insert(id, "a")).await),
            "w"
        );
    }
    assert_eq!(
        select(&format!("SELECT max(plans) > 5 FROM {schema}.t")),
        "t"
    );

    // The server would silently drop the trailing spaces.
    select(&format!(
        "ALTER TABLE {schema}.t ALTER note TYPE varchar(1)"
    ));
    write(&mut sink, &insert(30, "b  ")).await;
    assert_eq!(
        select(&format!("SELECT count(*) FROM {schema}.t WHERE note = 'b'")),
        "0"
    );
}

#[tokio::test]
async fn i5_small_batch_is_not_written_behind_the_offset_or_after_fencing() {
    let schema = create_schema();
    let mut sink = open(&minimal_config(&schema, json!({}))).await;
    let insert = |id| batch(id, [note_change("shop", "t", Operation::Create, id, "a")]);
    write(&mut sink, &insert(1)).await;
    write(&mut sink, &insert(2)).await;

    select(&format!(
        "UPDATE {schema}.hermod_tokens SET sequence = 3 WHERE stream <> ''"
    ));
    write(&mut sink, &insert(3)).await;
    write(&mut sink, &insert(4)).await;

    select(&format!(
        "UPDATE {schema}.hermod_tokens SET epoch = epoch + 1"
    ));
    let error = sink.write(&insert(5)).await.unwrap_err();
    assert_eq!(error.kind(), hermod_sdk::ErrorKind::Fenced);
    assert_eq!(
        select(&format!("SELECT array_agg(id ORDER BY id) FROM {schema}.t")),
        "{1,2,4}"
    );
}
