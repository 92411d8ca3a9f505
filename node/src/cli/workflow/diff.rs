//! `hermod workflow diff`: compares two versions with their sources, sinks and connections.

use std::collections::BTreeSet;

use clap::Args;
use hermod_host::{
    client::{ApiClient, diff_documents},
    console::output,
    error::CommandError,
};
use hermod_model::{
    document::{ConnectorRef, WorkflowRef},
    resources::WorkflowVersionView,
};
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::{ClientArgs, WorkflowIdArg};

type Document = Map<String, Value>;

#[derive(Args)]
pub(super) struct WorkflowDiffArgs {
    #[command(flatten)]
    workflow: WorkflowIdArg,
    /// The version to compare from [default: the one before the latest]
    #[arg(value_name = "FROM")]
    from: Option<u64>,
    /// The version to compare with [default: the latest]
    #[arg(value_name = "TO")]
    to: Option<u64>,
}

/// The differences in a workflow, source, sink or connection.
#[derive(Serialize)]
struct ObjectDiff {
    kind: &'static str,
    id: String,
    /// `added`, `removed` or `changed`.
    result: &'static str,
    changes: Vec<ValueChange>,
    /// The names of the secrets that were replaced.
    replaced_secrets: Vec<String>,
}

/// A value that differs.
#[derive(Serialize)]
pub(super) struct ValueChange {
    pointer: String,
    before: Option<Value>,
    after: Option<Value>,
}

impl WorkflowDiffArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let id = self.workflow.id.as_str();
        let latest = WorkflowRef::from(&client.get(&["workflows", id])?.body).version();
        let to = self.to.or(latest).unwrap_or(1);
        let from = self.from.unwrap_or(to.saturating_sub(1).max(1));
        let before = read_version(client, id, from)?;
        let after = read_version(client, id, to)?;

        let mut objects = Vec::new();
        objects.extend(compare(
            "workflow",
            id,
            before.document.as_ref(),
            after.document.as_ref(),
            Vec::new(),
        ));
        let replaced = replaced_secrets(&before, &after);
        let mut not_compared = Vec::new();
        for (kind, old, new) in [
            ("source", &before.sources, &after.sources),
            ("sink", &before.sinks, &after.sinks),
            ("connection", &before.connections, &after.connections),
        ] {
            match old.as_ref().zip(new.as_ref()) {
                Some((old, new)) => objects.extend(compare_list(kind, old, new, &replaced)),
                None => not_compared.push(format!("{kind}s")),
            }
        }

        let report =
            json!({"from": from, "to": to, "objects": objects, "not_compared": not_compared});
        client_args.print(&report, |_| {
            objects.iter().for_each(print_object);
            if !not_compared.is_empty() {
                output::line(format!(
                    "not compared: {}; one of the versions holds no copy of them, or this token \
                     may not read them",
                    not_compared.join(", ")
                ));
            } else if objects.is_empty() {
                output::line(format!("no differences between versions {from} and {to}"));
            }
        });
        Ok(())
    }
}

fn read_version(
    client: &ApiClient,
    id: &str,
    number: u64,
) -> Result<WorkflowVersionView, CommandError> {
    let path = ["workflows", id, "versions", &number.to_string()];
    let mut version: WorkflowVersionView = client.get(&path)?.parse()?;
    // Whether the workflow runs is not part of a version.
    if let Some(document) = &mut version.document {
        document.remove("active");
    }
    Ok(version)
}

/// Compares the objects of one kind. `replaced` names the secrets that differ, of any kind.
fn compare_list(
    kind: &'static str,
    old: &[Document],
    new: &[Document],
    replaced: &[&String],
) -> Vec<ObjectDiff> {
    let ids: BTreeSet<&str> = old
        .iter()
        .chain(new)
        .filter_map(|object| ConnectorRef::from(object).id())
        .collect();

    let differences = ids.into_iter().filter_map(|id| {
        let prefix = format!("{kind}/{id}/");
        let secrets = replaced
            .iter()
            .copied()
            .filter(|name| name.starts_with(&prefix))
            .cloned();
        compare(kind, id, find(old, id), find(new, id), secrets.collect())
    });
    differences.collect()
}

fn find<'a>(objects: &'a [Document], id: &str) -> Option<&'a Document> {
    objects
        .iter()
        .find(|object| ConnectorRef::from(*object).id() == Some(id))
}

fn replaced_secrets<'a>(
    before: &'a WorkflowVersionView,
    after: &WorkflowVersionView,
) -> Vec<&'a String> {
    before
        .marks
        .iter()
        .filter(|(name, old)| {
            after
                .marks
                .get(*name)
                .is_some_and(|new| old.key == new.key && old.digest != new.digest)
        })
        .map(|(name, _)| name)
        .collect()
}

fn compare(
    kind: &'static str,
    id: &str,
    before: Option<&Document>,
    after: Option<&Document>,
    replaced_secrets: Vec<String>,
) -> Option<ObjectDiff> {
    if before == after && replaced_secrets.is_empty() {
        return None;
    }

    Some(ObjectDiff {
        kind,
        id: id.to_owned(),
        result: match (before, after) {
            (None, _) => "added",
            (_, None) => "removed",
            _ => "changed",
        },
        changes: changed_values(before, after),
        replaced_secrets,
    })
}

/// Returns the values that differ between two documents, either of which may be absent.
pub(super) fn changed_values(
    before: Option<&Document>,
    after: Option<&Document>,
) -> Vec<ValueChange> {
    let object = |document: Option<&Document>| {
        let mut document = document.cloned().unwrap_or_default();
        document.values_mut().for_each(spell_out_secrets);
        document
    };

    diff_documents(&object(before), &object(after))
        .into_iter()
        .map(|change| ValueChange {
            pointer: change.pointer,
            before: change.before,
            after: change.after,
        })
        .collect()
}

/// Replaces the placeholders of secrets with text, so that removing one counts as a change.
fn spell_out_secrets(value: &mut Value) {
    match value {
        Value::Object(fields) if fields.contains_key("$secret") => *value = "[secret]".into(),
        Value::Object(fields) => fields.values_mut().for_each(spell_out_secrets),
        Value::Array(items) => items.iter_mut().for_each(spell_out_secrets),
        _ => {}
    }
}

pub(super) fn format_change(change: &ValueChange) -> String {
    let pointer = &change.pointer;
    match (&change.before, &change.after) {
        (Some(before), Some(after)) => format!("~ {pointer}: {before} -> {after}"),
        (Some(before), None) => format!("- {pointer}: {before}"),
        (None, Some(after)) => format!("+ {pointer}: {after}"),
        (None, None) => format!("~ {pointer}"),
    }
}

fn print_object(object: &ObjectDiff) {
    output::line(format!(
        "{} `{}`: {}",
        object.kind, object.id, object.result
    ));
    for change in &object.changes {
        output::line(format!("  {}", format_change(change)));
    }
    for name in &object.replaced_secrets {
        output::line(format!("  ~ secret `{name}`: replaced"));
    }
}
