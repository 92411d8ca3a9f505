//! Coercion and validation of configuration documents. All errors are reported at once, each with a
//! JSON pointer.

use std::fmt;

use jsonschema::{ValidationError, error::ValidationErrorKind};
use schemars::{JsonSchema, SchemaGenerator, generate::SchemaSettings};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Map, Number, Value};

use crate::{
    option_schema::OptionSchema,
    parse_duration,
    schema::{self, enum_values},
    suggest::intended_option,
};

/// Maximum number of characters of an invalid value shown in an error message.
const SHOWN_CHARS_MAX: usize = 60;

/// A connector's configuration struct.
pub trait ConnectorConfig:
    Clone + Serialize + DeserializeOwned + JsonSchema + Send + Sync + 'static
{
    /// Checks cross-field rules. Must be pure: no I/O and no secret resolution.
    fn check(&self, _problems: &mut ConfigProblems) {}

    /// Shows the document that this was parsed from, in which a key that was set to its default
    /// differs from one that was left out.
    #[doc(hidden)]
    fn record_explicit_keys(&mut self, _document: &Value) {}

    /// Returns a valid example configuration for the connector reference page and the web UI form.
    fn example() -> Value;
}

/// A validation error in a document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConfigProblem {
    /// JSON pointer to the value, empty for the whole document.
    pub pointer: String,
    /// What is wrong and how to fix it.
    pub message: String,
}

impl fmt::Display for ConfigProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pointer = if self.pointer.is_empty() {
            "/"
        } else {
            &self.pointer
        };
        write!(f, "{pointer}: {}", self.message)
    }
}

/// All validation errors in a document, in the order they were found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct ConfigProblems(Vec<ConfigProblem>);

impl ConfigProblems {
    /// Adds a problem at a pointer.
    pub fn add(&mut self, pointer: impl Into<String>, message: impl Into<String>) {
        let problem = ConfigProblem {
            pointer: pointer.into(),
            message: message.into(),
        };
        if !self.0.contains(&problem) {
            self.0.push(problem);
        }
    }

    /// Adds all problems of the subdocument at `prefix`.
    pub fn add_nested(&mut self, prefix: &str, problems: ConfigProblems) {
        for problem in problems.0 {
            self.add(format!("{prefix}{}", problem.pointer), problem.message);
        }
    }

    /// Returns whether there are no problems.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Iterates over the problems.
    pub fn iter(&self) -> std::slice::Iter<'_, ConfigProblem> {
        self.0.iter()
    }

    /// Returns the number of problems.
    pub fn len(&self) -> usize {
        self.0.len()
    }
}

impl<'a> IntoIterator for &'a ConfigProblems {
    type Item = &'a ConfigProblem;
    type IntoIter = std::slice::Iter<'a, ConfigProblem>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl fmt::Display for ConfigProblems {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, problem) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { "\n" };
            write!(f, "{separator}{problem}")?;
        }
        Ok(())
    }
}

impl std::error::Error for ConfigProblems {}

/// Returns the JSON Schema of a configuration struct, with every sub-schema inlined.
pub fn schema_of<T: JsonSchema>() -> Value {
    let settings =
        SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true);
    let schema = SchemaGenerator::new(settings).into_root_schema_for::<T>();
    Value::from(schema)
}

/// Returns the keys of a configuration that differ from their defaults, with secrets redacted.
pub(crate) fn non_default_settings<T: ConnectorConfig>(
    config: &T,
) -> serde_json::Map<String, Value> {
    let Ok(Value::Object(mut settings)) = serde_json::to_value(config) else {
        return serde_json::Map::new();
    };
    let schema = schema_of::<T>();
    settings
        .retain(|key, value| value != OptionSchema::from(&schema).property(key).default_value());
    settings
}

/// Coerces strings to numbers, booleans, durations and enum values where the schema expects them.
///
/// Enum values match case-insensitively, so `"CSV"` becomes `csv`. `"5"` becomes 5 where an integer
/// is expected. `"250ms"`, `"10s"`, `"5m"`, `"2h"` and `"1d"` become milliseconds where the schema
/// has `x-unit: ms`, and seconds where it has `x-unit: s`; durations may be compound, as in
/// `1h30m`. `"K:V,K2:V2"` becomes an object where a map of strings is expected, and `"a, b"`
/// becomes an array where an array of strings is expected. A string that cannot be coerced is left
/// unchanged for validation to report.
pub fn coerce(value: &mut Value, schema: &Value) {
    let schema = schema::effective(schema, value);
    let keywords = OptionSchema::from(schema);
    match value {
        Value::Object(fields) => {
            for (name, field) in fields.iter_mut() {
                if let Some(subschema) = keywords.declared(name).or(keywords.other_properties()) {
                    coerce(field, subschema);
                }
            }
        }
        Value::Array(items) => {
            if let Some(subschema) = keywords.items() {
                for item in items {
                    coerce(item, subschema);
                }
            }
        }
        Value::String(text) => {
            if let Some(coerced) = coerce_text(text.trim(), schema) {
                *value = coerced;
            }
        }
        _ => {}
    }
}

fn coerce_text(text: &str, schema: &Value) -> Option<Value> {
    if let Some(variants) = enum_values(schema) {
        return match_enum_value(text, &variants).map(Value::from);
    }
    if schema_allows(schema, "string") {
        return None;
    }
    if expects_string_map(schema) {
        return parse_pairs(text).ok().map(Value::Object);
    }
    if expects_string_array(schema) {
        let parts = text.split(',').map(str::trim);
        let mut strings: Value = parts.filter(|part| !part.is_empty()).collect();
        coerce(&mut strings, schema);
        return Some(strings);
    }
    if schema_allows(schema, "boolean") {
        match text {
            "true" => return Some(Value::Bool(true)),
            "false" => return Some(Value::Bool(false)),
            _ => {}
        }
    }
    if schema_allows(schema, "integer") {
        if let Ok(number) = text.parse::<i64>() {
            return Some(Value::from(number));
        }
        let unit_ms = match OptionSchema::from(schema).unit().and_then(Value::as_str) {
            Some("ms") => 1,
            Some("s") => 1000,
            _ => return None,
        };
        let ms = u64::try_from(parse_duration(text)?.as_millis()).ok()?;
        // Never truncate: half a second is not a whole number of seconds.
        return (ms % unit_ms == 0).then(|| Value::from(ms / unit_ms));
    }
    if schema_allows(schema, "number") {
        return serde_json::from_str::<Number>(text).ok().map(Value::Number);
    }
    None
}

/// Returns the enum value that matches exactly, or else the only one that matches
/// case-insensitively.
fn match_enum_value<'a>(text: &str, variants: &[&'a str]) -> Option<&'a str> {
    let exact = variants.iter().find(|variant| **variant == text);
    let mut case_insensitive = variants
        .iter()
        .filter(|variant| variant.eq_ignore_ascii_case(text));
    exact
        .copied()
        .or(match (case_insensitive.next(), case_insensitive.next()) {
            (Some(only), None) => Some(only),
            _ => None,
        })
}

fn schema_allows(schema: &Value, kind: &str) -> bool {
    OptionSchema::from(schema).types().any(|name| name == kind)
}

/// Returns whether the schema expects a map of strings.
fn expects_string_map(schema: &Value) -> bool {
    let values = OptionSchema::from(schema).other_properties();
    OptionSchema::from(schema).property_schemas().is_none()
        && schema_allows(schema, "object")
        && values.is_some_and(|values| schema_allows(values, "string"))
}

/// Returns whether the schema expects an array of strings.
fn expects_string_array(schema: &Value) -> bool {
    let items = OptionSchema::from(schema).items();
    schema_allows(schema, "array")
        && items.is_some_and(|items| enum_values(items).is_some() || schema_allows(items, "string"))
}

/// Parses `K:V,K2:V2`. Errors never include a value, which may be a credential (I10).
fn parse_pairs(text: &str) -> Result<Map<String, Value>, String> {
    let mut pairs = Map::new();
    let parts = text.split(',').map(str::trim).enumerate();
    for (index, part) in parts.filter(|(_, part)| !part.is_empty()) {
        let number = index + 1;
        let Some((name, value)) = part.split_once(':') else {
            return Err(format!(
                "part {number} has no colon. Use `NAME:VALUE,NAME:VALUE`, or an object if a \
                 value contains a comma"
            ));
        };
        let name = name.trim();
        if pairs.insert(name.to_owned(), value.trim().into()).is_some() {
            return Err(format!("`{name}` appears more than once"));
        }
    }
    Ok(pairs)
}

/// Validates a configuration against its schema, deserializes it, and runs its own `check`.
///
/// # Errors
/// Returns all problems at once, each with a JSON pointer relative to `value`.
pub fn validate<T: ConnectorConfig>(schema: &Value, value: &Value) -> Result<T, ConfigProblems> {
    let mut value = value.clone();
    coerce(&mut value, schema);
    let mut problems = ConfigProblems::default();
    check_schema(schema, &value, &mut problems);
    if !problems.is_empty() {
        return Err(problems);
    }
    match T::deserialize(&value) {
        Ok(mut config) => {
            config.record_explicit_keys(&value);
            config.check(&mut problems);
            if problems.is_empty() {
                Ok(config)
            } else {
                Err(problems)
            }
        }
        Err(error) => {
            problems.add("", error.to_string());
            Err(problems)
        }
    }
}

fn check_schema(schema: &Value, value: &Value, problems: &mut ConfigProblems) {
    let options = jsonschema::options().should_validate_formats(true);
    let validator = match crate::build_json_validator(&options, schema) {
        Ok(validator) => validator,
        Err(error) => {
            problems.add(
                "",
                format!("the connector's own schema does not compile: {error}"),
            );
            return;
        }
    };
    for error in validator.iter_errors(value) {
        report_error(schema, value, &error, problems);
    }
}

/// Reports one schema validation error, along with the accepted values.
fn report_error(
    schema: &Value,
    value: &Value,
    error: &ValidationError<'_>,
    problems: &mut ConfigProblems,
) {
    let pointer = error.instance_path().as_str().to_owned();
    let subschema = schema::subschema_at(schema, value, &pointer).unwrap_or(&Value::Null);
    match error.kind() {
        ValidationErrorKind::AdditionalProperties { unexpected } => {
            for name in unexpected {
                let hint = unknown_key_hint(name, schema::effective(subschema, error.instance()));
                problems.add(
                    format!("{pointer}/{}", escape(name)),
                    format!("unknown key `{name}`{hint}"),
                );
            }
        }
        ValidationErrorKind::Required { property } => {
            let name = property.as_str().unwrap_or_default();
            if !is_misspelled(
                name,
                schema::effective(subschema, error.instance()),
                error.instance(),
            ) {
                problems.add(pointer, format!("`{name}` is missing"));
            }
        }
        // I10: a malformed URL may contain a password, so the message does not quote it.
        ValidationErrorKind::Format { format } if format == "uri" => {
            problems.add(pointer, "is not a valid URL");
        }
        _ if let Some(problem) = pairs_error(subschema, value, &pointer) => {
            problems.add(pointer, problem);
        }
        // I10: the message must not contain a secret's value or an object's contents.
        _ if is_secret(subschema) => problems.add(pointer, error.masked().to_string()),
        _ if let Some(variants) = enum_values(subschema) => {
            let variants = variants.join("`, `");
            let message = format!(
                "`{}` is not one of `{variants}`",
                display_value(error.instance())
            );
            problems.add(pointer, message);
        }
        // For a nullable value, report the errors of the non-null alternative.
        ValidationErrorKind::AnyOf { context }
            if let Some(inner) = schema::sole_non_null_branch(subschema)
                .and_then(|(index, _)| context.get(index)) =>
        {
            for error in inner {
                report_error(schema, value, error, problems);
            }
        }
        // For a tagged union, report the errors of the variant that the tag selects.
        ValidationErrorKind::OneOfNotValid { context } | ValidationErrorKind::AnyOf { context }
            if let Some((tag, variants)) = schema::tag(schema::non_null(subschema)) =>
        {
            let selected = schema::variant(schema::non_null(subschema), error.instance());
            if let Some(inner) = selected.and_then(|(index, _)| context.get(index)) {
                for error in inner {
                    report_error(schema, value, error, problems);
                }
                return;
            }
            let variants = variants.join("`, `");
            let message = format!("`{tag}` must be one of `{variants}`");
            problems.add(pointer, message);
        }
        _ if error.instance().is_object() || error.instance().is_array() => {
            problems.add(pointer, error.masked().to_string());
        }
        _ => problems.add(pointer, error.to_string()),
    }
}

/// Formats a value for an error message, truncating it if it is long.
fn display_value(value: &Value) -> String {
    let text = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// Returns the parse error of a string given in place of a map, if any.
fn pairs_error(subschema: &Value, value: &Value, pointer: &str) -> Option<String> {
    let text = value.pointer(pointer)?.as_str()?;
    expects_string_map(schema::non_null(subschema)).then(|| parse_pairs(text).err())?
}

/// Suggests the closest match for an unknown key, and lists all accepted keys.
fn unknown_key_hint(unknown: &str, subschema: &Value) -> String {
    let Some(fields) = OptionSchema::from(subschema).property_schemas() else {
        return String::new();
    };
    let names: Vec<&str> = fields.keys().map(String::as_str).collect();
    let suggestion = intended_option(unknown, &names).map_or_else(String::new, |candidate| {
        format!(". Did you mean `{candidate}`?")
    });
    format!("{suggestion} (expected one of `{}`)", names.join("`, `"))
}

/// Returns whether a missing key is already suggested in the error about an unknown one.
fn is_misspelled(missing: &str, subschema: &Value, object: &Value) -> bool {
    let subschema = OptionSchema::from(subschema);
    let (Some(fields), Some(given)) = (subschema.property_schemas(), object.as_object()) else {
        return false;
    };
    let names: Vec<&str> = fields.keys().map(String::as_str).collect();
    subschema.other_properties() == Some(&false.into())
        && given
            .keys()
            .any(|key| !fields.contains_key(key) && intended_option(key, &names) == Some(missing))
}

fn is_secret(subschema: &Value) -> bool {
    let marked = |schema: &Value| OptionSchema::from(schema).is_secret();
    marked(subschema) || marked(schema::non_null(subschema))
}

fn escape(name: &str) -> String {
    name.replace('~', "~0").replace('/', "~1")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;
    use serde_json::json;

    use super::*;
    use crate::Secret;

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
    #[serde(deny_unknown_fields)]
    struct Sample {
        /// Address.
        url: String,
        /// Timeout.
        #[serde(default)]
        #[schemars(range(min = 1), extend("x-unit" = "ms"))]
        timeout_ms: u64,
        /// Flag.
        #[serde(default)]
        on: bool,
        /// Password.
        #[serde(default)]
        password: Option<Secret>,
        /// Headers.
        #[serde(default)]
        headers: BTreeMap<String, Secret>,
        /// Format.
        #[serde(default)]
        form: Option<Form>,
        /// Limits.
        #[serde(default)]
        limits: Option<Limits>,
        /// Authentication.
        #[serde(default)]
        auth: Option<Auth>,
    }

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
    #[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
    enum Auth {
        /// Basic authentication.
        Basic {
            /// Name.
            name: String,
            /// Timeout.
            #[serde(default)]
            #[schemars(extend("x-unit" = "ms"))]
            wait_ms: u64,
        },
        /// Bearer token.
        Bearer {
            /// Token.
            token: Secret,
        },
    }

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
    #[serde(rename_all = "kebab-case")]
    enum Form {
        /// Comma-separated values.
        Csv,
        /// One object per line.
        JsonLines,
    }

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
    #[serde(deny_unknown_fields)]
    struct Limits {
        /// Maximum.
        most: u32,
        /// Access code.
        #[serde(default)]
        code: Option<Secret>,
    }

    impl ConnectorConfig for Sample {
        fn check(&self, problems: &mut ConfigProblems) {
            if self.url == "bad" {
                problems.add("/url", "must not be `bad`");
            }
        }
        fn example() -> Value {
            json!({"url": "x"})
        }
    }

    fn run(value: &Value) -> Result<Sample, ConfigProblems> {
        validate(&schema_of::<Sample>(), value)
    }

    #[test]
    fn coerces_strings_to_numbers_booleans_and_durations() {
        let config = run(&json!({"url": "x", "timeout_ms": "2s", "on": "true"})).unwrap();
        assert_eq!((config.timeout_ms, config.on), (2000, true));
        let compound = run(&json!({"url": "x", "timeout_ms": "1m30s"})).unwrap();
        assert_eq!(compound.timeout_ms, 90_000);
        let mut seconds = [json!("2m1s"), json!("2s500ms")];
        let schema = json!({"type": "integer", "x-unit": "s"});
        for value in &mut seconds {
            coerce(value, &schema);
        }
        assert_eq!(seconds, [json!(121), json!("2s500ms")]);
        assert_eq!(
            run(&json!({"url": "x", "timeout_ms": "250"}))
                .unwrap()
                .timeout_ms,
            250
        );
    }

    #[test]
    fn coerces_comma_separated_string_to_array() {
        let texts = json!({"type": ["array", "null"], "items": {"type": "string"}});
        let variants = json!({"type": "array", "items": {"enum": ["insert", "delete"]}});
        let numbers = json!({"type": "array", "items": {"type": "integer"}});
        for (text, schema, expected) in [
            ("a:1, b:2,", &texts, json!(["a:1", "b:2"])),
            ("one", &texts, json!(["one"])),
            ("", &texts, json!([])),
            ("Insert,delete", &variants, json!(["insert", "delete"])),
            ("1,2", &numbers, json!("1,2")),
        ] {
            let mut value = json!(text);
            coerce(&mut value, schema);
            assert_eq!(value, expected);
        }
    }

    #[test]
    fn every_problem_is_reported_at_once_with_its_pointer() {
        let problems = run(&json!({"timeout_ms": 0, "colour": 1, "on": "maybe"})).unwrap_err();
        let pointers: Vec<_> = problems
            .iter()
            .map(|problem| problem.pointer.as_str())
            .collect();
        for expected in ["", "/timeout_ms", "/colour", "/on"] {
            assert!(pointers.contains(&expected), "{expected} in {problems}");
        }
        assert_eq!(
            run(&json!({"url": "bad"}))
                .unwrap_err()
                .iter()
                .next()
                .unwrap()
                .pointer,
            "/url"
        );
    }

    #[test]
    fn enum_values_are_case_insensitive_and_errors_list_them() {
        for (text, form) in [
            ("csv", Form::Csv),
            ("CSV", Form::Csv),
            (" Json-Lines ", Form::JsonLines),
        ] {
            let config = run(&json!({"url": "x", "form": text})).unwrap();
            assert_eq!(config.form, Some(form), "{text}");
        }
        for (value, shown) in [
            (json!("tsv"), "tsv"),
            (json!("json_lines"), "json_lines"),
            (json!(5), "5"),
        ] {
            let problems = run(&json!({"url": "x", "form": value})).unwrap_err();
            let message = format!("/form: `{shown}` is not one of `csv`, `json-lines`");
            assert_eq!(problems.to_string(), message);
        }
        let long = run(&json!({"url": "x", "form": "ä".repeat(1 << 20)})).unwrap_err();
        assert!(long.to_string().len() < 300);
    }

    #[test]
    fn nullable_object_reports_nested_problems() {
        let limits = |limits: Value| run(&json!({"url": "x", "limits": limits}));
        assert_eq!(
            limits(json!({"most": "7"})).unwrap().limits.unwrap().most,
            7
        );
        let problems = limits(json!({"most": -1, "least": 1})).unwrap_err();
        let pointers: Vec<_> = problems
            .iter()
            .map(|problem| problem.pointer.as_str())
            .collect();
        assert_eq!(pointers, ["/limits/most", "/limits/least"], "{problems}");
        let problems = limits(json!({"most": 1, "code": 123_456_789})).unwrap_err();
        assert!(!problems.to_string().contains("123456789"), "{problems}");
    }

    #[test]
    fn tagged_union_reports_problems_of_selected_variant() {
        let auth = |auth: Value| run(&json!({"url": "x", "auth": auth}));
        let config = auth(json!({"type": "Basic", "name": "n", "wait_ms": "2s"})).unwrap();
        let expected = Auth::Basic {
            name: "n".to_owned(),
            wait_ms: 2000,
        };
        assert_eq!(config.auth, Some(expected));
        let message = |value: Value| auth(value).unwrap_err().to_string();
        assert_eq!(
            message(json!({"type": "basic", "name": "n", "token": "swordfish"})),
            "/auth/token: unknown key `token` (expected one of `type`, `name`, `wait_ms`)"
        );
        assert_eq!(
            message(json!({"type": "bearer"})),
            "/auth: `token` is missing"
        );
        let tags = "/auth: `type` must be one of `basic`, `bearer`";
        assert_eq!(
            message(json!({"type": "digest", "token": "swordfish"})),
            tags
        );
        assert_eq!(message(json!({"token": "swordfish"})), tags);
        assert!(!message(json!({"type": "bearer", "token": 123_456_789})).contains("123456789"));
    }

    #[test]
    fn i10_secret_of_wrong_type_is_not_echoed() {
        let problems = run(&json!({"url": "x", "password": 123_456_789})).unwrap_err();
        assert!(!problems.to_string().contains("123456789"), "{problems}");
    }

    #[test]
    fn i10_pairs_are_parsed_from_string_and_errors_omit_values() {
        let config = run(&json!({"url": "x", "headers": "A: b:c , D:e,"})).unwrap();
        let names: Vec<_> = config.headers.keys().map(String::as_str).collect();
        assert_eq!(names, ["A", "D"]);
        assert_eq!(config.headers["A"].resolve().unwrap(), "b:c");
        let empty = run(&json!({"url": "x", "headers": ""})).unwrap();
        assert!(empty.headers.is_empty());
        for (text, part) in [
            ("A:swordfish, swordfish2", "part 2 "),
            ("A:swordfish,A:b", "`A` appears more than once"),
        ] {
            let problems = run(&json!({"url": "x", "headers": text})).unwrap_err();
            let problem = problems.iter().next().unwrap();
            assert_eq!((problem.pointer.as_str(), problems.len()), ("/headers", 1));
            assert!(problem.message.contains(part), "{problem}");
            assert!(!problem.message.contains("swordfish"), "{problem}");
        }
        let problems = run(&json!({"url": "x", "headers": 5})).unwrap_err();
        assert_eq!(problems.iter().next().unwrap().pointer, "/headers");
    }
}
