//! Compares column types, and finds a type that holds the values of two others.

use hermod_sdk::{
    Column,
    ColumnKind::{
        self, Bytes, Date, DateTime, Decimal, Float, Instant, Integer, Interval, Json, Text, Time,
        TimeOffset, Unsigned,
    },
};

pub(crate) fn is_exact_number(kind: ColumnKind) -> bool {
    matches!(kind, Integer | Unsigned | Decimal)
}

pub(crate) fn is_number(kind: ColumnKind) -> bool {
    is_exact_number(kind) || kind == Float
}

pub(crate) fn has_date(kind: ColumnKind) -> bool {
    matches!(kind, Date | DateTime | Instant)
}

/// Returns the number of bits of an integer or a floating-point number.
fn bits(column: &Column) -> u32 {
    column.size.unwrap_or(64)
}

/// Returns the number of fractional-second digits of a time or a timestamp.
pub(crate) fn second_digits(column: &Column) -> u32 {
    match column.kind {
        Date => 0,
        _ => column.size.unwrap_or(6),
    }
}

/// Returns the number of digits before and after the decimal point, or `None` if it is unlimited.
fn decimal_digits(column: &Column) -> Option<(i64, i64)> {
    match column.kind {
        Integer | Unsigned => {
            let magnitude = i64::from(bits(column)) - i64::from(column.kind == Integer);
            // The factor is log10(2), rounded up.
            Some((magnitude * 30_103 / 100_000 + 1, 0))
        }
        Decimal => {
            let (size, scale) = (
                i64::from(column.size?),
                i64::from(column.scale.unwrap_or(0)),
            );
            Some(((size - scale).max(0), scale.max(0)))
        }
        _ => None,
    }
}

/// Returns whether a column is a MySQL `enum` or `set`.
fn has_labels(column: &Column) -> bool {
    column.native.starts_with("enum(") || column.native.starts_with("set(")
}

/// Returns whether two source columns have the same type.
pub(crate) fn is_same_type(one: &Column, other: &Column) -> bool {
    (one.kind, one.list, one.size, one.scale) == (other.kind, other.list, other.size, other.scale)
        && one.native == other.native
}

/// Returns whether a column's type holds all ordinary values of another.
pub(crate) fn covers(target: &Column, source: &Column) -> bool {
    if target.list != source.list {
        return !target.list
            && (target.kind == Json || (target.kind == Text && target.size.is_none()));
    }
    match (target.kind, source.kind) {
        (Json, _) | (Interval, Time) | (DateTime | Instant, Date) => true,
        (Text, _) if has_labels(target) => target.native == source.native,
        (Text, Text) | (Bytes, Bytes) => target
            .size
            .is_none_or(|limit| source.size.is_some_and(|size| size <= limit)),
        (Text, _) | (Decimal, Float) => target.size.is_none(),
        (Integer, Integer) | (Unsigned, Unsigned) => bits(target) >= bits(source),
        (Integer, Unsigned) => bits(target) > bits(source),
        (Decimal, Integer | Unsigned | Decimal) => decimal_digits(target).is_none_or(|limit| {
            decimal_digits(source).is_some_and(|digits| digits.0 <= limit.0 && digits.1 <= limit.1)
        }),
        (Float, Float) => bits(target) >= bits(source) && target.scale.is_none(),
        (Time, Time) | (TimeOffset, TimeOffset) | (DateTime | Instant, DateTime | Instant) => {
            second_digits(target) >= second_digits(source)
        }
        (target, source) => target == source,
    }
}

/// Returns whether a change of a source column's type only raised its limits.
pub fn is_widening(old: &Column, new: &Column) -> bool {
    let is_same_family = match old.kind {
        Integer | Unsigned | Decimal => is_exact_number(new.kind),
        // A type without a size may be an enum, or otherwise restricted.
        Text | Bytes => new.kind == old.kind && old.size.is_some(),
        Float | Time | TimeOffset | DateTime | Instant => new.kind == old.kind,
        _ => false,
    };
    is_same_family && old.list == new.list && covers(new, old)
}

/// Returns a type that holds the values of both columns, with the name of the first. Unrelated types
/// have one, which is text, only if `mixes_types` is set.
pub fn widened(target: &Column, source: &Column, mixes_types: bool) -> Option<Column> {
    let related = related_type(target, source).filter(|_| target.list == source.list);
    // Bytes have no text form that databases and payloads agree on.
    let can_be_text = mixes_types && !target.list && target.kind != Bytes;
    let (kind, size, scale) = related.or(can_be_text.then_some((Text, None, None)))?;
    let mut wide = Column::new(target.name.clone(), kind);
    (wide.key, wide.nullable, wide.list) = (target.key, target.nullable, target.list);
    (wide.size, wide.scale) = (size, scale);
    let has_same_base = target.native.split('(').next() == source.native.split('(').next();
    if (kind, size, scale) == (source.kind, source.size, source.scale)
        && (kind != Text || (has_same_base && size.is_some()))
    {
        wide.native = source.native.clone();
    }
    Some(wide)
}

/// Returns the kind, size and scale that hold the values of two related types.
fn related_type(
    target: &Column,
    source: &Column,
) -> Option<(ColumnKind, Option<u32>, Option<i32>)> {
    let signed_bits = |column: &Column| bits(column) + u32::from(column.kind == Unsigned);
    let signed_bits = signed_bits(target).max(signed_bits(source));
    let seconds = Some(second_digits(target).max(second_digits(source)));
    Some(match (target.kind, source.kind) {
        (Unsigned, Unsigned) => (Unsigned, Some(bits(target).max(bits(source))), None),
        (Integer | Unsigned, Integer | Unsigned) if signed_bits <= 64 => {
            (Integer, Some(signed_bits), None)
        }
        (Float, Float) => (Float, Some(64), None),
        (Integer | Unsigned | Decimal, kind) if is_number(kind) => {
            match decimal_digits(target).zip(decimal_digits(source)) {
                Some((one, other)) => {
                    let (integer, scale) = (one.0.max(other.0), one.1.max(other.1));
                    (Decimal, Some((integer + scale) as u32), Some(scale as i32))
                }
                None => (Decimal, None, None),
            }
        }
        (Text, Text) | (Bytes, Bytes) if !has_labels(target) => {
            let sizes = target.size.zip(source.size);
            (target.kind, sizes.map(|(one, other)| one.max(other)), None)
        }
        (Text, _) => (Text, None, None),
        (Date, DateTime | Instant) => (source.kind, seconds, None),
        (Time, Time) | (TimeOffset, TimeOffset) | (DateTime | Instant, DateTime | Instant) => {
            (target.kind, seconds, None)
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    type Shape = (ColumnKind, Option<u32>, Option<i32>);

    fn column((kind, size, scale): Shape) -> Column {
        let mut column = Column::new("c", kind);
        (column.size, column.scale) = (size, scale);
        column
    }

    #[test]
    fn i12_widened_type_covers_both() {
        let int = |bits| (Integer, Some(bits), None);
        let decimal = |size, scale| (Decimal, Some(size), Some(scale));
        let text = |size| (Text, size, None);
        for (target, source, expected) in [
            (int(32), int(64), int(64)),
            (int(32), (Unsigned, Some(32), None), int(33)),
            (int(64), (Unsigned, Some(64), None), decimal(20, 0)),
            (int(32), decimal(5, 2), decimal(12, 2)),
            (decimal(10, 2), decimal(6, 4), decimal(12, 4)),
            (int(64), (Float, None, None), (Decimal, None, None)),
            (text(Some(5)), text(Some(50)), text(Some(50))),
            (text(Some(5)), text(None), text(None)),
            (
                (DateTime, Some(0), None),
                (Instant, Some(3), None),
                (DateTime, Some(3), None),
            ),
        ] {
            let (target, source) = (column(target), column(source));
            assert!(!covers(&target, &source), "{target:?} {source:?}");
            let wide = widened(&target, &source, false).unwrap();
            assert_eq!((wide.kind, wide.size, wide.scale), expected);
            assert!(covers(&wide, &target) && covers(&wide, &source), "{wide:?}");
        }
    }

    #[test]
    fn unrelated_types_become_text_only_on_request() {
        let (number, text) = (column((Integer, None, None)), column((Text, None, None)));
        assert_eq!(widened(&number, &text, false), None);
        assert_eq!(widened(&number, &text, true).unwrap().kind, Text);
        assert_eq!(widened(&column((Bytes, None, None)), &text, true), None);
        assert!(!is_widening(&number, &text));
    }
}
