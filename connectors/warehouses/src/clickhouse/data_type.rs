//! ClickHouse's column types, and how they relate to those of a source.

use hermod_sdk::{Column, ColumnKind};

use super::syntax::{split_call, unquote};

/// The precision of `Decimal256`.
const DECIMAL_DIGITS_MAX: u32 = 76;

/// A column type, as far as it determines which values fit and how they are encoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DataType {
    Bool,
    Integer {
        bytes: usize,
        is_signed: bool,
    },
    Float32,
    Float64,
    Decimal {
        precision: u32,
        scale: u32,
    },
    String,
    FixedString(usize),
    Uuid,
    Date,
    Date32,
    DateTime,
    DateTime64(u32),
    Enum {
        bytes: usize,
        labels: Vec<(String, i16)>,
    },
    Ipv4,
    Ipv6,
    Nullable(Box<Self>),
    Array(Box<Self>),
    Map(Box<Self>, Box<Self>),
    /// A type that the sink cannot write, or that contains one.
    Unsupported,
}

impl DataType {
    /// Parses a type as `system.columns` spells it.
    pub(super) fn parse(text: &str) -> Self {
        Self::try_parse(text).unwrap_or(Self::Unsupported)
    }

    fn try_parse(text: &str) -> Option<Self> {
        let nested = |text: &str| Self::try_parse(text).map(Box::new);
        let (name, arguments) = split_call(text);

        Some(match (name, &arguments[..]) {
            ("Bool", []) => Self::Bool,
            ("Float32", []) => Self::Float32,
            ("Float64", []) => Self::Float64,
            ("Decimal", [precision, scale]) => Self::Decimal {
                precision: precision
                    .parse()
                    .ok()
                    .filter(|digits| *digits <= DECIMAL_DIGITS_MAX)?,
                scale: scale.parse().ok()?,
            },
            ("String", []) => Self::String,
            ("FixedString", [len]) => Self::FixedString(len.parse().ok()?),
            ("UUID", []) => Self::Uuid,
            ("Date", []) => Self::Date,
            ("Date32", []) => Self::Date32,
            ("DateTime", _) => Self::DateTime,
            ("DateTime64", [digits, ..]) => {
                Self::DateTime64(digits.parse().ok().filter(|digits| *digits <= 9)?)
            }
            ("Enum8" | "Enum16", labels) => Self::Enum {
                bytes: if name == "Enum8" { 1 } else { 2 },
                labels: labels
                    .iter()
                    .copied()
                    .map(parse_label)
                    .collect::<Option<_>>()?,
            },
            ("IPv4", []) => Self::Ipv4,
            ("IPv6", []) => Self::Ipv6,
            ("LowCardinality", [inner]) | ("SimpleAggregateFunction", [_, inner]) => {
                Self::try_parse(inner)?
            }
            ("Nullable", [inner]) => Self::Nullable(nested(inner)?),
            ("Array", [inner]) => Self::Array(nested(inner)?),
            ("Map", [key, value]) => Self::Map(nested(key)?, nested(value)?),
            _ => {
                let bits: usize = name
                    .trim_start_matches('U')
                    .strip_prefix("Int")?
                    .parse()
                    .ok()?;
                Self::Integer {
                    bytes: Some(bits / 8).filter(|bytes| (1..=32).contains(bytes))?,
                    is_signed: !name.starts_with('U'),
                }
            }
        })
    }

    /// Returns the type for a source column's values other than NULL.
    pub(super) fn for_column(column: &Column) -> Self {
        Self::parse(&base_type_name(column))
    }

    /// Returns the type without `Nullable`.
    pub(super) fn base(&self) -> &Self {
        match self {
            Self::Nullable(inner) => inner,
            other => other,
        }
    }

    pub(super) fn is_nullable(&self) -> bool {
        matches!(self, Self::Nullable(_))
    }

    /// Returns whether the server converts every value of this type to `wider` exactly.
    pub(super) fn widens_to(&self, wider: &Self) -> bool {
        match (self, wider) {
            _ if self == wider => false,
            (
                Self::Integer { bytes, is_signed },
                Self::Integer {
                    bytes: to,
                    is_signed: to_signed,
                },
            ) => to > bytes && (*to_signed || !is_signed),
            (Self::Integer { bytes, is_signed }, Self::Decimal { precision, scale })
                if *bytes <= 8 =>
            {
                let bits = 8 * bytes - usize::from(*is_signed);
                (1_u128 << bits).ilog10() + scale < *precision
            }
            (
                Self::Decimal { precision, scale },
                Self::Decimal {
                    precision: to,
                    scale: to_scale,
                },
            ) => to_scale >= scale && to + scale >= precision + to_scale,
            // More digits would shorten the range of years.
            (Self::DateTime64(digits), Self::DateTime64(to)) => to > digits && *to <= 6,
            (Self::Float32, Self::Float64)
            | (Self::Date, Self::Date32)
            | (Self::DateTime, Self::DateTime64(_)) => true,
            _ => false,
        }
    }

    /// Describes a column of this type.
    pub(super) fn to_column(&self, name: &str) -> Column {
        let (kind, size) = match self {
            Self::Nullable(inner) | Self::Array(inner) => {
                let mut column = inner.to_column(name);
                column.nullable = self.is_nullable();
                column.list = !self.is_nullable();
                return column;
            }
            Self::Bool => (ColumnKind::Boolean, None),
            Self::Integer {
                bytes,
                is_signed: true,
            } => (ColumnKind::Integer, Some(8 * *bytes as u32)),
            Self::Integer { bytes, .. } => (ColumnKind::Unsigned, Some(8 * *bytes as u32)),
            Self::Float32 => (ColumnKind::Float, Some(32)),
            Self::Float64 => (ColumnKind::Float, Some(64)),
            Self::Decimal { precision, .. } => (ColumnKind::Decimal, Some(*precision)),
            Self::String | Self::FixedString(_) | Self::Enum { .. } => (ColumnKind::Text, None),
            Self::Uuid => (ColumnKind::Uuid, None),
            Self::Date | Self::Date32 => (ColumnKind::Date, None),
            Self::DateTime => (ColumnKind::Instant, Some(0)),
            Self::DateTime64(digits) => (ColumnKind::Instant, Some(*digits)),
            Self::Map(..) => (ColumnKind::Json, None),
            Self::Ipv4 | Self::Ipv6 | Self::Unsupported => (ColumnKind::Other, None),
        };

        let mut column = Column::new(name, kind);
        column.nullable = false;
        column.size = size;
        if let Self::Decimal { scale, .. } = self {
            column.scale = Some(*scale as i32);
        }
        column
    }
}

fn parse_label(text: &str) -> Option<(String, i16)> {
    let (label, number) = text.rsplit_once(" = ")?;
    Some((unquote(label), number.parse().ok()?))
}

/// Returns the name of the type for a source column.
pub(super) fn type_name(column: &Column, is_nullable: bool) -> String {
    let name = base_type_name(column);
    if is_nullable {
        format!("Nullable({name})")
    } else {
        name
    }
}

fn base_type_name(column: &Column) -> String {
    // I12: an `Array` can hold neither NULL nor a varying number of dimensions.
    let kind = if column.list {
        ColumnKind::Json
    } else {
        column.kind
    };
    let bits = column.size.unwrap_or(64).clamp(8, 256).next_power_of_two();

    match kind {
        ColumnKind::Boolean => "Bool".to_owned(),
        ColumnKind::Integer => format!("Int{bits}"),
        ColumnKind::Unsigned => format!("UInt{bits}"),
        ColumnKind::Float => format!("Float{}", bits.clamp(32, 64)),
        ColumnKind::Decimal => decimal_type_name(column),
        ColumnKind::Date => "Date32".to_owned(),
        ColumnKind::DateTime | ColumnKind::Instant => {
            format!("DateTime64({}, 'UTC')", column.size.unwrap_or(6).min(9))
        }
        ColumnKind::Uuid => "UUID".to_owned(),
        _ => "String".to_owned(),
    }
}

fn decimal_type_name(column: &Column) -> String {
    let (precision, scale) = match (column.size, column.scale.unwrap_or(0)) {
        (None, _) => (DECIMAL_DIGITS_MAX, DECIMAL_DIGITS_MAX / 2),
        // PostgreSQL allows a scale that is negative, or exceeds the precision.
        (Some(size), scale @ ..0) => (size.saturating_add(scale.unsigned_abs()), 0),
        (Some(size), scale) => (size.max(scale.unsigned_abs()), scale.unsigned_abs()),
    };

    if precision > DECIMAL_DIGITS_MAX {
        "String".to_owned()
    } else {
        format!("Decimal({precision}, {scale})")
    }
}
