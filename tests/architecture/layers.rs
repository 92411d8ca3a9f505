//! Checks the order of the modules inside the large crates: each may use only those below it.

use crate::{assert_no_findings, imports::ImportGraph};

/// Asserts that `layers` lists every entry of `directory`, from the lowest to the highest.
fn assert_layered(directory: &str, layers: &str) {
    let graph = ImportGraph::read(directory);
    let level = |entry: &str| layers.split_whitespace().position(|layer| layer == entry);
    let unlisted = graph.entries.iter().filter(|entry| level(entry).is_none());
    let unlisted: Vec<_> = unlisted.cloned().collect();
    assert_no_findings(
        &format!("modules of {directory} without a layer"),
        &unlisted,
    );
    assert!(
        graph.imports.len() >= graph.entries.len(),
        "too few imports found"
    );
    let upward = graph
        .imports
        .iter()
        .filter(|import| level(&import.to) > level(&import.from));
    let upward: Vec<_> = upward
        .map(|import| format!("{}: `{}`", import.file, import.to))
        .collect();
    assert_no_findings("imports from a higher layer", &upward);
}

#[test]
fn wal_modules_depend_one_way() {
    assert_layered(
        "wal/src",
        "seq error stats signal lock format disk options batch segment recover shared ticket \
         waits read capacity write log erase snapshot offline simulated compat",
    );
}

#[test]
fn replication_modules_depend_one_way() {
    assert_layered(
        "replication/src",
        "sync codec error erasure_failures timing type_config status state files shared_wal raft_log \
         extension state_machine liveness rpc conflict transfer network replica survey election \
         membership maintenance repair scrub restore retirement proposal leader_disk session \
         erasure group host handler",
    );
}

#[test]
fn engine_modules_depend_one_way() {
    assert_layered(
        "engine/src",
        "primitives storage plan graph tables observe buffer dead_letter ingest delivery state validation \
 runtime import compat",
    );
}

#[test]
fn api_modules_depend_one_way() {
    assert_layered(
        "api/src",
        "assets code clock log_ring schemas access http node ui ingress platform rest \
 server compat",
    );
}

#[test]
fn rest_modules_form_no_cycles() {
    let graph = ImportGraph::read("api/src/rest");
    assert!(
        graph.imports.len() >= graph.entries.len(),
        "too few imports found"
    );

    let findings: Vec<_> = graph
        .cyclic_imports()
        .iter()
        .map(|import| format!("{}: `{}`", import.file, import.to))
        .collect();
    assert_no_findings("imports that are part of a cycle", &findings);
}

#[test]
fn node_modules_depend_one_way() {
    assert_layered(
        "host/src",
        "error bundle data_dir config admin console data_log client node process single_workflow",
    );
    assert_layered(
        "platform/src",
        "base documents metadata cluster_buffer context cluster scheduler services server startup lifecycle",
    );
}

#[test]
fn sql_sink_modules_depend_one_way() {
    assert_layered(
        "connectors/sql/src/sink",
        "model backend schema rows tables rejection write",
    );
}

#[test]
fn connector_modules_form_no_cycles() {
    let families = "kit sql postgres mysql brokers web files documents warehouses".split(' ');
    let directories = families.map(|family| format!("connectors/{family}/src"));
    let mut findings = Vec::new();
    for directory in directories.chain(["connectors/src".to_owned()]) {
        let graph = ImportGraph::read(&directory);
        let cyclic = graph.cyclic_imports().into_iter();
        findings.extend(cyclic.map(|import| format!("{}: `{}`", import.file, import.to)));
    }
    assert_no_findings("imports that are part of a cycle", &findings);
}

#[test]
fn table_state_modules_depend_one_way() {
    assert_layered(
        "engine/src/tables",
        "timeline basis copy snapshot losses stored entry state counting offsets healing awaited_owners ended",
    );
}
