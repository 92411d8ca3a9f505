//! Compiles programs and runs them on messages.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::LazyLock,
    thread,
};

use bytes::Bytes;
use hermod_sdk::{Message, Payload};
use serde_json::Value as Json;
use vrl::{
    compiler::{
        CompileConfig, Compiler, ExpressionError, Program as Compiled, TimeZone, TypeState,
        runtime::{Runtime, Terminate},
        state::LocalEnv,
    },
    parser,
    path::{OwnedSegment, PathPrefix},
    value::{ObjectMap, Value},
};

use crate::{
    context,
    diagnostic::{ProgramDiagnostic, ProgramDiagnostics},
    document::{PayloadChanges, ProgramTarget, ReferencedFields},
    functions::{self, in_place},
    guard::{self, InstrumentedProgram},
    json, meter,
    old_row::OldRowCheck,
    shallow::ShallowObject,
};

/// Maximum size of a program's source.
const TEXT_BYTES_MAX: usize = 64 << 10;
/// Maximum number of simultaneously open brackets, including those in strings. The parser rescans
/// for the end of each.
const OPEN_BRACKETS_MAX: usize = 500;
/// Stack size for parsing. Until the depth limit is applied, expressions can nest as deeply as the
/// source is long.
const STACK_BYTES: usize = 128 << 20;

/// Timestamps without a zone are treated as UTC. Using the host's zone would change their meaning
/// when a workflow moves.
static UTC: LazyLock<TimeZone> = LazyLock::new(|| TimeZone::parse("UTC").unwrap_or_default());

/// The role of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProgramPurpose {
    /// Transforms the message.
    Change,
    /// Evaluates a condition without modifying the message.
    Condition,
    /// Computes a value without modifying the message.
    Value,
}

/// The outcome of running a program on a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProgramOutcome {
    /// The message continues through the workflow.
    GoesOn,
    /// The program dropped the message with `abort`.
    Dropped,
}

/// A program failed on a message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ProgramRunError(pub String);

/// A compiled program, shared by all of its callers.
#[derive(Debug)]
pub struct Program {
    compiled: Compiled,
    referenced: ReferencedFields,
    old_row: OldRowCheck,
    text: String,
    may_unnest: bool,
    clock_calls: usize,
    /// Makes generated IDs differ from those of other programs.
    salt: String,
}

impl Program {
    /// Compiles a program. `salt` distinguishes it from others with the same source; generated IDs
    /// are derived from it.
    ///
    /// # Errors
    /// Returns all compile errors with their positions.
    pub fn compile(
        text: &str,
        purpose: ProgramPurpose,
        salt: &str,
    ) -> Result<Self, ProgramDiagnostics> {
        let whole_program_error = |message: String| {
            ProgramDiagnostics::single(ProgramDiagnostic::new(text, (0, text.len()), message))
        };
        if text.len() > TEXT_BYTES_MAX {
            let message = format!(
                "the program is {} bytes long; the limit is {TEXT_BYTES_MAX}",
                text.len()
            );
            return Err(whole_program_error(message));
        }
        let mut open_brackets = 0_usize;
        let is_too_deep = text.bytes().any(|byte| {
            match byte {
                b'(' | b'[' | b'{' => open_brackets += 1,
                b')' | b']' | b'}' => open_brackets = open_brackets.saturating_sub(1),
                _ => {}
            }
            open_brackets > OPEN_BRACKETS_MAX
        });
        if is_too_deep {
            return Err(whole_program_error(format!(
                "brackets are nested more than {OPEN_BRACKETS_MAX} levels deep"
            )));
        }
        if text.trim().is_empty() {
            return Err(whole_program_error("the program is empty".to_owned()));
        }
        let (as_written, checked) = parse_and_instrument(text)?;
        let clock_calls = as_written.clock_calls;
        // Compile the program as written first, so that errors refer to the user's code.
        check(text, &compile(text, as_written, purpose)?, purpose)?;
        let compiled = compile(text, checked, purpose)?;
        Ok(Self {
            referenced: ReferencedFields::from_program_info(compiled.info()),
            old_row: OldRowCheck::new(text, compiled.info()),
            compiled,
            text: text.to_owned(),
            may_unnest: text.contains("unnest"),
            clock_calls,
            salt: salt.to_owned(),
        })
    }

    /// Makes [`matches`](Self::matches) fail if it reads a field of `%before` for an update whose old
    /// row the source did not send. By default, the field is null and a warning is logged.
    pub fn require_old_row(&mut self) {
        self.old_row.is_required = true;
    }

    /// Returns `false` if the program certainly does not call `unnest`.
    pub(crate) fn may_unnest(&self) -> bool {
        self.may_unnest
    }

    /// Returns the number of places at which the program reads the clock. `%time` counts once.
    pub fn clock_reads(&self) -> usize {
        let reads_time = self.compiled.info().target_queries.iter().any(|query| {
            query.prefix == PathPrefix::Metadata
                && matches!(query.path.segments.first(), Some(OwnedSegment::Field(name)) if name.as_str() == "time")
        });
        self.clock_calls + usize::from(reads_time)
    }

    /// Returns whether the program accesses the payload.
    pub fn reads_payload(&self) -> bool {
        self.referenced.reads_payload()
    }

    /// Returns the top-level fields that the program reads or writes, or `None` if it accesses the
    /// whole payload.
    pub fn fields(&self) -> Option<Vec<String>> {
        let fields = self.referenced.fields.as_ref()?.iter();
        Some(fields.map(|name| name.as_str().to_owned()).collect())
    }

    /// Returns whether the program names a top-level field, in the payload or in the before image.
    pub fn mentions(&self, field: &str) -> bool {
        let info = self.compiled.info();
        let mut paths = info.target_queries.iter().chain(&info.target_assignments);
        paths.any(|path| {
            let depth = usize::from(path.prefix == PathPrefix::Metadata);
            let segment = path.path.segments.get(depth);
            matches!(segment, Some(OwnedSegment::Field(name)) if name.as_str() == field)
        })
    }

    /// Returns the dotted paths in the payload that the program can set or delete, each up to its first
    /// index. The whole payload is the empty path. Returns `None` if it can change the message key too.
    pub fn changed_paths(&self) -> Option<Vec<String>> {
        let info = self.compiled.info();
        // The compiler lists the argument of `del` among the queries.
        let may_delete = self.text.contains("del");
        let deletions = info.target_queries.iter().filter(|_| may_delete);

        let mut paths: Vec<String> = Vec::new();
        for target in info.target_assignments.iter().chain(deletions) {
            let names: Vec<&str> = (target.path.segments.iter())
                .map_while(|segment| match segment {
                    OwnedSegment::Field(name) => Some(name.as_str()),
                    OwnedSegment::Index(_) => None,
                })
                .collect();
            match (target.prefix, names.first()) {
                (PathPrefix::Event, _) => paths.push(names.join(".")),
                (PathPrefix::Metadata, None | Some(&"key")) => return None,
                (PathPrefix::Metadata, Some(_)) => {}
            }
        }
        paths.extend(self.may_unnest.then(String::new));
        Some(paths)
    }

    /// Returns whether the program can change a message's database, schema or table.
    pub fn may_reroute(&self) -> bool {
        let paths = self.compiled.info().target_assignments.iter();
        let mut context = paths.filter(|path| path.prefix == PathPrefix::Metadata);
        context.any(|path| match path.path.segments.first() {
            Some(OwnedSegment::Field(name)) => {
                matches!(name.as_str(), "database" | "schema" | "table")
            }
            _ => true,
        })
    }

    /// Runs the program on a message, leaving the message unchanged on failure. The before image is
    /// also transformed, so that it cannot expose data that the program redacts.
    ///
    /// # Errors
    /// Returns [`ProgramRunError`] if the program fails or its output cannot be serialized.
    pub fn change(&self, message: &mut Message) -> Result<ProgramOutcome, ProgramRunError> {
        if message.before.is_none()
            && !self.referenced.writes_context
            && !self.referenced.reads_raw_payload()
        {
            return self.change_fields(message);
        }
        let mut changed = message.clone();
        let is_delete = !context::has_payload(&message.payload);
        let before = message.before.clone();
        let Some(before) = before.filter(|before| before.trim_ascii() != b"null") else {
            return match self.change_image(&mut changed) {
                // A delete that carries only a key has nothing for the program to change.
                Err(_) if is_delete && !self.referenced.writes_context => {
                    Ok(ProgramOutcome::GoesOn)
                }
                Err(error) => Err(error),
                Ok(outcome) => {
                    *message = changed;
                    Ok(outcome)
                }
            };
        };
        let mut old = message.clone();
        old.payload = Payload::from(before.clone());
        let outcome = match self.change_image(&mut old) {
            Ok(outcome) => outcome,
            Err(error) if is_delete && self.referenced.writes_context => return Err(error),
            Err(error) => {
                old = message.clone();
                old.payload = self.strip_referenced_fields(before).ok_or(error)?;
                ProgramOutcome::GoesOn
            }
        };
        let image = (outcome == ProgramOutcome::GoesOn).then(|| old.payload.bytes());
        if is_delete {
            // A delete consists of its before image.
            old.payload = changed.payload;
            old.before = image;
            *message = old;
            return Ok(outcome);
        }
        let outcome = self.change_image(&mut changed)?;
        changed.before = image;
        *message = changed;
        Ok(outcome)
    }

    /// Modifies the payload in place. Nothing is written until all changes are known to be valid,
    /// so no copy is needed.
    fn change_fields(&self, message: &mut Message) -> Result<ProgramOutcome, ProgramRunError> {
        let is_delete = !context::has_payload(&message.payload);
        match self.change_image(message) {
            Err(_) if is_delete => Ok(ProgramOutcome::GoesOn),
            result => result,
        }
    }

    /// Removes the referenced fields from an image that the program failed on. Databases often send
    /// only the key of the old row; this ensures that nothing the program would have redacted is
    /// exposed.
    fn strip_referenced_fields(&self, image: Bytes) -> Option<Payload> {
        let referenced = self.referenced.fields.as_ref()?;
        let mut image = Payload::from(image);
        let fields = image.value_mut().ok()?.as_object_mut()?;
        fields.retain(|name, _| !referenced.iter().any(|referenced| **referenced == **name));
        Some(image)
    }

    fn change_image(&self, message: &mut Message) -> Result<ProgramOutcome, ProgramRunError> {
        let unparsed = message.payload.unparsed().cloned();
        let split = unparsed.as_ref().and_then(|json| self.split(json));
        let mut document = match &split {
            Some((_, selected)) => {
                ProgramTarget::new(&self.referenced, selected, self.begin(message))
            }
            None => self.document(message)?,
        };
        let result = self.run(&mut document);
        self.old_row
            .warn(message, &document.take_missing_old_fields());
        match result {
            Ok(_) => {}
            Err(Terminate::Abort(ExpressionError::Abort { message: None, .. })) => {
                return Ok(ProgramOutcome::Dropped);
            }
            Err(error) => return Err(self.run_error(error)),
        }
        if document.is_changed() && context::has_payload(&message.payload) {
            match split.and_then(|(object, selected)| splice(&object, &selected, &document)) {
                Some(json) => message.payload = json.into(),
                None => self.write(&document, &mut message.payload)?,
            }
        }
        for (name, value) in document.changed_context() {
            context::write(message, name, value).map_err(ProgramRunError)?;
        }
        Ok(ProgramOutcome::GoesOn)
    }

    /// Splits a payload into its fields, and parses only those that the program references.
    fn split<'a>(&self, json: &'a [u8]) -> Option<(ShallowObject<'a>, Json)> {
        let names = self.referenced.fields.as_ref();
        let names = names.filter(|names| !names.is_empty())?;
        let object = ShallowObject::split(json)?;
        let selected = object.select(names)?;
        Some((object, selected))
    }

    fn write(
        &self,
        document: &ProgramTarget,
        payload: &mut Payload,
    ) -> Result<(), ProgramRunError> {
        if self.referenced.reads_raw_payload() && payload.value().is_err() {
            *payload = Payload::from(Json::Null);
        }
        let root = payload
            .value()
            .map_err(|error| ProgramRunError(error.to_string()))?;
        let changes = document.changes(root);
        let changes = changes.map_err(|error| ProgramRunError(error.to_string()))?;
        let root = payload.value_mut();
        changes.apply(root.map_err(|error| ProgramRunError(error.to_string()))?);
        Ok(())
    }

    /// Returns whether a message matches the condition. A delete is evaluated against its before
    /// image.
    ///
    /// # Errors
    /// Returns [`ProgramRunError`] if the program fails.
    pub fn matches(&self, message: &mut Message) -> Result<bool, ProgramRunError> {
        let mut document = self.read_only_document(message)?;
        let result = self.run(&mut document);
        self.old_row
            .check_condition(message, &document.take_missing_old_fields())?;

        match result.map_err(|error| self.run_error(error))? {
            Value::Boolean(matches) => Ok(matches),
            other => Err(ProgramRunError(format!(
                "the condition returned {}, not a boolean",
                other.kind()
            ))),
        }
    }

    /// Evaluates the program to a string, or to `None` for `null`.
    ///
    /// # Errors
    /// Returns [`ProgramRunError`] if the program fails or returns an array or object.
    pub fn text(&self, message: &mut Message) -> Result<Option<String>, ProgramRunError> {
        match self.value(message)? {
            Value::Null => Ok(None),
            value => match json::scalar_to_string(&value) {
                Some(text) => Ok(Some(text.to_string())),
                None => Err(ProgramRunError(format!(
                    "cannot convert {} to a string",
                    value.kind()
                ))),
            },
        }
    }

    fn value(&self, message: &mut Message) -> Result<Value, ProgramRunError> {
        let mut document = self.read_only_document(message)?;
        self.run(&mut document)
            .map_err(|error| self.run_error(error))
    }

    /// Returns the target of a run that changes nothing. That of a delete is its before image.
    fn read_only_document(&self, message: &mut Message) -> Result<ProgramTarget, ProgramRunError> {
        let has_payload = context::has_payload(&message.payload);
        match message.before.as_ref().filter(|_| !has_payload) {
            Some(before) => {
                let mut image = message.clone();
                image.payload = Payload::from(before.clone());
                self.document(&mut image)
            }
            None => self.document(message),
        }
    }

    /// Begins a run on a message, and returns the context fields that the program references.
    fn begin(&self, message: &Message) -> ObjectMap {
        meter::begin(message.ingest_time_ms, &self.salt, &message.id);
        context::read(message, &self.referenced.context)
    }

    /// Extracts the fields that the program references from a message.
    fn document(&self, message: &mut Message) -> Result<ProgramTarget, ProgramRunError> {
        let context_fields = self.begin(message);
        let empty = Json::Object(serde_json::Map::new());
        let root = if !self.referenced.reads_payload() || !context::has_payload(&message.payload) {
            &empty
        } else {
            match message.payload.value() {
                Ok(root) if root.is_object() => root,
                _ if self.referenced.reads_raw_payload() => &empty,
                Ok(Json::Array(_)) => return Err(not_an_object("an array")),
                Ok(_) => return Err(not_an_object("a scalar")),
                Err(error) => return Err(ProgramRunError(error.to_string())),
            }
        };
        Ok(ProgramTarget::new(&self.referenced, root, context_fields))
    }

    fn run(&self, document: &mut ProgramTarget) -> Result<Value, Terminate> {
        let run = || {
            let mut runtime = Runtime::default();
            runtime.resolve_with_control(document, &self.compiled, &UTC, &mut meter::step)
        };
        // The library has had panics before, and one message must not stop a workflow.
        catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|_| {
            let message = "a VRL function panicked on this message";
            Err(Terminate::Error(message.into()))
        })
    }

    /// Builds an error with the cause and source position of a failed run.
    fn run_error(&self, error: Terminate) -> ProgramRunError {
        let error = match error {
            Terminate::Interrupted => {
                let limit = meter::exceeded_limit().unwrap_or(meter::ExceededRunLimit::Time);
                return ProgramRunError(format!("the program {}", limit.description()));
            }
            Terminate::Abort(error) | Terminate::Error(error) => error,
        };
        let (mut message, span) = match &error {
            ExpressionError::Abort { message, span } => {
                (message.clone().unwrap_or_default(), Some(*span))
            }
            ExpressionError::Error {
                message, labels, ..
            } => (message.clone(), labels.last().map(|label| label.span)),
            other => (other.to_string(), None),
        };
        let mut function = None;
        while let Some((callee, rest)) = split_call_error(&message) {
            function = Some(in_place::as_written(callee).to_owned())
                .filter(|name| !name.starts_with('_'))
                .or(function);
            message = String::from(rest);
        }
        if let Some(function) = function {
            message = format!("`{function}`: {message}");
        }
        match span {
            Some(span) => {
                let range = (span.start(), span.end());
                ProgramRunError(ProgramDiagnostic::new(&self.text, range, message).to_string())
            }
            None => ProgramRunError(message),
        }
    }
}

/// Splits VRL's function call error into the function name and the cause.
fn split_call_error(message: &str) -> Option<(&str, &str)> {
    let rest = message.strip_prefix("function call error for \"")?;
    let (name, rest) = rest.split_once("\" at (")?;
    let (_, rest) = rest.split_once("): ")?;
    Some((name, rest))
}

/// Applies a program's changes to a split payload. Returns `None` if that takes the parsed payload,
/// which also reports errors.
fn splice(
    object: &ShallowObject<'_>,
    selected: &Json,
    document: &ProgramTarget,
) -> Option<Vec<u8>> {
    match document.changes(selected).ok()? {
        PayloadChanges::Fields(changes) => object.splice(&changes).ok(),
        PayloadChanges::Whole(_) => None,
    }
}

fn not_an_object(actual: &str) -> ProgramRunError {
    ProgramRunError(format!(
        "payload is {actual}, not a JSON object. Use `%payload` to read it as a string"
    ))
}

/// Parses the source into two programs: one with its original types and one with all checks.
fn parse_and_instrument(
    text: &str,
) -> Result<(InstrumentedProgram, InstrumentedProgram), ProgramDiagnostics> {
    let parse = || {
        parser::parse(text).map_err(|error| {
            let error: Box<dyn vrl::diagnostic::DiagnosticMessage> = Box::new(error);
            ProgramDiagnostics::from_diagnostics(text, &vec![error].into())
        })
    };
    let parse_both = || {
        let guard = |checks| {
            guard::guard(parse()?, checks).map_err(|rejection| {
                let range = (rejection.span.start(), rejection.span.end());
                ProgramDiagnostics::single(ProgramDiagnostic::new(text, range, rejection.message))
            })
        };
        // Parse twice instead of cloning: cloning an arbitrarily deep tree can exhaust memory.
        Ok((guard(false)?, guard(true)?))
    };
    let parse_error = || {
        let message = "cannot parse the program";
        ProgramDiagnostics::single(ProgramDiagnostic::new(text, (0, text.len()), message))
    };
    thread::scope(|scope| {
        let thread = thread::Builder::new().stack_size(STACK_BYTES);
        let parser_thread = thread
            .spawn_scoped(scope, parse_both)
            .map_err(|_| parse_error())?;
        parser_thread.join().unwrap_or_else(|_| Err(parse_error()))
    })
}

fn compile(
    text: &str,
    program: InstrumentedProgram,
    purpose: ProgramPurpose,
) -> Result<Compiled, ProgramDiagnostics> {
    let mut config = CompileConfig::default();
    config.set_custom(program.variables);
    match purpose {
        ProgramPurpose::Change => context::mark_read_only(&mut config),
        ProgramPurpose::Condition | ProgramPurpose::Value => config.set_read_only(),
    }
    let state = TypeState {
        local: LocalEnv::default(),
        external: context::environment(),
    };
    let compiled = Compiler::compile(&functions::ALL, program.syntax, &state, config);
    let compiled =
        compiled.map_err(|diagnostics| ProgramDiagnostics::from_diagnostics(text, &diagnostics))?;
    Ok(compiled.program)
}

/// Finds errors that the compiler does not report.
fn check(
    text: &str,
    program: &Compiled,
    purpose: ProgramPurpose,
) -> Result<(), ProgramDiagnostics> {
    let mut diagnostics = Vec::new();
    let info = program.info();
    let valid_names: Vec<&str> = context::names().collect();
    for path in info.target_queries.iter().chain(&info.target_assignments) {
        let first = path.path.segments.first().map(ToString::to_string);
        let Some(name) = first.filter(|_| path.prefix == PathPrefix::Metadata) else {
            continue;
        };
        if !valid_names.contains(&&*name) {
            let start = text.find(&format!("%{name}")).unwrap_or_default();
            let message = format!(
                "unknown field `%{name}`; available fields: `%{}`",
                valid_names.join("`, `%")
            );
            diagnostics.push(ProgramDiagnostic::new(
                text,
                (start, start + 1 + name.len()),
                message,
            ));
        }
    }
    let result = program.final_type_info().result;
    if purpose == ProgramPurpose::Condition && !result.is_boolean() {
        let message = format!(
            "a condition must return a boolean, but this returns {}. Add a comparison",
            result.kind()
        );
        diagnostics.push(ProgramDiagnostic::new(text, (0, text.len()), message));
    }
    if diagnostics.is_empty() {
        Ok(())
    } else {
        Err(ProgramDiagnostics(diagnostics))
    }
}
