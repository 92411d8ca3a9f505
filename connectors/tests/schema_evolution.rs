//! How the SQL sinks follow their source's schema, and handle what a target cannot hold.

mod keys;
mod many_rejections;
mod rejections;
mod replica;
mod sharing;
mod snapshots;
mod untyped;

use hermod_sdk::{
    Column, ColumnChange, ColumnDefault, ColumnKind, IndexDefinition, Message, Operation,
    RecordOutcome, RowMetadata, RowSchema, Sink, SinkWriteResult, TableDefinition, TableEvent,
    TableNoticeKind,
};
use hermod_testkit::MariaDbTestServer;
use serde_json::{Value, json};

use super::postgres::{batch, context, outcome_codes, shared, write};

const CREATE: Operation = Operation::Create;
const UPDATE: Operation = Operation::Update;
const DELETE: Operation = Operation::Delete;

/// A sink, and an independent client of its database.
struct Target<'a> {
    kind: &'static str,
    config: Value,
    sink: Box<dyn Sink>,
    next_seq: u64,
    client: &'a dyn Fn(&str) -> String,
}

async fn open(kind: &str, config: &Value) -> Box<dyn Sink> {
    let factory = hermod_connectors::sink(kind).unwrap().configure(config);
    let factory = factory.unwrap_or_else(|problems| panic!("{problems}"));
    let sink = factory.open(context(1)).await;
    sink.unwrap_or_else(|error| panic!("{}", error.report()))
}

impl<'a> Target<'a> {
    async fn new(
        kind: &'static str,
        mut config: Value,
        client: &'a dyn Fn(&str) -> String,
    ) -> Self {
        config["table"] = "{table}".into();
        let sink = open(kind, &config).await;
        Self {
            kind,
            config,
            sink,
            next_seq: 1,
            client,
        }
    }

    async fn reopen(&mut self) {
        self.sink.close().await.unwrap();
        self.sink = open(self.kind, &self.config).await;
    }

    async fn try_write(&mut self, messages: &[Message]) -> Vec<RecordOutcome> {
        let batch = batch(self.next_seq, messages.to_vec());
        self.next_seq += messages.len() as u64;
        write(&mut self.sink, &batch).await
    }

    async fn write(&mut self, messages: &[Message]) {
        let outcomes = self.try_write(messages).await;
        assert_eq!(
            outcome_codes(&outcomes),
            "w".repeat(messages.len()),
            "{outcomes:?}"
        );
    }

    fn sql(&self, sql: &str) -> String {
        (self.client)(sql).replace('\t', "|").replace('\n', " ")
    }
}

fn integer(name: &str, bits: u32) -> Column {
    let mut column = Column::new(name, ColumnKind::Integer);
    column.size = Some(bits);
    column
}

fn text(name: &str, size: Option<u32>) -> Column {
    let mut column = Column::new(name, ColumnKind::Text);
    column.size = size;
    column
}

fn key(mut column: Column) -> Column {
    (column.key, column.nullable) = (true, false);
    column
}

fn row(table: &str, columns: &[Column], operation: Operation, row: &Value) -> Message {
    let metadata = RowMetadata::new(RowSchema::new(columns.to_vec()));
    let message = Message::new("m", row.to_string()).with_operation(operation);
    message.with_table(table).with_row(metadata)
}

fn event(id: &str, table: &str, columns: &[Column], changes: Vec<ColumnChange>) -> Message {
    let event = TableEvent::schema_change_with(&RowSchema::new(columns.to_vec()), changes, None);
    Message::of_table(id, event).with_table(table)
}

fn renamed(from: &str, to: &str) -> ColumnChange {
    let (from, to) = (from.into(), to.into());
    ColumnChange::Renamed { from, to }
}

fn added(column: &str, value: Value) -> ColumnChange {
    let column = column.into();
    ColumnChange::Added { column, value }
}

async fn check_column_changes(target: &mut Target<'_>) {
    let first = [key(integer("id", 32)), text("a", None), text("b", None)];
    let second = [&first[..], &[text("stage", None)]].concat();
    let swap = vec![renamed("a", "x"), renamed("b", "a"), renamed("x", "b")];
    let changes = [swap, vec![added("stage", json!("open"))]].concat();
    let messages = [
        row("c", &first, CREATE, &json!({"id": 1, "a": "A", "b": "B"})),
        event("e1", "c", &second, changes),
    ];
    target.write(&messages).await;
    // Simulate a crash after the table was altered, but before the event was committed.
    target.sql("UPDATE hermod_tokens SET sequence = sequence - 1 WHERE stream <> ''");
    target.reopen().await;
    target.next_seq -= 2;
    target.write(&messages).await;
    let values = json!({"id": 2, "a": "a", "b": "b", "stage": "paid"});
    // The source may also send the event again.
    let later = [row("c", &second, CREATE, &values), messages[1].clone()];
    target.write(&later).await;
    let query = "SELECT id, a, b, COALESCE(stage, '-') FROM c ORDER BY id";
    assert_eq!(target.sql(query), "1|B|A|open 2|a|b|paid");
    let column = "stage".into();
    let dropped = event("e2", "c", &first, vec![ColumnChange::Dropped { column }]);
    let again = event("e3", "c", &second, vec![added("stage", Value::Null)]);
    target.write(&[dropped, again]).await;
    assert_eq!(target.sql(query), "1|B|A|- 2|a|b|-");
}

async fn check_types_and_keys(target: &mut Target<'_>) {
    let narrow = [key(integer("id", 32)), text("land", Some(2))];
    let wide = [key(integer("id", 64)), text("land", Some(9))];
    let composite = [key(integer("id", 64)), key(text("land", Some(9)))];
    let truncate = Message::of_table("t", TableEvent::truncate_before_snapshot());
    target
        .write(&[
            row("k", &narrow, CREATE, &json!({"id": 1, "land": "de"})),
            row(
                "k",
                &wide,
                CREATE,
                &json!({"id": 5_000_000_000_u64, "land": "france"}),
            ),
            event("e1", "k", &composite, Vec::new()),
            row("k", &composite, CREATE, &json!({"id": 1, "land": "DE"})),
        ])
        .await;
    assert_eq!(
        target.sql("SELECT count(*), max(id) FROM k"),
        "3|5000000000"
    );
    // This key and this type are possible only in an empty table.
    let retyped = [key(integer("id", 64)), integer("land", 32)];
    target
        .write(&[
            event("e2", "k", &retyped, Vec::new()),
            truncate.with_table("k"),
            row(
                "k",
                &retyped,
                Operation::Snapshot,
                &json!({"id": 1, "land": 49}),
            ),
            row("k", &retyped, UPDATE, &json!({"id": 1, "land": 33})),
        ])
        .await;
    assert_eq!(target.sql("SELECT id, land + 1 FROM k"), "1|34");
    let notices = target.sink.take_notices();
    assert!(
        notices
            .iter()
            .any(|notice| notice.kind == TableNoticeKind::Reset)
    );
    assert!(
        notices
            .iter()
            .all(|notice| notice.kind != TableNoticeKind::Diverged),
        "{notices:?}"
    );
}

async fn check_keyless_table(target: &mut Target<'_>) {
    let mut ratio = Column::new("ratio", ColumnKind::Float);
    ratio.size = Some(32);
    let columns = [
        text("name", None),
        ratio,
        Column::new("doc", ColumnKind::Json),
    ];
    let values = |name: &str| json!({"name": name, "ratio": 0.1, "doc": {"a": [1]}});
    let empty = json!({"name": null, "ratio": null, "doc": null});
    let inserts = [
        values("a"),
        values("a"),
        values("a"),
        values("A"),
        empty.clone(),
    ];
    let inserts = inserts.map(|values| row("n", &columns, CREATE, &values));
    target.write(&inserts).await;
    let mut update = row("n", &columns, UPDATE, &values("b"));
    update.before = Some(values("a").to_string().into());
    let delete = |values: &Value| row("n", &columns, DELETE, values);
    target
        .write(&[
            update,
            delete(&values("A")),
            delete(&empty),
            delete(&values("a")),
        ])
        .await;
    assert_eq!(target.sql("SELECT name FROM n ORDER BY name"), "a b");
    let outcomes = target.try_write(&[delete(&values("A"))]).await;
    assert_eq!(outcome_codes(&outcomes), "x");

    let sql_null = |operation| row("n", &columns, operation, &empty);
    let json_null = |operation| {
        let message = sql_null(operation);
        let marked = message.row().unwrap().clone().with_json_nulls([2]);
        message.with_row(marked)
    };
    let inserts = [sql_null, sql_null].map(|insert| [insert(CREATE), json_null(CREATE)]);
    target.write(inserts.as_flattened()).await;
    let mut update = row("n", &columns, UPDATE, &values("c"));
    update.before = Some(empty.to_string().into());
    update.set_before_json_nulls(&[2]);
    target.write(&[update, json_null(DELETE)]).await;
    let nulls = "SELECT count(*) - count(doc) FROM n WHERE name IS NULL UNION ALL \
        SELECT count(doc) FROM n WHERE name IS NULL";
    assert_eq!(target.sql(nulls), "2 0");
    target.write(&[json_null(CREATE)]).await;
    target.write(&[sql_null(DELETE), sql_null(DELETE)]).await;
    assert_eq!(target.sql(nulls), "0 1");
    check_lossy_columns(target).await;
}

async fn check_lossy_columns(target: &mut Target<'_>) {
    target.sql("CREATE TABLE zips (id int PRIMARY KEY, zip int)");
    let mut zip = text("zip", Some(9));
    zip.native = "varchar(9)".into();
    let zips = [key(integer("id", 32)), zip];
    for (value, expected) in [("501", "w"), ("00501", "x")] {
        let insert = row("zips", &zips, CREATE, &json!({"id": 1, "zip": value}));
        assert_eq!(outcome_codes(&target.try_write(&[insert]).await), expected);
    }

    target.sql("CREATE TABLE mails (id int, mail varchar(9) PRIMARY KEY)");
    let mails = [key(integer("id", 32)), text("mail", Some(9))];
    for (mail, is_moved) in [("a", false), ("b", true)] {
        let mut update = row("mails", &mails, UPDATE, &json!({"id": 1, "mail": mail}));
        update.before = Some(r#"{"id":1,"mail":"a"}"#.into());
        target.write(&[update]).await;
        let mut notices = target.sink.take_notices().into_iter();
        assert_eq!(
            notices.any(|notice| notice.detail.contains("the old row")),
            is_moved
        );
    }

    let old_key = [key(text("old", None))];
    let new_key = [key(text("a", None)), key(text("b", None))];
    let values = json!({"a": "a".repeat(300), "b": "b".repeat(300)});
    let change = TableEvent::schema_change(&RowSchema::new(new_key.to_vec()));
    let [change, truncate] = [change, TableEvent::truncate_before_snapshot()]
        .map(|event| Message::of_table("event", event).with_table("rekeyed"));
    target
        .write(&[row("rekeyed", &old_key, CREATE, &json!({"old": "x"}))])
        .await;
    target
        .write(&[change, truncate, row("rekeyed", &new_key, CREATE, &values)])
        .await;

    let hiding = ["rowid", "_rowid_", "v"].map(|name| integer(name, 32));
    let hidden = |operation, v| {
        row(
            "hidden",
            &hiding,
            operation,
            &json!({"rowid": 1, "_rowid_": 1, "v": v}),
        )
    };
    target.write(&[hidden(CREATE, 1), hidden(CREATE, 2)]).await;
    target.write(&[hidden(DELETE, 1)]).await;
    assert_eq!(target.sql("SELECT v FROM hidden"), "2");
}

async fn check_documents(target: &mut Target<'_>) {
    let document = |operation, fields: &[(&str, ColumnKind)], values: Value| {
        let fields = fields.iter().map(|(name, kind)| Column::new(*name, *kind));
        let mut columns: Vec<_> = [key(integer("_id", 32))]
            .into_iter()
            .chain(fields)
            .collect();
        for column in &mut columns {
            column.dynamic = true;
        }
        row("d", &columns, operation, &values)
    };
    let fields = [
        ("price", ColumnKind::Integer),
        ("code", ColumnKind::Integer),
    ];
    let first =
        [1, 2].map(|id| document(CREATE, &fields, json!({"_id": id, "price": 10, "code": 7})));
    target.write(&first).await;
    let fields = [("price", ColumnKind::Float), ("code", ColumnKind::Text)];
    let later = [
        document(
            CREATE,
            &fields,
            json!({"_id": 3, "price": 10.5, "code": "007"}),
        ),
        document(UPDATE, &[], json!({"_id": 2})),
    ];
    target.write(&later).await;
    let query = "SELECT _id, COALESCE(code, '-') FROM d ORDER BY _id";
    assert_eq!(target.sql(query), "1|7 2|- 3|007");
    let price = target.sql("SELECT price FROM d WHERE _id = 3");
    assert_eq!(price.trim_end_matches('0'), "10.5");
}

async fn check_names(target: &mut Target<'_>) {
    let long = "é".repeat(70);
    let columns = [
        key(text("id", None)),
        text("Name", None),
        text("name", None),
        text(&long, None),
    ];
    let account = |database: &str| {
        let values = json!({"id": "1", "Name": database, "name": "other", long.as_str(): "x"});
        let mut message = row("accounts", &columns, CREATE, &values);
        message.database = database.into();
        message
    };
    target.write(&[account("east"), account("west")]).await;
    target.reopen().await;
    target.write(&[account("west"), account("east")]).await;
    assert_eq!(target.sql("SELECT * FROM accounts"), "1|east|other|x");
    assert_eq!(target.sql("SELECT * FROM west_accounts"), "1|west|other|x");
}

/// A source that is read again repeats its events under new sequence numbers.
async fn check_repeated_events(target: &mut Target<'_>) {
    let first = [key(integer("id", 32)), text("a", None), text("b", None)];
    let second = [&first[..], &[text("c", None)]].concat();
    let swap = vec![renamed("a", "x"), renamed("b", "a"), renamed("x", "b")];
    let events = [
        event("e1", "r", &first, swap),
        event("e2", "r", &second, vec![added("c", json!("old"))]),
    ];
    let old_row = row("r", &first, CREATE, &json!({"id": 1, "a": "A", "b": "B"}));
    let values = json!({"id": 2, "a": "a", "b": "b", "c": "new"});
    target.write(&[old_row]).await;
    target.write(&events).await;
    target.write(&[row("r", &second, CREATE, &values)]).await;
    target.reopen().await;
    target.write(&events).await;
    let query = "SELECT id, a, b, c FROM r ORDER BY id";
    assert_eq!(target.sql(query), "1|B|A|old 2|a|b|new");
}

/// After a script, a column has a wider type in some rows, and is absent from others.
async fn check_varying_row_schemas(target: &mut Target<'_>) {
    target.sql("CREATE TABLE v (id int PRIMARY KEY, n decimal(20,2) NOT NULL, code int)");
    let id = key(integer("id", 32));
    let usual = [id.clone(), integer("n", 32), integer("code", 32)];
    let unusual = [id.clone(), Column::new("n", ColumnKind::Decimal)];
    let retyped = [id, integer("n", 32), text("code", Some(9))];
    let truncate = Message::of_table("t", TableEvent::truncate_before_snapshot());
    let messages = [
        row("v", &unusual, CREATE, &json!({"id": 1, "n": 0.5})),
        row("v", &usual, CREATE, &json!({"id": 2, "n": 2, "code": 7})),
        event("e", "v", &retyped, Vec::new()),
        truncate.with_table("v"),
        row("v", &unusual, CREATE, &json!({"id": 1, "n": 0.25})),
        row(
            "v",
            &retyped,
            CREATE,
            &json!({"id": 2, "n": 2, "code": "007"}),
        ),
    ];
    target.write(&messages).await;
    assert_eq!(target.sql("SELECT n FROM v WHERE id = 1"), "0.25");
    assert_eq!(target.sql("SELECT code FROM v WHERE id = 2"), "007");
}

/// In MySQL, a key of unbounded text has no room for another column.
async fn check_extended_text_key(target: &mut Target<'_>) {
    let token = Column::new("token", ColumnKind::Uuid);
    let short = [key(text("name", None)), token.clone()];
    let long = [key(text("name", None)), key(token)];
    let in_schema = |columns: &[Column], digit: u8| {
        let token = format!("00000000-0000-4000-8000-00000000000{digit}");
        let mut message = row("x", columns, CREATE, &json!({"name": "a", "token": token}));
        message.schema = "s".into();
        message
    };
    let mut change = event("e", "x", &long, Vec::new());
    change.schema = "s".into();
    let messages = [in_schema(&short, 1), change, in_schema(&long, 2)];
    target.write(&messages).await;
    assert_eq!(target.sql("SELECT count(*) FROM x"), "2");
    assert_eq!(diverged_tables(target), "");
}

/// A column disappears in a re-snapshot, and its name returns with another type.
async fn check_reused_names(target: &mut Target<'_>) {
    let id = [key(integer("id", 32))];
    let with = |column: Column| [id[0].clone(), column];
    let (number, code) = (with(integer("c", 32)), with(text("c", Some(9))));
    let truncate = Message::of_table("t", TableEvent::truncate_before_snapshot()).with_table("w");
    let messages = [
        row("w", &id, CREATE, &json!({"id": 1})),
        event("e1", "w", &number, Vec::new()),
        event("e2", "w", &id, Vec::new()),
        row("w", &id, CREATE, &json!({"id": 2})),
        event("e3", "w", &code, Vec::new()),
        truncate,
        row("w", &code, CREATE, &json!({"id": 1, "c": "007"})),
    ];
    target.write(&messages).await;
    assert_eq!(target.sql("SELECT c FROM w"), "007");
    let again = event("e5", "w", &number, vec![added("c", json!(5))]);
    target
        .write(&[event("e4", "w", &id, Vec::new()), again])
        .await;
    assert_eq!(target.sql("SELECT c + 1, c_dropped FROM w"), "6|007");
}

/// Returns the tables that were reported as diverged since the last call.
fn diverged_tables(target: &mut Target<'_>) -> String {
    let notices = target.sink.take_notices().into_iter();
    let diverged = notices.filter(|notice| notice.kind == TableNoticeKind::Diverged);
    let names: Vec<_> = diverged.map(|notice| notice.table.to_string()).collect();
    names.join(" ")
}

/// Writes messages as the engine does, and returns `w` or `x` for each, up to an error.
async fn deliver(target: &mut Target<'_>, messages: &[Message]) -> String {
    let mut codes = String::new();
    while codes.len() < messages.len() {
        let rest = batch(target.next_seq, messages[codes.len()..].to_vec());
        let settled = match target.sink.write(&rest).await {
            Ok(SinkWriteResult::All) => "w".repeat(rest.records.len()),
            Ok(SinkWriteResult::Each(outcomes)) => {
                let is_settled = |code: &char| matches!(code, 'w' | 'x');
                let codes = outcome_codes(&outcomes);
                codes.chars().take_while(is_settled).collect()
            }
            Err(_) => break,
        };
        assert!(!settled.is_empty());
        target.next_seq += settled.len() as u64;
        codes.push_str(&settled);
    }
    codes
}

fn numbered(table: &str, id: u64) -> Message {
    let columns = [key(integer("id", 32)), integer("n", 32)];
    row(table, &columns, UPDATE, &json!({"id": id, "n": id}))
}

async fn check_damaged_tables(target: &mut Target<'_>) {
    let rows = |id| ["gone", "cut", "strict", "fine"].map(|table| numbered(table, id));
    target.write(&rows(1)).await;
    target.sink.take_notices();
    target.sql("DROP TABLE gone; ALTER TABLE cut DROP COLUMN n");
    target
        .sql("DROP TABLE strict; CREATE TABLE strict (id int PRIMARY KEY, n int, o int NOT NULL)");
    for id in 2..6 {
        assert_eq!(deliver(target, &rows(id)).await, "wwxw");
    }
    // SQLite does not tell a missing value from a NULL, which is the row's fault.
    let strict = if target.kind == "sqlite" {
        ""
    } else {
        " strict"
    };
    assert_eq!(diverged_tables(target), format!("gone cut{strict}"));
    assert_eq!(target.sql("SELECT count(*) FROM fine"), "5");
}

async fn check_all(target: &mut Target<'_>) {
    check_repeated_events(target).await;
    check_varying_row_schemas(target).await;
    check_reused_names(target).await;
    check_extended_text_key(target).await;
    check_column_changes(target).await;
    check_types_and_keys(target).await;
    check_keyless_table(target).await;
    check_documents(target).await;
    check_names(target).await;
    keys::check_all(target).await;
    check_damaged_tables(target).await;
    sharing::check_all(target).await;
}

/// Checks that a copied sequence stays ahead of the rows, and that the index and default apply.
async fn check_definition(target: &mut Target<'_>) {
    let columns = [
        key(integer("id", 64)),
        text("mail", Some(20)),
        text("tier", Some(9)),
    ];
    let mut definition = TableDefinition::default();
    definition.indexes = vec![IndexDefinition::new("mail", vec!["mail".into()], true)];
    definition.defaults = vec![
        ("id".into(), ColumnDefault::Sequence { next: 5 }),
        ("tier".into(), ColumnDefault::Constant(json!("it's"))),
    ];
    let schema = RowSchema::new(columns.to_vec());
    let event = TableEvent::schema_change_with(&schema, Vec::new(), Some(definition));
    let user = |id: u64, mail: &str| {
        row(
            "u",
            &columns,
            CREATE,
            &json!({"id": id, "mail": mail, "tier": ""}),
        )
    };
    let event = Message::of_table("e", event).with_table("u");
    target.write(&[event, user(1, "a"), user(70, "A")]).await;
    target.sql("INSERT INTO u (mail) VALUES ('new')");
    assert_eq!(
        target.sql("SELECT id, tier FROM u WHERE mail = 'new'"),
        "71|it's"
    );
    assert_eq!(outcome_codes(&target.try_write(&[user(2, "a")]).await), "x");
}

#[tokio::test]
async fn i12_postgres_follows_the_source() {
    let database = shared().database();
    let config = json!({"connection_string": database.url(), "sslmode": "disable"});
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new("postgres", config, &client).await;
    check_all(&mut target).await;
    check_definition(&mut target).await;
}

#[tokio::test]
async fn i12_mysql_follows_the_source() {
    let database = MariaDbTestServer::shared().database();
    let config = super::mysql::config(&database.url(), json!({}));
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new("mysql", config, &client).await;
    check_all(&mut target).await;
    check_definition(&mut target).await;
}

#[tokio::test]
async fn i12_sqlite_follows_the_source() {
    let file = super::sqlite::TempSqliteFile::new();
    let client = |sql: &str| file.sql(sql);
    check_all(&mut Target::new("sqlite", json!({"path": file.path()}), &client).await).await;
}

#[tokio::test]
async fn mysql_server_may_require_primary_keys() {
    let server = MariaDbTestServer::start_mariadb(&[("innodb-force-primary-key", "ON")]);
    let database = server.database();
    database.sql("CREATE TABLE p (id int PRIMARY KEY, mail varchar(9) UNIQUE)");
    let config = super::mysql::config(&database.url(), json!({}));
    let client = |sql: &str| database.sql(sql);
    let mut target = Target::new("mysql", config, &client).await;
    let columns = [key(integer("id", 32)), text("mail", Some(9))];
    target
        .write(&[row("p", &columns, UPDATE, &json!({"id": 1, "mail": "a"}))])
        .await;
    assert_eq!(target.sql("SELECT * FROM p"), "1|a");
    check_keyless_table(&mut target).await;
}

#[tokio::test]
async fn stop_pauses_before_a_change_until_it_is_made_manually() {
    let file = super::sqlite::TempSqliteFile::new();
    let client = |sql: &str| file.sql(sql);
    let config = json!({"path": file.path(), "on_schema_change": "stop"});
    let mut target = Target::new("sqlite", config, &client).await;
    let columns = |name: &str| [key(integer("id", 32)), text(name, None)];
    let messages = [
        row("s", &columns("a"), CREATE, &json!({"id": 1, "a": "x"})),
        event("e", "s", &columns("b"), vec![renamed("a", "b")]),
    ];
    let error = target
        .sink
        .write(&batch(1, messages.clone()))
        .await
        .unwrap_err();
    assert!(error.report().contains("`a` to `b`"), "{}", error.report());
    target.sql("ALTER TABLE s RENAME a TO b");
    target.write(&messages).await;
    assert_eq!(target.sql("SELECT * FROM s"), "1|x");
}

#[tokio::test]
async fn i12_mongodb_changes_replace_and_delete_documents() {
    let database = shared().database();
    let config = json!({"connection_string": database.url(), "table": "orders"});
    let mut sink = open("postgres", &config).await;
    let mut id = key(integer("_id", 32));
    id.dynamic = true;
    let columns = [id];
    let change = |number: u64, operation, id: u64| {
        let mut message = row(
            "orders",
            &columns,
            operation,
            &json!({"_id": id, "n": number}),
        );
        message.id = format!("{number:040X}").into();
        message.with_key(id.to_string())
    };
    let changes = [
        change(1, CREATE, 1),
        change(2, CREATE, 2),
        change(3, UPDATE, 1),
        change(4, DELETE, 2),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, changes)).await),
        "wwww"
    );
    assert_eq!(
        database.sql("SELECT id, data->>'n' FROM orders"),
        "orders/1|3"
    );
}
