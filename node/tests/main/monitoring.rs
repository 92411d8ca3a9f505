//! Checks that the dashboard and alert rules in `packaging/` only use metrics that a node exports.
//! An alert on a nonexistent metric would never fire.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    process::Command,
};

use hermod_testkit::RedisTestServer;
use serde_json::{Value, json};

use crate::{
    checkout::{find_files, root},
    http::get,
    process::{NodeProcess, text, wait_for},
};

/// Label names by metric name, as exported by a node.
type MetricLabels = BTreeMap<String, BTreeSet<String>>;

/// Labels that Prometheus adds to every scraped series.
const SCRAPE_LABELS: [&str; 2] = ["instance", "job"];

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// Parses the label pairs of a selector such as `{sink="a",gauge=~"b|c"} …`.
fn labels(braces: &str) -> Vec<(&str, &str)> {
    let Some(inside) = braces.strip_prefix('{') else {
        return Vec::new();
    };
    // After splitting on quotes, every second piece is a value and the piece before it holds the
    // label name.
    let pieces: Vec<_> = inside.split('"').collect();
    let pairs = pieces.as_chunks::<2>().0.iter().map_while(|pair| {
        let label = pair[0].trim_start_matches([',', ' ']);
        (!label.starts_with('}')).then(|| (label.trim_end_matches(['=', '~', '!']), pair[1]))
    });
    pairs.collect()
}

/// Returns each Hermod metric name in `text`, with the text that follows it.
fn metric_references(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.match_indices("hermod_")
        .filter_map(move |(offset, _)| {
            let starts_word = !text[..offset].ends_with(is_name_char);
            let rest = &text[offset..];
            let end = rest.find(|c| !is_name_char(c)).unwrap_or(rest.len());
            starts_word.then(|| rest.split_at(end))
        })
}

/// Returns the metrics of a node that has read from a server, run a workflow and served a readiness
/// probe.
fn exported_metrics() -> MetricLabels {
    let server = RedisTestServer::start();
    server.cli(&["XADD", "orders", "*", "payload", "{}"]);
    let directory = tempfile::tempdir().unwrap();
    let workflows = directory.path().join("workflows");
    fs::create_dir(&workflows).unwrap();
    let document = json!({
        "workflow": {
            "id": "orders",
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "stream"},
                {"id": "out", "type": "sink", "ref_id": "file"}],
            "edges": [{"id": "e", "source_id": "in", "target_id": "out"}]},
        "sources": [{"id": "stream", "type": "redis",
            "config": {"addr": server.address(), "stream": "orders", "group": "hermod"}}],
        "sinks": [{"id": "file", "type": "file", "config": {"filename": "out.ndjson"}}]
    });
    fs::write(workflows.join("orders.json"), document.to_string()).unwrap();
    let node = NodeProcess::start(
        directory.path(),
        &["--mode=standalone", "--grpc-port", "off"],
    );
    assert_eq!(get(node.address, "/readyz").status, 200);
    let metrics = wait_for("the delivery and source metrics", || {
        let metrics = text(&get(node.address, "/metrics").body);
        let needed = [
            "hermod_source_gauge{",
            "hermod_engine_processing_duration_seconds_count{",
        ];
        needed
            .iter()
            .all(|name| metrics.contains(name))
            .then_some(metrics)
    });
    node.stop();
    let mut series = MetricLabels::new();
    for line in metrics.lines().filter(|line| !line.starts_with('#')) {
        let (name, rest) = metric_references(line).next().unwrap();
        let labels = labels(rest).into_iter().map(|(label, _)| label.to_owned());
        series.entry(name.to_owned()).or_default().extend(labels);
    }
    series
}

/// Collects the dashboard's query expressions.
fn collect_queries(element: &Value, queries: &mut Vec<String>) {
    match element {
        Value::Object(fields) => {
            for (name, value) in fields {
                match value {
                    Value::String(text) if ["expr", "query", "definition"].contains(&&**name) => {
                        queries.push(text.clone());
                    }
                    value => collect_queries(value, queries),
                }
            }
        }
        Value::Array(elements) => elements
            .iter()
            .for_each(|element| collect_queries(element, queries)),
        _ => {}
    }
}

#[test]
fn dashboard_and_rules_use_only_exported_metrics() {
    let directory = root().join("packaging");
    let dashboard = fs::read_to_string(directory.join("grafana/hermod.json")).unwrap();
    let mut texts = Vec::new();
    collect_queries(&serde_json::from_str(&dashboard).unwrap(), &mut texts);
    assert!(texts.len() > 10, "too few dashboard expressions");
    for file in find_files(&directory.join("prometheus"), "yml") {
        texts.push(fs::read_to_string(file).unwrap());
    }
    let sources: String = find_files(&root().join("connectors"), "rs")
        .iter()
        .filter(|file| !file.starts_with(root().join("connectors/tests")))
        .map(|file| fs::read_to_string(file).unwrap())
        .collect();

    let series = exported_metrics();
    let mut findings = BTreeSet::new();
    for (name, rest) in texts.iter().flat_map(|text| metric_references(text)) {
        let Some(present) = series.get(name) else {
            findings.insert(format!("no metric `{name}`"));
            continue;
        };
        for (label, value) in labels(rest) {
            if !present.contains(label) && !SCRAPE_LABELS.contains(&label) {
                findings.insert(format!("no label `{label}` of `{name}`"));
            }
            // Gauge names are defined only in the code of the source connectors.
            let gauges = value.split('|').filter(|_| label == "gauge");
            for gauge in gauges {
                if !sources.contains(&format!("Gauge::new(\"{gauge}\"")) {
                    findings.insert(format!("no source has the gauge `{gauge}`"));
                }
            }
        }
    }
    assert!(findings.is_empty(), "{findings:#?}");
}

#[test]
fn alert_rules_pass_promtool_tests() {
    let directory = root().join("packaging/prometheus");
    let promtool = |arguments: &[&str]| {
        Command::new("promtool")
            .args(arguments)
            .current_dir(&directory)
            .output()
            .unwrap()
    };
    for arguments in [
        ["check", "rules", "hermod.rules.yml"],
        ["test", "rules", "hermod.test.yml"],
    ] {
        let output = promtool(&arguments);
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert!(output.status.success(), "{printed}");
    }
}
