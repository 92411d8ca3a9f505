//! Keeps copies exact, or visibly not, behind a step that chooses rows by their values (I12).
//!
//! Such a step sees one change at a time. An update can take a row out of a branch, and a change may
//! lack the values that the step tests. The sinks that replace rows by key then receive a delete, or
//! else a notice, which is the change with [`DIVERGED_REASON`] and is not written.

use hermod_sdk::{Message, Operation, Payload, RowMetadata, Transform, TransformOutputs};
use serde_json::{Map, Value};

use super::{EvaluationOutput, GraphObserver, GraphWalk, catch_panic};
use crate::graph::{
    CompiledGraph, SinkSet,
    lineage::DIVERGED_REASON,
    selection::{RowExitPolicy, RowSelection},
    step::StepAction,
};

const FULL_IDENTITY_HINT: &str =
    "Set `REPLICA IDENTITY FULL` on the table, then request a snapshot";

/// A branch that a change did not take, although its row may be in the copies behind it.
#[derive(Debug)]
pub(super) struct RowExit {
    step: usize,
    branch: &'static str,
    /// A delete, or a notice.
    message: Message,
}

/// A change as it entered a step, with the columns that the step names.
pub(super) struct WatchedChange {
    message: Message,
    columns: Vec<String>,
}

impl WatchedChange {
    /// Returns the old row, if it has all the columns that the step names.
    fn old_row(&self) -> Option<Map<String, Value>> {
        let image = match &self.message.before {
            Some(before) => before.clone(),
            None if self.message.operation == Operation::Delete => self.message.payload.bytes(),
            None => return None,
        };
        let row: Map<String, Value> = serde_json::from_slice(&image).ok()?;
        self.columns
            .iter()
            .all(|it| row.contains_key(it))
            .then_some(row)
    }

    fn notice(&self, reason: String) -> Message {
        let mut notice = self.message.clone();
        notice.metadata.set(DIVERGED_REASON, reason);
        notice
    }

    /// Returns the delete of the row, which must have a key unless its old values are known.
    fn delete(&self) -> Option<Message> {
        let mut delete = self.message.clone();
        if delete.operation == Operation::Delete {
            return Some(delete);
        }
        let shape = delete.row()?.shape().clone();
        if delete.before.is_none() {
            let mut key = delete.payload.value().ok()?.as_object()?.clone();
            key.retain(|name, _| shape.column(name).is_some_and(|column| column.key));
            delete.before = (!key.is_empty()).then(|| Value::Object(key).to_string().into());
        }
        let (row, names) = (RowMetadata::new(shape), delete.before_json_nulls());
        let nulls: Vec<u16> = names
            .iter()
            .filter_map(|it| Some(row.column(it)?.0))
            .collect();
        delete.set_row(Some(row.with_json_nulls(nulls)));
        (delete.operation, delete.payload) = (Operation::Delete, Payload::absent());
        delete.before.is_some().then_some(delete)
    }

    /// Returns a column that the update omits because it is unchanged. With `is_named`, only one
    /// that the step names counts.
    fn omitted_column(&self, is_named: bool) -> Option<&str> {
        let mut names = self.message.row()?.unchanged_names();
        names.find(|name| !is_named || self.columns.iter().any(|other| other == name))
    }
}

/// Returns the branches that a step chooses for a row. One that it fails on takes none.
fn branches_of(step: &dyn Transform, change: &Message, row: Value) -> Vec<&'static str> {
    let (mut message, mut outputs) = (change.clone(), TransformOutputs::default());
    message.payload = row.into();
    let result = catch_panic("step", || step.apply(message, &mut outputs));
    let branches = outputs.drain().map(|(branch, _)| branch);
    branches.filter(|_| result.is_ok()).collect()
}

impl<W: GraphObserver> GraphWalk<'_, W> {
    /// Copies an update or a delete if the step's choice may depend on values that have changed.
    pub(super) fn watch(&self, step: usize, message: &Message) -> Option<WatchedChange> {
        if !matches!(message.operation, Operation::Update | Operation::Delete) {
            return None;
        }
        let selection = self.graph.steps[step].selection.as_ref()?;
        let sinks = self.graph.topology[step].downstream.intersection(self.only);
        let row = message
            .row()
            .filter(|_| sinks.intersects(self.graph.row_sinks))?;
        // Every change has its key, and a change of the key is a delete and an insert.
        let columns = row.shape().columns().iter();
        let columns = columns.filter(|column| !column.key && selection.uses(&column.name));
        let columns: Vec<_> = columns.map(|column| column.name.to_string()).collect();
        (!columns.is_empty()).then(|| WatchedChange {
            message: message.clone(),
            columns,
        })
    }

    /// Compares what a step has output for a change with what it has for the row's earlier values.
    pub(super) fn find_exits(
        &mut self,
        step: usize,
        mut change: WatchedChange,
        outputs: &mut [(&'static str, Message)],
    ) {
        let compiled = &self.graph.steps[step];
        let (Some(selection), StepAction::Transform(action) | StepAction::Reshape(action, _)) =
            (&compiled.selection, &compiled.action)
        else {
            return;
        };
        let id = &self.graph.step_infos[step].id;
        let taken: Vec<_> = outputs.iter().map(|(branch, _)| *branch).collect();
        if change.omitted_column(selection.is_script).is_some() {
            let input = change.message.payload.value().ok();
            let is_untouched = match outputs {
                [(_, output)] if selection.is_script => output.payload.value().ok() == input,
                _ => false,
            };
            // Even a row that matches may be new to the copy, which then lacks the value.
            let column = change.omitted_column(selection.is_script || taken.is_empty());
            if let Some(column) = column.filter(|_| !is_untouched) {
                let reason = format!(
                    "step `{id}` needs whole rows, but an update omitted the unchanged column \
                     `{column}`. {FULL_IDENTITY_HINT}"
                );
                return self.notify(step, &change.notice(reason));
            }
        }
        if selection.is_script && !taken.is_empty() {
            return;
        }
        let old_row = change.old_row();
        let is_known = old_row.is_some();
        let former = match old_row {
            Some(_) if change.message.operation == Operation::Delete => return,
            Some(row) => branches_of(&**action, &change.message, Value::Object(row)),
            None => compiled.branches.keys().to_vec(),
        };
        for branch in former.into_iter().filter(|it| !taken.contains(it)) {
            if let Some(message) = exit_message(id, selection, &change, is_known) {
                self.exits.push(RowExit {
                    step,
                    branch,
                    message,
                });
            }
        }
    }

    fn notify(&mut self, step: usize, notice: &Message) {
        let sinks = self.graph.topology[step].downstream.intersection(self.only);
        let sinks = sinks.intersection(self.graph.row_sinks);
        for (sink, messages) in self.out.by_sink.iter_mut().enumerate() {
            if sinks.contains(sink) {
                messages.push(notice.clone());
            }
        }
    }
}

/// Returns what the copies behind a branch receive for a row that has left it, or may have.
fn exit_message(
    step: &str,
    selection: &RowSelection,
    change: &WatchedChange,
    is_known: bool,
) -> Option<Message> {
    let is_delete = change.message.operation == Operation::Delete;
    if !is_delete && selection.on_exit == RowExitPolicy::Keep {
        return None;
    }
    // Otherwise the branch may be meant for another table, whose row with this key must stay.
    let may_bypass = !selection.is_script && (is_known || !selection.reads_message);
    let is_wanted = is_delete || selection.on_exit == RowExitPolicy::Delete;
    if let Some(delete) = change.delete().filter(|_| may_bypass && is_wanted) {
        return Some(delete);
    }
    let column = &change.columns[0];
    let reason = if is_wanted {
        format!("step `{step}` needs the old value of column `{column}`. {FULL_IDENTITY_HINT}")
    } else {
        format!(
            "an updated row no longer passes step `{step}`, so the copy may have its old values. \
             Set `on_row_exit` on the step, then request a snapshot"
        )
    };
    Some(change.notice(reason))
}

impl CompiledGraph {
    /// Sends what the exits call for, ahead of the outputs of their change. Those start at `starts`.
    pub(super) fn follow_exits(
        &self,
        exits: Vec<RowExit>,
        starts: &[usize],
        only: SinkSet,
        out: &mut EvaluationOutput,
        observer: &mut impl GraphObserver,
    ) {
        let outputs = out.by_sink.iter_mut().zip(starts);
        let outputs: Vec<_> = outputs.map(|(all, start)| all.split_off(*start)).collect();
        let filtered = out.filtered;
        for RowExit {
            step,
            branch,
            message,
        } in exits
        {
            let edges = self.topology[step].edges.iter();
            let sinks = edges
                .filter(|edge| edge.is_on_branch(branch))
                .fold(SinkSet::default(), |all, edge| {
                    all.union(self.topology[edge.to].downstream)
                });
            let sinks = sinks.intersection(only).intersection(self.row_sinks);
            if message.metadata.get(DIVERGED_REASON).is_some() {
                let all = out.by_sink.iter_mut().enumerate();
                for (_, messages) in all.filter(|(sink, _)| sinks.contains(*sink)) {
                    messages.push(message.clone());
                }
            } else if !sinks.is_empty() {
                self.evaluate_from(step, Some(branch), message, sinks, out, observer);
            }
        }
        out.filtered = filtered;
        for ((messages, start), outputs) in out.by_sink.iter_mut().zip(starts).zip(outputs) {
            // The row still reaches this copy by another path.
            let is_written = |exit: &Message| {
                outputs.iter().any(|output| {
                    output.has_same_table(exit)
                        && output.key == exit.key
                        && output.metadata.get(DIVERGED_REASON).is_none()
                })
            };
            let mut added = messages.split_off(*start);
            added.retain(|exit| !is_written(exit));
            messages.extend(added.into_iter().chain(outputs));
        }
    }
}
