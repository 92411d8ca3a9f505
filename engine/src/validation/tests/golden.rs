//! Golden tests: each bundle file is paired with its expected validation output.

use std::{fmt::Write as _, fs, path::Path};

use super::*;

/// Renders a check's findings, one per line, and the resulting plan.
fn render_check(bundle: &Value) -> String {
    let mut text = String::new();
    match check(bundle, &CATALOG) {
        Ok(ValidatedWorkflow { plan, warnings }) => {
            for warning in warnings {
                writeln!(text, "warning {warning}").unwrap();
            }
            let (id, name, source) = (&plan.id, &plan.name, &plan.source);
            let (level, buffer) = (plan.acknowledge, plan.buffer);
            writeln!(
                text,
                "workflow {id} `{name}`: active {}, {level:?}, {buffer:?}",
                plan.active
            )
            .unwrap();
            writeln!(
                text,
                "source {} ({}) at node {}",
                source.id, source.kind, source.node
            )
            .unwrap();
            for sink in &plan.sinks {
                writeln!(
                    text,
                    "sink {} ({}): {:?}",
                    sink.id, sink.kind, sink.delivery
                )
                .unwrap();
            }
            writeln!(
                text,
                "{}",
                serde_json::to_string_pretty(&plan.graph).unwrap()
            )
            .unwrap();
        }
        Err(problems) => {
            for problem in &problems {
                writeln!(text, "{problem}").unwrap();
            }
        }
    }
    text
}

fn assert_golden(name: &str) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/bundles");
    let read = |name: String| fs::read_to_string(directory.join(&name)).unwrap_or_default();
    let bundle = serde_json::from_str(&read(format!("{name}.json"))).unwrap();
    let (actual, expected) = (render_check(&bundle), read(format!("{name}.txt")));
    assert_eq!(actual, expected, "{name}.txt; actual:\n{actual}");
}

#[test]
fn legacy_export_is_rejected_for_each_unsupported_setting() {
    assert_golden("exported");
}

#[test]
fn accepts_harmless_legacy_keys() {
    assert_golden("original_keys");
}

#[test]
fn invalid_graph_reports_all_errors_at_once() {
    assert_golden("misdrawn");
}
