//! `--replace` gives up a table or a file only for a whole source and a complete copy.

use std::fs;

use super::CopyDirectory;

const OLD: &str = "item,total\npen,1\nink,2\n";

#[test]
fn file_gives_way_only_to_a_complete_one() {
    let directory = CopyDirectory::new();
    directory.write("old.csv", OLD);
    directory.write("new.csv", "item,total\npen,4\nink,5,stray\npad,6\n");

    for target in ["out.csv", "out.ndjson", "out.csv.gz"] {
        directory.output(&format!("old.csv {target}"), 0);
        let old = fs::read(directory.path(target)).unwrap();

        directory.copy(
            &format!("new.csv {target} --replace"),
            1,
            "was not replaced",
        );

        assert_eq!(fs::read(directory.path(target)).unwrap(), old);
        assert!(!directory.path(&format!("{target}.hermod-partial")).exists());
    }
}

#[test]
#[ignore = "long: many copies"]
fn failed_download_replaces_nothing() {
    let directory = CopyDirectory::new();
    directory.write("part-1.csv", OLD);
    directory.write("part-2.csv", "");
    directory.write("empty.xlsx", "");
    directory.write("cut.json", "[{\"item\":\"pad\",\"total\":3},");

    for (target, options) in [
        ("out.db", " --into t"),
        ("out.csv", ""),
        ("out.parquet", ""),
    ] {
        directory.output(&format!("part-1.csv {target}{options}"), 0);

        for source in ["empty.xlsx", "cut.json", "part-*.csv", "-"] {
            let arguments = format!("{source} {target}{options} --replace");
            directory.copy(&arguments, 1, "nothing was deleted");
        }
        assert_eq!(directory.rows(target).lines().count(), 2, "{target}");
    }

    directory.write("no-rows.csv", "item,total\n");
    directory.output("no-rows.csv out.db --into t --replace", 0);
    assert_eq!(directory.rows("out.db"), "");
}
