//! Column types as reported by the binlog and the catalog.

use hermod_sdk::{Column, ColumnKind, Text};

/// The type of a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum MysqlCdcType {
    /// An integer of `width` bytes.
    Integer {
        width: u8,
        is_unsigned: bool,
    },
    Float,
    Double,
    Decimal {
        precision: u8,
        scale: u8,
    },
    Year,
    Date,
    /// The value is the number of fractional second digits.
    Time(u8),
    DateTime(u8),
    Timestamp(u8),
    Bit(u8),
    Enum(Vec<String>),
    Set(Vec<String>),
    /// The value is the maximum length in characters.
    Char(u32),
    Varchar(u32),
    /// The value is the size of the length prefix in bytes.
    Text(u8),
    Binary(u32),
    Varbinary(u32),
    Blob(u8),
    Json,
    Geometry,
    Vector,
    Uuid,
    Inet6,
    Inet4,
}

impl MysqlCdcType {
    /// Returns the server's name for the type, without attributes that do not affect values
    /// (display width, character set).
    pub(crate) fn native_name(&self) -> String {
        let with_size = |name: &str, size: &u8| match size {
            0 => name.to_owned(),
            size => format!("{name}({size})"),
        };
        let with_labels = |name: &str, labels: &[String]| {
            let labels = labels.iter().map(|label| label.replace('\'', "''"));
            let labels: Vec<_> = labels.map(|label| format!("'{label}'")).collect();
            format!("{name}({})", labels.join(","))
        };
        let lob_name = |width: &u8, base: &str| {
            let size = ["tiny", "", "medium", "long"];
            format!("{}{base}", size[usize::from(*width).clamp(1, 4) - 1])
        };
        match self {
            Self::Integer { width, is_unsigned } => {
                let name = match width {
                    1 => "tinyint",
                    2 => "smallint",
                    3 => "mediumint",
                    4 => "int",
                    _ => "bigint",
                };
                format!("{name}{}", if *is_unsigned { " unsigned" } else { "" })
            }
            Self::Float => "float".to_owned(),
            Self::Double => "double".to_owned(),
            Self::Decimal {
                precision: digits,
                scale: places,
            } => format!("decimal({digits},{places})"),
            Self::Year => "year".to_owned(),
            Self::Date => "date".to_owned(),
            Self::Time(digits) => with_size("time", digits),
            Self::DateTime(digits) => with_size("datetime", digits),
            Self::Timestamp(digits) => with_size("timestamp", digits),
            Self::Bit(bits) => format!("bit({bits})"),
            Self::Enum(labels) => with_labels("enum", labels),
            Self::Set(labels) => with_labels("set", labels),
            Self::Char(size) => format!("char({size})"),
            Self::Varchar(size) => format!("varchar({size})"),
            Self::Text(width) => lob_name(width, "text"),
            Self::Binary(size) => format!("binary({size})"),
            Self::Varbinary(size) => format!("varbinary({size})"),
            Self::Blob(width) => lob_name(width, "blob"),
            Self::Json => "json".to_owned(),
            Self::Geometry => "geometry".to_owned(),
            Self::Vector => "vector".to_owned(),
            Self::Uuid => "uuid".to_owned(),
            Self::Inet6 => "inet6".to_owned(),
            Self::Inet4 => "inet4".to_owned(),
        }
    }

    /// Creates a row schema column of this type.
    pub(crate) fn column(&self, name: impl Into<Text>, is_key: bool, is_nullable: bool) -> Column {
        let (kind, size, scale) = match self {
            Self::Integer {
                width,
                is_unsigned: false,
            } => (ColumnKind::Integer, Some(u32::from(*width) * 8), None),
            Self::Integer { width, .. } => {
                (ColumnKind::Unsigned, Some(u32::from(*width) * 8), None)
            }
            Self::Year => (ColumnKind::Unsigned, Some(16), None),
            Self::Bit(bits) => (ColumnKind::Unsigned, Some(u32::from(*bits)), None),
            Self::Float => (ColumnKind::Float, Some(32), None),
            Self::Double => (ColumnKind::Float, Some(64), None),
            Self::Decimal {
                precision: digits,
                scale,
            } => (
                ColumnKind::Decimal,
                Some(u32::from(*digits)),
                Some(i32::from(*scale)),
            ),
            Self::Date => (ColumnKind::Date, None, None),
            Self::Time(digits) => (ColumnKind::Time, Some(u32::from(*digits)), None),
            Self::DateTime(digits) => (ColumnKind::DateTime, Some(u32::from(*digits)), None),
            Self::Timestamp(digits) => (ColumnKind::Instant, Some(u32::from(*digits)), None),
            Self::Char(size) | Self::Varchar(size) => (ColumnKind::Text, Some(*size), None),
            Self::Enum(_) | Self::Set(_) | Self::Text(_) => (ColumnKind::Text, None, None),
            Self::Binary(size) | Self::Varbinary(size) => (ColumnKind::Bytes, Some(*size), None),
            Self::Blob(_) | Self::Geometry | Self::Vector => (ColumnKind::Bytes, None, None),
            Self::Json => (ColumnKind::Json, None, None),
            Self::Uuid => (ColumnKind::Uuid, None, None),
            Self::Inet6 | Self::Inet4 => (ColumnKind::Other, None, None),
        };
        let mut column = Column::new(name, kind);
        column.key = is_key;
        column.nullable = is_nullable;
        column.size = size;
        column.scale = scale;
        column.native = self.native_name().into();
        column
    }

    /// Parses a catalog type such as `int(10) unsigned` or `enum('a','b')`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (name, rest) = text.split_once('(').unwrap_or((text, ""));
        let (args, suffix) = rest.rsplit_once(')').unwrap_or(("", rest));
        let name = name.trim();
        let (name, flags) = name.split_once(' ').unwrap_or((name, suffix));
        let mut numbers = args.split(',').map(|part| part.trim().parse::<u32>().ok());
        let first = numbers.next().flatten();
        let digits = first.unwrap_or(0) as u8;
        let integer = |width| Self::Integer {
            width,
            is_unsigned: flags.contains("unsigned"),
        };
        Some(match name {
            "tinyint" => integer(1),
            "smallint" => integer(2),
            "mediumint" => integer(3),
            "int" => integer(4),
            "bigint" => integer(8),
            "float" => Self::Float,
            "double" => Self::Double,
            "decimal" => Self::Decimal {
                precision: first.map_or(10, |digits| digits as u8),
                scale: numbers.next().flatten().unwrap_or(0) as u8,
            },
            "year" => Self::Year,
            "date" => Self::Date,
            "time" => Self::Time(digits),
            "datetime" => Self::DateTime(digits),
            "timestamp" => Self::Timestamp(digits),
            "bit" => Self::Bit(first.unwrap_or(1) as u8),
            "enum" => Self::Enum(parse_labels(args)),
            "set" => Self::Set(parse_labels(args)),
            "char" => Self::Char(first.unwrap_or(1)),
            "varchar" => Self::Varchar(first.unwrap_or(1)),
            "tinytext" => Self::Text(1),
            "text" => Self::Text(2),
            "mediumtext" => Self::Text(3),
            "longtext" => Self::Text(4),
            "binary" => Self::Binary(first.unwrap_or(1)),
            "varbinary" => Self::Varbinary(first.unwrap_or(1)),
            "tinyblob" => Self::Blob(1),
            "blob" => Self::Blob(2),
            "mediumblob" => Self::Blob(3),
            "longblob" => Self::Blob(4),
            "json" => Self::Json,
            "geometry" | "point" | "linestring" | "polygon" | "multipoint" | "multilinestring"
            | "multipolygon" | "geometrycollection" | "geomcollection" => Self::Geometry,
            "vector" => Self::Vector,
            "uuid" => Self::Uuid,
            "inet6" => Self::Inet6,
            "inet4" => Self::Inet4,
            _ => return None,
        })
    }
}

/// Parses a label list such as `'a','it''s'`, with the escapes of the server's
/// `append_unescaped`.
pub(crate) fn parse_labels(text: &str) -> Vec<String> {
    let (mut labels, mut label, mut in_quotes) = (Vec::new(), String::new(), false);
    let mut chars = text.chars().peekable();
    while let Some(ch) = chars.next() {
        match ch {
            '\'' if in_quotes && chars.next_if_eq(&'\'').is_some() => label.push('\''),
            '\'' if in_quotes => {
                labels.push(std::mem::take(&mut label));
                in_quotes = false;
            }
            '\'' => in_quotes = true,
            '\\' if in_quotes => label.push(match chars.next() {
                Some('0') => '\0',
                Some('n') => '\n',
                Some('r') => '\r',
                escaped => escaped.unwrap_or(ch),
            }),
            ch if in_quotes => label.push(ch),
            _ => {}
        }
    }
    labels
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn native_name_omits_display_attributes() {
        for (text, native) in [
            ("int(10) unsigned zerofill", "int unsigned"),
            ("int unsigned", "int unsigned"),
            ("decimal(12,2)", "decimal(12,2)"),
            ("double(10,2)", "double"),
            ("enum('a,b','it''s')", "enum('a,b','it''s')"),
            ("datetime(3)", "datetime(3)"),
            ("varchar(20) /*M!100301 COMPRESSED*/", "varchar(20)"),
            ("point", "geometry"),
        ] {
            assert_eq!(MysqlCdcType::parse(text).unwrap().native_name(), native);
        }
        let labels = MysqlCdcType::parse("set('a,b','it''s','')").unwrap();
        assert_eq!(
            labels,
            MysqlCdcType::Set(vec!["a,b".into(), "it's".into(), String::new()])
        );
        assert_eq!(parse_labels(r"'a\\b','c\nd'"), ["a\\b", "c\nd"]);
        assert_eq!(MysqlCdcType::parse("tuple"), None);
    }
}
