//! The `mapping` step (`set` in Go Hermod): sets values in a JSON payload.
//!
//! `fields` maps paths to values; Go Hermod's `column.PATH` keys are equivalent. A value is either
//! a literal or `source.PATH`, which copies the value at that path from the step's input, or `null`
//! if there is none. Paths cannot overlap and wildcard paths are applied first, so their order does
//! not matter.
//!
//! To compute values, use a `vrl` program instead of `fields`.
//!
//! The before image is mapped too, separately, so that it does not expose what the mapping hides.

use hermod_language::{Program, ProgramPurpose, internal::change_and_split};
use hermod_sdk::{
    FieldPath, Message, PathError, Transform, TransformError, TransformOutputs, get_path,
    path_prefix,
};
use serde_json::{Map, Value};

use super::{ConfiguredStep, StepAction, StepType};
use crate::{
    graph::{
        branch::OutputBranches,
        images,
        lineage::{SchemaProbe, TraceFields, trace_script},
        reach::StepReach,
        script,
    },
    plan::{DocumentSection, ValidationReport, escape},
};

/// Maximum number of segments in a path. No handwritten document nests deeper.
const DEPTH_MAX: usize = 64;

/// Go Hermod's expression functions. A string that calls one of them is not a literal.
pub(crate) const GO_FUNCTIONS: &[&str] = &[
    "add",
    "and",
    "coalesce",
    "concat",
    "contains",
    "date_format",
    "div",
    "env",
    "eq",
    "gt",
    "if",
    "lower",
    "lt",
    "mul",
    "not",
    "now",
    "or",
    "replace",
    "round",
    "secret",
    "sub",
    "substring",
    "timestamp",
    "toBool",
    "toDate",
    "toFloat",
    "toInt",
    "toString",
    "trim",
    "upper",
    "uuid",
];

pub(super) const TYPE: StepType = StepType {
    is_stateful: false,
    kind: "mapping",
    transformations: &["advanced", "set"],
    describe: None,
    read,
};

struct MappingStep(Vec<FieldAssignment>);

struct FieldAssignment {
    path: FieldPath,
    value: AssignedValue,
}

enum AssignedValue {
    Literal(Value),
    Copy(String),
}

/// A mapping computed by a VRL program.
struct VrlMappingStep(Program);

impl Transform for VrlMappingStep {
    fn volatile_reads(&self) -> usize {
        self.0.clock_reads()
    }

    fn apply(
        &self,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        change_and_split(&self.0, message, |message| outputs.push(message))
            .map_err(script::runtime_error)
    }
}

impl TraceFields for VrlMappingStep {
    fn reach(&self) -> StepReach {
        let paths = self.0.changed_paths();
        paths.map_or(StepReach::Message, StepReach::Fields)
    }

    fn trace(&self, probe: &mut SchemaProbe) {
        let fields = self.0.fields();
        trace_script(self, fields.as_deref(), self.0.may_reroute(), probe);
    }

    fn depends_on(&self, column: &str) -> bool {
        self.0.mentions(column)
    }
}

fn read_program(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<ConfiguredStep> {
    let conflicting = section
        .starting_with("column.")
        .first()
        .map(|(key, _)| *key);
    if let Some(key) = conflicting.or(section.value("fields").map(|_| "fields")) {
        report.error(
            section.pointer_to(key),
            "cannot be combined with `vrl`. Set the field in the program, or remove `vrl`",
        );
        return None;
    }
    let (program, normalized) = script::read(section, ProgramPurpose::Change, report)?;
    Some(ConfiguredStep {
        branches: OutputBranches::single(),
        // A program parses the fields that it names by itself, which is cheaper.
        reads_payload: program.fields().is_none(),
        action: StepAction::traced(VrlMappingStep(program)),
        normalized,
    })
}

fn read(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<ConfiguredStep> {
    if section.value(script::KEY).is_some() {
        return read_program(section, report);
    }
    let mut entries: Vec<(String, &str, &Value)> = Vec::new();
    let pointer = section.pointer_to("fields");
    match section.value("fields") {
        None => {}
        Some(Value::Object(fields)) => {
            let field_entries = fields.iter();
            entries.extend(field_entries.map(|(path, value)| {
                (format!("{pointer}/{}", escape(path)), path.as_str(), value)
            }));
        }
        Some(_) => report.error(pointer, "must be an object that maps paths to values"),
    }
    for (key, value) in section.starting_with("column.") {
        entries.push((section.pointer_to(key), &key["column.".len()..], value));
    }
    if entries.is_empty() && report.problems.is_empty() {
        let message = "at least one field is required: `fields: {PATH: VALUE}`";
        report.error(section.pointer_to("fields"), message);
    }
    check_overlaps(&entries, report);
    let mut assignments = Vec::new();
    let mut fields = Map::new();
    let mut has_errors = entries.is_empty();
    for (pointer, path, value) in entries {
        match FieldAssignment::read(path, value, &pointer, report) {
            Some(assignment) => assignments.push(assignment),
            None => has_errors = true,
        }
        fields.insert(path.to_owned(), value.clone());
    }
    if has_errors {
        return None;
    }
    assignments.sort_by_key(|entry| !entry.path.has_wildcard());
    let mut normalized = Map::new();
    normalized.insert("fields".to_owned(), Value::Object(fields));
    Some(ConfiguredStep {
        branches: OutputBranches::single(),
        action: StepAction::traced(MappingStep(assignments)),
        reads_payload: true,
        normalized,
    })
}

/// Rejects a path that is nested in another, because the result would depend on their order.
fn check_overlaps(entries: &[(String, &str, &Value)], report: &mut ValidationReport) {
    let indexed = entries.iter().enumerate();
    let mut sorted: Vec<_> = indexed
        .map(|(index, (_, path, _))| (segments(path), index))
        .collect();
    sorted.sort();
    for pair in sorted.windows(2) {
        if pair[1].0.starts_with(&pair[0].0) {
            let (outer, (pointer, inner, _)) = (entries[pair[0].1].1, &entries[pair[1].1]);
            report.error(pointer, format!("`{inner}` is also set by `{outer}`"));
        }
    }
}

/// Splits a path into segments. A segment that contains dots is split too, because a dotted path
/// can also refer to it.
fn segments(path: &str) -> Vec<String> {
    let dotted = match path.strip_prefix('/') {
        Some(exact) => exact
            .replace('/', ".")
            .replace("~1", "/")
            .replace("~0", "~"),
        None => path.to_owned(),
    };
    dotted.split('.').map(str::to_owned).collect()
}

impl FieldAssignment {
    fn read(
        path: &str,
        value: &Value,
        pointer: &str,
        report: &mut ValidationReport,
    ) -> Option<Self> {
        let (parts, is_exact) = (segments(path), path.starts_with('/'));
        if parts.len() > DEPTH_MAX || (!is_exact && parts.iter().any(String::is_empty)) {
            let message = format!(
                "`{path}` is not a valid path. Use up to {DEPTH_MAX} dot-separated names, or a \
                 JSON pointer such as `/labels/owner.mail`"
            );
            report.error(pointer, message);
            return None;
        }
        if let Some((prefix, field)) = path_prefix(path) {
            let message = format!(
                "sets the top-level `{field}` if it exists, and otherwise `{field}` inside a \
                 field named `{prefix}`. To always set the top-level field, write `{field}`"
            );
            report.warn(pointer, message);
        }
        let copied = value.as_str().and_then(|text| text.strip_prefix("source."));
        if let Some(function) = value.as_str().and_then(called_function) {
            let message = format!(
                "function `{function}` requires a `vrl` program; only a literal or \
                 `source.PATH` is allowed here"
            );
            report.error(pointer, message);
            return None;
        }
        Some(Self {
            path: match copied {
                Some(from) => FieldPath::new(path).with_copies_of(from),
                None => FieldPath::new(path),
            },
            value: match copied {
                Some(path) => AssignedValue::Copy(path.to_owned()),
                None => AssignedValue::Literal(value.clone()),
            },
        })
    }
}

/// Returns the function name if the string is a Go Hermod function call, `name(…)`.
fn called_function(text: &str) -> Option<&str> {
    let (name, rest) = text.trim().split_once('(')?;
    (rest.ends_with(')') && GO_FUNCTIONS.contains(&name.trim())).then_some(name.trim())
}

impl Transform for MappingStep {
    fn apply(
        &self,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        images::change_and_emit(message, outputs, |image, image_name| {
            self.map(image, image_name)
        })
    }
}

impl TraceFields for MappingStep {
    fn reach(&self) -> StepReach {
        StepReach::of(self.0.iter().map(|assignment| &assignment.path))
    }

    fn trace(&self, probe: &mut SchemaProbe) {
        // A probe on which the step fails stands for rows on which it fails.
        self.map(&mut probe.root, "payload").ok();
    }
}

impl MappingStep {
    fn map(&self, root: &mut Value, image_name: &str) -> Result<(), TransformError> {
        let actual = match root {
            Value::Object(_) => None,
            Value::Array(_) if self.0.iter().all(|entry| entry.path.has_wildcard()) => None,
            Value::Array(_) => Some("an array"),
            _ => Some("a scalar"),
        };
        if let Some(actual) = actual {
            return Err(TransformError::new(format!(
                "{image_name} is {actual}, not a JSON object, so no field can be set"
            )));
        }
        // Read all values before writing any, so that fields can be swapped.
        let values: Vec<Value> = self
            .0
            .iter()
            .map(|entry| entry.value.resolve(root))
            .collect();
        for (assignment, value) in self.0.iter().zip(values) {
            let result = assignment.path.set(root, value);
            result.map_err(|error| set_error(root, &error))?;
        }
        Ok(())
    }
}

/// Explains why a field cannot be set, suggesting a wildcard for array elements.
fn set_error(root: &Value, error: &PathError) -> TransformError {
    if let PathError::NotAnObject { at, path } = error
        && !path.starts_with('/')
        && get_path(root, at).is_some_and(Value::is_array)
        && let Some(rest) = path.strip_prefix(at.as_str())
    {
        return TransformError::new(format!(
            "cannot set `{path}` because `{at}` is an array. Use `{at}.*{rest}` to set it in every element"
        ));
    }
    TransformError::new(error.to_string())
}

impl AssignedValue {
    fn resolve(&self, root: &Value) -> Value {
        match self {
            Self::Literal(value) => value.clone(),
            Self::Copy(path) => get_path(root, path).cloned().unwrap_or(Value::Null),
        }
    }
}
