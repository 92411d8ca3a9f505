//! JSON as Avro's binary data. Nothing is rounded, and no field is left out: what does not fit is told.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{Decimal, NESTING_MAX, exact_double, exact_float};
use num_bigint::BigInt;
use serde_json::{Map, Number, Value};
use uuid::Uuid;

use super::{
    arena::{Id, Record, Type, Types, UuidPlace},
    default, moment,
};
use crate::Misfit;

/// Values that are looked at for one document, at most (I9): unions within unions may be tried in any number of ways.
const STEPS_MAX: usize = 1_000_000;

/// Most bytes of one encoded document (I9): the default of a field is written for every record that lacks it.
const BYTES_MAX: usize = 64 << 20;

/// Writes a document behind what is there.
pub(super) fn encode(
    types: &Types,
    root: Id,
    document: &Value,
    out: &mut Vec<u8>,
) -> Result<(), Misfit> {
    let mut encoder = Encoder { types, steps: 0 };
    encoder.value(root, document, 0, out)
}

struct Encoder<'a> {
    types: &'a Types,
    steps: usize,
}

impl Encoder<'_> {
    fn value(
        &mut self,
        id: Id,
        value: &Value,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), Misfit> {
        self.steps += 1;
        if self.steps > STEPS_MAX || depth > NESTING_MAX {
            return Err(Misfit::new("is nested too deep or too large to be checked"));
        }
        if out.len() > BYTES_MAX {
            let mib = BYTES_MAX >> 20;
            return Err(Misfit::too_large(&format!(
                "encoded, it would exceed {mib} MiB"
            )));
        }
        let depth = depth + 1;
        let types = self.types;
        match (&types[id], value) {
            (Type::Null, Value::Null) => {}
            (Type::Boolean, Value::Bool(is)) => out.push(u8::from(*is)),
            (Type::List(of), Value::Array(items)) => {
                if !items.is_empty() {
                    long(items.len() as i64, out);
                }
                for (at, item) in items.iter().enumerate() {
                    let done = self.value(*of, item, depth, out);
                    done.map_err(|misfit| misfit.below(at))?;
                }
                long(0, out);
            }
            (Type::Map(of), Value::Object(fields)) => {
                if !fields.is_empty() {
                    long(fields.len() as i64, out);
                }
                for (name, value) in fields {
                    bytes(name.as_bytes(), out);
                    let done = self.value(*of, value, depth, out);
                    done.map_err(|misfit| misfit.below(name))?;
                }
                long(0, out);
            }
            (Type::Record(record), Value::Object(fields)) => {
                self.record(record, fields, depth, out)?;
            }
            (Type::Union(branches), value) => self.union(branches, value, depth, out)?,
            (of, Value::Number(given)) => number(of, given, value, out)?,
            (of, Value::String(given)) => text(of, given, value, out)?,
            (of, value) => return Err(Misfit::other(value, wanted(of))),
        }
        Ok(())
    }

    fn record(
        &mut self,
        record: &Record,
        given: &Map<String, Value>,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), Misfit> {
        let mut found = 0;
        for field in &record.fields {
            let value = given.get(&field.name);
            found += usize::from(value.is_some());
            let assumed = match (value, &field.default) {
                (None, Some(value)) => default::spelled(self.types, field.of, value),
                _ => None,
            };
            let absent = Some(&Value::Null).filter(|_| self.is_nullable(field.of));
            let Some(value) = value.or(assumed.as_ref()).or(absent) else {
                return Err(Misfit::new(format!("lacks `{}`", field.name)));
            };
            let done = self.value(field.of, value, depth, out);
            done.map_err(|misfit| misfit.below(&field.name))?;
        }
        if found == given.len() {
            return Ok(());
        }
        let is_known = |name: &&String| record.fields.iter().any(|field| field.name == **name);
        let unknown = given.keys().find(|name| !is_known(name));
        Err(Misfit::new(format!(
            "has `{}`, which the schema does not name",
            unknown.map_or("", |name| name)
        )))
    }

    fn is_nullable(&self, id: Id) -> bool {
        match &self.types[id] {
            Type::Null => true,
            Type::Union(branches) => branches.iter().any(|branch| self.is_nullable(*branch)),
            _ => false,
        }
    }

    /// Takes the branch that is nearest to the value.
    fn union(
        &mut self,
        branches: &[Id],
        value: &Value,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), Misfit> {
        let ranked = branches.iter().enumerate();
        let ranked = ranked.filter_map(|(at, id)| Some((rank(&self.types[*id], value)?, at, *id)));
        let mut ranked: Vec<_> = ranked.collect();
        ranked.sort_unstable();
        let begin = out.len();
        let mut first = None;
        for (_, at, id) in &ranked {
            long(*at as i64, out);
            match self.value(*id, value, depth, out) {
                Ok(()) => return Ok(()),
                Err(misfit) if misfit.is_too_large() => return Err(misfit),
                Err(misfit) => first.get_or_insert(misfit),
            };
            out.truncate(begin);
        }
        // Avro's own JSON names the branch: `{"string": "text"}`.
        if let Value::Object(fields) = value
            && let (1, Some((name, value))) = (fields.len(), fields.iter().next())
            && let Some(at) = branches
                .iter()
                .position(|id| self.types[*id].name() == *name)
        {
            long(at as i64, out);
            let done = self.value(branches[at], value, depth, out);
            return done.map_err(|misfit| misfit.below(name));
        }
        if let (Some(misfit), 1) = (first, ranked.len()) {
            return Err(misfit);
        }
        let names = branches.iter().map(|id| self.types[*id].name());
        let names = names.collect::<Vec<_>>().join("`, `");
        Err(Misfit::other(value, &format!("one of `{names}`")))
    }
}

/// Returns how near a type is to a value, the nearest first; `None` where it can never hold it.
fn rank(of: &Type, value: &Value) -> Option<u8> {
    Some(match (of, value) {
        (Type::Null, Value::Null)
        | (Type::Boolean, Value::Bool(_))
        | (Type::List(_), Value::Array(_))
        | (Type::Record(_), Value::Object(_)) => 0,
        (Type::Map(_), Value::Object(_)) => 1,
        (of, Value::Number(number)) => {
            let is_whole = number.is_i64() || number.is_u64();
            match of {
                Type::Int => 0,
                Type::Long => 1,
                Type::Decimal { .. } => 2,
                Type::BigDecimal => 3,
                // The wider one loses nothing that the other keeps.
                Type::Double if is_whole => 4,
                Type::Float if is_whole => 5,
                Type::Double => 4,
                Type::Float => 5,
                Type::Date | Type::Time(_) | Type::Instant(_) | Type::DateTime(_) => 6,
                _ => return None,
            }
        }
        (of, Value::String(text)) => match of {
            Type::Uuid(_) => 0,
            Type::Date | Type::Time(_) | Type::Instant(_) | Type::DateTime(_)
                if is_as_read(of, text) =>
            {
                0
            }
            Type::Enumeration(_) => 1,
            Type::Text => 2,
            Type::Duration => 3,
            Type::Date | Type::Time(_) | Type::Instant(_) | Type::DateTime(_) => 4,
            Type::Fixed(..) => 5,
            Type::Bytes => 6,
            Type::Double | Type::Float => 7,
            _ => return None,
        },
        _ => return None,
    })
}

/// Whether a moment is spelled as it comes out of Avro's data: other spellings are text where a union offers that.
fn is_as_read(of: &Type, text: &str) -> bool {
    let ends = match of {
        Type::Instant(_) => text.ends_with('Z'),
        _ => !text.ends_with('Z'),
    };
    ends && !text.contains(' ') && moment_of(of, text).is_some()
}

fn moment_of(of: &Type, text: &str) -> Option<i64> {
    match of {
        Type::Date => moment::days(text),
        Type::Time(unit) => moment::time(text, *unit),
        Type::Instant(unit) => moment::instant(text, *unit),
        Type::DateTime(unit) => moment::date_time(text, *unit),
        _ => None,
    }
}

fn number(of: &Type, given: &Number, value: &Value, out: &mut Vec<u8>) -> Result<(), Misfit> {
    match of {
        Type::Int | Type::Date | Type::Time(moment::Unit::Millis) => {
            let whole = whole(given).filter(|number| i32::try_from(*number).is_ok());
            let misfit = || Misfit::new("is no whole number of 32 bits");
            long(whole.ok_or_else(misfit)?, out);
        }
        Type::Long | Type::Time(_) | Type::Instant(_) | Type::DateTime(_) => {
            let misfit = || Misfit::new("is no whole number of 64 bits");
            long(whole(given).ok_or_else(misfit)?, out);
        }
        Type::Float => {
            let misfit = || Misfit::new("has more digits than a `float` keeps");
            let number = exact_float(given.as_str()).ok_or_else(misfit)?;
            out.extend(number.to_le_bytes());
        }
        Type::Double => {
            let misfit = || Misfit::new("has more digits than a `double` keeps");
            let number = exact_double(given.as_str()).ok_or_else(misfit)?;
            out.extend(number.to_le_bytes());
        }
        Type::Decimal {
            precision,
            scale,
            size,
        } => decimal(given, *precision, *scale, *size, out)?,
        Type::BigDecimal => big_decimal(given, out)?,
        of => return Err(Misfit::other(value, wanted(of))),
    }
    Ok(())
}

fn whole(number: &Number) -> Option<i64> {
    let written = || Decimal::parse(number.as_str())?.unscaled(0)?.parse().ok();
    number.as_i64().or_else(written)
}

fn decimal(
    given: &Number,
    precision: usize,
    scale: u32,
    size: Option<usize>,
    out: &mut Vec<u8>,
) -> Result<(), Misfit> {
    let digits = Decimal::parse(given.as_str()).and_then(|number| number.unscaled(scale));
    let digits = digits.filter(|digits| digits.trim_start_matches('-').len() <= precision);
    let number = digits.and_then(|digits| digits.parse::<BigInt>().ok());
    let misfit = || {
        Misfit::new(format!(
            "is no decimal of {precision} digits, {scale} of them behind the point"
        ))
    };
    let number = number.ok_or_else(misfit)?;
    let written = number.to_signed_bytes_be();
    let Some(size) = size else {
        bytes(&written, out);
        return Ok(());
    };
    let missing = size.checked_sub(written.len()).ok_or_else(misfit)?;
    let sign = if number.sign() == num_bigint::Sign::Minus {
        0xff
    } else {
        0
    };
    out.extend(std::iter::repeat_n(sign, missing));
    out.extend(written);
    Ok(())
}

/// Writes the number with the places that it has.
fn big_decimal(given: &Number, out: &mut Vec<u8>) -> Result<(), Misfit> {
    let text = given.as_str();
    let places = text.split_once('.').map_or("", |(_, places)| places);
    let places = places.bytes().take_while(u8::is_ascii_digit).count() as u32;
    let unscaled = |scale: u32| Decimal::parse(text)?.unscaled(scale);
    let mut scales = [places, places + 18, Decimal::DIGITS_MAX as u32].into_iter();
    let found = scales.find_map(|scale| Some((scale, unscaled(scale)?.parse::<BigInt>().ok()?)));
    let misfit = || Misfit::new(format!("has more than {} digits", Decimal::DIGITS_MAX));
    let (scale, number) = found.ok_or_else(misfit)?;
    let mut inner = Vec::new();
    bytes(&number.to_signed_bytes_be(), &mut inner);
    long(i64::from(scale), &mut inner);
    bytes(&inner, out);
    Ok(())
}

fn text(of: &Type, given: &str, value: &Value, out: &mut Vec<u8>) -> Result<(), Misfit> {
    let no = |what: &str| Misfit::new(format!("is no {what}"));
    let binary = || {
        BASE64_STANDARD
            .decode(given)
            .map_err(|_| no("base64, as which bytes stand here"))
    };
    match of {
        Type::Text => bytes(given.as_bytes(), out),
        Type::Bytes => bytes(&binary()?, out),
        Type::Fixed(_, size) => {
            let binary = binary()?;
            if binary.len() != *size {
                return Err(no(&format!("{size} bytes in base64")));
            }
            out.extend(binary);
        }
        Type::Enumeration(words) => {
            let at = words.symbols.iter().position(|word| word == given);
            let words = || words.symbols.join("`, `");
            let misfit = || Misfit::new(format!("is none of `{}`", words()));
            long(at.ok_or_else(misfit)? as i64, out);
        }
        Type::Uuid(place) => {
            let id: Uuid = given.parse().map_err(|_| no("UUID"))?;
            match place {
                UuidPlace::Text => bytes(given.as_bytes(), out),
                UuidPlace::Bytes => bytes(id.as_bytes(), out),
                UuidPlace::Fixed => out.extend(id.as_bytes()),
            }
        }
        Type::Date | Type::Time(_) | Type::Instant(_) | Type::DateTime(_) => {
            let count = moment_of(of, given).ok_or_else(|| no(&moment_name(of)));
            long(count?, out);
        }
        Type::Duration => {
            let parts = moment::duration(given);
            let parts = parts.ok_or_else(|| no("duration such as `P1M2DT3.5S`"))?;
            out.extend(parts.into_iter().flat_map(u32::to_le_bytes));
        }
        Type::Float | Type::Double => {
            let number = match given {
                "NaN" => f64::NAN,
                "Infinity" => f64::INFINITY,
                "-Infinity" => f64::NEG_INFINITY,
                _ => return Err(Misfit::other(value, wanted(of))),
            };
            if matches!(of, Type::Float) {
                out.extend((number as f32).to_le_bytes());
            } else {
                out.extend(number.to_le_bytes());
            }
        }
        of => return Err(Misfit::other(value, wanted(of))),
    }
    Ok(())
}

fn moment_name(of: &Type) -> String {
    match of {
        Type::Date => "day such as `2026-12-20`".to_owned(),
        Type::Time(unit) => format!("time such as `23:59:59.5`, in whole {}", unit.name()),
        Type::Instant(unit) => {
            format!(
                "instant such as `2026-12-20T10:00:00Z`, in whole {}",
                unit.name()
            )
        }
        Type::DateTime(unit) => {
            format!(
                "day and time such as `2026-12-20T10:00:00`, in whole {}",
                unit.name()
            )
        }
        _ => String::new(),
    }
}

/// Returns what a type takes, in words.
fn wanted(of: &Type) -> &'static str {
    match of {
        Type::Null => "null",
        Type::Boolean => "true or false",
        Type::Int | Type::Long => "a whole number",
        Type::Float | Type::Double | Type::Decimal { .. } | Type::BigDecimal => "a number",
        Type::List(_) => "a list",
        Type::Map(_) | Type::Record(_) => "an object",
        Type::Union(_) => "one of the union's types",
        Type::Date | Type::Time(_) | Type::Instant(_) | Type::DateTime(_) | Type::Duration => {
            "a time"
        }
        Type::Bytes | Type::Text | Type::Enumeration(_) | Type::Fixed(..) | Type::Uuid(_) => "text",
    }
}

fn bytes(bytes: &[u8], out: &mut Vec<u8>) {
    long(bytes.len() as i64, out);
    out.extend_from_slice(bytes);
}

/// Writes a number with its sign in the last bit, seven bits a byte, the lowest first.
fn long(number: i64, out: &mut Vec<u8>) {
    let mut rest = ((number << 1) ^ (number >> 63)) as u64;
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}
