//! Converts the functions of Go Hermod expressions to VRL.

use serde_json::Value;

use super::{
    codegen::{VrlSnippet, VrlValueKind, quoted},
    expression::LegacyExpression,
    time,
};
use crate::graph::GO_FUNCTIONS;

/// Go Hermod's timestamp format.
const RFC_3339: &str = "%Y-%m-%dT%H:%M:%SZ";

/// Returns whether `name` is a known function, ignoring case.
pub(super) fn is_known(name: &str) -> bool {
    GO_FUNCTIONS
        .iter()
        .any(|known| known.eq_ignore_ascii_case(name))
}

/// Arguments of a function call.
struct CallArguments<'a> {
    name: &'a str,
    arguments: &'a [LegacyExpression],
    snippets: Vec<VrlSnippet>,
}

impl CallArguments<'_> {
    fn get(&self, index: usize) -> Result<&VrlSnippet, String> {
        let too_few = || format!("too few arguments for `{}`", self.name);
        self.snippets.get(index).ok_or_else(too_few)
    }

    fn text(&self, index: usize) -> Result<String, String> {
        self.get(index).map(VrlSnippet::as_text)
    }

    fn float(&self, index: usize) -> Result<String, String> {
        self.get(index).map(VrlSnippet::as_float)
    }

    fn flag(&self, index: usize) -> Result<String, String> {
        self.get(index).map(VrlSnippet::as_bool)
    }

    /// Joins all arguments with an operator.
    fn join(&self, as_kind: fn(&VrlSnippet) -> String, operator: &str) -> String {
        let parts: Vec<_> = self.snippets.iter().map(as_kind).collect();
        format!("({})", parts.join(operator))
    }
}

/// Returns the VRL equivalent of a function call.
///
/// # Errors
/// Fails with the reason if there is no equivalent.
pub(super) fn call(name: &str, arguments: &[LegacyExpression]) -> Result<VrlSnippet, String> {
    let snippets = arguments
        .iter()
        .map(LegacyExpression::to_vrl)
        .collect::<Result<_, _>>()?;
    let args = CallArguments {
        name,
        arguments,
        snippets,
    };
    for convert in [
        string_function,
        time_function,
        numeric_function,
        logical_function,
    ] {
        if let Some(snippet) = convert(&args)? {
            return Ok(snippet);
        }
    }
    Err(format!(
        "`{name}` is not supported because programs cannot read the environment; use a literal value"
    ))
}

fn string_function(args: &CallArguments<'_>) -> Result<Option<VrlSnippet>, String> {
    let text = match args.name {
        "lower" => format!("downcase({})", args.text(0)?),
        "upper" => format!("upcase({})", args.text(0)?),
        "trim" => format!("strip_whitespace({})", args.text(0)?),
        "tostring" => args.text(0)?,
        "replace" => format!(
            "replace({}, {}, {})",
            args.text(0)?,
            args.text(1)?,
            args.text(2)?
        ),
        "concat" if args.snippets.is_empty() => quoted(""),
        "concat" => args.join(VrlSnippet::as_text, " + "),
        "substring" => substring(&args.text(0)?, args.arguments)?,
        "uuid" => "uuid_v4()".to_owned(),
        _ => return Ok(None),
    };
    Ok(Some(VrlSnippet::new(VrlValueKind::String, text)))
}

fn time_function(args: &CallArguments<'_>) -> Result<Option<VrlSnippet>, String> {
    Ok(Some(match args.name {
        "now" => VrlSnippet::new(
            VrlValueKind::String,
            format!("format_timestamp!(now(), {})", quoted(RFC_3339)),
        ),
        "timestamp" => VrlSnippet::new(VrlValueKind::Integer, "to_unix_timestamp(now())"),
        "date_format" | "todate" => date(args.name, &args.text(0)?, args.arguments)?,
        _ => return Ok(None),
    }))
}

fn numeric_function(args: &CallArguments<'_>) -> Result<Option<VrlSnippet>, String> {
    let text = match args.name {
        "add" => format!("({} + {})", args.float(0)?, args.float(1)?),
        "sub" => format!("({} - {})", args.float(0)?, args.float(1)?),
        "mul" => format!("({} * {})", args.float(0)?, args.float(1)?),
        "div" => {
            return Ok(Some(divide(
                &args.float(0)?,
                args.arguments,
                &args.float(1)?,
            )));
        }
        "round" => format!(
            "round({}, {})",
            args.float(0)?,
            decimal_places(args.arguments.get(1))?
        ),
        "tofloat" => args.float(0)?,
        "toint" => {
            return Ok(Some(VrlSnippet::new(
                VrlValueKind::Integer,
                format!("to_int({})", args.float(0)?),
            )));
        }
        _ => return Ok(None),
    };
    Ok(Some(VrlSnippet::new(VrlValueKind::Float, text)))
}

fn logical_function(args: &CallArguments<'_>) -> Result<Option<VrlSnippet>, String> {
    let text = match args.name {
        "tobool" => args.flag(0)?,
        "not" => format!("!({})", args.flag(0)?),
        "and" | "or" if args.snippets.is_empty() => (args.name == "and").to_string(),
        "and" => args.join(VrlSnippet::as_bool, " && "),
        "or" => args.join(VrlSnippet::as_bool, " || "),
        "eq" => format!("({} == {})", args.text(0)?, args.text(1)?),
        "contains" => format!("contains({}, {})", args.text(0)?, args.text(1)?),
        "gt" | "lt" => compare(args.name, args.get(0)?, args.get(1)?)?,
        "if" => {
            let (condition, then_value, else_value) = (
                args.flag(0)?,
                args.get(1)?.as_value(),
                args.get(2)?.as_value(),
            );
            let text = format!("{{ if {condition} {{ {then_value} }} else {{ {else_value} }} }}");
            return Ok(Some(VrlSnippet::new(VrlValueKind::Any, text)));
        }
        "coalesce" => {
            return Ok(Some(VrlSnippet::new(
                VrlValueKind::Any,
                coalesce(&args.snippets),
            )));
        }
        _ => return Ok(None),
    };
    Ok(Some(VrlSnippet::new(VrlValueKind::Boolean, text)))
}

/// Returns an expression for the first value that is neither missing nor an empty string.
fn coalesce(snippets: &[VrlSnippet]) -> String {
    snippets
        .iter()
        .rev()
        .fold("null".to_owned(), |rest, snippet| {
            let value = snippet.as_value();
            match snippet.kind {
                VrlValueKind::Null => rest,
                VrlValueKind::Float | VrlValueKind::Integer | VrlValueKind::Boolean => value,
                VrlValueKind::Any | VrlValueKind::String => {
                    format!(
                        "{{ v = {value}; if v != null && v != \"\" {{ v }} else {{ {rest} }} }}"
                    )
                }
            }
        })
}

/// Returns the value of an integer literal, such as a string index.
fn integer_literal(expression: Option<&LegacyExpression>) -> Option<u32> {
    match expression? {
        LegacyExpression::Value(Value::Number(number)) => {
            u32::try_from(number.as_i64()?.max(0)).ok()
        }
        _ => None,
    }
}

fn decimal_places(expression: Option<&LegacyExpression>) -> Result<u32, String> {
    match expression {
        None => Ok(0),
        some => integer_literal(some)
            .ok_or_else(|| "the precision of `round` must be an integer literal".to_owned()),
    }
}

fn substring(text: &str, arguments: &[LegacyExpression]) -> Result<String, String> {
    let not_literal = || "the indexes of `substring` must be integer literals".to_owned();
    let start = integer_literal(arguments.get(1)).ok_or_else(not_literal)?;
    let part = match arguments.get(2) {
        None => text.to_owned(),
        end => format!(
            "truncate({text}, {})",
            integer_literal(end).ok_or_else(not_literal)?
        ),
    };
    Ok(if start == 0 {
        part
    } else {
        format!("{{ t = {part}; if strlen(t) > {start} {{ slice!(t, {start}) }} else {{ \"\" }} }}")
    })
}

/// Generates a division. Division by zero yields `null`.
fn divide(dividend: &str, arguments: &[LegacyExpression], divisor: &str) -> VrlSnippet {
    match arguments.get(1) {
        Some(LegacyExpression::Value(Value::Number(divisor)))
            if divisor.as_f64().is_some_and(|divisor| divisor != 0.0) =>
        {
            VrlSnippet::new(
                VrlValueKind::Float,
                format!("({dividend} / {:?})", divisor.as_f64().unwrap_or(1.0)),
            )
        }
        _ => VrlSnippet::new(
            VrlValueKind::Any,
            format!("(({dividend} / {divisor}) ?? null)"),
        ),
    }
}

/// Compares numerically if either side is known to be a number, or as strings if either is known to
/// be a string.
fn compare(name: &str, left: &VrlSnippet, right: &VrlSnippet) -> Result<String, String> {
    let operator = if name == "gt" { '>' } else { '<' };
    let either =
        |predicate: fn(VrlValueKind) -> bool| predicate(left.kind) || predicate(right.kind);
    if either(|kind| matches!(kind, VrlValueKind::Float | VrlValueKind::Integer)) {
        Ok(format!(
            "({} {operator} {})",
            left.as_float(),
            right.as_float()
        ))
    } else if either(|kind| kind == VrlValueKind::String) {
        Ok(format!(
            "({} {operator} {})",
            left.as_text(),
            right.as_text()
        ))
    } else {
        Err(format!(
            "`{name}` compares two fields of unknown type; convert both to numbers or strings, \
             for example `to_float!(.a) {operator} to_float!(.b)`"
        ))
    }
}

/// Parses a date with the given layout, or with those that Go Hermod tries by default, and
/// reformats it.
fn date(name: &str, text: &str, arguments: &[LegacyExpression]) -> Result<VrlSnippet, String> {
    let layout = |index: usize| match arguments.get(index) {
        None => Ok(None),
        Some(LegacyExpression::Value(Value::String(layout))) => Ok(Some(time::layout(layout))),
        // A layout of only digits is parsed as a number.
        Some(LegacyExpression::Value(Value::Number(layout))) => {
            Ok(Some(time::layout(&layout.to_string())))
        }
        Some(_) => Err(format!("the date layout of `{name}` must be a literal")),
    };
    let (output_format, input_format) = if name == "todate" {
        (RFC_3339.to_owned(), layout(1)?)
    } else {
        let output_format = layout(1)?.ok_or_else(|| format!("too few arguments for `{name}`"))?;
        (output_format, layout(2)?)
    };
    let formats = input_format.map_or_else(
        || {
            vec![
                "%+".to_owned(),
                "%Y-%m-%d %H:%M:%S".to_owned(),
                "%Y-%m-%d".to_owned(),
                "%a, %d %b %Y %H:%M:%S %z".to_owned(),
            ]
        },
        |input_format| vec![input_format],
    );
    let attempts = formats.iter().map(|pattern| {
        // A date without a time means midnight.
        let (time_suffix, pattern_suffix) = if pattern.contains("%H")
            || pattern.contains("%-I")
            || pattern.contains("%I")
            || pattern == "%+"
        {
            ("", "")
        } else {
            (" + \" 00:00:00\"", " %H:%M:%S")
        };
        format!(
            "parse_timestamp(d{time_suffix}, {})",
            quoted(&format!("{pattern}{pattern_suffix}"))
        )
    });
    let attempts: Vec<_> = attempts.collect();
    let fallback = if name == "todate" { "null" } else { "d" };
    let text = format!(
        "{{ d = {text}; m = {} ?? null; if m != null {{ format_timestamp!(m, {}) }} else {{ {fallback} }} }}",
        attempts.join(" ?? "),
        quoted(&output_format),
    );
    Ok(VrlSnippet::new(VrlValueKind::Any, text))
}
