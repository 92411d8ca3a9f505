//! `hermod copy` between files and SQLite databases.

mod background;
mod clickhouse;
mod constraints;
mod cutover;
mod data_sets;
mod distance;
mod existing_tables;
mod files;
mod indexes;
mod keys;
mod migration;
mod ownership;
mod parallel_loads;
mod poolers;
mod replacing;
mod servers;
mod sqlite;

use std::{
    fs,
    path::PathBuf,
    process::{Command, Output},
};

use serde_json::Value;
use tempfile::TempDir;

use crate::process::{hermod, run, text};

/// A working directory that also holds the state of its copies.
struct CopyDirectory {
    directory: TempDir,
    subcommand: &'static str,
}

impl CopyDirectory {
    fn new() -> Self {
        Self {
            directory: tempfile::tempdir().unwrap(),
            subcommand: "copy",
        }
    }

    fn for_migrations() -> Self {
        Self {
            subcommand: "migrate",
            ..Self::new()
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn write(&self, name: &str, content: &str) {
        fs::write(self.path(name), content).unwrap();
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = hermod(self.directory.path());
        command
            .arg(self.subcommand)
            .args(arguments.split(' '))
            .env("XDG_STATE_HOME", self.path("state"));
        command
    }

    fn output(&self, arguments: &str, exit_code: i32) -> Output {
        let output = self.command(arguments).output().unwrap();
        assert_eq!(
            output.status.code(),
            Some(exit_code),
            "{arguments}: {output:?}"
        );
        output
    }

    /// Runs a copy, and checks its exit code and that it says something.
    fn copy(&self, arguments: &str, exit_code: i32, expected: &str) {
        let output = self.output(arguments, exit_code);
        let printed = text(&output.stderr) + &text(&output.stdout);
        assert!(printed.contains(expected), "{arguments}: {printed}");
    }

    /// Runs statements in a SQLite file.
    fn sqlite(&self, name: &str, sql: &str) {
        let output = Command::new("sqlite3")
            .arg(self.path(name))
            .arg(sql)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    /// Returns a source's rows as JSON lines.
    fn rows(&self, source: &str) -> String {
        text(&self.output(&format!("{source} -"), 0).stdout)
    }
}

#[test]
fn csv_from_excel_becomes_a_typed_table() {
    let directory = CopyDirectory::new();
    directory.write(
        "stock.csv",
        "\u{feff}bin;count;price;seen\r\n007;2;1.234,50;02.01.2026\r\n120;;9,5;13.01.2026\r\n",
    );

    directory.copy("stock.csv shop.db --verify", 0, "2 read, 2 delivered");

    assert_eq!(
        directory.rows("shop.db --tables stock"),
        "{\"bin\":\"007\",\"count\":2,\"price\":1234.5,\"seen\":\"2026-01-02\"}\n\
         {\"bin\":\"120\",\"count\":null,\"price\":9.5,\"seen\":\"2026-01-13\"}\n"
    );
}

#[test]
fn i12_last_row_of_a_long_file_decides_the_type() {
    let directory = CopyDirectory::new();
    directory.write(
        "codes.csv",
        &format!("n,code\n{}1,007\n", "1,1.50\n".repeat(12_000)),
    );

    let rows = directory.rows("codes.csv");

    assert!(rows.starts_with("{\"n\":1,\"code\":\"1.50\"}\n"));
    assert!(rows.ends_with("{\"n\":1,\"code\":\"007\"}\n"));
}

#[test]
fn existing_rows_change_only_on_request() {
    let directory = CopyDirectory::new();
    directory.write("a.csv", "n\n1\n");
    directory.write("b.csv", "n\n2\n");
    directory.copy("a.csv shop.db", 0, "1 delivered");

    directory.copy("a.csv shop.db", 0, "already completed");
    directory.copy("b.csv shop.db --into a", 2, "already has rows in `a`");
    directory.copy("shop.db ./shop.db --replace", 2, "the same database");
    directory.copy("shop.db b.csv", 2, "already exists");
    directory.copy("b.csv shop.db --into a --append --verify", 0, "equal");
    directory.copy("a.csv shop.db", 3, "the target has 2 rows");
    assert_eq!(directory.rows("shop.db"), "{\"n\":1}\n{\"n\":2}\n");

    directory.copy("a.csv shop.db --replace", 0, "deleting all rows of `a`");
    directory.copy("shop.db b.csv --replace --verify", 0, "equal");
    assert_eq!(directory.rows("b.csv"), "{\"n\":1}\n");
}

#[test]
fn i3_dead_letter_fails_every_run_of_the_copy() {
    let directory = CopyDirectory::new();
    directory.write("a.csv", "a,b\n1,2\n3,4\n5,6,7\n8,9\n");

    let output = directory.output("a.csv shop.db --output json", 1);

    let totals: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(
        [
            &totals["read"],
            &totals["delivered"],
            &totals["dead_lettered"]
        ],
        [4, 3, 1]
    );
    directory.copy("a.csv shop.db", 1, "1 row could not be copied");
}

#[test]
fn i10_printed_workflow_is_valid_and_has_no_password() {
    let directory = CopyDirectory::new();

    let output = directory.output("postgres://ann:hunter2@127.0.0.1:1/shop shop.db --print", 0);

    assert!(!text(&output.stdout).contains("hunter2"));
    directory.write("copy.yaml", &text(&output.stdout));
    let validated = run(directory.directory.path(), &["validate", "copy.yaml"]);
    assert!(validated.status.success(), "{validated:?}");
}

#[test]
fn resumed_copy_is_verified() {
    let directory = CopyDirectory::new();
    directory.sqlite(
        "a.db",
        "CREATE TABLE t (id INTEGER PRIMARY KEY); INSERT INTO t VALUES (1), (2)",
    );
    directory.copy("a.db b.db", 0, "2 delivered");

    // Marks the copy as interrupted.
    let mut copies = fs::read_dir(directory.path("state/hermod")).unwrap();
    let path = copies.next().unwrap().unwrap().path().join("copy.json");
    let mut record: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    record["is_complete"] = false.into();
    fs::write(path, record.to_string()).unwrap();
    directory.sqlite("a.db", "DELETE FROM t WHERE id = 1");

    directory.copy("a.db b.db", 3, "while the copy was stopped");
}

#[test]
fn i12_sqlite_text_is_never_taken_for_base64() {
    let directory = CopyDirectory::new();
    directory.sqlite(
        "a.db",
        "CREATE TABLE mixed (id INTEGER PRIMARY KEY, x, y TEXT); \
         INSERT INTO mixed VALUES (1, x'00ff', 'a'), (2, 'test', 'b'), (3, NULL, x'00ff'); \
         CREATE TABLE plain (x); INSERT INTO plain VALUES (NULL), ('not base64')",
    );

    directory.copy("a.db b.db --tables mixed", 1, "2 rows could not be copied");
    directory.copy("a.db c.db --tables plain", 0, "2 delivered");
}

#[test]
fn replace_keeps_the_rows_if_the_file_does_not_fit() {
    let directory = CopyDirectory::new();
    directory.write("a.csv", "id,n\n1,10\n");
    directory.copy("a.csv shop.db", 0, "1 delivered");

    for content in ["id,n\n1,10.5\n", "id,n\n007,10\n"] {
        directory.write("a.csv", content);
        directory.copy("a.csv shop.db --replace", 2, "holds integers");
    }

    assert_eq!(directory.rows("shop.db"), "{\"id\":1,\"n\":10}\n");
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn copy_says_what_it_leaves_out_or_alters() {
    let directory = CopyDirectory::new();
    directory.write("title.csv", "name,,\nann,x,y\nbob,z,w\n");
    directory.write("bare.csv", "1,ann\n2,bob\n");
    directory.write("empty.csv", "a,b\n");

    directory.copy("title.csv -", 0, "line 2 is taken as the header");
    directory.copy("bare.csv a.db", 0, "`1` looks like data");
    directory.copy("empty.csv a.db", 0, "`empty` was not created");
    directory.sqlite("c.db", "CREATE TABLE items (name text NOT NULL)");
    directory.copy("c.db b.db", 0, "not copied: NOT NULL `name` of `items`");
    directory.copy("a.db out.csv", 0, "guard_formulas=false");
}
