//! Tests that stand in a workflow: what it does with a message, beside what it should.
//!
//! Nothing is opened and nothing written: a message goes through the graph as it would in the pass, and what its sinks would be
//! given is compared with what the test expects.

pub(crate) mod answers;

use std::{
    cmp::Ordering,
    collections::{BTreeMap, HashSet},
    time::{Duration, Instant},
};

use hermod_sdk::{Decimal, Message, Operation, Payload, Problem, Problems, Text, parse_json};
use serde_json::{Map, Value};

use crate::{
    Checked, WorkflowPlan, clock,
    document::{Keys, Report, Section, TESTS, TESTS_MUST_PASS},
    graph::{Evaluated, Goal, Graph, SinkSet, Witness},
    memory::Rehearsal,
};

/// Most tests of a workflow.
const TESTS_MAX: usize = 200;
/// How long all of them may take; those behind it are not run (I9).
const TIME_MAX: Duration = Duration::from_secs(10);
/// Letters of a payload that are shown.
const SHOWN: usize = 300;

/// What came of the tests of a workflow.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Tests {
    /// Each test, in the order of the document.
    pub outcomes: Vec<TestOutcome>,
    /// Whether the workflow wants none to fail (`tests_must_pass`).
    pub must_pass: bool,
}

/// What came of one test.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TestOutcome {
    /// What people call it.
    pub name: String,
    /// JSON pointer to it, `/workflow/tests/…`.
    pub pointer: String,
    /// What was otherwise than expected; nothing if it has passed.
    pub failures: Vec<String>,
}

impl Tests {
    /// Returns what people should know of tests that have failed.
    pub fn problems(&self) -> impl Iterator<Item = Problem> {
        let failed = self.outcomes.iter().filter(|one| !one.failures.is_empty());
        failed.map(|one| Problem {
            pointer: one.pointer.clone(),
            message: format!("test `{}` fails: {}", one.name, one.failures.join("; ")),
        })
    }
}

/// A test as it was read.
struct Trial {
    name: String,
    pointer: String,
    messages: Vec<Message>,
    expected: BTreeMap<Text, Vec<Value>>,
    /// By node: what it would find elsewhere.
    answers: Map<String, Value>,
    /// What the reason of its dead letter holds.
    dead_letter: Option<String>,
}

/// Runs the tests that stand in a workflow that was checked.
///
/// # Errors
/// What is wrong with the tests themselves, with pointers `/workflow/tests/…`.
pub fn run_tests(workflow: &Map<String, Value>, plan: &WorkflowPlan) -> Result<Tests, Problems> {
    let mut report = Report::default();
    let mut section = Section::of(workflow, "/workflow");
    let must_pass = section.flag(TESTS_MUST_PASS, &mut report) == Some(true);
    if section.value(TESTS).is_none() {
        return Ok(Tests {
            outcomes: Vec::new(),
            must_pass,
        });
    }
    let (trials, graph, sinks) = read_all(&mut section, plan, &mut report)?;
    if !report.problems.is_empty() {
        return Err(report.problems);
    }
    let begun = Instant::now();
    let outcomes = trials.into_iter().map(|trial| {
        let failures = if begun.elapsed() < TIME_MAX {
            run(&trial, &graph, &sinks)
        } else {
            let seconds = TIME_MAX.as_secs();
            vec![format!(
                "not run: those before it took more than {seconds} seconds"
            )]
        };
        TestOutcome {
            name: trial.name,
            pointer: trial.pointer,
            failures,
        }
    });
    Ok(Tests {
        outcomes: outcomes.collect(),
        must_pass,
    })
}

impl Checked {
    /// Returns the unknown keys in the tests of the workflow that was checked, without running them.
    pub fn unknown_test_keys(&self, workflow: &Map<String, Value>) -> Vec<Problem> {
        let (mut section, mut report) = (Section::of(workflow, "/workflow"), Report::default());
        if section.value(TESTS).is_none()
            || read_all(&mut section, &self.plan, &mut report).is_err()
        {
            return Vec::new();
        }
        let problems = report.problems.iter();
        let unknown = problems.filter(|problem| problem.message.starts_with("unknown key `"));
        unknown.cloned().collect()
    }
}

/// Reads all tests of a workflow, with the graph and the sinks that they run on.
fn read_all(
    section: &mut Section<'_>,
    plan: &WorkflowPlan,
    report: &mut Report,
) -> Result<(Vec<Trial>, Graph, Vec<Text>), Problems> {
    let sinks: Vec<Text> = plan.written().map(|sink| sink.id.clone()).collect();
    let at = section.at(TESTS);
    let listed = section.sections(TESTS, report).unwrap_or_default();
    if listed.len() > TESTS_MAX {
        let message = format!("{} tests; a workflow has at most {TESTS_MAX}", listed.len());
        report.refuse(at, message);
    }
    let graph = Graph::compile(&plan.graph, Goal::Sinks(&sinks))?;
    let listed = listed.into_iter().flatten();
    let trials = listed.filter_map(|mut section| read(&mut section, &sinks, &graph, report));
    let trials: Vec<Trial> = trials.collect();
    Ok((trials, graph, sinks))
}

fn read(
    section: &mut Section<'_>,
    sinks: &[Text],
    graph: &Graph,
    report: &mut Report,
) -> Option<Trial> {
    let pointer = section.pointer().to_owned();
    let name = section.required("name", report).map(str::to_owned);
    let one = section.section("message", report);
    let has_many = section.value("messages").is_some();
    let many = has_many.then(|| section.sections("messages", report));
    let many = many.flatten().unwrap_or_default();
    let given: Vec<_> = one.into_iter().chain(many.into_iter().flatten()).collect();
    if given.is_empty() {
        report.refuse(
            pointer,
            "`message` is missing: `message: {payload: …}`, or several in `messages`",
        );
        return None;
    }
    let messages = given.into_iter().zip(1..).map(|(mut given, nth)| {
        let mut message = message(&mut given, report)?;
        if message.id.is_empty() {
            message.id = format!("test-{nth}").into();
        }
        Some(message)
    });
    let messages: Vec<_> = messages.collect();
    let dead_letter = section.text("dead_letter", report).map(str::to_owned);
    let answers = section.map("answers", report).unwrap_or_default();
    answers::check(&answers, &section.at("answers"), graph, report);
    let mut expected = BTreeMap::new();
    let at = section.at("expect");
    for (sink, payloads) in section.map("expect", report).unwrap_or_default() {
        let at = format!("{at}/{}", crate::document::escape(&sink));
        if !sinks.iter().any(|known| **known == *sink) {
            report.refuse(at, format!("there is no sink `{sink}`"));
            continue;
        }
        let Value::Array(payloads) = payloads else {
            report.refuse(at, "is not a list of payloads; write `[]` for none");
            continue;
        };
        expected.insert(Text::from(sink), payloads);
    }
    if expected.is_empty() && dead_letter.is_none() {
        let message =
            "nothing is expected; name sinks with their payloads in `expect`, or a `dead_letter`";
        report.refuse(pointer.as_str(), message);
    }
    section.judge(&Keys::NONE, report);
    Some(Trial {
        name: name?,
        pointer,
        messages: messages.into_iter().collect::<Option<_>>()?,
        expected,
        answers,
        dead_letter,
    })
}

fn message(given: &mut Section<'_>, report: &mut Report) -> Option<Message> {
    let payload = given.value("payload").map(bytes_of);
    let before = given.value("before").map(bytes_of);
    let words = Operation::ALL.map(|operation| (operation.name(), operation));
    let operation = given.one_of("operation", &words, report);
    let mut text = |key| given.text(key, report).map(str::to_owned);
    let [id, key, database, schema, table, time] =
        ["id", "key", "database", "schema", "table", "time"].map(&mut text);
    let metadata = given.map("metadata", report).unwrap_or_default();
    let time = time.map(|time| time.parse::<jiff::Timestamp>());
    if let Some(Err(error)) = &time {
        report.refuse(given.at("time"), error.to_string());
    }
    given.judge(&Keys::NONE, report);
    if payload.is_none() && before.is_none() {
        report.refuse(given.pointer(), "`payload` is missing");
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
        let value = value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned);
        message.metadata.set(name, value);
    }
    Some(message)
}

/// Text stands for itself, and everything else for its JSON.
fn bytes_of(value: &Value) -> Vec<u8> {
    match value {
        Value::String(text) => text.clone().into_bytes(),
        other => other.to_string().into_bytes(),
    }
}

/// Nobody looks on.
struct Unseen;

impl Witness for Unseen {
    fn comes(&mut self, _: usize, _: &Message) {}
    fn fails(&mut self, _: usize, _: &str) {}
    fn takes(&mut self, _: usize, _: usize, _: &Message) {}
}

/// Runs a test; returns what was otherwise than expected.
fn run(trial: &Trial, graph: &Graph, sinks: &[Text]) -> Vec<String> {
    let mut out = Evaluated::default();
    out.facts = answers::facts([&trial.answers], graph);
    let refused = play(trial, graph, sinks.len(), &mut out);
    let mut failures = Vec::new();
    let reasons = out.failures.iter().map(|one| one.reason.as_str());
    let reasons: Vec<&str> = reasons.chain(refused.iter().map(String::as_str)).collect();
    match &trial.dead_letter {
        None if !reasons.is_empty() => {
            failures.push(format!("it becomes a dead letter: {}", reasons.join("; ")));
        }
        Some(part) if !reasons.iter().any(|reason| reason.contains(part.as_str())) => {
            failures.push(if reasons.is_empty() {
                "it does not become a dead letter".to_owned()
            } else {
                format!(
                    "it becomes a dead letter for another reason: {}",
                    reasons.join("; ")
                )
            });
        }
        _ => {}
    }
    for (at, sink) in sinks.iter().enumerate() {
        let expected = trial.expected.get(sink).map_or(&[][..], Vec::as_slice);
        let given = out.to.get(at).map_or(&[][..], Vec::as_slice);
        if given.len() != expected.len() {
            let first = given.first().map_or_else(String::new, |first| {
                format!(", the first `{}`", shown(&first.payload))
            });
            failures.push(format!(
                "`{sink}` gets {} messages and not {}{first}",
                given.len(),
                expected.len()
            ));
            continue;
        }
        for (given, expected) in given.iter().zip(expected) {
            if !is_same(&given.payload, expected) {
                let expected = Payload::from(bytes_of(expected));
                failures.push(format!(
                    "`{sink}` gets `{}` and not `{}`",
                    shown(&given.payload),
                    shown(&expected)
                ));
            }
        }
    }
    failures
}

/// Leads a test's messages through the graph, and ends their source: nodes that remember let out what they have. Returns why such nodes
/// have refused some.
fn play(trial: &Trial, graph: &Graph, sinks: usize, out: &mut Evaluated) -> Vec<String> {
    let residents = graph.residents();
    let all = SinkSet::all(sinks + residents.len());
    let mut entered = Entered::default();
    for message in &trial.messages {
        graph.enter((message.clone(), true), all, out, &mut Unseen);
        entered.note(out);
    }
    let mut refused = Vec::new();
    // Each has all that those before it let out.
    for (index, resident) in &residents {
        let mut node = Rehearsal::of(resident, clock::now_ms());
        let given = out.to.get_mut(*index).map(std::mem::take);
        let mut made = Vec::new();
        let ends = entered.ends_at(*index);
        for (at, message) in given.unwrap_or_default().into_iter().enumerate() {
            if let Err(error) = node.take_part(message) {
                refused.push(error.reason);
            }
            if ends.contains(&(at + 1)) {
                made.extend(node.settle());
            }
        }
        made.extend(node.finish());
        for message in made {
            graph.enter((message, false), all, out, &mut Unseen);
            entered.note(out);
        }
    }
    refused
}

/// How many messages each sink and node that remembers had after each that has entered: those between belong together.
#[derive(Default)]
struct Entered(Vec<Vec<usize>>);

impl Entered {
    fn note(&mut self, out: &Evaluated) {
        self.0.push(out.to.iter().map(Vec::len).collect());
    }

    fn ends_at(&self, index: usize) -> HashSet<usize> {
        let counts = self
            .0
            .iter()
            .filter_map(|counts| counts.get(index).copied());
        counts.collect()
    }
}

fn shown(payload: &Payload) -> String {
    let head = payload.head(SHOWN);
    let text = String::from_utf8_lossy(&head).into_owned();
    if payload.size() > SHOWN {
        text + "…"
    } else {
        text
    }
}

/// Compares as JSON where both are some, whatever the order of fields and the spelling of numbers.
fn is_same(given: &Payload, expected: &Value) -> bool {
    let bytes = given.bytes();
    match (parse_json(&bytes), expected) {
        (_, Value::String(text)) if bytes == text.as_bytes() => true,
        (Ok(given), expected) => equals(&given, expected),
        (Err(_), _) => false,
    }
}

fn equals(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) => {
            match (Decimal::parse(one.as_str()), Decimal::parse(other.as_str())) {
                (Some(one), Some(other)) => one.compare(&other) == Ordering::Equal,
                _ => one == other,
            }
        }
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| equals(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            one.len() == other.len()
                && one
                    .iter()
                    .all(|(name, value)| other.get(name).is_some_and(|other| equals(value, other)))
        }
        _ => one == other,
    }
}
