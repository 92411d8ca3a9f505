//! The next read and the next write work on the copy as they do on the source.

use hermod_testkit::{MariaDbTestServer, MySqlTestServer, PostgresTestServer};
use rustix::process::Signal;

use super::{CopyDirectory, OwnedTarget, assert_names};

#[test]
fn i12_objects_keep_their_context_and_their_privileges() {
    let source = PostgresTestServer::shared().database();
    let name = source.name();
    source.sql(&format!(
        r"CREATE ROLE {name}_reader; CREATE EXTENSION unaccent;
          CREATE FUNCTION plain(t text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT lower(unaccent(t))';
          CREATE TABLE towns (name text); INSERT INTO towns VALUES ('Évry'), ('42');
          CREATE UNIQUE INDEX ON towns (plain(name));
          CREATE VIEW numbered AS SELECT name FROM towns WHERE name ~ '^\d+$';
          REVOKE ALL ON FUNCTION plain FROM PUBLIC; GRANT SELECT ON towns TO {name}_reader;
          ALTER DATABASE {name} SET standard_conforming_strings = off"
    ));
    let target = OwnedTarget::new();
    let sides = format!("{} {}", source.url(), target.url);
    let directory = CopyDirectory::for_migrations();
    let state = format!(
        "SELECT name, has_function_privilege('{name}_reader', 'plain(text)', 'EXECUTE'),
           has_table_privilege('{name}_reader', 'towns', 'SELECT'), current_setting('standard_conforming_strings') FROM numbered");

    directory.copy(
        &format!("{sides} --strict"),
        2,
        "privileges of `public.towns`",
    );
    directory.copy(&sides, 0, "schema equal");
    assert_eq!(target.sql(&state), "42|f|f|on");
    target.assert_refuses(&["INSERT INTO towns VALUES ('evry')"]);

    directory.copy(&format!("{sides} --replace --grants"), 0, "schema equal");
    assert_eq!(target.sql(&state), source.sql(&state));

    target.sql("CREATE OR REPLACE VIEW numbered AS TABLE towns");
    directory.copy(&sides, 3, "schema difference: view `public.numbered`");
}

#[test]
fn i12_followed_source_may_gain_partitions_but_no_function_goes_stale() {
    let source = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    source.psql(
        "CREATE TABLE visits (day int PRIMARY KEY) PARTITION BY LIST (day);
         CREATE TABLE visits_1 PARTITION OF visits FOR VALUES IN (1);
         CREATE TABLE sales (day int PRIMARY KEY) PARTITION BY LIST (day);
         CREATE TABLE sales_other PARTITION OF sales DEFAULT;
         INSERT INTO visits VALUES (1); CREATE FUNCTION rate() RETURNS int RETURN abs(1) - 5",
    );
    let target = OwnedTarget::new();
    let directory = CopyDirectory::for_migrations();
    let migration = directory.follow(&format!("{} {} --follow", source.url(), target.url));

    for table in ["visits", "sales"] {
        source.psql(&format!("CREATE TABLE {table}_2 PARTITION OF {table} FOR VALUES IN (2); INSERT INTO {table} VALUES (2)"));
        hermod_testkit::wait_for("the row", || {
            target.sql(&format!("SELECT max(day) FROM {table}")) == "2"
        });
    }
    source.psql("CREATE OR REPLACE FUNCTION rate() RETURNS int RETURN abs(1 - 5)");

    migration.stop(Signal::INT, 3, "schema different: 1 difference");
    assert_eq!(target.sql("SELECT * FROM visits_2, sales_2"), "2|2");
}

#[test]
fn data_only_fills_the_applications_own_tables() {
    let directory = CopyDirectory::for_migrations();
    directory.sqlite("app.db", "CREATE TABLE Members (Id int PRIMARY KEY, active int NOT NULL); CREATE INDEX own ON Members (active);
         CREATE TABLE cards (member int REFERENCES Members); INSERT INTO Members VALUES (1, 1), (7, 0); INSERT INTO cards VALUES (7)");
    let target = OwnedTarget::new();
    target.sql(&format!(
        "SET ROLE {}_owner; CREATE TABLE members (id serial PRIMARY KEY, active boolean NOT NULL);
         CREATE TABLE cards (member int REFERENCES members); INSERT INTO members VALUES (2, true)",
        target.database.name()
    ));
    let schema = super::dump(&target.url);
    let sides = format!("app.db {}", target.url);

    directory.copy(
        &format!("{sides} --lowercase"),
        2,
        "`--data-only --replace`",
    );
    directory.copy(
        &format!("{sides} --data-only --replace"),
        2,
        "Add `--lowercase`",
    );
    directory.copy(
        &format!("{sides} --data-only --replace --lowercase"),
        0,
        "schema unchanged",
    );

    assert_eq!(
        target.sql("SELECT id, nextval('members_id_seq') FROM members WHERE active"),
        "1|8"
    );
    assert_eq!(super::dump(&target.url), schema);
}

#[test]
fn same_writes_give_the_same_rows_after_a_translation() {
    let source = MariaDbTestServer::shared().database();
    source.sql(
        "CREATE TABLE Lands (Code varchar(2) PRIMARY KEY); INSERT INTO Lands VALUES ('DE');
         CREATE TABLE Links (Id int PRIMARY KEY, land varchar(2), url text, n int DEFAULT (2 + 3),
           state enum('new', 'old') NOT NULL, due date DEFAULT (curdate() + INTERVAL 9 DAY),
           square bigint AS (n * n) STORED, label text AS (concat(land, '-', n)) VIRTUAL,
           UNIQUE KEY (url(20)), KEY (n, url(9)), KEY (url(5)), FOREIGN KEY (land) REFERENCES Lands (Code));
         INSERT INTO Links (Id, land, url) VALUES (1, 'de', 'a')",
    );
    let target = OwnedTarget::new();
    let arguments = format!("{} {} --ignore-case --lowercase", source.url(), target.url);
    CopyDirectory::for_migrations().copy(&arguments, 0, "schema equal");

    let long: Vec<_> = (0..400_u32)
        .map(|n| hermod_sdk::fingerprint(&n.to_le_bytes()).to_string())
        .collect();
    let writes = format!(
        "INSERT INTO Links (Id, url) VALUES (2, '{}'); UPDATE Links SET n = 100000 WHERE land = 'dE'",
        long.concat()
    );
    source.sql(&writes);
    target.sql(&writes);

    let rows = "SELECT concat_ws(' ', Id, n, state, square, label, length(url)) FROM Links WHERE due > current_date ORDER BY Id";
    assert_eq!(target.sql(rows), source.sql(rows));
    target.assert_refuses(&[
        "UPDATE links SET url = 'A' WHERE id = 2",
        "INSERT INTO lands VALUES ('De')",
        "INSERT INTO lands VALUES ('DEU')",
    ]);
}

#[test]
fn i12_values_that_cannot_be_held_are_reported_before_the_load() {
    let directory = CopyDirectory::for_migrations();
    directory.sqlite(
        "app.db",
        "CREATE TABLE jobs (id integer PRIMARY KEY, made datetime, note text);
         INSERT INTO jobs VALUES (1, '2024-05-06 07:08:09.123456789', 'a' || char(0) || 'b')",
    );
    let target = OwnedTarget::new();
    let sides = format!("app.db {}", target.url);

    assert_names(
        &directory.printed(&sides, 2),
        &["`made`", "microseconds", "`note`", "NUL"],
    );
    assert_eq!(target.sql("SELECT to_regclass('jobs') IS NULL"), "t");

    directory.copy(
        &format!("{sides} --to-option on_unsupported_value=drop_nul"),
        0,
        "replaced 2 values",
    );
    assert_eq!(
        target.sql("SELECT made::time, note FROM jobs"),
        "07:08:09.123457|ab"
    );
}

#[test]
#[ignore = "long: starts a server of its own"]
fn modes_and_collations_are_mapped_between_mariadb_and_mysql_8_4() {
    let mysql = MySqlTestServer::start_with(&[]);
    let servers: [&MariaDbTestServer; 2] = [MariaDbTestServer::shared(), &mysql];

    for (from, to, change) in [
        (0, 1, "SQL mode `NO_AUTO_CREATE_USER`"),
        (1, 0, "collation `utf8mb4_0900_ai_ci`"),
    ] {
        let source = servers[from].database();
        let target = servers[to].database();
        source.sql(
            "CREATE TABLE notes (id int PRIMARY KEY, body varchar(9) DEFAULT 'x', extra json, size int AS (length(body))) CHARSET utf8mb4;
             INSERT INTO notes (id, body, extra) VALUES (1, 'a', '[1]'); SET collation_connection = utf8mb4_bin;
             CREATE VIEW same AS SELECT id, body, 'a' = 'A' AS is_same FROM notes;
             CREATE TRIGGER mark BEFORE INSERT ON notes FOR EACH ROW SET NEW.body = 'a' = 'A'",
        );
        CopyDirectory::for_migrations().copy(
            &format!("{} {}", source.url(), target.url()),
            0,
            change,
        );

        let check = "INSERT INTO notes (id) VALUES (2); SELECT * FROM same ORDER BY id";
        assert_eq!(target.sql(check), source.sql(check));
    }
}
