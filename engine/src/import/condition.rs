//! Converts Go Hermod conditions to native conditions where the semantics match, and to VRL
//! otherwise.
//!
//! Go Hermod treats a missing field as an empty string, so `= ""` doubles as a presence check.
//! Native conditions do not work that way.

use serde_json::{Map, Value, json};

use super::{
    codegen::{VrlSnippet, VrlValueKind, ambiguous, read_path, regex_literal},
    expression::LegacyExpression,
    remarks::ImportRemarks,
    settings::LegacyConfig,
};

/// Go Hermod operators and their native equivalents.
const OPERATORS: &[(&str, &str)] = &[
    ("=", "="),
    ("==", "="),
    ("eq", "="),
    ("!=", "!="),
    ("neq", "!="),
    (">", ">"),
    ("gt", ">"),
    (">=", ">="),
    ("gte", ">="),
    ("<", "<"),
    ("lt", "<"),
    ("<=", "<="),
    ("lte", "<="),
    ("contains", "contains"),
    ("not_contains", "not_contains"),
    ("regex", "regex"),
    ("not_regex", "not_regex"),
];

const MISSING_FIELD_REMARK: &str = "Go Hermod treats a missing field as less than any value; now a missing field matches neither `<` nor `<=`";

const DATE_COMPARISON_REMARK: &str = "dates are compared as strings, which gives the same result if both use the same format and time zone";

/// A list of conditions that must all match.
pub(super) struct LegacyConditions(Vec<LegacyCondition>);

struct LegacyCondition {
    field: String,
    operator: &'static str,
    value: Value,
}

impl LegacyConditions {
    /// Parses `conditions` (an array or a JSON string), or else a single inline condition.
    ///
    /// # Errors
    /// Fails if an operator is unknown.
    pub(super) fn parse(config: &Map<String, Value>) -> Result<Self, String> {
        let listed = LegacyConfig(config).list("conditions").unwrap_or_default();
        let single = || {
            config
                .get("field")
                .is_some_and(|field| *field != "")
                .then(|| Value::Object(config.clone()))
        };
        let entries = if listed.is_empty() {
            single().into_iter().collect()
        } else {
            listed
        };
        let parsed = entries.iter().map(|item| {
            let text = |key: &str| item[key].as_str().unwrap_or_default().trim();
            let operator = OPERATORS
                .iter()
                .find(|(legacy, _)| legacy.eq_ignore_ascii_case(text("operator")));
            let (_, operator) =
                operator.ok_or_else(|| format!("unknown operator `{}`", text("operator")))?;
            Ok(LegacyCondition {
                field: text("field").to_owned(),
                operator,
                value: item["value"].clone(),
            })
        });
        parsed.collect::<Result<_, _>>().map(Self)
    }

    /// Returns whether there are no conditions, in which case every message matches.
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the configuration of a step that evaluates these conditions.
    ///
    /// # Errors
    /// Fails if a condition cannot be expressed in VRL.
    pub(super) fn config(
        &self,
        pointer: &str,
        remarks: &mut ImportRemarks,
    ) -> Result<Map<String, Value>, String> {
        if self
            .0
            .iter()
            .any(|condition| condition.operator.starts_with('<'))
        {
            remarks.differs(pointer, MISSING_FIELD_REMARK);
        }
        if self.0.iter().any(LegacyCondition::compares_dates) {
            remarks.differs(pointer, DATE_COMPARISON_REMARK);
        }
        let mut config = Map::new();
        if !self.is_empty() && self.0.iter().all(LegacyCondition::has_native_equivalent) {
            let conditions = self.0.iter().map(LegacyCondition::to_native);
            config.insert("conditions".to_owned(), conditions.collect());
        } else {
            config.insert("vrl".to_owned(), self.to_vrl()?.into());
        }
        Ok(config)
    }

    /// Returns a VRL expression that is true if all conditions match.
    ///
    /// # Errors
    /// Fails if a condition cannot be expressed in VRL.
    pub(super) fn to_vrl(&self) -> Result<String, String> {
        if self.0.is_empty() {
            return Ok("true".to_owned());
        }
        let parts: Vec<String> = self
            .0
            .iter()
            .map(LegacyCondition::to_vrl)
            .collect::<Result<_, _>>()?;
        Ok(parts.join(" && "))
    }
}

impl LegacyCondition {
    /// Returns whether a native condition has the same semantics.
    fn has_native_equivalent(&self) -> bool {
        let path = self.path();
        let reads_envelope = read_path(path).is_none_or(|code| code.text.starts_with('{'));
        let is_literal = match &self.value {
            Value::String(text) => !text.is_empty() && !text.contains("{{"),
            Value::Number(_) | Value::Bool(_) => true,
            _ => false,
        };
        !reads_envelope && is_literal
    }

    /// Returns whether this is an ordering comparison against a date.
    fn compares_dates(&self) -> bool {
        let is_date =
            |text: &str| matches!(text.as_bytes(), [_, _, _, _, b'-', _, _, b'-', _, _, ..]);
        self.operator.starts_with(['<', '>']) && self.value.as_str().is_some_and(is_date)
    }

    fn path(&self) -> &str {
        self.field.strip_prefix("source.").unwrap_or(&self.field)
    }

    fn to_native(&self) -> Value {
        json!({"field": self.path(), "operator": self.operator, "value": self.value})
    }

    fn to_vrl(&self) -> Result<String, String> {
        let actual = if self.field.contains('(') && self.field.ends_with(')') {
            LegacyExpression::parse(&Value::from(self.field.as_str())).to_vrl()?
        } else {
            let path = self.path();
            read_path(path).ok_or_else(|| ambiguous(path))?
        };
        let expected = match &self.value {
            Value::String(text) => LegacyExpression::parse_template(text),
            Value::Null => LegacyExpression::Value("".into()),
            other => LegacyExpression::Value(other.to_string().into()),
        };
        let is_negated = self.operator.starts_with(['!', 'n']);
        let test = match self.operator.trim_start_matches("not_") {
            "=" | "!=" => equal(&actual, &expected)?,
            "contains" => format!(
                "contains({}, {})",
                actual.as_text_lossy(),
                expected.to_vrl()?.as_text()
            ),
            "regex" => match &expected {
                LegacyExpression::Value(Value::String(text)) => {
                    format!("match({}, {})", actual.as_text_lossy(), regex_literal(text))
                }
                _ => {
                    return Err(
                        "a regular expression cannot contain placeholders, because it must be \
                         the same for every message"
                            .to_owned(),
                    );
                }
            },
            operator => compare(&actual, operator, &expected)?,
        };
        Ok(if is_negated {
            format!("!({test})")
        } else {
            format!("({test})")
        })
    }
}

/// Parses a string literal as a finite number.
fn number(value: &LegacyExpression) -> Option<f64> {
    match value {
        LegacyExpression::Value(Value::String(text)) => text
            .trim()
            .parse()
            .ok()
            .filter(|number: &f64| number.is_finite()),
        _ => None,
    }
}

fn equal(actual: &VrlSnippet, expected: &LegacyExpression) -> Result<String, String> {
    let text_equal = format!(
        "{} == {}",
        actual.as_text_lossy(),
        expected.to_vrl()?.as_text()
    );
    Ok(match number(expected) {
        // The field may have a different number of trailing zeros.
        Some(number) if actual.kind == VrlValueKind::Any => {
            format!("{text_equal} || {} == {number:?}", actual.text)
        }
        _ => text_equal,
    })
}

/// Compares numerically if both sides are numbers, and as strings otherwise. A comparison with a
/// missing value is false.
fn compare(
    actual: &VrlSnippet,
    operator: &str,
    expected: &LegacyExpression,
) -> Result<String, String> {
    if let Some(number) = number(expected) {
        return Ok(match actual.kind {
            VrlValueKind::Float | VrlValueKind::Integer => {
                format!("{} {operator} {number:?}", actual.as_float())
            }
            _ => format!(
                "{{ x = {}; n, err = to_float(x); err == null && x != null && n {operator} {number:?} }}",
                actual.text
            ),
        });
    }
    let expected = expected.to_vrl()?;
    if expected.kind == VrlValueKind::String && expected.text.starts_with('"') {
        return Ok(format!(
            "{{ x = {}; x != \"\" && x {operator} {} }}",
            actual.as_text_lossy(),
            expected.text
        ));
    }
    let (left, right) = (actual.as_text_lossy(), expected.as_text());
    Ok(format!(
        "{{ x = {left}; y = {right}; a, no = to_float(x); b, neither = to_float(y); x != \"\" && y != \"\" && {{ if no == null && neither == null {{ a {operator} b }} else {{ x {operator} y }} }} }}"
    ))
}
