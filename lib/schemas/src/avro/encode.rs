//! Encodes JSON as Avro binary data. Numbers are never rounded and fields are never dropped: any
//! mismatch is reported.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{Decimal, NESTING_MAX, exact_double, exact_float};
use num_bigint::BigInt;
use serde_json::{Map, Number, Value};
use uuid::Uuid;

use super::{
    arena::{AvroRecordType, AvroType, AvroTypeArena, AvroTypeId, UuidEncoding},
    default, temporal, union,
};
use crate::{SchemaViolation, type_hints::item_hints};

/// Maximum number of values visited per document (I9). Nested unions can cause exponential
/// backtracking.
const STEPS_MAX: usize = 1_000_000;

/// Maximum size of an encoded document (I9). A field's default is written for every record that
/// omits it, so the output can far exceed the input.
const BYTES_MAX: usize = 64 << 20;

/// Appends the encoded document to `out`.
pub(super) fn encode(
    types: &AvroTypeArena,
    root: AvroTypeId,
    document: &Value,
    hints: &Value,
    out: &mut Vec<u8>,
) -> Result<(), SchemaViolation> {
    let mut encoder = AvroEncoder {
        types,
        omitted: &[],
        steps: 0,
    };
    encoder.encode_value(root, document, hints, 0, out)
}

/// Checks that a document could be encoded if it had the `omitted` fields.
pub(super) fn check(
    types: &AvroTypeArena,
    root: AvroTypeId,
    document: &Value,
    omitted: &[&str],
) -> Result<(), SchemaViolation> {
    let mut encoder = AvroEncoder {
        types,
        omitted,
        steps: 0,
    };
    encoder.encode_value(root, document, &Value::Null, 0, &mut Vec::new())
}

struct AvroEncoder<'a> {
    types: &'a AvroTypeArena,
    /// The top-level fields that may be absent.
    omitted: &'a [&'a str],
    steps: usize,
}

impl AvroEncoder<'_> {
    fn encode_value(
        &mut self,
        id: AvroTypeId,
        value: &Value,
        hints: &Value,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), SchemaViolation> {
        self.steps += 1;
        if self.steps > STEPS_MAX || depth > NESTING_MAX {
            return Err(SchemaViolation::new(
                "is too large or too deeply nested to validate",
            ));
        }
        if out.len() > BYTES_MAX {
            let mib = BYTES_MAX >> 20;
            return Err(SchemaViolation::too_large(&format!(
                "its encoded size would exceed {mib} MiB"
            )));
        }
        let depth = depth + 1;
        let types = self.types;
        match (&types[id], value) {
            (AvroType::Null, Value::Null) => {}
            (AvroType::Boolean, Value::Bool(flag)) => out.push(u8::from(*flag)),
            (AvroType::Array(avro_type), Value::Array(items)) => {
                if !items.is_empty() {
                    write_long(items.len() as i64, out);
                }
                for (index, item) in items.iter().enumerate() {
                    let result =
                        self.encode_value(*avro_type, item, item_hints(hints, index), depth, out);
                    result.map_err(|violation| violation.within(index))?;
                }
                write_long(0, out);
            }
            (AvroType::Map(avro_type), Value::Object(fields)) => {
                if !fields.is_empty() {
                    write_long(fields.len() as i64, out);
                }
                for (name, value) in fields {
                    write_bytes(name.as_bytes(), out);
                    let result = self.encode_value(*avro_type, value, &hints[name], depth, out);
                    result.map_err(|violation| violation.within(name))?;
                }
                write_long(0, out);
            }
            (AvroType::Record(record), Value::Object(fields)) => {
                self.encode_record(record, fields, hints, depth, out)?;
            }
            (AvroType::Union(branches), value) => {
                self.encode_union(branches, value, hints, depth, out)?;
            }
            (avro_type, Value::Number(input)) => encode_number(avro_type, input, value, out)?,
            (avro_type, Value::String(input)) => encode_string(avro_type, input, value, out)?,
            (avro_type, value) => return Err(mismatch(avro_type, value)),
        }
        Ok(())
    }

    fn encode_record(
        &mut self,
        record: &AvroRecordType,
        input: &Map<String, Value>,
        hints: &Value,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), SchemaViolation> {
        let mut matched_fields = 0;
        for field in &record.fields {
            let value = input.get(&field.name);
            if value.is_none() && depth == 1 && self.omitted.contains(&&*field.name) {
                continue;
            }
            matched_fields += usize::from(value.is_some());
            let default_value = match (value, &field.default) {
                (None, Some(value)) => default::to_document_value(self.types, field.type_id, value),
                _ => None,
            };
            let implicit_null = self.is_nullable(field.type_id).then_some(&Value::Null);
            let Some(value) = value.or(default_value.as_ref()).or(implicit_null) else {
                return Err(SchemaViolation::new(format!(
                    "is missing the required field `{}`",
                    field.name
                )));
            };
            let result = self.encode_value(field.type_id, value, &hints[&field.name], depth, out);
            result.map_err(|violation| violation.within(&field.name))?;
        }
        if matched_fields == input.len() {
            return Ok(());
        }
        let is_known = |name: &&String| record.fields.iter().any(|field| field.name == **name);
        let unknown = input.keys().find(|name| !is_known(name));
        Err(SchemaViolation::new(format!(
            "has the field `{}`, which is not in the schema",
            unknown.map_or("", |name| name)
        )))
    }

    fn is_nullable(&self, id: AvroTypeId) -> bool {
        match &self.types[id] {
            AvroType::Null => true,
            AvroType::Union(branches) => branches.iter().any(|branch| self.is_nullable(*branch)),
            _ => false,
        }
    }

    /// Encodes the value with the best-matching union branch.
    fn encode_union(
        &mut self,
        branches: &[AvroTypeId],
        value: &Value,
        hints: &Value,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), SchemaViolation> {
        let types = self.types;
        let hinted_branch = hints[0].as_str();
        let hints = hints.get(1).unwrap_or(hints);
        let tagged = union::untag(types, branches, value);

        let mut ranked: Vec<_> = branches
            .iter()
            .enumerate()
            .filter_map(|(index, id)| Some((rank(&types[*id], value)?, index, *id)))
            .collect();
        ranked.sort_unstable();
        if let Some(name) = hinted_branch {
            ranked.sort_by_cached_key(|(_, _, id)| types[*id].name() != name);
        } else if tagged
            .is_some_and(|(index, _)| union::needs_tag(types, branches, branches[index]))
        {
            // A map would also accept the tagged record.
            ranked.retain(|(_, _, id)| !matches!(types[*id], AvroType::Map(_)));
        }

        let start = out.len();
        let mut first_error = None;
        for (_, index, id) in &ranked {
            write_long(*index as i64, out);
            match self.encode_value(*id, value, hints, depth, out) {
                Ok(()) => return Ok(()),
                Err(violation) if violation.is_too_large() => return Err(violation),
                Err(violation) => first_error.get_or_insert(violation),
            };
            out.truncate(start);
        }
        // Avro's JSON encoding names the branch explicitly: `{"string": "text"}`.
        if let Some((index, content)) = tagged {
            write_long(index as i64, out);
            return self
                .encode_value(branches[index], content, hints, depth, out)
                .map_err(|violation| violation.within(types[branches[index]].name()));
        }
        if let (Some(violation), 1) = (first_error, ranked.len()) {
            return Err(violation);
        }
        let names = branches.iter().map(|id| self.types[*id].name());
        let names = names.collect::<Vec<_>>().join("`, `");
        Err(SchemaViolation::type_mismatch(
            value,
            &format!("one of `{names}`"),
        ))
    }
}

/// Ranks how well a type matches a value (lower is better). Returns `None` if the type cannot
/// represent it.
pub(super) fn rank(avro_type: &AvroType, value: &Value) -> Option<u8> {
    Some(match (avro_type, value) {
        (AvroType::Null, Value::Null)
        | (AvroType::Boolean, Value::Bool(_))
        | (AvroType::Array(_), Value::Array(_))
        | (AvroType::Record(_), Value::Object(_)) => 0,
        (AvroType::Map(_), Value::Object(_)) => 1,
        (avro_type, Value::Number(_)) => match avro_type {
            AvroType::Int => 0,
            AvroType::Long => 1,
            AvroType::Decimal { .. } => 2,
            AvroType::BigDecimal => 3,
            // Prefer the wider type, which represents everything the narrower one does.
            AvroType::Double => 4,
            AvroType::Float => 5,
            AvroType::Date
            | AvroType::Time(_)
            | AvroType::Timestamp(_)
            | AvroType::LocalTimestamp(_) => 6,
            _ => return None,
        },
        (avro_type, Value::String(text)) => match avro_type {
            AvroType::Uuid(_) => 0,
            AvroType::Date
            | AvroType::Time(_)
            | AvroType::Timestamp(_)
            | AvroType::LocalTimestamp(_)
                if is_canonical_temporal(avro_type, text) =>
            {
                0
            }
            AvroType::Enum(_) => 1,
            AvroType::String => 2,
            AvroType::Duration => 3,
            AvroType::Date
            | AvroType::Time(_)
            | AvroType::Timestamp(_)
            | AvroType::LocalTimestamp(_) => 4,
            AvroType::Fixed(..) => 5,
            AvroType::Bytes => 6,
            AvroType::Double | AvroType::Float => 7,
            _ => return None,
        },
        _ => return None,
    })
}

/// Returns whether a date or time is formatted as the decoder would emit it. Other formats are
/// encoded as strings if the union has a string branch.
fn is_canonical_temporal(avro_type: &AvroType, text: &str) -> bool {
    let has_expected_suffix = match avro_type {
        AvroType::Timestamp(_) => text.ends_with('Z'),
        _ => !text.ends_with('Z'),
    };
    has_expected_suffix && !text.contains(' ') && parse_temporal(avro_type, text).is_some()
}

fn parse_temporal(avro_type: &AvroType, text: &str) -> Option<i64> {
    match avro_type {
        AvroType::Date => temporal::parse_date(text),
        AvroType::Time(unit) => temporal::parse_time(text, *unit),
        AvroType::Timestamp(unit) => temporal::parse_timestamp(text, *unit),
        AvroType::LocalTimestamp(unit) => temporal::parse_local_timestamp(text, *unit),
        _ => None,
    }
}

fn encode_number(
    avro_type: &AvroType,
    input: &Number,
    value: &Value,
    out: &mut Vec<u8>,
) -> Result<(), SchemaViolation> {
    match avro_type {
        AvroType::Int | AvroType::Date | AvroType::Time(temporal::AvroTimeUnit::Millis) => {
            let integer = exact_integer(input).filter(|number| i32::try_from(*number).is_ok());
            let violation = || SchemaViolation::new("is not a 32-bit integer");
            write_long(integer.ok_or_else(violation)?, out);
        }
        AvroType::Long
        | AvroType::Time(_)
        | AvroType::Timestamp(_)
        | AvroType::LocalTimestamp(_) => {
            let violation = || SchemaViolation::new("is not a 64-bit integer");
            write_long(exact_integer(input).ok_or_else(violation)?, out);
        }
        AvroType::Float => {
            let violation = || {
                SchemaViolation::new("cannot be represented as a `float` without losing precision")
            };
            let number = exact_float(input.as_str()).ok_or_else(violation)?;
            out.extend(number.to_le_bytes());
        }
        AvroType::Double => {
            let violation = || {
                SchemaViolation::new("cannot be represented as a `double` without losing precision")
            };
            let number = exact_double(input.as_str()).ok_or_else(violation)?;
            out.extend(number.to_le_bytes());
        }
        AvroType::Decimal {
            precision,
            scale,
            size,
        } => encode_decimal(input, *precision, *scale, *size, out)?,
        AvroType::BigDecimal => encode_big_decimal(input, out)?,
        avro_type => return Err(mismatch(avro_type, value)),
    }
    Ok(())
}

fn exact_integer(number: &Number) -> Option<i64> {
    let parse_decimal = || Decimal::parse(number.as_str())?.unscaled(0)?.parse().ok();
    number.as_i64().or_else(parse_decimal)
}

fn encode_decimal(
    input: &Number,
    precision: usize,
    scale: u32,
    size: Option<usize>,
    out: &mut Vec<u8>,
) -> Result<(), SchemaViolation> {
    let digits = Decimal::parse(input.as_str()).and_then(|number| number.unscaled(scale));
    let digits = digits.filter(|digits| digits.trim_start_matches('-').len() <= precision);
    let number = digits.and_then(|digits| digits.parse::<BigInt>().ok());
    let violation = || {
        SchemaViolation::new(format!(
            "does not fit a decimal with precision {precision} and scale {scale}"
        ))
    };
    let number = number.ok_or_else(violation)?;
    let bytes = number.to_signed_bytes_be();
    let Some(size) = size else {
        write_bytes(&bytes, out);
        return Ok(());
    };
    let padding = size.checked_sub(bytes.len()).ok_or_else(violation)?;
    let sign = if number.sign() == num_bigint::Sign::Minus {
        0xff
    } else {
        0
    };
    out.extend(std::iter::repeat_n(sign, padding));
    out.extend(bytes);
    Ok(())
}

/// Encodes the number with its own scale.
fn encode_big_decimal(input: &Number, out: &mut Vec<u8>) -> Result<(), SchemaViolation> {
    let text = input.as_str();
    let places = text.split_once('.').map_or("", |(_, places)| places);
    let places = places.bytes().take_while(u8::is_ascii_digit).count() as u32;
    let unscaled = |scale: u32| Decimal::parse(text)?.unscaled(scale);
    let mut scales = [places, places + 18, Decimal::DIGITS_MAX as u32].into_iter();
    let representable =
        scales.find_map(|scale| Some((scale, unscaled(scale)?.parse::<BigInt>().ok()?)));
    let violation =
        || SchemaViolation::new(format!("has more than {} digits", Decimal::DIGITS_MAX));
    let (scale, number) = representable.ok_or_else(violation)?;
    let mut inner = Vec::new();
    write_bytes(&number.to_signed_bytes_be(), &mut inner);
    write_long(i64::from(scale), &mut inner);
    write_bytes(&inner, out);
    Ok(())
}

fn encode_string(
    avro_type: &AvroType,
    input: &str,
    value: &Value,
    out: &mut Vec<u8>,
) -> Result<(), SchemaViolation> {
    let invalid = |expected: &str| SchemaViolation::new(format!("is not a valid {expected}"));
    let binary = || {
        BASE64_STANDARD
            .decode(input)
            .map_err(|_| invalid("base64 string"))
    };
    match avro_type {
        AvroType::String => write_bytes(input.as_bytes(), out),
        AvroType::Bytes => write_bytes(&binary()?, out),
        AvroType::Fixed(_, size) => {
            let binary = binary()?;
            if binary.len() != *size {
                return Err(invalid(&format!("base64 string of {size} bytes")));
            }
            out.extend(binary);
        }
        AvroType::Enum(enum_type) => {
            let index = enum_type.symbols.iter().position(|symbol| symbol == input);
            let enum_type = || enum_type.symbols.join("`, `");
            let violation = || SchemaViolation::new(format!("is not one of `{}`", enum_type()));
            write_long(index.ok_or_else(violation)? as i64, out);
        }
        AvroType::Uuid(encoding) => {
            let id: Uuid = input.parse().map_err(|_| invalid("UUID"))?;
            match encoding {
                UuidEncoding::String => write_bytes(input.as_bytes(), out),
                UuidEncoding::Bytes => write_bytes(id.as_bytes(), out),
                UuidEncoding::Fixed => out.extend(id.as_bytes()),
            }
        }
        AvroType::Date
        | AvroType::Time(_)
        | AvroType::Timestamp(_)
        | AvroType::LocalTimestamp(_) => {
            let count = parse_temporal(avro_type, input)
                .ok_or_else(|| invalid(&describe_temporal(avro_type)));
            write_long(count?, out);
        }
        AvroType::Duration => {
            let parts = temporal::parse_duration(input);
            let parts = parts.ok_or_else(|| invalid("duration such as `P1M2DT3.5S`"))?;
            out.extend(parts.into_iter().flat_map(u32::to_le_bytes));
        }
        AvroType::Float | AvroType::Double => {
            let number = match input {
                "NaN" => f64::NAN,
                "Infinity" => f64::INFINITY,
                "-Infinity" => f64::NEG_INFINITY,
                _ => return Err(mismatch(avro_type, value)),
            };
            if matches!(avro_type, AvroType::Float) {
                out.extend((number as f32).to_le_bytes());
            } else {
                out.extend(number.to_le_bytes());
            }
        }
        avro_type => return Err(mismatch(avro_type, value)),
    }
    Ok(())
}

fn describe_temporal(avro_type: &AvroType) -> String {
    match avro_type {
        AvroType::Date => "date such as `2026-12-20`".to_owned(),
        AvroType::Time(unit) => format!(
            "time such as `23:59:59.5`, with at most the precision of {}",
            unit.name()
        ),
        AvroType::Timestamp(unit) => {
            format!(
                "timestamp such as `2026-12-20T10:00:00Z`, with at most the precision of {}",
                unit.name()
            )
        }
        AvroType::LocalTimestamp(unit) => {
            format!(
                "local timestamp such as `2026-12-20T10:00:00`, with at most the precision of {}",
                unit.name()
            )
        }
        _ => String::new(),
    }
}

/// Reports a mismatch, describing the JSON value that the type expects.
fn mismatch(avro_type: &AvroType, value: &Value) -> SchemaViolation {
    let expected = match avro_type {
        AvroType::Null => "null",
        AvroType::Boolean => "a boolean",
        AvroType::Int | AvroType::Long => "an integer",
        AvroType::Float | AvroType::Double | AvroType::Decimal { .. } | AvroType::BigDecimal => {
            "a number"
        }
        AvroType::Array(_) => "an array",
        AvroType::Map(_) | AvroType::Record(_) => "an object",
        AvroType::Union(_) => "one of the union's types",
        AvroType::Date
        | AvroType::Time(_)
        | AvroType::Timestamp(_)
        | AvroType::LocalTimestamp(_)
        | AvroType::Duration => "a date, time or duration",
        AvroType::Bytes
        | AvroType::String
        | AvroType::Enum(_)
        | AvroType::Fixed(..)
        | AvroType::Uuid(_) => "a string",
    };
    SchemaViolation::type_mismatch(value, expected)
}

fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    write_long(bytes.len() as i64, out);
    out.extend_from_slice(bytes);
}

/// Writes a zigzag-encoded varint.
fn write_long(number: i64, out: &mut Vec<u8>) {
    let mut rest = ((number << 1) ^ (number >> 63)) as u64;
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}
