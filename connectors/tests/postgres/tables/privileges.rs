//! Each missing privilege is reported with the statement that grants it.

use hermod_sdk::{ConnectorError, ErrorKind, Operation, SinkWriteResult};
use serde_json::json;

use super::{
    batch, change, context, create_schema, factory, minimal_config, note_change, notes_schema,
    open, open_as, outcome_codes, select, shared, write,
};

#[tokio::test]
async fn reports_create_statement_when_table_creation_is_disabled() {
    let schema = create_schema();
    shared().psql(&format!(
        "CREATE TABLE {schema}.hermod_tokens (workflow text, sink text, stream text, epoch bigint, sequence bigint, \
         position bytea, updated_at timestamptz, PRIMARY KEY (workflow, sink, stream))"
    ));
    let mut sink = open(&minimal_config(&schema, json!({"create_table": false}))).await;
    let row = change(
        &schema,
        "t",
        Operation::Create,
        &notes_schema(),
        &json!({"id": 1, "note": "a"}),
    );
    let error = sink.write(&batch(1, [row.clone()])).await.unwrap_err();
    let sql = format!(
        "CREATE TABLE IF NOT EXISTS \"{schema}\".\"t\" (\"id\" bigint NOT NULL, \"note\" text, PRIMARY KEY (\"id\"))"
    );
    assert!(error.report().ends_with(&sql), "{}", error.report());
    shared().psql(&sql);
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, [row])).await),
        "w"
    );
}

#[tokio::test]
async fn check_reports_problems_with_fix_statements() {
    let schema = create_schema();
    let role = format!("{schema}_user");
    shared().psql(&format!(
        "CREATE ROLE {role} LOGIN; CREATE TABLE {schema}.t (id int, note text); GRANT USAGE ON SCHEMA {schema} TO {role}; \
         GRANT SELECT, INSERT ON {schema}.t TO {role}"
    ));
    let config = json!({
        "host": "127.0.0.1", "port": shared().port(), "user": role, "dbname": "postgres", "sslmode": "disable",
        "table": format!("{schema}.t"), "mapping": "auto",
    });
    let findings = factory(&config).check().await.unwrap();
    let fixes: Vec<_> = findings
        .iter()
        .filter_map(|finding| finding.mend.as_deref())
        .collect();
    assert!(
        fixes.contains(&&*format!(
            "GRANT USAGE, CREATE ON SCHEMA \"{schema}\" TO {role}"
        )),
        "{fixes:?}"
    );
    assert!(
        fixes.contains(&&*format!(
            "GRANT UPDATE, DELETE ON \"{schema}\".\"t\" TO {role}"
        )),
        "{fixes:?}"
    );
    assert!(
        fixes.contains(&&*format!(
            "ALTER TABLE \"{schema}\".\"t\" ADD PRIMARY KEY (...)"
        )),
        "{fixes:?}"
    );
    let datasets = factory(&config).discover().await.unwrap();
    let table = datasets
        .iter()
        .find(|dataset| dataset.schema == schema)
        .unwrap();
    assert_eq!(table.shape.as_ref().unwrap().columns()[1].name, "note");
}

#[tokio::test]
async fn missing_privilege_pauses_sink_with_grant_statement() {
    let schema = create_schema();
    let role = format!("{schema}_user");
    shared().psql(&format!(
        "CREATE ROLE {role} LOGIN; GRANT USAGE ON SCHEMA {schema} TO {role}"
    ));
    let url = shared().url().replace("postgres@", &format!("{role}@"));
    let mut config = minimal_config(&schema, json!({}));
    config["connection_string"] = url.into();
    let apply_fix = |error: ConnectorError, expected: &str| {
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
        assert_eq!(error.remedy(), Some(expected), "{error}");
        shared().psql(expected);
    };
    let error = open_as(&config, context(1)).await.err().unwrap();
    let grant_create = format!("GRANT USAGE, CREATE ON SCHEMA {schema} TO {role}");
    apply_fix(error, &grant_create);
    let mut sink = open(&config).await;

    shared().psql(&format!("CREATE TABLE {schema}.t (id bigint PRIMARY KEY)"));
    let rows = [note_change(&schema, "t", Operation::Create, 1, "a")];
    let error = sink.write(&batch(1, rows.clone())).await.unwrap_err();
    let add_column = format!(r#"ALTER TABLE "{schema}"."t" ADD COLUMN "note" text"#);
    assert_eq!(
        error.remedy(),
        Some(&*format!("run as the table's owner: {add_column}"))
    );
    shared().psql(&add_column);
    // A `COPY` that the server denies at the start is clearly a privilege error, not a bad row.
    let error = sink.write(&batch(1, rows.clone())).await.unwrap_err();
    let grant_write =
        format!(r#"GRANT SELECT, INSERT, UPDATE, DELETE ON "{schema}"."t" TO {role}"#);
    apply_fix(error, &grant_write);
    assert_eq!(
        sink.write(&batch(1, rows)).await.unwrap(),
        SinkWriteResult::All
    );
    assert_eq!(select(&format!("SELECT * FROM {schema}.t")), "1|a");
}
