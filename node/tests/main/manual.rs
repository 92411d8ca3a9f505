//! Runs every `sh` code block in the README and the book verbatim, page by page.
//!
//! `tests/manual/prelude.sh` describes the environment. A script named after a page sets up that
//! page's prerequisites.

use std::{
    fs,
    os::unix::fs::symlink,
    path::Path,
    process::{Command, Stdio},
};

use crate::{
    checkout::{find_files, root},
    process::text,
};

/// Repository paths that the commands expect in their working directory.
const REPOSITORY_PATHS: [&str; 6] = [
    "Makefile",
    "Cargo.toml",
    "examples",
    "packaging",
    "scripts",
    "ui",
];

/// Returns the `sh` code blocks of a page.
fn shell_blocks(page: &Path) -> Vec<String> {
    let page = fs::read_to_string(page).unwrap();
    let parts = page.split("\n```sh\n").skip(1);
    parts
        .map(|part| part.split("```").next().unwrap().to_owned())
        .collect()
}

/// Runs a page's blocks in a temporary directory. Returns a description of the failure, if any.
fn run_page(page: &Path, blocks: &[String]) -> Option<String> {
    let name = page.strip_prefix(root()).unwrap().with_extension("");
    let name = name.to_str().unwrap().replace('/', "-");
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    for path in REPOSITORY_PATHS {
        symlink(root().join(path), directory.join(path)).unwrap();
    }
    // `make run` looks for the built binary here.
    let binary = env!("CARGO_BIN_EXE_hermod");
    fs::create_dir_all(directory.join("target/debug")).unwrap();
    symlink(binary, directory.join("target/debug/hermod")).unwrap();
    for (block, number) in blocks.iter().zip(1..) {
        fs::write(directory.join(format!("block-{number}")), block).unwrap();
    }
    // The shell is PID 1 of its namespace, so it reaps orphaned processes.
    let mut command = Command::new("timeout");
    command.args([
        "300",
        "unshare",
        "--map-root-user",
        "--net",
        "--pid",
        "--mount-proc",
        "--fork",
        "--kill-child",
    ]);
    command.arg("bash").arg(root().join("tests/manual/run.sh"));
    for (variable, _) in std::env::vars_os() {
        if variable.to_string_lossy().starts_with("HERMOD_") {
            command.env_remove(variable);
        }
    }
    let output = command
        .current_dir(directory)
        .stdin(Stdio::null())
        .env_remove("CARGO_TARGET_DIR")
        .env("PROGRAM", binary)
        .env("ROOT", root())
        .env("PAGE", name.trim_start_matches("docs-"))
        .env("XDG_STATE_HOME", directory.join("state"))
        .env("XDG_CONFIG_HOME", directory.join("config"))
        .output()
        .unwrap();
    let (stdout, stderr) = (text(&output.stdout), text(&output.stderr));
    let tail = |text: &str| {
        let lines: Vec<_> = text.lines().collect();
        lines[lines.len().saturating_sub(15)..].join("\n")
    };
    (!output.status.success()).then(|| {
        format!(
            "{}: {}\n{}\n{}",
            page.display(),
            output.status,
            tail(&stdout),
            tail(&stderr)
        )
    })
}

#[test]
fn all_documented_commands_succeed() {
    let mut pages = [
        "README.md",
        "CONTRIBUTING.md",
        "DEVELOPERS.md",
        "ui/README.md",
    ]
    .map(|page| root().join(page))
    .to_vec();
    pages.extend(find_files(&root().join("docs"), "md"));
    let with_blocks = pages.iter().map(|page| (page, shell_blocks(page)));
    let with_blocks: Vec<_> = with_blocks
        .filter(|(_, blocks)| !blocks.is_empty())
        .collect();
    assert!(with_blocks.len() > 10, "too few commands found");
    let failures: Vec<_> = with_blocks
        .iter()
        .filter_map(|(page, blocks)| run_page(page, blocks))
        .collect();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}
