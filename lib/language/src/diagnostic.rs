//! Compile errors with source positions.

use std::fmt;

use vrl::diagnostic::{Diagnostic, DiagnosticList, Note, Severity};

/// The compiler's titles for an expression whose failure is not handled. Its labels for these repeat
/// each other, and quote the program as instrumented rather than as written.
const UNHANDLED_ERRORS: &[&str] = &[
    "unhandled error",
    "unhandled fallible assignment",
    "fallible predicate",
    "fallible argument",
];

/// One compile error in a program.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProgramDiagnostic {
    /// The error message, possibly with a hint.
    pub message: String,
    /// Start of the span, as a byte offset into the source.
    pub start: usize,
    /// End of the span.
    pub end: usize,
    /// The 1-based line on which the span starts.
    pub line: usize,
    /// The 1-based column, in characters.
    pub column: usize,
}

impl ProgramDiagnostic {
    pub(crate) fn new(
        text: &str,
        (start, end): (usize, usize),
        message: impl Into<String>,
    ) -> Self {
        let start = text.floor_char_boundary(start);
        let before = &text[..start];
        let line_start = before.rfind('\n').map_or(0, |offset| offset + 1);
        Self {
            message: message.into(),
            start,
            end: text.floor_char_boundary(end).max(start),
            line: before.matches('\n').count() + 1,
            column: before[line_start..].chars().count() + 1,
        }
    }

    fn from_diagnostic(text: &str, diagnostic: &Diagnostic) -> Self {
        let labels = &diagnostic.labels;
        let primary = labels.iter().find(|label| label.primary);
        let main_label = primary.or(labels.first());
        let span = main_label.map_or((0, text.len()), |label| {
            (label.span.start(), label.span.end())
        });
        if UNHANDLED_ERRORS.contains(&&*diagnostic.message) {
            let expression = text.get(span.0..span.1).unwrap_or_default();
            return Self::new(text, span, describe_unhandled_error(expression));
        }
        let mut message = diagnostic.message.clone();
        for label in labels.iter().filter(|label| !label.message.is_empty()) {
            if !message.contains(&label.message) {
                // Such a label continues the sentence of the previous one.
                let continues = label.message.starts_with("but ");
                message.push_str(if continues { ", " } else { "; " });
                message.push_str(&label.message);
            }
        }
        for note in &diagnostic.notes {
            if let Note::Hint(hint) = note {
                message.push_str("; ");
                message.push_str(hint);
            }
        }
        Self::new(text, span, message)
    }
}

/// Says why an expression can fail and how to handle that.
fn describe_unhandled_error(expression: &str) -> String {
    if let Some(function) = called_function(expression) {
        return format!(
            "unhandled error: `{function}` can fail. Write `{function}!(…)` to fail the step when \
             it does, or add a fallback: `{function}(…) ?? DEFAULT`"
        );
    }
    let mut words = expression.split(|c: char| !(is_name_char(c) || c == '.'));
    let first_word = words
        .next()
        .filter(|word| word.len() > 1 && word.starts_with('.'));
    let field = first_word.unwrap_or(".field");
    format!(
        "unhandled error: this expression can fail, for example if a field has another type. \
         Convert the field first, as in `to_float!({field})` or `string!({field})`, or add a \
         fallback: `(…) ?? DEFAULT`"
    )
}

/// Returns the function's name if the whole expression is one call without `!`.
fn called_function(expression: &str) -> Option<&str> {
    let (name, arguments) = expression.split_once('(')?;
    let mut depth = 1_usize;
    let end = arguments.find(|c| {
        depth = depth + usize::from(c == '(') - usize::from(c == ')');
        depth == 0
    })?;
    let is_name = !name.is_empty() && name.chars().all(is_name_char);
    (is_name && end + 1 == arguments.len()).then_some(name)
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

impl fmt::Display for ProgramDiagnostic {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "line {}, column {}: {}",
            self.line, self.column, self.message
        )
    }
}

/// All compile errors in a program. Never empty.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.iter().map(ProgramDiagnostic::to_string).collect::<Vec<_>>().join("\n"))]
pub struct ProgramDiagnostics(pub Vec<ProgramDiagnostic>);

impl ProgramDiagnostics {
    pub(crate) fn single(error: ProgramDiagnostic) -> Self {
        Self(vec![error])
    }

    pub(crate) fn from_diagnostics(text: &str, diagnostics: &DiagnosticList) -> Self {
        let is_error =
            |candidate: &&Diagnostic| matches!(candidate.severity, Severity::Error | Severity::Bug);
        let mut errors: Vec<ProgramDiagnostic> = Vec::new();
        for diagnostic in diagnostics.iter().filter(is_error) {
            let error = ProgramDiagnostic::from_diagnostic(text, diagnostic);
            if !errors.contains(&error) {
                errors.push(error);
            }
        }
        Self(errors)
    }
}
