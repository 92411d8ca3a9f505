//! The comparison operators of conditions.
//!
//! | field type | `=` | `>` and similar | `contains` | `regex` |
//! |---|---|---|---|---|
//! | number | exact decimal equality | exact decimal order | the number's text | the number's text |
//! | string | the same string; parsed first if the operand is a number or boolean | numeric if the operand is a number, else lexicographic | substring | the string |
//! | true, false, null | the same value, or its name | never | never | its name; never for null |
//! | array | never | never | an equal element | never |
//! | object | never | never | a key | never |
//!
//! A missing field satisfies only `!=`, `not_contains`, `not_regex` and `not_exists`, which are the
//! exact negations of their counterparts. Numbers in strings may be
//! [locale-formatted](super::super::numeral).

use std::{borrow::Cow, cmp::Ordering};

use hermod_sdk::{Decimal, Operation};
use regex::{Regex, RegexBuilder};
use serde_json::{Map, Value};

use super::ConditionField;
use crate::{
    graph::numeral::{DecimalMark, NumericText},
    plan::{DocumentSection, ValidationReport, nearest},
};

/// Maximum size of a compiled regular expression and of its lazy DFA, in bytes (I9). Matching time
/// is linear in the input for any expression.
const REGEX_BYTES_MAX: usize = 1 << 20;

const OPERATORS: [&str; 12] = [
    "=",
    "!=",
    ">",
    ">=",
    "<",
    "<=",
    "contains",
    "not_contains",
    "regex",
    "not_regex",
    "exists",
    "not_exists",
];

/// A test applied to a field.
pub(super) struct FieldComparison {
    test: ComparisonTest,
    /// Whether the result of the test is inverted.
    negated: bool,
}

enum ComparisonTest {
    Equal(ComparisonOperand),
    Order(fn(Ordering) -> bool, ComparisonOperand),
    Contains(ComparisonOperand),
    Matches(Regex),
    Exists,
}

/// The condition's value: a string, number, boolean or null.
struct ComparisonOperand {
    text: String,
    /// Whether it was written as an unquoted number.
    is_number: bool,
    /// Whether it was written as an unquoted boolean.
    is_bool: bool,
    /// Its numeric interpretations: two if it is ambiguous, none if it is not a number.
    numbers: Vec<String>,
}

/// A number is ambiguous, and the result depends on its interpretation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct AmbiguousNumber;

/// The value of a field.
#[derive(Clone, Copy)]
pub(super) enum FieldValueRef<'a> {
    Null,
    Bool(bool),
    Number(&'a str),
    Text(&'a str),
    List(&'a [Value]),
    Object(&'a Map<String, Value>),
}

impl<'a> From<&'a Value> for FieldValueRef<'a> {
    fn from(value: &'a Value) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Bool(flag) => Self::Bool(*flag),
            Value::Number(number) => Self::Number(number.as_str()),
            Value::String(text) => Self::Text(text),
            Value::Array(items) => Self::List(items),
            Value::Object(fields) => Self::Object(fields),
        }
    }
}

impl FieldComparison {
    /// Parses `operator` and `value`, and returns them with the comparison.
    pub(super) fn read(
        section: &mut DocumentSection<'_>,
        field: Option<&ConditionField>,
        decimal_mark: Option<DecimalMark>,
        report: &mut ValidationReport,
    ) -> Option<(Self, &'static str, Option<Value>)> {
        let value = section.raw_value("value");
        let name = section.required("operator", report)?;
        let valid = OPERATORS.iter().copied();
        let Some(operator) = valid.clone().find(|valid| valid.eq_ignore_ascii_case(name)) else {
            let suggestion = nearest(name, OPERATORS).map_or_else(String::new, |closest| {
                format!(" (did you mean `{closest}`?)")
            });
            let valid = OPERATORS.join("`, `");
            let message =
                format!("unknown operator `{name}`{suggestion}; valid operators are `{valid}`");
            report.error(section.pointer_to("operator"), message);
            return None;
        };
        let (negated, test) = match operator {
            "exists" => (false, ComparisonTest::Exists),
            "not_exists" => (true, ComparisonTest::Exists),
            _ => {
                let Some(value) = value else {
                    let message = format!("`value` is missing; operator `{operator}` requires one");
                    report.error(section.pointer_to("value"), message);
                    return None;
                };
                let pointer = section.pointer_to("value");
                (
                    operator.starts_with(['!', 'n']),
                    build_test(operator, value, decimal_mark, field, &pointer, report)?,
                )
            }
        };
        let value = value.filter(|_| !matches!(test, ComparisonTest::Exists));
        Some((Self { test, negated }, operator, value.cloned()))
    }

    /// Returns whether a field value, or a missing field, satisfies the comparison. `decimal_mark` is the
    /// decimal separator of its numbers.
    pub(super) fn matches(
        &self,
        actual: Option<FieldValueRef<'_>>,
        decimal_mark: Option<DecimalMark>,
    ) -> Result<bool, AmbiguousNumber> {
        let Some(actual) = actual else {
            return Ok(self.negated);
        };
        let satisfied = match &self.test {
            ComparisonTest::Equal(operand) => equal(actual, operand, decimal_mark)?,
            ComparisonTest::Order(accepts, operand) => {
                order(actual, operand, decimal_mark, *accepts)?
            }
            ComparisonTest::Contains(operand) => contains(actual, operand, decimal_mark)?,
            ComparisonTest::Matches(regex) => text(actual).is_some_and(|text| regex.is_match(text)),
            ComparisonTest::Exists => true,
        };
        Ok(satisfied != self.negated)
    }
}

fn build_test(
    operator: &str,
    value: &Value,
    decimal_mark: Option<DecimalMark>,
    field: Option<&ConditionField>,
    pointer: &str,
    report: &mut ValidationReport,
) -> Option<ComparisonTest> {
    let Some(operand) = ComparisonOperand::new(value, decimal_mark) else {
        report.error(pointer, "must be a string, number, boolean or null");
        return None;
    };
    match operator {
        "=" | "!=" => {
            if matches!(field, Some(ConditionField::Operation))
                && !Operation::ALL
                    .iter()
                    .any(|operation| operation.name() == operand.text)
            {
                let valid = Operation::ALL.map(Operation::name).join("`, `");
                let message = format!(
                    "unknown operation `{}`; valid operations are `{valid}`",
                    operand.text
                );
                report.error(pointer, message);
                return None;
            }
            Some(ComparisonTest::Equal(operand))
        }
        "contains" | "not_contains" => Some(ComparisonTest::Contains(operand)),
        "regex" | "not_regex" => regex(&operand.text, pointer, report).map(ComparisonTest::Matches),
        _ if matches!(value, Value::Bool(_) | Value::Null) => {
            report.error(
                pointer,
                format!("`{operator}` requires a number or a string"),
            );
            None
        }
        ">" => Some(ComparisonTest::Order(Ordering::is_gt, operand)),
        ">=" => Some(ComparisonTest::Order(Ordering::is_ge, operand)),
        "<" => Some(ComparisonTest::Order(Ordering::is_lt, operand)),
        _ => Some(ComparisonTest::Order(Ordering::is_le, operand)),
    }
}

fn regex(pattern: &str, pointer: &str, report: &mut ValidationReport) -> Option<Regex> {
    let mut builder = RegexBuilder::new(pattern);
    builder
        .size_limit(REGEX_BYTES_MAX)
        .dfa_size_limit(REGEX_BYTES_MAX);
    match builder.build() {
        Ok(regex) => Some(regex),
        Err(error) => {
            // The last line describes the error; the earlier lines only show its location.
            let error = error.to_string();
            let reason = error.lines().last().unwrap_or_default();
            let reason = reason.trim().trim_start_matches("error: ");
            report.error(
                pointer,
                format!("is not a valid regular expression: {reason}"),
            );
            None
        }
    }
}

impl ComparisonOperand {
    fn new(value: &Value, decimal_mark: Option<DecimalMark>) -> Option<Self> {
        let text = match value {
            Value::String(text) => text.clone(),
            Value::Number(number) => number.as_str().to_owned(),
            Value::Bool(_) | Value::Null => value.to_string(),
            Value::Array(_) | Value::Object(_) => return None,
        };
        let numeric_text = match value {
            Value::Number(_) => Some(NumericText::Unambiguous(Cow::Borrowed(&*text))),
            _ => NumericText::parse(&text, decimal_mark),
        };
        let numbers = numeric_text.iter().flat_map(NumericText::candidates);
        let numbers = numbers.filter(|number| Decimal::parse(number).is_some());
        Some(Self {
            is_number: value.is_number(),
            is_bool: value.is_boolean(),
            numbers: numbers.map(str::to_owned).collect(),
            text,
        })
    }

    /// Compares a number with the operand. A non-number never matches.
    fn compare_number(
        &self,
        number: &NumericText<'_>,
        accepts: fn(Ordering) -> bool,
    ) -> Result<bool, AmbiguousNumber> {
        let numbers = number.candidates().filter_map(Decimal::parse);
        let mut results = numbers.flat_map(|number| {
            let operand = self.numbers.iter().filter_map(|text| Decimal::parse(text));
            operand.map(move |operand| accepts(number.compare(&operand)))
        });
        let first = results.next().unwrap_or(false);
        if results.all(|result| result == first) {
            Ok(first)
        } else {
            Err(AmbiguousNumber)
        }
    }

    /// Compares the number in a string with the operand.
    fn compare_numeric_text(
        &self,
        text: &str,
        decimal_mark: Option<DecimalMark>,
        accepts: fn(Ordering) -> bool,
    ) -> Result<bool, AmbiguousNumber> {
        match NumericText::parse(text, decimal_mark) {
            Some(number) => self.compare_number(&number, accepts),
            None => Ok(false),
        }
    }
}

fn equal(
    actual: FieldValueRef<'_>,
    operand: &ComparisonOperand,
    decimal_mark: Option<DecimalMark>,
) -> Result<bool, AmbiguousNumber> {
    Ok(match actual {
        FieldValueRef::Number(number) => {
            return operand.compare_number(
                &NumericText::Unambiguous(Cow::Borrowed(number)),
                Ordering::is_eq,
            );
        }
        FieldValueRef::Text(text) if operand.is_number => {
            return operand.compare_numeric_text(text, decimal_mark, Ordering::is_eq);
        }
        // Spreadsheets write `TRUE`.
        FieldValueRef::Text(text) if operand.is_bool => {
            text.trim().eq_ignore_ascii_case(&operand.text)
        }
        FieldValueRef::Text(text) => text == operand.text,
        FieldValueRef::Bool(true) => operand.text == "true",
        FieldValueRef::Bool(false) => operand.text == "false",
        FieldValueRef::Null => operand.text == "null",
        FieldValueRef::List(_) | FieldValueRef::Object(_) => false,
    })
}

fn order(
    actual: FieldValueRef<'_>,
    operand: &ComparisonOperand,
    decimal_mark: Option<DecimalMark>,
    accepts: fn(Ordering) -> bool,
) -> Result<bool, AmbiguousNumber> {
    match actual {
        FieldValueRef::Number(number) => {
            operand.compare_number(&NumericText::Unambiguous(Cow::Borrowed(number)), accepts)
        }
        FieldValueRef::Text(text) if operand.numbers.is_empty() => {
            Ok(accepts(text.cmp(&operand.text)))
        }
        FieldValueRef::Text(text) => operand.compare_numeric_text(text, decimal_mark, accepts),
        _ => Ok(false),
    }
}

fn contains(
    actual: FieldValueRef<'_>,
    operand: &ComparisonOperand,
    decimal_mark: Option<DecimalMark>,
) -> Result<bool, AmbiguousNumber> {
    match actual {
        FieldValueRef::Number(text) | FieldValueRef::Text(text) => Ok(text.contains(&operand.text)),
        FieldValueRef::List(items) => {
            let mut result = Ok(false);
            for item in items {
                match equal(item.into(), operand, decimal_mark) {
                    Ok(true) => return Ok(true),
                    Ok(false) => {}
                    ambiguous => result = ambiguous,
                }
            }
            result
        }
        FieldValueRef::Object(fields) => Ok(fields.contains_key(&operand.text)),
        FieldValueRef::Bool(_) | FieldValueRef::Null => Ok(false),
    }
}

fn text(actual: FieldValueRef<'_>) -> Option<&str> {
    match actual {
        FieldValueRef::Number(text) | FieldValueRef::Text(text) => Some(text),
        FieldValueRef::Bool(true) => Some("true"),
        FieldValueRef::Bool(false) => Some("false"),
        FieldValueRef::Null | FieldValueRef::List(_) | FieldValueRef::Object(_) => None,
    }
}
