//! Reads and validates workflow files in JSON or YAML, tracking the line of each value.

pub mod defaults;
pub mod edition;
mod json;
mod schema_files;
mod yaml;

use std::{
    collections::BTreeMap,
    fmt, fs,
    io::{self, Read as _},
    path::{Path, PathBuf},
};

use hermod_api::ErrorCode;
use hermod_engine::{
    ConnectorCatalog, ValidatedWorkflow, WorkflowPlan, WorkflowTestResults, check,
    internal::{Edition, PointerMap, expand_connections, expand_despite_errors, is_short_form},
    run_tests,
};
use hermod_model::document::{BundleRef, ConnectorRef, WorkflowRef};
use hermod_sdk::{ConfigProblem, ConfigProblems};
use serde::Serialize;
use serde_json::{Value, json};

use crate::error::{CommandError, ErrorDetail};

/// Maximum file size. A workflow with hundreds of steps takes about 100 KiB.
const FILE_BYTES_MAX: u64 = 8 << 20;

/// The file name that means standard input.
const STANDARD_INPUT: &str = "-";

/// File extensions of workflow documents.
pub(crate) const EXTENSIONS: [&str; 3] = ["json", "yaml", "yml"];

/// Maps the JSON pointer of each value to its 1-based line.
pub type LineIndex = BTreeMap<String, usize>;

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FileFindingSeverity {
    /// The document cannot be used.
    Error,
    /// The document is usable, but needs attention.
    Warning,
}

impl FileFindingSeverity {
    /// Returns the severity of a finding that is either a warning or an error.
    pub fn new(is_warning: bool) -> Self {
        if is_warning {
            Self::Warning
        } else {
            Self::Error
        }
    }
}

/// An error or warning about a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FileFinding {
    /// The file.
    pub file: PathBuf,
    /// The line, if known.
    pub line: Option<usize>,
    /// JSON pointer to the value, empty for the whole document.
    pub pointer: String,
    /// The severity.
    pub severity: FileFindingSeverity,
    /// The problem and how to fix it.
    pub message: String,
}

impl fmt::Display for FileFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.file.display())?;
        if let Some(line) = self.line {
            write!(f, "{line}:")?;
        }
        if !self.pointer.is_empty() {
            write!(f, " {}:", self.pointer)?;
        }
        if self.severity == FileFindingSeverity::Warning {
            write!(f, " warning:")?;
        }
        write!(f, " {}", self.message)
    }
}

impl From<&FileFinding> for ErrorDetail {
    fn from(finding: &FileFinding) -> Self {
        let text = finding.to_string();
        let mut value = json!(finding);
        value["text"] = text.as_str().into();
        Self { text, value }
    }
}

/// A JSON or YAML syntax error, or a duplicate key.
#[derive(Debug, PartialEq, Eq)]
pub struct DocumentSyntaxError {
    pub line: Option<usize>,
    pointer: String,
    pub message: String,
}

impl DocumentSyntaxError {
    fn at(line: usize, message: impl Into<String>) -> Self {
        Self {
            line: Some(line),
            pointer: String::new(),
            message: message.into(),
        }
    }

    /// Creates an error about the key at `pointer`.
    fn at_key(line: usize, pointer: String, message: impl Into<String>) -> Self {
        Self {
            pointer,
            ..Self::at(line, message)
        }
    }
}

/// Where the values of a document are in its file.
#[derive(Debug, Default)]
struct ValueLocations {
    lines: LineIndex,
    /// Empty unless the document was expanded from the short form.
    origins: PointerMap,
}

impl ValueLocations {
    fn finding(
        &self,
        file: &Path,
        severity: FileFindingSeverity,
        pointer: &str,
        message: &str,
    ) -> FileFinding {
        let pointer = self.origins.original(pointer);
        FileFinding {
            file: file.to_owned(),
            line: line_of(&self.lines, &pointer),
            pointer,
            severity,
            message: message.to_owned(),
        }
    }
}

/// A parsed file.
#[derive(Debug)]
pub struct ParsedDocument {
    /// The file.
    pub file: PathBuf,
    /// The parsed content.
    pub value: Value,
    locations: ValueLocations,
}

/// A workflow document that passed validation.
pub struct ValidatedBundle {
    /// The document in the long form.
    pub bundle: Value,
    /// The result of validation.
    pub checked: ValidatedWorkflow,
    locations: ValueLocations,
}

impl ValidatedBundle {
    /// Runs the tests embedded in the workflow.
    pub fn test(&self) -> Result<WorkflowTestResults, ConfigProblems> {
        match BundleRef::from(&self.bundle).workflow().members() {
            Some(workflow) => run_tests(workflow, &self.checked.plan),
            None => Ok(WorkflowTestResults::default()),
        }
    }

    /// Converts a problem in this document into a finding for `file`.
    pub fn finding(
        &self,
        file: &Path,
        severity: FileFindingSeverity,
        problem: &ConfigProblem,
    ) -> FileFinding {
        self.locations
            .finding(file, severity, &problem.pointer, &problem.message)
    }

    /// Returns the plan, with a version of the creation-time defaults of its sources and sinks applied.
    pub fn plan_with_defaults(mut self, version: u8) -> WorkflowPlan {
        let catalog = catalog();
        let sources = catalog.sources.iter();
        let sources = sources.map(|entry| ("sources", entry.spec.kind, entry.schema()));
        let sinks = catalog.sinks.iter();
        let sinks = sinks.map(|entry| ("sinks", entry.spec.kind, entry.schema()));
        for (section, kind, schema) in sources.chain(sinks) {
            let schema = defaults::with_defaults_of(schema, version);
            let connectors = self.bundle.get_mut(section).and_then(Value::as_array_mut);
            let documents = connectors
                .into_iter()
                .flatten()
                .filter_map(Value::as_object_mut);
            for document in
                documents.filter(|document| ConnectorRef::from(&**document).kind() == kind)
            {
                defaults::silence_chosen(document, &schema);
                hermod_sdk::apply_new_defaults(document, &schema, None);
            }
        }
        // The defaults that connectors add are valid, which a test enforces.
        check(&self.bundle, &catalog).map_or(self.checked.plan, |checked| checked.plan)
    }
}

/// The result of validating a set of files.
#[derive(Default)]
pub struct BundleValidationReport {
    /// The valid documents and their files.
    pub valid: Vec<(PathBuf, ValidatedBundle)>,
    /// All findings, in file order.
    pub findings: Vec<FileFinding>,
}

impl BundleValidationReport {
    /// Returns whether no document has an error.
    pub fn passed(&self) -> bool {
        self.findings
            .iter()
            .all(|finding| finding.severity == FileFindingSeverity::Warning)
    }
}

impl BundleValidationReport {
    /// Runs the tests of the valid workflows. A failing test is a warning unless its workflow
    /// requires all tests to pass.
    pub fn test(&mut self) {
        for (file, valid) in &self.valid {
            let (problems, severity): (Vec<ConfigProblem>, _) = match valid.test() {
                Ok(tests) if tests.must_pass => {
                    (tests.problems().collect(), FileFindingSeverity::Error)
                }
                Ok(tests) => (tests.problems().collect(), FileFindingSeverity::Warning),
                Err(problems) => (
                    problems.iter().cloned().collect(),
                    FileFindingSeverity::Error,
                ),
            };
            let test_problems = problems.iter();
            self.findings
                .extend(test_problems.map(|problem| valid.finding(file, severity, problem)));
        }
    }
}

/// Reads and validates files, collecting all findings.
pub fn check_files(files: &[PathBuf]) -> BundleValidationReport {
    let mut report = BundleValidationReport::default();
    for file in files {
        check_file(file, &mut report);
    }
    check_duplicate_ids(&mut report);
    report
}

/// Reads and validates documents. Logs warnings and returns all errors in one failure.
pub fn load_validated(files: &[PathBuf]) -> Result<Vec<(PathBuf, ValidatedBundle)>, CommandError> {
    let report = check_files(files);
    if !report.passed() {
        let errors = report
            .findings
            .iter()
            .filter(|f| f.severity == FileFindingSeverity::Error);
        let errors = errors.map(ErrorDetail::from).collect();
        return Err(
            CommandError::new(ErrorCode::Document, ErrorCode::Document.title())
                .with_details(errors),
        );
    }
    for finding in &report.findings {
        tracing::warn!(
            file = %finding.file.display(), line = finding.line, pointer = finding.pointer,
            "{}", finding.message
        );
    }
    Ok(report.valid)
}

/// Validates a document in either form that is not in a file. Errors call it `name`.
pub fn validate_value(name: &Path, value: Value) -> Result<ValidatedBundle, CommandError> {
    let document = ParsedDocument {
        file: name.to_owned(),
        value,
        locations: ValueLocations::default(),
    };
    let mut report = BundleValidationReport::default();
    match document.into_long_form() {
        Ok(document) => check_document(document, &mut report),
        Err(findings) => report.findings = findings,
    }

    let (_, valid) = report
        .valid
        .pop()
        .ok_or_else(|| invalid(&report.findings))?;
    Ok(valid)
}

/// Returns the failure for a document with errors.
pub fn invalid(errors: &[FileFinding]) -> CommandError {
    CommandError::new(ErrorCode::Document, ErrorCode::Document.title())
        .with_details(errors.iter().map(ErrorDetail::from).collect())
}

fn check_file(file: &Path, report: &mut BundleValidationReport) {
    let first = report.findings.len();
    match parse(file).map(ParsedDocument::prepare) {
        Ok((document, errors)) if errors.is_empty() => check_document(document, report),
        Ok((document, errors)) => {
            let remaining = document.remaining_errors(&errors);
            report.findings.extend(errors.into_iter().chain(remaining));
        }
        Err(finding) => report.findings.push(finding),
    }
    report.findings[first..].sort_by_key(|finding| finding.line);
}

fn check_document(document: ParsedDocument, report: &mut BundleValidationReport) {
    match check(&document.value, &catalog()) {
        Ok(checked) => {
            let workflow = BundleRef::from(&document.value).workflow().members();
            let unknown =
                workflow.map_or_else(Vec::new, |workflow| checked.unknown_test_keys(workflow));
            if !unknown.is_empty() {
                let errors = unknown
                    .iter()
                    .map(|key| document.finding(FileFindingSeverity::Error, key));
                return report.findings.extend(errors);
            }
            let warnings = checked.warnings.iter();
            report.findings.extend(
                warnings.map(|warning| document.finding(FileFindingSeverity::Warning, warning)),
            );
            let ParsedDocument {
                file,
                value,
                locations,
            } = document;
            let valid = ValidatedBundle {
                bundle: value,
                checked,
                locations,
            };
            report.valid.push((file, valid));
        }
        Err(problems) => {
            let errors = problems.iter();
            report.findings.extend(
                errors.map(|problem| document.finding(FileFindingSeverity::Error, problem)),
            );
        }
    }
}

/// Returns the catalog of all known connectors.
pub fn catalog() -> ConnectorCatalog {
    #[cfg(test)]
    hermod_connectors::internal::install();

    let connectors = hermod_connectors_kit::registry::installed();
    ConnectorCatalog {
        sources: connectors.known_sources(),
        sinks: connectors.known_sinks(),
    }
}

/// Reports duplicate workflow IDs, which would make two workflows share one buffer.
fn check_duplicate_ids(report: &mut BundleValidationReport) {
    let mut seen: BTreeMap<&str, &Path> = BTreeMap::new();
    let mut duplicates = Vec::new();
    for (file, valid) in &report.valid {
        let id = &*valid.checked.plan.id;
        match seen.get(id) {
            Some(first) => duplicates.push(FileFinding {
                file: file.clone(),
                line: None,
                pointer: valid.locations.origins.original("/workflow/id"),
                severity: FileFindingSeverity::Error,
                message: format!(
                    "workflow ID `{id}` is already used in `{}`",
                    first.display()
                ),
            }),
            None => {
                seen.insert(id, file);
            }
        }
    }
    report.findings.extend(duplicates);
}

impl ParsedDocument {
    /// Expands a workflow in the short form, which by default is named after its file.
    pub fn into_long_form(mut self) -> Result<Self, Vec<FileFinding>> {
        let errors = self.expand();
        if errors.is_empty() {
            Ok(self)
        } else {
            Err(errors)
        }
    }

    /// Expands as much as possible, and returns the errors in the short form's structure.
    fn expand(&mut self) -> Vec<FileFinding> {
        if !is_short_form(&self.value) {
            let bundle = BundleRef::from(&self.value);
            if bundle.workflow_section().is_none()
                && bundle.connections_section().is_some_and(Value::is_object)
            {
                self.locations.origins = expand_connections(&mut self.value);
            }
            return Vec::new();
        }

        let stem = self.file.file_stem().and_then(|stem| stem.to_str());
        let (expanded, problems) =
            expand_despite_errors(&self.value, stem.filter(|stem| *stem != STANDARD_INPUT));
        let errors = problems
            .iter()
            .map(|problem| self.finding(FileFindingSeverity::Error, problem))
            .collect();
        self.value = expanded.bundle;
        self.locations.origins = expanded.origins;
        errors
    }

    /// Brings the document into the long form, with its edition and its schema files. If there are
    /// errors, the result serves only to find the remaining ones.
    fn prepare(mut self) -> (Self, Vec<FileFinding>) {
        let mut errors = self.expand();
        errors.extend(schema_files::inline(&mut self));

        // A workflow that is not wrapped in a bundle already has its edition in place.
        if WorkflowRef::from(&self.value).steps_section().is_none()
            && let Err(problem) = Edition::move_into_workflow(&mut self.value)
        {
            errors.push(self.finding(FileFindingSeverity::Error, &problem));
        }
        (self, errors)
    }

    /// Validates a document that could not be [prepared](Self::prepare) in full. Leaves out the
    /// errors that are `known`, and those about a schema whose file could not be read.
    fn remaining_errors(&self, known: &[FileFinding]) -> Vec<FileFinding> {
        let unread = schema_files::file_references(&self.value);
        let problems = check(&self.value, &catalog()).err().unwrap_or_default();
        problems
            .iter()
            .filter(|problem| !self.locations.origins.is_stand_in(&problem.pointer))
            .filter(|problem| {
                !unread
                    .iter()
                    .any(|(pointer, _)| *pointer == problem.pointer)
            })
            .map(|problem| self.finding(FileFindingSeverity::Error, problem))
            .filter(|finding| !known.contains(finding))
            .collect()
    }

    /// Returns whether the file has a workflow in the short form.
    pub fn was_expanded(&self) -> bool {
        !self.locations.origins.is_empty()
    }

    fn finding(&self, severity: FileFindingSeverity, problem: &ConfigProblem) -> FileFinding {
        self.finding_at(severity, &problem.pointer, &problem.message)
    }

    /// Creates a finding for the value at `pointer`.
    pub fn finding_at(
        &self,
        severity: FileFindingSeverity,
        pointer: &str,
        message: &str,
    ) -> FileFinding {
        self.locations
            .finding(&self.file, severity, pointer, message)
    }
}

/// Returns the line of a value, or of its closest ancestor if the value does not exist.
fn line_of(lines: &LineIndex, pointer: &str) -> Option<usize> {
    let mut pointer = pointer;
    loop {
        if let Some(line) = lines.get(pointer) {
            return Some(*line);
        }
        pointer = &pointer[..pointer.rfind('/')?];
    }
}

/// Serializes a document as YAML.
pub fn yaml(document: &Value) -> String {
    yaml::write(document)
}

/// Parses YAML that is not a workflow bundle.
pub(crate) fn parse_yaml(text: &str) -> Result<(Value, LineIndex), DocumentSyntaxError> {
    yaml::parse(text)
}

/// Parses the text of a YAML or JSON file.
pub fn parse_text(text: &str) -> Result<Value, DocumentSyntaxError> {
    parse_yaml(text.trim_start_matches('\u{feff}')).map(|(value, _)| value)
}

/// Reads a file, with a workflow in the long form that includes its edition and its schema files.
pub fn read(file: &Path) -> Result<ParsedDocument, Vec<FileFinding>> {
    let (document, errors) = parse(file).map_err(|finding| vec![finding])?.prepare();
    if errors.is_empty() {
        Ok(document)
    } else {
        Err(errors)
    }
}

/// Parses a file as it is written. `-` reads standard input as YAML, which is a superset of JSON.
pub fn parse(file: &Path) -> Result<ParsedDocument, FileFinding> {
    let unreadable = |message: String| FileFinding {
        // I10: the argument may be a database's URL in place of a file.
        file: crate::error::hide_passwords(&file.to_string_lossy()).into(),
        line: None,
        pointer: String::new(),
        severity: FileFindingSeverity::Error,
        message,
    };
    let text =
        read_text(file).map_err(|error| unreadable(format!("cannot read the file: {error}")))?;
    let is_stdin = file == Path::new(STANDARD_INPUT);
    let parsed = match extension(file).as_deref() {
        Some("json") => json::parse(&text),
        Some("yaml" | "yml") => yaml::parse(&text),
        _ if is_stdin => yaml::parse(&text),
        _ => {
            return Err(unreadable(
                "the file name must end in `.json`, `.yaml` or `.yml`".to_owned(),
            ));
        }
    };
    let (mut value, lines) = parsed.map_err(|syntax_error| FileFinding {
        line: syntax_error.line,
        pointer: syntax_error.pointer,
        ..unreadable(syntax_error.message)
    })?;

    // This key only tells an editor where the document's JSON Schema is.
    if let Some(members) = value.as_object_mut() {
        members.shift_remove("$schema");
    }
    Ok(ParsedDocument {
        file: file.to_owned(),
        value,
        locations: ValueLocations {
            lines,
            origins: PointerMap::default(),
        },
    })
}

/// Returns a file's extension in lower case.
pub fn extension(file: &Path) -> Option<String> {
    Some(file.extension()?.to_str()?.to_ascii_lowercase())
}

/// Returns whether a file is named like a workflow document.
pub fn has_document_extension(file: &Path) -> bool {
    extension(file).is_some_and(|extension| EXTENSIONS.contains(&&*extension))
}

fn read_text(file: &Path) -> io::Result<String> {
    if file == Path::new(STANDARD_INPUT) {
        let mut bytes = Vec::new();
        let length = io::stdin()
            .take(FILE_BYTES_MAX + 1)
            .read_to_end(&mut bytes)?;
        if length as u64 > FILE_BYTES_MAX {
            let message = format!("the input exceeds the limit of {FILE_BYTES_MAX} bytes");
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
        }
        return hermod_sdk::decode_text(bytes);
    }
    let bytes = fs::metadata(file)?.len();
    if bytes > FILE_BYTES_MAX {
        let message = format!("{bytes} bytes exceed the limit of {FILE_BYTES_MAX}");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    hermod_sdk::read_text(file)
}

/// Lists the workflow documents in a directory, sorted by name. Skips hidden files.
pub fn files_in(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let hidden = path
            .file_name()
            .is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
        if !hidden && has_document_extension(&path) && path.is_file() {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

/// Appends an escaped key to a JSON pointer.
pub(crate) fn child_pointer(pointer: &str, name: &str) -> String {
    format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_value_uses_line_of_ancestor() {
        let lines = LineIndex::from([(String::new(), 1), ("/a".to_owned(), 2)]);
        assert_eq!(line_of(&lines, "/a/b/c"), Some(2));
        assert_eq!(line_of(&lines, "/x"), Some(1));
    }

    #[test]
    fn formats_finding_like_compiler_message() {
        let finding = FileFinding {
            file: "w.yaml".into(),
            line: Some(3),
            pointer: "/workflow/nodes/0".to_owned(),
            severity: FileFindingSeverity::Error,
            message: "`id` is missing".to_owned(),
        };
        assert_eq!(
            finding.to_string(),
            "w.yaml:3: /workflow/nodes/0: `id` is missing"
        );
    }
}
