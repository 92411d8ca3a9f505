//! Tests embedded in a workflow, which compare its output for given messages with the expected
//! output.
//!
//! No connector is opened and nothing is written. Messages go through the graph as they would in
//! the dispatcher, and each sink's input is compared with the test's expectation.

pub(crate) mod answers;

use std::{
    cmp::Ordering,
    collections::{BTreeMap, HashSet},
    time::{Duration, Instant},
};

use hermod_sdk::{
    ConfigProblem, ConfigProblems, Decimal, Message, Operation, Payload, Text, parse_json,
};
use serde_json::{Map, Value};

use super::keys::{TESTS, TESTS_MUST_PASS};
use crate::{
    ValidatedWorkflow, WorkflowPlan,
    graph::{
        CompiledGraph, EvaluationOutput, GraphInput, GraphTarget, SinkSet, Unobserved,
        operator::OperatorSimulator,
    },
    plan::{DocumentSection, UnparsedKeys, ValidationReport, text_of},
    primitives::clock,
};

/// Maximum number of tests per workflow.
const TESTS_MAX: usize = 200;
/// Time limit for all tests together. Tests that remain after it are skipped (I9).
const TIME_MAX: Duration = Duration::from_secs(10);
/// Maximum number of payload bytes to show in a failure.
const PREVIEW_BYTES: usize = 300;

/// Results of a workflow's tests.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct WorkflowTestResults {
    /// Outcome of each test, in document order.
    pub outcomes: Vec<TestOutcome>,
    /// Whether the workflow requires all tests to pass (`tests_must_pass`).
    pub must_pass: bool,
}

/// Outcome of one test.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TestOutcome {
    /// Name of the test.
    pub name: String,
    /// JSON pointer to the test, `/workflow/tests/…`.
    pub pointer: String,
    /// Differences from the expected output. Empty if the test passed.
    pub failures: Vec<String>,
}

impl WorkflowTestResults {
    /// Returns a problem for each failed test.
    pub fn problems(&self) -> impl Iterator<Item = ConfigProblem> {
        let failed = self
            .outcomes
            .iter()
            .filter(|outcome| !outcome.failures.is_empty());
        failed.map(|outcome| ConfigProblem {
            pointer: outcome.pointer.clone(),
            message: format!(
                "test `{}` failed: {}",
                outcome.name,
                outcome.failures.join("; ")
            ),
        })
    }
}

/// A parsed test case.
struct WorkflowTestCase {
    name: String,
    pointer: String,
    messages: Vec<Message>,
    expected: BTreeMap<Text, Vec<Value>>,
    /// Mocked lookup results, by step.
    answers: Map<String, Value>,
    /// Substring expected in the reason of the dead letter.
    dead_letter: Option<String>,
}

/// Runs the tests embedded in a validated workflow.
///
/// # Errors
/// Returns the validation errors of the tests themselves, with pointers under `/workflow/tests/…`.
pub fn run_tests(
    workflow: &Map<String, Value>,
    plan: &WorkflowPlan,
) -> Result<WorkflowTestResults, ConfigProblems> {
    let mut report = ValidationReport::default();
    let mut section = DocumentSection::from_map(workflow, "/workflow");
    let must_pass = section.flag(TESTS_MUST_PASS, &mut report) == Some(true);
    if section.value(TESTS).is_none() {
        return Ok(WorkflowTestResults {
            outcomes: Vec::new(),
            must_pass,
        });
    }
    let (cases, graph, sinks) = parse_tests(&mut section, plan, &mut report)?;
    if !report.problems.is_empty() {
        return Err(report.problems);
    }
    let started = Instant::now();
    let outcomes = cases.into_iter().map(|case| {
        let failures = if started.elapsed() < TIME_MAX {
            run(&case, &graph, &sinks)
        } else {
            let seconds = TIME_MAX.as_secs();
            vec![format!(
                "skipped: the preceding tests took more than {seconds} seconds"
            )]
        };
        TestOutcome {
            name: case.name,
            pointer: case.pointer,
            failures,
        }
    });
    Ok(WorkflowTestResults {
        outcomes: outcomes.collect(),
        must_pass,
    })
}

impl ValidatedWorkflow {
    /// Returns the unknown keys in the validated workflow's tests, without running them.
    pub fn unknown_test_keys(&self, workflow: &Map<String, Value>) -> Vec<ConfigProblem> {
        let (mut section, mut report) = (
            DocumentSection::from_map(workflow, "/workflow"),
            ValidationReport::default(),
        );
        if section.value(TESTS).is_none()
            || parse_tests(&mut section, &self.plan, &mut report).is_err()
        {
            return Vec::new();
        }
        let problems = report.problems.iter();
        let unknown = problems.filter(|problem| problem.message.starts_with("unknown key `"));
        unknown.cloned().collect()
    }
}

/// Parses all tests of a workflow, and returns them with the graph and the sinks that they run
/// against.
fn parse_tests(
    section: &mut DocumentSection<'_>,
    plan: &WorkflowPlan,
    report: &mut ValidationReport,
) -> Result<(Vec<WorkflowTestCase>, CompiledGraph, Vec<Text>), ConfigProblems> {
    let sinks: Vec<Text> = plan.written().map(|sink| sink.id.clone()).collect();
    let pointer = section.pointer_to(TESTS);
    let test_sections = section.sections(TESTS, report).unwrap_or_default();
    if test_sections.len() > TESTS_MAX {
        let message = format!(
            "found {} tests, but a workflow can have at most {TESTS_MAX}",
            test_sections.len()
        );
        report.error(pointer, message);
    }
    let graph = CompiledGraph::compile(&plan.graph, GraphTarget::Sinks(&sinks))?
        .with_checks(plan.options().checks);
    let test_sections = test_sections.into_iter().flatten();
    let cases =
        test_sections.filter_map(|mut section| parse_test(&mut section, &sinks, &graph, report));
    let cases: Vec<WorkflowTestCase> = cases.collect();
    Ok((cases, graph, sinks))
}

fn parse_test(
    section: &mut DocumentSection<'_>,
    sinks: &[Text],
    graph: &CompiledGraph,
    report: &mut ValidationReport,
) -> Option<WorkflowTestCase> {
    let pointer = section.pointer().to_owned();
    let name = section.required("name", report).map(str::to_owned);
    let single = section.section("message", report);
    let has_many = section.value("messages").is_some();
    let listed = has_many.then(|| section.sections("messages", report));
    let listed = listed.flatten().unwrap_or_default();
    let inputs: Vec<_> = single
        .into_iter()
        .chain(listed.into_iter().flatten())
        .collect();
    if inputs.is_empty() {
        report.error(
            pointer,
            "`message` is missing; add `message: {payload: …}`, or list several in `messages`",
        );
        return None;
    }
    let messages = inputs.into_iter().zip(1..).map(|(mut inputs, number)| {
        let mut message = parse_message(&mut inputs, report)?;
        if message.id.is_empty() {
            message.id = format!("test-{number}").into();
        }
        Some(message)
    });
    let messages: Vec<_> = messages.collect();
    let dead_letter = section.text("dead_letter", report).map(str::to_owned);
    let stubs = section.map("answers", report).unwrap_or_default();
    answers::check(&stubs, &section.pointer_to("answers"), graph, report);
    let mut expected = BTreeMap::new();
    let expect_pointer = section.pointer_to("expect");
    for (sink, payloads) in section.map("expect", report).unwrap_or_default() {
        let expect_pointer = format!("{expect_pointer}/{}", crate::plan::escape(&sink));
        if !sinks.iter().any(|id| **id == *sink) {
            report.error(expect_pointer, format!("unknown sink `{sink}`"));
            continue;
        }
        let Value::Array(payloads) = payloads else {
            report.error(
                expect_pointer,
                "must be an array of payloads. Use `[]` to expect none",
            );
            continue;
        };
        expected.insert(Text::from(sink), payloads);
    }
    if expected.is_empty() && dead_letter.is_none() {
        let message = "the test has no expectations; list sinks and their payloads in `expect`, or set `dead_letter`";
        report.error(pointer.as_str(), message);
    }
    section.check_unread_keys(&UnparsedKeys::NONE, report);
    Some(WorkflowTestCase {
        name: name?,
        pointer,
        messages: messages.into_iter().collect::<Option<_>>()?,
        expected,
        answers: stubs,
        dead_letter,
    })
}

fn parse_message(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<Message> {
    let payload = section.value("payload").map(payload_bytes);
    let before = section.value("before").map(payload_bytes);
    let names = Operation::ALL.map(|operation| (operation.name(), operation));
    let operation = section.one_of("operation", &names, report);
    let mut text = |key| section.text(key, report).map(str::to_owned);
    let [id, key, database, schema, table, time] =
        ["id", "key", "database", "schema", "table", "time"].map(&mut text);
    let metadata = section.map("metadata", report).unwrap_or_default();
    let time = time.map(|time| time.parse::<jiff::Timestamp>());
    if let Some(Err(error)) = &time {
        report.error(section.pointer_to("time"), error.to_string());
    }
    section.check_unread_keys(&UnparsedKeys::NONE, report);
    if payload.is_none() && before.is_none() {
        report.error(section.pointer(), "`payload` is missing");
        return None;
    }
    let payload = payload.map_or_else(Payload::absent, Payload::from);
    let mut message = Message::new(id.unwrap_or_default(), payload);
    message.operation = operation.unwrap_or_default();
    message.before = before.map(Into::into);
    message.key = key.map(Into::into);
    message.database = database.unwrap_or_default().into();
    message.schema = schema.unwrap_or_default().into();
    message.table = table.unwrap_or_default().into();
    message.ingest_time_ms = time
        .and_then(Result::ok)
        .map_or(0, jiff::Timestamp::as_millisecond);
    for (name, value) in metadata {
        message.metadata.set(name, text_of(&value));
    }
    Some(message)
}

/// Returns a string's own bytes, or the JSON encoding of any other value.
fn payload_bytes(value: &Value) -> Vec<u8> {
    match value {
        Value::String(text) => text.clone().into_bytes(),
        other => other.to_string().into_bytes(),
    }
}

/// Runs a test and returns the differences from the expected output.
fn run(case: &WorkflowTestCase, graph: &CompiledGraph, sinks: &[Text]) -> Vec<String> {
    let mut out = EvaluationOutput::default();
    out.lookups = answers::lookup_results([&case.answers], graph);
    let rejections = evaluate_test(case, graph, sinks.len(), &mut out);
    let mut failures = Vec::new();
    let reasons = out.failures.iter().map(|failure| failure.reason.as_str());
    let reasons: Vec<&str> = reasons
        .chain(rejections.iter().map(String::as_str))
        .collect();
    match &case.dead_letter {
        None if !reasons.is_empty() => {
            failures.push(format!("unexpected dead letter: {}", reasons.join("; ")));
        }
        Some(fragment)
            if !reasons
                .iter()
                .any(|reason| reason.contains(fragment.as_str())) =>
        {
            failures.push(if reasons.is_empty() {
                "expected a dead letter, but there was none".to_owned()
            } else {
                format!(
                    "the dead letter has a different reason: {}",
                    reasons.join("; ")
                )
            });
        }
        _ => {}
    }
    for (index, sink) in sinks.iter().enumerate() {
        let expected = case.expected.get(sink).map_or(&[][..], Vec::as_slice);
        let actual = out.by_sink.get(index).map_or(&[][..], Vec::as_slice);
        if actual.len() != expected.len() {
            let first = actual.first().map_or_else(String::new, |first| {
                format!(", starting with `{}`", preview(&first.payload))
            });
            failures.push(format!(
                "`{sink}` received {} messages instead of {}{first}",
                actual.len(),
                expected.len()
            ));
            continue;
        }
        for (actual, expected) in actual.iter().zip(expected) {
            if !payload_matches(&actual.payload, expected) {
                let expected = Payload::from(payload_bytes(expected));
                failures.push(format!(
                    "`{sink}` received `{}` instead of `{}`",
                    preview(&actual.payload),
                    preview(&expected)
                ));
            }
        }
    }
    failures
}

/// Sends a test's messages through the graph and then ends the input, so that stateful operators
/// emit their state. Returns the reasons why operators rejected messages.
fn evaluate_test(
    case: &WorkflowTestCase,
    graph: &CompiledGraph,
    sink_count: usize,
    out: &mut EvaluationOutput,
) -> Vec<String> {
    let operators = graph.stateful_operators();
    let all_sinks = SinkSet::all(sink_count + operators.len());
    let mut boundaries = InputBoundaries::default();
    for message in &case.messages {
        graph.enter(
            GraphInput::raw(message.clone()),
            all_sinks,
            out,
            &mut Unobserved,
        );
        boundaries.record(out);
    }
    let mut rejections = Vec::new();
    // Operators run in topological order, so each receives all upstream output.
    for (index, operator) in &operators {
        let mut simulator = OperatorSimulator::new(operator, clock::now_ms());
        let inputs = out.by_sink.get_mut(*index).map(std::mem::take);
        let mut emitted = Vec::new();
        let ends = boundaries.ends_at(*index);
        for (position, message) in inputs.unwrap_or_default().into_iter().enumerate() {
            if let Err(error) = simulator.process_part(message) {
                rejections.push(error.reason);
            }
            if ends.contains(&(position + 1)) {
                emitted.extend(simulator.end_input_message());
            }
        }
        emitted.extend(simulator.finish());
        for message in emitted {
            graph.enter(
                GraphInput::decoded(message),
                all_sinks,
                out,
                &mut Unobserved,
            );
            boundaries.record(out);
        }
    }
    rejections
}

/// Message counts of each sink and operator after each input. Messages between two counts derive
/// from the same input.
#[derive(Default)]
struct InputBoundaries(Vec<Vec<usize>>);

impl InputBoundaries {
    fn record(&mut self, out: &EvaluationOutput) {
        self.0.push(out.by_sink.iter().map(Vec::len).collect());
    }

    fn ends_at(&self, index: usize) -> HashSet<usize> {
        let counts = self
            .0
            .iter()
            .filter_map(|counts| counts.get(index).copied());
        counts.collect()
    }
}

fn preview(payload: &Payload) -> String {
    let head = payload.head(PREVIEW_BYTES);
    let text = String::from_utf8_lossy(&head).into_owned();
    if payload.size() > PREVIEW_BYTES {
        text + "…"
    } else {
        text
    }
}

/// Compares payloads as JSON if both are valid JSON, ignoring field order and number notation.
fn payload_matches(actual: &Payload, expected: &Value) -> bool {
    let bytes = actual.bytes();
    match (parse_json(&bytes), expected) {
        (_, Value::String(text)) if bytes == text.as_bytes() => true,
        (Ok(actual), expected) => json_equals(&actual, expected),
        (Err(_), _) => false,
    }
}

fn json_equals(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::Number(left), Value::Number(right)) => {
            match (
                Decimal::parse(left.as_str()),
                Decimal::parse(right.as_str()),
            ) {
                (Some(left), Some(right)) => left.compare(&right) == Ordering::Equal,
                _ => left == right,
            }
        }
        (Value::Array(left), Value::Array(right)) => {
            left.len() == right.len()
                && left
                    .iter()
                    .zip(right)
                    .all(|(left, right)| json_equals(left, right))
        }
        (Value::Object(left), Value::Object(right)) => {
            left.len() == right.len()
                && left.iter().all(|(name, value)| {
                    right
                        .get(name)
                        .is_some_and(|right| json_equals(value, right))
                })
        }
        _ => left == right,
    }
}
