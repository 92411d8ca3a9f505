//! Checks that dependencies only point down the table in `docs/contribute/architecture.md` and are all
//! declared in the workspace manifest.

use std::collections::BTreeMap;
use std::process::Command;

use serde_json::Value;

use crate::{assert_no_findings, read, root};

/// A package's name, its directory and the workspace packages it may depend on.
struct PackageRule {
    package: &'static str,
    directory: &'static str,
    allowed_dependencies: &'static [&'static str],
}

/// The dependency table, from top to bottom.
const PACKAGE_RULES: &[PackageRule] = &[
    PackageRule {
        package: "hermod-public-api",
        directory: "tests/public_api",
        allowed_dependencies: &[
            "hermod",
            "hermod-alerts",
            "hermod-api",
            "hermod-chaos",
            "hermod-connection",
            "hermod-connectors",
            "hermod-engine",
            "hermod-formats",
            "hermod-history",
            "hermod-language",
            "hermod-proto",
            "hermod-replication",
            "hermod-schemas",
            "hermod-sdk",
            "hermod-storage",
            "hermod-testkit",
            "hermod-verify",
            "hermod-wal",
        ],
    },
    PackageRule {
        package: "hermod-benches",
        directory: "benches",
        allowed_dependencies: &[
            "hermod",
            "hermod-api",
            "hermod-chaos",
            "hermod-connectors",
            "hermod-engine",
            "hermod-history",
            "hermod-proto",
            "hermod-schemas",
            "hermod-sdk",
            "hermod-storage",
            "hermod-testkit",
            "hermod-wal",
        ],
    },
    PackageRule {
        package: "hermod-node",
        directory: "node",
        allowed_dependencies: &[
            "hermod-alerts",
            "hermod-api",
            "hermod-chaos",
            "hermod-connection",
            "hermod-connectors",
            "hermod-copy",
            "hermod-engine",
            "hermod-history",
            "hermod-host",
            "hermod-migration",
            "hermod-model",
            "hermod-platform",
            "hermod-proto",
            "hermod-replication",
            "hermod-sdk",
            "hermod-storage",
            "hermod-testkit",
            "hermod-tls",
            "hermod-verify",
            "hermod-wal",
        ],
    },
    PackageRule {
        package: "hermod-platform",
        directory: "platform",
        allowed_dependencies: &[
            "hermod-alerts",
            "hermod-api",
            "hermod-connectors",
            "hermod-connectors-kit",
            "hermod-engine",
            "hermod-history",
            "hermod-host",
            "hermod-migration",
            "hermod-model",
            "hermod-replication",
            "hermod-sdk",
            "hermod-storage",
            "hermod-verify",
            "hermod-wal",
        ],
    },
    PackageRule {
        package: "hermod-copy",
        directory: "copy",
        allowed_dependencies: &[
            "hermod-api",
            "hermod-connectors",
            "hermod-engine",
            "hermod-host",
            "hermod-migration",
            "hermod-sdk",
            "hermod-storage",
            "hermod-verify",
            "hermod-wal",
        ],
    },
    PackageRule {
        package: "hermod-host",
        directory: "host",
        allowed_dependencies: &[
            "hermod-api",
            "hermod-connection",
            "hermod-connectors",
            "hermod-connectors-kit",
            "hermod-engine",
            "hermod-model",
            "hermod-replication",
            "hermod-sdk",
            "hermod-storage",
            "hermod-testkit",
            "hermod-tls",
            "hermod-verify",
            "hermod-wal",
        ],
    },
    // Applications that embed the library compile neither the API nor the metadata store.
    PackageRule {
        package: "hermod",
        directory: "",
        allowed_dependencies: &[
            "hermod-connectors",
            "hermod-engine",
            "hermod-sdk",
            "hermod-wal",
        ],
    },
    PackageRule {
        package: "hermod-api",
        directory: "api",
        allowed_dependencies: &[
            "hermod-alerts",
            "hermod-engine",
            "hermod-history",
            "hermod-model",
            "hermod-proto",
            "hermod-schemas",
            "hermod-sdk",
            "hermod-storage",
            "hermod-testkit",
            "hermod-tls",
            "hermod-verify",
        ],
    },
    PackageRule {
        package: "hermod-verify",
        directory: "engine/verify",
        allowed_dependencies: &["hermod-engine", "hermod-sdk"],
    },
    PackageRule {
        package: "hermod-migration",
        directory: "copy/migration",
        allowed_dependencies: &[],
    },
    PackageRule {
        package: "hermod-alerts",
        directory: "lib/alerts",
        allowed_dependencies: &[
            "hermod-connection",
            "hermod-sdk",
            "hermod-testkit",
            "hermod-tls",
        ],
    },
    PackageRule {
        package: "hermod-history",
        directory: "lib/history",
        allowed_dependencies: &["hermod-sdk"],
    },
    PackageRule {
        package: "hermod-chaos",
        directory: "chaos",
        allowed_dependencies: &["hermod-proto", "hermod-sdk"],
    },
    PackageRule {
        package: "hermod-replication",
        directory: "replication",
        allowed_dependencies: &["hermod-storage", "hermod-testkit", "hermod-wal"],
    },
    PackageRule {
        package: "hermod-storage",
        directory: "storage",
        allowed_dependencies: &["hermod-proto", "hermod-testkit", "hermod-tls", "hermod-wal"],
    },
    PackageRule {
        package: "hermod-engine",
        directory: "engine",
        allowed_dependencies: &[
            "hermod-formats",
            "hermod-language",
            "hermod-model",
            "hermod-schemas",
            "hermod-sdk",
            "hermod-testkit",
            "hermod-wal",
        ],
    },
    PackageRule {
        package: "hermod-connectors",
        directory: "connectors",
        allowed_dependencies: &[
            "hermod-connectors-brokers",
            "hermod-connectors-documents",
            "hermod-connectors-files",
            "hermod-connectors-kit",
            "hermod-connectors-mysql",
            "hermod-connectors-postgres",
            "hermod-connectors-sql",
            "hermod-connectors-warehouses",
            "hermod-connectors-web",
            "hermod-formats",
            "hermod-sdk",
            "hermod-testkit",
            "hermod-tls",
        ],
    },
    // A family of connectors never uses another one, so changing a connector rebuilds one family.
    PackageRule {
        package: "hermod-connectors-documents",
        directory: "connectors/documents",
        allowed_dependencies: &["hermod-connectors-kit", "hermod-sdk"],
    },
    PackageRule {
        package: "hermod-connectors-files",
        directory: "connectors/files",
        allowed_dependencies: &[
            "hermod-connectors-kit",
            "hermod-formats",
            "hermod-sdk",
            "hermod-testkit",
        ],
    },
    PackageRule {
        package: "hermod-connectors-web",
        directory: "connectors/web",
        allowed_dependencies: &["hermod-connectors-kit", "hermod-sdk", "hermod-testkit"],
    },
    PackageRule {
        package: "hermod-connectors-brokers",
        directory: "connectors/brokers",
        allowed_dependencies: &["hermod-connectors-kit", "hermod-sdk"],
    },
    PackageRule {
        package: "hermod-connectors-warehouses",
        directory: "connectors/warehouses",
        allowed_dependencies: &[
            "hermod-connectors-kit",
            "hermod-connectors-sql",
            "hermod-sdk",
        ],
    },
    PackageRule {
        package: "hermod-connectors-mysql",
        directory: "connectors/mysql",
        allowed_dependencies: &[
            "hermod-connectors-kit",
            "hermod-connectors-sql",
            "hermod-sdk",
            "hermod-testkit",
        ],
    },
    PackageRule {
        package: "hermod-connectors-postgres",
        directory: "connectors/postgres",
        allowed_dependencies: &[
            "hermod-connectors-kit",
            "hermod-connectors-sql",
            "hermod-sdk",
            "hermod-testkit",
        ],
    },
    PackageRule {
        package: "hermod-connectors-sql",
        directory: "connectors/sql",
        allowed_dependencies: &["hermod-connectors-kit", "hermod-sdk"],
    },
    PackageRule {
        package: "hermod-connectors-kit",
        directory: "connectors/kit",
        allowed_dependencies: &["hermod-connection", "hermod-formats", "hermod-sdk"],
    },
    PackageRule {
        package: "hermod-formats",
        directory: "lib/formats",
        allowed_dependencies: &[
            "hermod-connection",
            "hermod-schemas",
            "hermod-sdk",
            "hermod-testkit",
        ],
    },
    PackageRule {
        package: "hermod-connection",
        directory: "lib/connection",
        allowed_dependencies: &["hermod-sdk", "hermod-testkit", "hermod-tls"],
    },
    PackageRule {
        package: "hermod-model",
        directory: "lib/model",
        allowed_dependencies: &["hermod-sdk"],
    },
    PackageRule {
        package: "hermod-language",
        directory: "lib/language",
        allowed_dependencies: &["hermod-sdk"],
    },
    PackageRule {
        package: "hermod-schemas",
        directory: "lib/schemas",
        allowed_dependencies: &["hermod-sdk"],
    },
    PackageRule {
        package: "hermod-sdk",
        directory: "sdk",
        allowed_dependencies: &["hermod-testkit"],
    },
    PackageRule {
        package: "hermod-wal",
        directory: "wal",
        allowed_dependencies: &["hermod-testkit"],
    },
    PackageRule {
        package: "hermod-testkit",
        directory: "lib/testkit",
        allowed_dependencies: &[],
    },
    PackageRule {
        package: "hermod-tls",
        directory: "lib/tls",
        allowed_dependencies: &[],
    },
    PackageRule {
        package: "hermod-proto",
        directory: "proto",
        allowed_dependencies: &[],
    },
    PackageRule {
        package: WORKSPACE_HACK,
        directory: "lib/workspace-hack",
        allowed_dependencies: &[],
    },
];

/// The generated package that unifies the features of dependencies in tests.
const WORKSPACE_HACK: &str = "hermod-workspace-hack";

/// Returns whether a dependency only makes a crate's tests reuse the workspace's build: either
/// [`WORKSPACE_HACK`], or the log with the `sim` feature that other tests enable.
fn only_unifies_features(dependency: &Value) -> bool {
    let is_simulated_log = dependency["name"] == "hermod-wal" && dependency["features"][0] == "sim";
    dependency["kind"] == "dev" && (dependency["name"] == WORKSPACE_HACK || is_simulated_log)
}

fn packages() -> Vec<Value> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version=1", "--no-deps", "--offline"])
        .current_dir(root())
        .output()
        .expect("failed to run cargo");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();
    metadata["packages"].as_array().unwrap().clone()
}

#[test]
fn every_package_is_listed_with_its_directory() {
    let packages = packages();
    assert!(packages.len() >= 7, "cargo metadata lists the workspace");
    let mut findings = Vec::new();
    for package in &packages {
        let name = package["name"].as_str().unwrap();
        let Some(rule) = PACKAGE_RULES.iter().find(|rule| rule.package == name) else {
            findings.push(format!("`{name}` is not in the table"));
            continue;
        };
        let manifest = root().join(rule.directory).join("Cargo.toml");
        if package["manifest_path"].as_str() != manifest.to_str() {
            findings.push(format!("`{name}` is not at `{}`", rule.directory));
        }
        if !name.starts_with("hermod") || rule.directory.starts_with("hermod") {
            findings.push(format!(
                "`{name}`: the package has the prefix, the directory does not"
            ));
        }
    }
    assert_no_findings("packages", &findings);
}

#[test]
fn dependencies_only_point_down_the_table() {
    let mut findings = Vec::new();
    for package in packages() {
        let name = package["name"].as_str().unwrap().to_owned();
        let allowed = PACKAGE_RULES
            .iter()
            .find(|rule| rule.package == name)
            .map_or(&[][..], |rule| rule.allowed_dependencies);
        for dependency in package["dependencies"].as_array().unwrap() {
            let used = dependency["name"].as_str().unwrap();
            // Build and dev dependencies count too: a crate that needs a higher layer for its tests
            // is not really below it.
            let is_internal = used == "hermod" || used.starts_with("hermod-");
            if is_internal
                && used != name
                && !allowed.contains(&used)
                && !only_unifies_features(dependency)
            {
                let kind = dependency["kind"].as_str().unwrap_or("normal");
                findings.push(format!("`{name}` uses `{used}` ({kind})"));
            }
        }
    }
    assert_no_findings("dependencies that the table does not allow", &findings);
}

#[test]
fn testkit_is_only_a_dev_or_optional_dependency() {
    let mut findings = Vec::new();
    for package in packages() {
        let name = package["name"].as_str().unwrap();
        for dependency in package["dependencies"].as_array().unwrap() {
            let for_tests = dependency["kind"] == "dev" || name == "hermod-benches";
            let is_optional = dependency["optional"] == true;
            if dependency["name"] == "hermod-testkit" && !for_tests && !is_optional {
                findings.push(format!("`{name}`"));
            }
        }
    }
    assert_no_findings("packages that always build `hermod-testkit`", &findings);
}

#[test]
fn only_its_feature_brings_in_aws_lc() {
    // It lists every feature that the workspace enables by default.
    let features = read(&root().join("lib/workspace-hack/Cargo.toml"));
    assert!(
        features.contains("rustls") && !features.contains("aws_lc") && !features.contains("aws-lc")
    );
}

#[test]
fn dependency_table_is_acyclic() {
    let table: BTreeMap<_, _> = PACKAGE_RULES
        .iter()
        .enumerate()
        .map(|(index, rule)| (rule.package, index))
        .collect();
    for (index, rule) in PACKAGE_RULES.iter().enumerate() {
        for used in rule.allowed_dependencies {
            assert!(
                table[used] > index,
                "`{used}` must be below `{}`",
                rule.package
            );
        }
    }
}

#[test]
fn root_folders_import_one_way() {
    let folder = |package: &str| {
        let rule = PACKAGE_RULES.iter().find(|rule| rule.package == package);
        rule.unwrap().directory.split('/').next().unwrap()
    };
    let level = |folder: &str| {
        let folders = "wal proto sdk lib connectors engine storage replication api host copy platform chaos node";
        folders.split(' ').position(|listed| listed == folder)
    };

    let mut findings = Vec::new();
    for rule in PACKAGE_RULES {
        let Some(own_level) = level(folder(rule.package)) else {
            continue;
        };
        let upward = rule
            .allowed_dependencies
            .iter()
            .filter(|used| **used != "hermod-testkit" && level(folder(used)) > Some(own_level));
        findings.extend(upward.map(|used| format!("`{}` may use `{used}`", rule.package)));
    }
    assert_no_findings("imports from a higher folder", &findings);
}

#[test]
fn every_dependency_is_inherited_from_workspace() {
    let mut findings = Vec::new();
    for rule in PACKAGE_RULES {
        let manifest = root().join(rule.directory).join("Cargo.toml");
        if rule.package == WORKSPACE_HACK {
            continue;
        }
        let document: toml::Table = read(&manifest).parse().unwrap();
        for section in ["dependencies", "dev-dependencies", "build-dependencies"] {
            let Some(dependencies) = document.get(section).and_then(toml::Value::as_table) else {
                continue;
            };
            for (name, entry) in dependencies {
                let inherited = entry.get("workspace").and_then(toml::Value::as_bool);
                if inherited != Some(true) {
                    findings.push(format!("`{}`: {section}.{name}", rule.package));
                }
            }
        }
    }
    assert_no_findings("dependencies without `workspace = true`", &findings);
}

#[test]
fn workspace_dependencies_state_a_reason_and_disable_default_features() {
    let manifest = read(&root().join("Cargo.toml"));
    let table = manifest
        .split("[workspace.dependencies]\n")
        .nth(1)
        .and_then(|rest| rest.split("\n[").next())
        .expect("the root manifest has the table");
    let mut lines = 0;
    let mut findings = Vec::new();
    for line in table.lines().filter(|line| !line.trim().is_empty()) {
        if line.starts_with('#') || line.starts_with("hermod") {
            continue;
        }
        lines += 1;
        let (entry, reason) = line.split_once(" # ").unwrap_or((line, ""));
        if reason.trim().is_empty() || !entry.contains("default-features = false") {
            findings.push(line.to_owned());
        }
    }
    assert!(lines > 10, "table not found");
    assert_no_findings("lines without a reason or with default features", &findings);
}
