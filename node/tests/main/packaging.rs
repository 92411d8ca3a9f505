//! Checks the systemd, Debian, container and Kubernetes files in `packaging/`. `make packaging`
//! validates them with their native tools.

use std::{collections::BTreeSet, fs, path::Path, process::Command};

use crate::{
    checkout::root,
    process::{HERMOD_BINARY, run_json, text},
};

/// Recursively collects the contents of every file under `directory`.
fn collect_file_contents(directory: &Path, contents: &mut Vec<String>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect_file_contents(&path, contents);
        } else {
            contents.push(fs::read_to_string(path).unwrap());
        }
    }
}

#[test]
fn packaging_sets_only_known_environment_variables() {
    let keys = run_json(&std::env::temp_dir(), &["config", "--output", "json"]);
    let keys = keys["keys"].as_object().unwrap().values();
    let mut known: BTreeSet<_> = keys.map(|key| key["variable"].as_str().unwrap()).collect();
    // Placeholder that represents any variable.
    known.insert("HERMOD_NAME");
    let mut files = vec![fs::read_to_string(root().join("Dockerfile")).unwrap()];
    collect_file_contents(&root().join("packaging"), &mut files);
    let used: BTreeSet<_> = files
        .iter()
        .flat_map(|text| text.split(|c: char| !c.is_ascii_uppercase() && c != '_'))
        .filter(|word| word.starts_with("HERMOD_"))
        .collect();
    assert!(used.len() > 8, "{used:?}");
    let unknown: Vec<_> = used.difference(&known).collect();
    assert!(unknown.is_empty(), "{unknown:?}");
}

#[test]
#[ignore = "long: builds and installs a package"]
fn the_debian_package_is_installed_upgraded_removed_and_purged() {
    // The script requires Debian and root privileges.
    if !rustix::process::geteuid().is_root() || !Path::new("/var/lib/dpkg/status").exists() {
        return;
    }
    let output = Command::new(root().join("packaging/debian/test"))
        .arg(HERMOD_BINARY)
        .output()
        .unwrap();
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert!(output.status.success(), "{printed}");
}
