//! The `convert` step: converts fields to another type.

use hermod_sdk::{
    ColumnKind, ConnectorConfig, FieldPath, Message, Transform, TransformError, TransformOutputs,
    internal::{Release, StringSyntax},
    parse_json, parse_number,
};
use jiff::{Timestamp, civil::DateTime, fmt::strtime, tz::TimeZone};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{StepAction, typed::TypedStep};
use crate::graph::{
    images,
    lineage::{FieldEffect, SchemaProbe, TraceFields, mark},
    numeral::DecimalMark,
    reach::StepReach,
    read_timestamp,
    timestamp::{parse_excel_serial, timestamp_ambiguity},
    value::read_number,
};

/// The target type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Kind")]
pub(super) enum ConversionTarget {
    /// An integer. A value with a nonzero fractional part fails to convert.
    Integer,
    /// A number with full precision. Strings may use locale formatting, such as `1.234,56` or
    /// `€ 5`.
    Number,
    /// A string.
    Text,
    /// A boolean. `yes`, `no`, `on`, `off`, `1` and `0` are also accepted.
    Boolean,
    /// A UTC timestamp, such as `2026-12-21T15:04:05Z`.
    Time,
    /// The value obtained by parsing a string as JSON.
    Json,
}

/// How to handle a value that cannot be converted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "OnFailure")]
pub(super) enum ConversionFailurePolicy {
    /// Fail the message.
    #[default]
    Fail,
    /// Replace the value with `null`.
    Null,
    /// Leave the value unchanged.
    Keep,
}

/// Configuration for the `convert` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct ConvertConfig {
    /// Paths of the fields to convert. `*` matches all elements of an array or all fields of an
    /// object. Missing and `null` fields are left unchanged.
    #[schemars(length(min = 1))]
    fields: Vec<String>,
    /// The target type.
    to: ConversionTarget,
    /// For `time`: the input format, such as `%d.%m.%Y %H:%M`, or `excel` for serial dates. If unset,
    /// ISO 8601, RFC 2822, SQL and Unix timestamps are accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-syntax" = [StringSyntax::literal("excel", Release::V0_3)]))]
    format: Option<String>,
    /// For `time`: the time zone of values that do not specify one, such as `Europe/Berlin`.
    #[serde(default = "utc")]
    time_zone: String,
    /// How to handle a value that cannot be converted.
    #[serde(default)]
    on_failure: ConversionFailurePolicy,
}

fn utc() -> String {
    "UTC".to_owned()
}

impl ConnectorConfig for ConvertConfig {
    fn example() -> Value {
        json!({"fields": ["ordered_at"], "to": "time", "format": "%d.%m.%Y", "time_zone": "Europe/Berlin"})
    }
}

pub(super) struct ConvertStep {
    fields: Vec<(String, FieldPath)>,
    to: ConversionTarget,
    format: Option<String>,
    zone: TimeZone,
    on_failure: ConversionFailurePolicy,
}

impl TypedStep for ConvertStep {
    type Config = ConvertConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Convert",
        "Converts fields to another type, including locale-formatted numbers, timestamps in any \
         format, strings and JSON.",
    );

    const GO_KEYS: &'static [(&'static str, &'static str)] = &[
        ("field", "fields"),
        ("targetType", "to"),
        ("errorBehavior", "on_failure"),
    ];

    const GO_VALUES: &'static [(&'static str, &'static str, &'static str)] = &[
        ("to", "int", "integer"),
        ("to", "float", "number"),
        ("to", "string", "text"),
        ("to", "bool", "boolean"),
        ("to", "date", "time"),
    ];

    fn from_config(config: ConvertConfig) -> Result<Self, (&'static str, String)> {
        let zone = TimeZone::get(&config.time_zone);
        let fields = config.fields.into_iter();
        Ok(Self {
            fields: fields
                .map(|path| (path.clone(), FieldPath::new(&path)))
                .collect(),
            to: config.to,
            format: config.format,
            zone: zone.map_err(|error| ("time_zone", error.to_string()))?,
            on_failure: config.on_failure,
        })
    }

    fn into_action(self) -> StepAction {
        StepAction::traced(self)
    }
}

impl Transform for ConvertStep {
    fn apply(
        &self,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        let decimal_mark = DecimalMark::from_message(&message);
        images::change_and_emit(message, outputs, |image, _| {
            for (path, field) in &self.fields {
                let mut failure = None;
                field.change(image, &mut |value| {
                    if value.is_null() {
                        return;
                    }
                    match (self.convert(value, decimal_mark), self.on_failure) {
                        (Some(converted), _) => *value = converted,
                        (None, ConversionFailurePolicy::Null) => *value = Value::Null,
                        (None, ConversionFailurePolicy::Keep) => {}
                        (None, ConversionFailurePolicy::Fail) => {
                            failure.get_or_insert_with(|| self.failure(path, value));
                        }
                    }
                });
                if let Some(error) = failure {
                    return Err(error);
                }
            }
            Ok(())
        })
    }
}

fn describe_type(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "an array",
        Value::Object(_) => "an object",
    }
}

impl ConvertStep {
    fn failure(&self, path: &str, value: &Value) -> TransformError {
        let target = json!(self.to);
        let reason = format!(
            "`{path}` is {} that cannot be converted to {}",
            describe_type(value),
            target.as_str().unwrap_or_default()
        );

        let detects_time = self.to == ConversionTarget::Time && self.format.is_none();
        match timestamp_ambiguity(value) {
            Some(cause) if detects_time => TransformError::new(format!("{reason}; {cause}")),
            _ => TransformError::new(reason),
        }
    }

    fn convert(&self, value: &Value, decimal_mark: Option<DecimalMark>) -> Option<Value> {
        match self.to {
            ConversionTarget::Text => Some(match value {
                Value::String(_) => value.clone(),
                other => Value::String(other.to_string()),
            }),
            ConversionTarget::Number => number(value, decimal_mark),
            ConversionTarget::Integer => {
                let number = number(value, decimal_mark)?;
                let number = number.as_number()?;
                let integer = hermod_sdk::Decimal::parse(number.as_str())?.unscaled(0)?;
                Some(Value::Number(parse_number(&integer)?))
            }
            ConversionTarget::Boolean => match value {
                Value::Bool(_) => Some(value.clone()),
                Value::Number(number) => parse_bool(number.as_str()),
                Value::String(text) => parse_bool(text),
                _ => None,
            },
            ConversionTarget::Time => self.time(value).map(|time| Value::String(time.to_string())),
            ConversionTarget::Json => match value {
                Value::String(text) => parse_json(text.as_bytes()).ok(),
                _ => Some(value.clone()),
            },
        }
    }

    fn time(&self, value: &Value) -> Option<Timestamp> {
        let text = match value {
            Value::String(text) => text.trim(),
            Value::Number(number) => number.as_str(),
            _ => return read_timestamp(value, &self.zone),
        };
        if self.format.as_deref() == Some("excel") {
            return self.local_to_timestamp(parse_excel_serial(text)?);
        }
        if let Some(format) = &self.format {
            let parsed = strtime::parse(format, text).ok()?;
            if let Ok(time) = parsed.to_timestamp() {
                return Some(time);
            }
            let midnight = || {
                Some(
                    parsed
                        .to_date()
                        .ok()?
                        .to_datetime(jiff::civil::Time::midnight()),
                )
            };
            let local = parsed.to_datetime().ok().or_else(midnight)?;
            return self.local_to_timestamp(local);
        }
        read_timestamp(value, &self.zone)
    }

    fn local_to_timestamp(&self, local: DateTime) -> Option<Timestamp> {
        self.zone.to_timestamp(local).ok()
    }
}

fn number(value: &Value, decimal_mark: Option<DecimalMark>) -> Option<Value> {
    let text = match value {
        Value::Number(_) => return Some(value.clone()),
        Value::Bool(flag) => return Some(Value::from(u8::from(*flag))),
        _ => read_number(value, decimal_mark).ok()?,
    };
    // JSON allows neither a bare decimal point nor leading zeros.
    let decimal = text.trim_end_matches('.').trim_start_matches('+');
    let (sign, digits) = decimal
        .strip_prefix('-')
        .map_or(("", decimal), |digits| ("-", digits));
    let zeros = digits.len() - digits.trim_start_matches('0').len();
    let digits = &digits[zeros..];
    let digits = if digits.starts_with(|c: char| c.is_ascii_digit()) {
        digits.to_owned()
    } else {
        format!("0{digits}")
    };
    parse_number(&format!("{sign}{digits}")).map(Value::Number)
}

fn parse_bool(text: &str) -> Option<Value> {
    match text.trim().to_lowercase().as_str() {
        "true" | "yes" | "y" | "on" | "1" | "t" => Some(Value::Bool(true)),
        "false" | "no" | "n" | "off" | "0" | "f" => Some(Value::Bool(false)),
        _ => None,
    }
}

impl TraceFields for ConvertStep {
    fn reach(&self) -> StepReach {
        StepReach::of(self.fields.iter().map(|(_, path)| path))
    }

    fn trace(&self, probe: &mut SchemaProbe) {
        let effect = FieldEffect::Converted(match self.to {
            ConversionTarget::Integer => ColumnKind::Integer,
            ConversionTarget::Number => ColumnKind::Decimal,
            ConversionTarget::Text => ColumnKind::Text,
            ConversionTarget::Boolean => ColumnKind::Boolean,
            ConversionTarget::Time => ColumnKind::Instant,
            ConversionTarget::Json => ColumnKind::Json,
        });
        for (_, field) in &self.fields {
            field.change(&mut probe.root, &mut |value| mark(value, effect));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converted(to: &str, options: &Value, value: &Value) -> Result<Value, String> {
        let mut config = json!({"fields": ["a"], "to": to});
        for (key, value) in options.as_object().unwrap() {
            config[key] = value.clone();
        }
        let step = ConvertStep::from_config(serde_json::from_value(config).unwrap());
        let step = step.unwrap_or_else(|(key, message)| panic!("{key}: {message}"));
        let message = Message::new("m", json!({"a": value}).to_string());
        let mut outputs = TransformOutputs::default();
        let result = step.apply(message, &mut outputs);
        result.map_err(|error| error.to_string())?;
        let (_, mut message) = outputs.drain().next().unwrap();
        Ok(message.payload.value().unwrap()["a"].clone())
    }

    #[test]
    fn converts_localized_and_machine_formats() {
        let no_options = json!({});
        let berlin = json!({"format": "%d.%m.%Y %H:%M", "time_zone": "Europe/Berlin"});
        let day = json!({"format": "%d.%m.%Y"});
        for (to, options, value, expected) in [
            ("number", &no_options, json!("1.234,56"), "1234.56"),
            ("number", &no_options, json!("€ 5"), "5"),
            ("number", &no_options, json!("007"), "7"),
            (
                "number",
                &no_options,
                json!("12345678901234567890.10"),
                "12345678901234567890.10",
            ),
            ("integer", &no_options, json!("1,000,000"), "1000000"),
            ("integer", &no_options, json!("12.00"), "12"),
            ("text", &no_options, json!(12.5), "\"12.5\""),
            ("boolean", &no_options, json!("Yes"), "true"),
            ("boolean", &no_options, json!(0), "false"),
            (
                "time",
                &no_options,
                json!(1_700_000_000),
                "\"2023-11-14T22:13:20Z\"",
            ),
            (
                "time",
                &no_options,
                json!("2023-11-14T23:13:20+01:00"),
                "\"2023-11-14T22:13:20Z\"",
            ),
            (
                "time",
                &berlin,
                json!("01.07.2026 12:00"),
                "\"2026-07-01T10:00:00Z\"",
            ),
            (
                "time",
                &day,
                json!("01.07.2026"),
                "\"2026-07-01T00:00:00Z\"",
            ),
            ("json", &no_options, json!("{\"b\":1.50}"), "{\"b\":1.50}"),
            ("number", &no_options, json!(null), "null"),
        ] {
            let converted = converted(to, options, &value);
            assert_eq!(
                converted.map(|value| value.to_string()),
                Ok(expected.to_owned()),
                "{value}"
            );
        }
    }

    #[test]
    fn applies_on_failure_policy() {
        for (on_failure, expected) in [
            (
                "fail",
                Err("`a` is a string that cannot be converted to integer".to_owned()),
            ),
            ("null", Ok(Value::Null)),
            ("keep", Ok(json!("12.5"))),
        ] {
            let options = json!({"on_failure": on_failure});
            assert_eq!(converted("integer", &options, &json!("12.5")), expected);
        }
        // Ambiguous: either 1234 or 1.234.
        assert!(converted("number", &json!({}), &json!("1,234")).is_err());
    }

    #[test]
    fn format_tells_excel_dates_from_unix_time() {
        for (format, value, expected) in [
            ("excel", "46027,5", "2026-01-05T11:00:00Z"),
            ("%s", "46027", "1970-01-01T12:47:07Z"),
        ] {
            let options = json!({"format": format, "time_zone": "Europe/Berlin"});
            assert_eq!(
                converted("time", &options, &json!(value)).unwrap(),
                expected
            );
        }
    }
}
