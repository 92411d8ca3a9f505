//! Maps PostgreSQL types to column kinds and JSON encodings.

use std::collections::HashMap;

use hermod_sdk::ColumnKind;
use tokio_postgres::types::Type;

use super::value_json::{PgJsonEncoding, PgValueFormat};

/// A type's entry in `pg_type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PgTypeInfo {
    /// `e` for an enum, `d` for a domain.
    pub(crate) typtype: u8,
    /// A domain's base type and type modifier.
    pub(crate) base: Option<(u32, i32)>,
    /// An array's element type.
    pub(crate) element: Option<u32>,
    /// The delimiter between values of this type in an array.
    pub(crate) delimiter: u8,
    /// Whether this is `citext`, the extension type for case-insensitive text.
    pub(crate) is_citext: bool,
}

/// Types by OID.
pub(crate) type PgTypeMap = HashMap<u32, PgTypeInfo>;

/// A column's resolved type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PgValueType {
    pub(crate) kind: ColumnKind,
    pub(crate) format: PgValueFormat,
    pub(crate) size: Option<u32>,
    pub(crate) scale: Option<i32>,
}

/// Resolves a type. Domains resolve to their base type, and unknown types are encoded as text.
pub(crate) fn resolve_type(id: u32, modifier: i32, types: &PgTypeMap) -> PgValueType {
    let (id, modifier) = base_type(id, modifier, types);
    let element = types.get(&id).and_then(|info| info.element);
    let (id, modifier) = element.map_or((id, modifier), |id| base_type(id, modifier, types));
    let info = types.get(&id);
    let (kind, encoding) = match info {
        Some(info) if info.typtype == b'e' || info.is_citext => {
            (ColumnKind::Text, PgJsonEncoding::Text)
        }
        _ => built_in(id),
    };
    let (size, scale) = size_and_scale(id, modifier);
    let delimiter = info.map_or(b',', |info| info.delimiter);
    PgValueType {
        kind,
        format: PgValueFormat {
            encoding,
            delimiter: element.map(|_| delimiter),
        },
        size,
        scale,
    }
}

fn base_type(mut id: u32, mut modifier: i32, types: &PgTypeMap) -> (u32, i32) {
    // Domains can be nested; the catalog has no cycles.
    while let Some((base, base_modifier)) = types.get(&id).and_then(|info| info.base) {
        id = base;
        modifier = if modifier < 0 {
            base_modifier
        } else {
            modifier
        };
    }
    (id, modifier)
}

fn built_in(id: u32) -> (ColumnKind, PgJsonEncoding) {
    let Some(builtin) = Type::from_oid(id) else {
        return (ColumnKind::Other, PgJsonEncoding::Text);
    };
    match builtin {
        Type::BOOL => (ColumnKind::Boolean, PgJsonEncoding::Boolean),
        Type::INT2 | Type::INT4 | Type::INT8 => (ColumnKind::Integer, PgJsonEncoding::Number),
        Type::OID | Type::XID | Type::CID | Type::XID8 => {
            (ColumnKind::Unsigned, PgJsonEncoding::Number)
        }
        Type::NUMERIC => (ColumnKind::Decimal, PgJsonEncoding::Number),
        Type::FLOAT4 | Type::FLOAT8 => (ColumnKind::Float, PgJsonEncoding::Number),
        Type::TEXT | Type::VARCHAR | Type::BPCHAR | Type::CHAR | Type::NAME => {
            (ColumnKind::Text, PgJsonEncoding::Text)
        }
        Type::BYTEA => (ColumnKind::Bytes, PgJsonEncoding::Bytes),
        Type::DATE => (ColumnKind::Date, PgJsonEncoding::Plain),
        Type::TIME => (ColumnKind::Time, PgJsonEncoding::Time),
        Type::TIMETZ => (ColumnKind::TimeOffset, PgJsonEncoding::TimeOffset),
        Type::TIMESTAMP => (ColumnKind::DateTime, PgJsonEncoding::DateTime),
        Type::TIMESTAMPTZ => (ColumnKind::Instant, PgJsonEncoding::Instant),
        Type::INTERVAL => (ColumnKind::Interval, PgJsonEncoding::Plain),
        Type::JSON | Type::JSONB => (ColumnKind::Json, PgJsonEncoding::Json),
        Type::UUID => (ColumnKind::Uuid, PgJsonEncoding::Plain),
        _ => (ColumnKind::Other, PgJsonEncoding::Text),
    }
}

/// Returns the size and scale encoded in a type modifier.
///
/// Source: `src/backend/utils/adt` of PostgreSQL: `numeric.c`, `varchar.c`, `timestamp.c`.
fn size_and_scale(id: u32, modifier: i32) -> (Option<u32>, Option<i32>) {
    let Some(builtin) = Type::from_oid(id) else {
        return (None, None);
    };
    let typmod = (modifier >= 0).then_some(modifier);
    match builtin {
        Type::INT2 => (Some(16), None),
        Type::INT4 | Type::OID | Type::XID | Type::CID => (Some(32), None),
        Type::INT8 | Type::XID8 => (Some(64), None),
        Type::NUMERIC => match typmod {
            Some(modifier) => {
                let modifier = modifier - 4;
                // The scale has 11 bits, and is signed since version 15.
                let scale = ((modifier & 0x7ff) ^ 1024) - 1024;
                (Some((modifier >> 16 & 0xffff) as u32), Some(scale))
            }
            None => (None, None),
        },
        Type::VARCHAR | Type::BPCHAR => (typmod.map(|modifier| (modifier - 4) as u32), None),
        Type::TIME | Type::TIMETZ | Type::TIMESTAMP | Type::TIMESTAMPTZ => {
            (Some(typmod.map_or(6, |modifier| modifier as u32)), None)
        }
        _ => (None, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENUM: u32 = 20_001;
    const ARRAY: u32 = 20_002;
    const DOMAIN: u32 = 20_003;
    const NESTED_DOMAIN: u32 = 20_004;

    fn types() -> PgTypeMap {
        let base_info = PgTypeInfo {
            typtype: b'b',
            base: None,
            element: None,
            delimiter: b',',
            is_citext: false,
        };
        let numeric = (Type::NUMERIC.oid(), (12 << 16 | 2) + 4);
        HashMap::from([
            (
                ENUM,
                PgTypeInfo {
                    typtype: b'e',
                    ..base_info
                },
            ),
            (
                ARRAY,
                PgTypeInfo {
                    element: Some(ENUM),
                    ..base_info
                },
            ),
            (
                DOMAIN,
                PgTypeInfo {
                    typtype: b'd',
                    base: Some(numeric),
                    ..base_info
                },
            ),
            (
                NESTED_DOMAIN,
                PgTypeInfo {
                    typtype: b'd',
                    base: Some((DOMAIN, -1)),
                    ..base_info
                },
            ),
        ])
    }

    #[test]
    fn domains_resolve_to_base_type_and_enums_to_text() {
        let types = types();
        let domain = resolve_type(NESTED_DOMAIN, -1, &types);
        assert_eq!(domain.kind, ColumnKind::Decimal);
        assert_eq!((domain.size, domain.scale), (Some(12), Some(2)));
        let array = resolve_type(ARRAY, -1, &types);
        assert_eq!(array.kind, ColumnKind::Text);
        assert_eq!(array.format.delimiter, Some(b','));
        assert_eq!(resolve_type(99_999, -1, &types).kind, ColumnKind::Other);
    }

    #[test]
    fn scale_can_be_negative() {
        let modifier = (3 << 16 | (-2 & 0x7ff)) + 4;
        assert_eq!(
            size_and_scale(Type::NUMERIC.oid(), modifier),
            (Some(3), Some(-2))
        );
    }
}
