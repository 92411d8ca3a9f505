//! Avro's binary data as JSON. Numbers keep their digits.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{NESTING_MAX, parse_number};
use num_bigint::BigInt;
use serde_json::{Map, Number, Value};
use uuid::Uuid;

use super::{
    arena::{Id, Type, Types, UuidPlace},
    moment,
};
use crate::{
    Misfit,
    budget::{Budget, MEMBER_BYTES, VALUE_BYTES},
    floating::spelled as floating,
};

/// Most bytes of a decimal, about 10,000 digits: the time to convert one grows faster than its length.
const DECIMAL_BYTES_MAX: usize = 4 << 10;

/// Reads a document, and all bytes with it.
pub(super) fn decode(
    types: &Types,
    root: Id,
    data: &[u8],
    budget: Budget,
) -> Result<Value, Misfit> {
    let mut decoder = Decoder {
        types,
        data,
        budget,
    };
    let value = decoder.value(root, 0)?;
    if decoder.data.is_empty() {
        return Ok(value);
    }
    let rest = decoder.data.len();
    Err(Misfit::new(format!(
        "has {rest} bytes more than its schema says"
    )))
}

struct Decoder<'a> {
    types: &'a Types,
    data: &'a [u8],
    budget: Budget,
}

impl<'a> Decoder<'a> {
    fn value(&mut self, id: Id, depth: usize) -> Result<Value, Misfit> {
        if depth > NESTING_MAX {
            return Err(Misfit::new("is nested too deep to be read"));
        }
        // I9: charged before it is allocated, for a list of nulls takes no input.
        self.budget.charge(VALUE_BYTES)?;
        let depth = depth + 1;
        let types = self.types;
        Ok(match &types[id] {
            Type::List(of) => {
                let mut items = Vec::new();
                self.blocks(|decoder| {
                    let item = decoder.value(*of, depth);
                    items.push(item.map_err(|misfit| misfit.below(items.len()))?);
                    Ok(())
                })?;
                Value::Array(items)
            }
            Type::Map(of) => {
                let mut fields = Map::new();
                self.blocks(|decoder| {
                    let name = decoder.text()?.to_owned();
                    decoder.budget.charge(MEMBER_BYTES + name.len())?;
                    let value = decoder.value(*of, depth);
                    let value = value.map_err(|misfit| misfit.below(&name))?;
                    fields.insert(name, value);
                    Ok(())
                })?;
                Value::Object(fields)
            }
            Type::Union(branches) => {
                let at = usize::try_from(self.long()?).ok();
                let branch = at.and_then(|at| branches.get(at));
                let branch =
                    branch.ok_or_else(|| Misfit::new("is of a type that the union lacks"))?;
                self.value(*branch, depth)?
            }
            Type::Record(record) => {
                let mut fields = Map::new();
                for field in &record.fields {
                    self.budget.charge(MEMBER_BYTES + field.name.len())?;
                    let value = self.value(field.of, depth);
                    let value = value.map_err(|misfit| misfit.below(&field.name))?;
                    fields.insert(field.name.clone(), value);
                }
                Value::Object(fields)
            }
            of => {
                let value = self.single(of)?;
                // Enum symbols and the zeros of decimals come from the schema.
                let digits = value.as_number().map(Number::as_str);
                self.budget
                    .charge(value.as_str().or(digits).map_or(0, str::len))?;
                value
            }
        })
    }

    /// Reads a value that holds no others.
    fn single(&mut self, of: &Type) -> Result<Value, Misfit> {
        Ok(match of {
            Type::Null => Value::Null,
            Type::Boolean => Value::Bool(self.take(1)? != [0]),
            Type::Int | Type::Long => self.long()?.into(),
            Type::Float => {
                let number = f32::from_le_bytes(self.fixed()?);
                floating(f64::from(number), format_args!("{number:?}"))
            }
            Type::Double => {
                let number = f64::from_le_bytes(self.fixed()?);
                floating(number, format_args!("{number:?}"))
            }
            Type::Bytes => BASE64_STANDARD.encode(self.bytes()?).into(),
            Type::Text | Type::Uuid(UuidPlace::Text) => self.text()?.into(),
            Type::Enumeration(words) => {
                let at = usize::try_from(self.long()?).ok();
                let word = at.and_then(|at| words.symbols.get(at));
                let word = word.ok_or_else(|| Misfit::new("is a word that the schema lacks"))?;
                word.as_str().into()
            }
            Type::Fixed(_, size) => BASE64_STANDARD.encode(self.take(*size)?).into(),
            Type::Decimal { scale, size, .. } => {
                let digits = match size {
                    Some(size) => self.take(*size)?,
                    None => self.bytes()?,
                };
                decimal(digits, *scale)?
            }
            Type::BigDecimal => {
                let inner = self.bytes()?;
                let mut inner = Decoder {
                    types: self.types,
                    data: inner,
                    budget: Budget::document(),
                };
                let digits = inner.bytes()?;
                let scale = u32::try_from(inner.long()?);
                decimal(digits, scale.map_err(|_| damaged())?)?
            }
            Type::Uuid(UuidPlace::Bytes) => uuid(self.bytes()?)?,
            Type::Uuid(UuidPlace::Fixed) => uuid(self.take(16)?)?,
            Type::Duration => {
                let months = u32::from_le_bytes(self.fixed()?);
                let days = u32::from_le_bytes(self.fixed()?);
                moment::spell_duration(months, days, u32::from_le_bytes(self.fixed()?)).into()
            }
            Type::Date | Type::Time(_) | Type::Instant(_) | Type::DateTime(_) => {
                let count = self.long()?;
                // A time that has no spelling stands as Avro counts it.
                moment::spell(of, count).map_or_else(|| count.into(), Value::String)
            }
            Type::List(_) | Type::Map(_) | Type::Union(_) | Type::Record(_) => {
                return Err(damaged());
            }
        })
    }

    /// Reads the items of a list or map, block by block.
    fn blocks(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Result<(), Misfit>,
    ) -> Result<(), Misfit> {
        loop {
            let count = match self.long()? {
                0 => return Ok(()),
                count if count < 0 => {
                    // The size in bytes, for whoever skips it.
                    self.long()?;
                    count.unsigned_abs()
                }
                count => count.unsigned_abs(),
            };
            for _ in 0..count {
                item(self)?;
            }
        }
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8], Misfit> {
        let (taken, rest) = self.data.split_at_checked(count).ok_or_else(damaged)?;
        self.data = rest;
        Ok(taken)
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N], Misfit> {
        let taken = self.take(N)?;
        taken.try_into().map_err(|_| damaged())
    }

    fn bytes(&mut self) -> Result<&'a [u8], Misfit> {
        let length = usize::try_from(self.long()?).map_err(|_| damaged())?;
        self.take(length)
    }

    fn text(&mut self) -> Result<&'a str, Misfit> {
        let bytes = self.bytes()?;
        std::str::from_utf8(bytes).map_err(|_| Misfit::new("is text that is not UTF-8"))
    }

    /// Reads a number with its sign in the last bit, seven bits a byte, the lowest first.
    fn long(&mut self) -> Result<i64, Misfit> {
        let mut number = 0_u64;
        for shift in (0..64).step_by(7) {
            let [byte] = self.fixed()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((number >> 1) as i64 ^ -((number & 1) as i64));
            }
        }
        Err(damaged())
    }
}

fn damaged() -> Misfit {
    Misfit::new("ends too early, or was written with another schema")
}

fn uuid(bytes: &[u8]) -> Result<Value, Misfit> {
    let id = Uuid::from_slice(bytes).map_err(|_| damaged())?;
    Ok(id.to_string().into())
}

fn decimal(digits: &[u8], scale: u32) -> Result<Value, Misfit> {
    if digits.len() > DECIMAL_BYTES_MAX {
        return Err(Misfit::new(format!(
            "is a decimal of more than {DECIMAL_BYTES_MAX} bytes"
        )));
    }
    let number = BigInt::from_signed_bytes_be(digits).to_string();
    spelled(&number, scale).map(Value::Number)
}

/// Spells a decimal with all of its places.
pub(super) fn spelled(unscaled: &str, scale: u32) -> Result<Number, Misfit> {
    let scale = scale as usize;
    if scale > hermod_sdk::Decimal::DIGITS_MAX {
        return Err(damaged());
    }
    let (sign, digits) = match unscaled.strip_prefix('-') {
        Some(digits) => ("-", digits),
        None => ("", unscaled),
    };
    let digits = format!("{digits:0>width$}", width = scale + 1);
    let (whole, places) = digits.split_at(digits.len() - scale);
    let point = if places.is_empty() { "" } else { "." };
    parse_number(&format!("{sign}{whole}{point}{places}")).ok_or_else(damaged)
}
