use super::*;

const STRICT: u64 = 1 << 21;

fn parse_in(text: &str, sql_mode: u64) -> BinlogStatement {
    let context = StatementContext {
        database: "shop",
        sql_mode,
        is_mariadb: true,
        ignores_case: false,
    };
    BinlogStatement::parse(text.as_bytes(), context)
}

fn parse(text: &str) -> BinlogStatement {
    parse_in(text, STRICT)
}

fn name(text: &str) -> TableName {
    let (database, table) = text.split_once('.').unwrap_or(("shop", text));
    (database.to_owned(), table.to_owned())
}

fn changes(text: &str) -> Vec<TableChange> {
    match parse(text) {
        BinlogStatement::Ddl(changes) => changes,
        other => panic!("{text}: {other:?}"),
    }
}

fn alteration(clauses: &str) -> TableAlteration {
    match changes(&format!("ALTER TABLE t {clauses}")).remove(0) {
        TableChange::Alter(_, alteration) => alteration,
        other => panic!("{clauses}: {other:?}"),
    }
}

#[test]
fn classifies_statements_after_comments_and_settings() {
    let orders = || BinlogStatement::Truncate(name("orders"));
    for (text, expected) in [
        ("truncate orders", orders()),
        ("TRUNCATE TABLE `shop` . `orders`", orders()),
        ("/* a */ -- b\n TRUNCATE/**/TABLE orders;", orders()),
        ("/*!40000 TRUNCATE orders*/", orders()),
        (
            "SET STATEMENT sql_mode=' for ' FOR TRUNCATE orders",
            orders(),
        ),
        ("SET STATEMENT a=60 FOR FLUSH TABLE", BinlogStatement::Other),
        ("ALTER DATABASE CHARSET utf8mb4", BinlogStatement::Other),
        ("DROP /*!40005 TEMPORARY */ TABLE t", BinlogStatement::Other),
        (
            "CREATE OR REPLACE VIEW t AS SELECT 1",
            BinlogStatement::Other,
        ),
        ("RENAME USER a TO b", BinlogStatement::Other),
        ("BEGIN", BinlogStatement::Begin),
        ("ROLLBACK TO `a`", BinlogStatement::RollbackToSavepoint),
        ("XA START X'31',X'',1", BinlogStatement::XaStart),
        (
            "XA ROLLBACK X'3A',X'',1",
            BinlogStatement::XaRollback("x'3a',x'',1".to_owned()),
        ),
        (
            "XA COMMIT X'31',X'',1 ONE PHASE",
            BinlogStatement::XaCommit("x'31',x'',1".to_owned()),
        ),
        (
            "DROP DATABASE IF EXISTS `crm`",
            BinlogStatement::DropDatabase("crm".to_owned()),
        ),
    ] {
        assert_eq!(parse(text), expected, "{text}");
    }
}

#[test]
fn quoting_follows_the_sql_mode() {
    let truncate = parse_in(r#"TRUNCATE "a""b""#, 1 << 2);
    assert_eq!(truncate, BinlogStatement::Truncate(name("a\"b")));
    let text = r"ALTER TABLE t COMMENT 'a\', RENAME u -- '";
    let count = |sql_mode| match parse_in(text, sql_mode) {
        BinlogStatement::Ddl(changes) => changes.len(),
        other => panic!("{other:?}"),
    };
    assert_eq!((count(0), count(1 << 20)), (1, 2));
}

#[test]
fn dml_names_only_the_tables_that_it_may_change() {
    for (text, tables) in [
        (
            "INSERT INTO mysql.rds_heartbeat2(id) values (1) ON DUPLICATE KEY UPDATE value = 1",
            &["mysql.rds_heartbeat2"][..],
        ),
        (
            "REPLACE INTO percona.sums SELECT 1 FROM t",
            &["percona.sums"],
        ),
        ("insert ignore t set a = 1", &["t"]),
        (
            "DELETE FROM mysql.rds_sysinfo WHERE a IN (1, 2)",
            &["mysql.rds_sysinfo"],
        ),
        (
            "UPDATE a x JOIN (b, crm.c) ON x.i = b.i SET b.v = 1, w = 2",
            &["a", "b", "crm.c"],
        ),
        ("DELETE x.* FROM a AS x", &["x", "a"]),
        ("WITH c AS (SELECT 1) UPDATE t SET v = 1", &["t"]),
    ] {
        let tables = tables.iter().copied().map(name).collect();
        assert_eq!(parse(text), BinlogStatement::Dml(tables), "{text}");
    }
}

#[test]
fn detects_created_dropped_and_renamed_tables() {
    let create = |mode, has_query| TableChange::Create {
        table: name("t"),
        mode,
        has_query,
    };
    let rename = |from: &str, to: &str| TableChange::Rename {
        from: name(from),
        to: name(to),
    };
    for (text, expected) in [
        (
            "CREATE TABLE `t` (a int) START TRANSACTION",
            create(CreateMode::New, false),
        ),
        (
            "create table if not exists t like u",
            create(CreateMode::IfMissing, false),
        ),
        (
            "CREATE /*M!100103 OR REPLACE */ TABLE t (SELECT 1)",
            create(CreateMode::Replace, true),
        ),
        (
            "DROP TABLE IF EXISTS `u`,`crm`.`t` /* generated */",
            TableChange::Drop(name("crm.t")),
        ),
        (
            "RENAME TABLE t TO old.t, `a TO b` WAIT 5 TO t",
            rename("a TO b", "t"),
        ),
        (
            "ALTER ONLINE TABLE crm.t ADD c text DEFAULT 'x\\', RENAME z', RENAME AS u",
            rename("crm.t", "u"),
        ),
        (
            "ALTER TABLE p CONVERT TABLE t TO PARTITION a VALUES LESS THAN (9)",
            TableChange::Drop(name("t")),
        ),
    ] {
        assert_eq!(changes(text).pop(), Some(expected), "{text}");
    }
}

#[test]
fn detects_column_changes() {
    let parsed = alteration(
        "CHANGE a `b` int, /*!80000 ADD (c int, KEY (c)), */ DROP d, MODIFY COLUMN e enum('x,y'), \
         RENAME COLUMN f TO g, /* 99999 DROP h, */ ALGORITHM = INSTANT",
    );
    let pair = |from: &str, to: &str| (from.to_owned(), to.to_owned());
    assert_eq!(parsed.renamed, [pair("a", "b"), pair("f", "g")]);
    assert_eq!(parsed.added, [("c".to_owned(), Some("null".to_owned()))]);
    assert_eq!(parsed.dropped, ["d"]);
    assert_eq!(parsed.modified, ["e"]);
    assert_eq!(parsed.rewritten, None);
}

#[test]
fn i12_only_certain_defaults_are_derived() {
    for (definition, expected) in [
        ("int", Some("null")),
        ("int unsigned NOT NULL AFTER a", Some("0")),
        ("bigint DEFAULT -7 COMMENT 'DEFAULT 8'", Some("-7")),
        ("int DEFAULT '07'", Some("7")),
        ("bool NOT NULL DEFAULT TRUE", Some("1")),
        ("decimal(5,2) DEFAULT 1.5", Some("1.50")),
        ("varchar(9) NOT NULL DEFAULT 'it''s'", Some(r#""it's""#)),
        ("text NOT NULL", Some(r#""""#)),
        ("enum('a','b') NOT NULL", Some(r#""a""#)),
        ("enum('a','b') DEFAULT 'b'", Some(r#""b""#)),
        ("enum('a','b') DEFAULT 'B'", None),
        ("enum('a','b') DEFAULT 2", None),
        ("decimal(5,2) DEFAULT 1.005", None),
        ("int DEFAULT 1e2", None),
        ("int DEFAULT (1 + 1)", None),
        ("int AS (a + 1)", None),
        ("int AUTO_INCREMENT UNIQUE", None),
        ("char(4) DEFAULT 'a '", None),
        ("varchar(4) DEFAULT 'a' 'b'", None),
        ("varchar(4) DEFAULT 'é'", None),
        ("timestamp DEFAULT CURRENT_TIMESTAMP", None),
        ("json NOT NULL", None),
    ] {
        let added = alteration(&format!("ADD c {definition}")).added;
        assert_eq!(added[0].1.as_deref(), expected, "{definition}");
    }
}

#[test]
fn i12_detects_clauses_that_change_rows_without_row_events() {
    for clause in [
        "DROP PARTITION a, b",
        "ALGORITHM = INPLACE, TRUNCATE PARTITION ALL",
        "DISCARD TABLESPACE",
        "REORGANIZE PARTITION a, b INTO (PARTITION c VALUES IN (1))",
        "CONVERT TO CHARACTER SET latin1",
        "MODIFY v int AS (a + 2)",
        "MODIFY v double(5,1)",
    ] {
        assert!(alteration(clause).rewritten.is_some(), "{clause}");
    }
    let exchange = changes("ALTER TABLE t EXCHANGE PARTITION a WITH TABLE u");
    assert!(matches!(
        &exchange[1],
        TableChange::Alter(table, other) if *table == name("u") && other.rewritten.is_some()
    ));
    for clause in [
        "ADD INDEX i (a, b), ENGINE = InnoDB, COMMENT 'DROP PARTITION'",
        "ADD PARTITION (PARTITION c VALUES LESS THAN (9))",
        "ALTER COLUMN a SET DEFAULT 1",
        "ADD CONSTRAINT f FOREIGN KEY (a) REFERENCES u (a), RENAME INDEX a TO b",
    ] {
        assert!(alteration(clause).is_empty(), "{clause}");
    }
}
