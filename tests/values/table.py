"""The table: edge values of every kind, and columns of every kind."""

import re
from dataclasses import dataclass
from decimal import Decimal

from meaning import DAY, NUMERIC, TEXTUAL, Kind, Value, decoded, is_same, quantity

UUID = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"


@dataclass(frozen=True)
class SourceType:
    """A type of value, and its name in each source that has it."""

    name: str
    kind: Kind
    postgres: str | None
    mysql: str | None
    file: str | None
    # Values that every column which Hermod creates must hold.
    ordinary: tuple[str, ...]
    # Values that some databases lack.
    rare: tuple[str, ...] = ()


SOURCE_TYPES = [
    SourceType("boolean", Kind.BOOLEAN, "boolean", None, "boolean", ("true", "false")),
    SourceType("integer", Kind.NUMBER, "bigint", "bigint", "integer", (
        "2", "0", "1", "-1", "32767", "32768", "-32768", "-32769", "16777217", "1767607200", "1767607200123",
        str(2**53 + 1), str(2**63 - 1), str(-(2**63)),
    )),
    SourceType("unsigned", Kind.NUMBER, None, "bigint unsigned", None, (str(2**64 - 1), str(2**63), "7")),
    SourceType("decimal", Kind.NUMBER, "numeric(30,10)", "decimal(30,10)", "decimal", (
        "12.5", "5.0", "-0.001", "999.99", "999.995", "1000", "12345678901234567890.0123456789",
    )),
    SourceType("numeric", Kind.NUMBER, "numeric", None, None, ("19.99", str(2**64), "0." + "3" * 20), (
        "0." + "123456789" * 5, "9" * 80, "NaN", "Infinity",
    )),
    SourceType("double", Kind.DOUBLE, "float8", "double", "float", (
        "0.1", "3", "0.30000000000000004", "1e+22", "1.7976931348623157e+308", "5e-324",
    )),
    SourceType("nonfinite", Kind.DOUBLE, "float8", None, None, (), ("NaN", "Infinity", "-Infinity")),
    SourceType("single", Kind.SINGLE, "real", "float", None, ("0.1", "16777216", "1.2345678", "3e+38")),
    SourceType("text", Kind.TEXT, "text", "text", "text", (
        "a", "", "A", "a ", "abc  ", "abcd", "é😀ß", "a\t\"'\\\nb", "\\x41", "\\N", "null", "YQ==", "x" * 300,
    )),
    SourceType("padded", Kind.PADDED, "char(3)", "char(3)", None, ("a", "abc")),
    SourceType("nul", Kind.TEXT, None, "text", None, (), ("a\0b",)),
    SourceType("digits", Kind.TEXT, "varchar(40)", "varchar(40)", "text", (
        "-007", "7", "1", "-7", "007", "+7", " 7", "7 ", "\t7", "yes", ".5", "1.5", "1e3", "0x10", "1_000", "1,5", "7up",
        "NaN", "true", str(2**53 + 1),
    )),
    SourceType("notation", Kind.TEXT, "text", "text", "text", (
        "2026-01-05", "2026-02-30", "01/02/2026", "now", "2026-01-05T10:00:00+05:30",
        "2026-01-05T10:00:00.123456789Z", "10:00:00", "10:00:00+02", UUID.upper(), '{"a": 1}',
    )),
    SourceType("bytes", Kind.BYTES, "bytea", "varbinary(20)", None, (
        b"Admin".hex(), "", "61", "616263", "c3a9", "ff00fe", "6100", "d76df8",
    )),
    SourceType("date", Kind.MOMENT, "date", "date", "date", ("2024-02-29", "1969-12-31", "2200-01-01"), (
        "1000-01-01", "9999-12-31",
    )),
    SourceType("far_date", Kind.MOMENT, "date", None, None, (), ("infinity", "0044-03-15 BC", "10000-01-01")),
    SourceType("zero_date", Kind.MOMENT, None, "date", None, (), ("0000-00-00",)),
    SourceType("timestamp", Kind.MOMENT, "timestamp", "datetime(6)", "date_time", (
        "2026-01-05T10:00:00", "2026-01-05T00:00:00", "1969-12-31T23:59:59.5", "2110-01-01T00:00:00",
    ), ("2026-01-05T10:00:00.123456", "9999-12-31T23:59:59.999999")),
    SourceType("instant", Kind.MOMENT, "timestamptz", "timestamp(6) null", "instant", (
        "2026-01-05T10:00:00.123+00:00", "2026-01-05T00:00:00+05:30",
    ), ("2026-01-05T10:00:00.123456+00:00",)),
    SourceType("time", Kind.TIME, "time", "time(6)", "time", ("10:00:00", "00:00:00", "23:59:59.999999")),
    SourceType("duration", Kind.TIME, "interval", "time", None, ("838:59:59", "24:00:00", "-00:00:01")),
    SourceType("uuid", Kind.UUID, "uuid", None, None, (UUID,)),
    SourceType("json", Kind.JSON, "jsonb", "json", None, (
        '{"a": [1, "é", null, true]}', "{}", '"a"', '"007"', "7", "[1.5]", f'{{"n": {2**53 + 1}}}',
    )),
    SourceType("long_json", Kind.JSON, "json", None, None, (), ("[0.12345678901234567890123]", '["\\u0000"]')),
    SourceType("array", Kind.JSON, "numeric(30,20)[]", None, None, (
        "[1, 2]", "[]", "[1, null]", "[70000]", "[0.125]", "[0.3333333333333333]",
    ), ("[[1], [2]]",)),
    SourceType("text_array", Kind.JSON, "text[]", None, None, ('["a,b", "NULL", ""]', '["007"]', '["abc "]')),
]  # fmt: skip

# The first pattern that matches the start of a type's name, in any database, gives its kind.
KINDS = {
    r".*\[\]": Kind.ARRAY,
    r"json": Kind.JSON,
    r"bool": Kind.BOOLEAN,
    r"date|timestamp": Kind.MOMENT,
    r"time|interval": Kind.TIME,
    r"double|float64": Kind.DOUBLE,
    r"real|float": Kind.SINGLE,
    r"\w*int(eger|\d+)?\b|numeric|decimal|money|year|bit": Kind.NUMBER,
    r"bytea|\w*(blob|binary|string)": Kind.BYTES,
    r"char(acter)?\(": Kind.PADDED,
    r"uuid": Kind.UUID,
    r"": Kind.TEXT,
}


def kind_of(type_name: str) -> Kind:
    return next(kind for pattern, kind in KINDS.items() if re.match(pattern, type_name.lower()))


@dataclass(frozen=True)
class ColumnType:
    """A type of column, and the values that plainly fit it. It may hold others too."""

    name: str
    # The least and the greatest number, moment or time, and the distance between two of them.
    limits: tuple[str, str] | None = None
    step: Decimal = Decimal(1)
    # A pattern for the text that fits.
    pattern: str | None = None

    def holds(self, value: Value) -> bool:
        kind = kind_of(self.name)
        try:
            if self.pattern and kind in (*TEXTUAL, Kind.BYTES):
                if value.kind == Kind.BYTES:
                    return (kind, self.pattern) == (Kind.BYTES, ANY) or self.holds(decoded(value))
                is_related = value.kind in (Kind.TEXT, kind) or (kind, self.pattern) == (Kind.TEXT, ANY)
                return is_related and bool(re.fullmatch(self.pattern, value.text))
            if self.pattern:
                is_related = value.kind == (Kind.JSON if kind == Kind.ARRAY else kind)
                return is_related and bool(re.fullmatch(self.pattern, value.text))

            is_number = value.kind in NUMERIC[1:] or (value.kind == Kind.TEXT and value.text in ("7", "-7", "1.5"))
            if kind in (Kind.SINGLE, Kind.DOUBLE):
                if not is_number or not quantity(value).is_finite():
                    return False
                is_short = len(quantity(value).normalize().as_tuple().digits) <= (6 if kind == Kind.SINGLE else 15)
                return (is_short or value.kind == kind) and is_same(value, Value(kind, value.text))
            if not self.limits or not (is_number if kind == Kind.NUMBER else value.kind == kind):
                return False
            low, high = (quantity(Value(kind, limit)) for limit in self.limits)
            return low <= quantity(value) <= high and quantity(value) % self.step == 0
        except (ValueError, ArithmeticError):
            return False


def signed(bits: int) -> tuple[str, str]:
    return str(-(2 ** (bits - 1))), str(2 ** (bits - 1) - 1)


ANY = r"[^\0]*"
SHORT = r"[^\0]{0,3}"
PLAIN_JSON = r"(?!.*(u0000|\d{17})).*"
SMALL_ARRAY = r"\[(\d(, \d)*)?\]"
UNSIGNED = ("0", str(2**64 - 1))
PRICES = ("-999.99", "999.99")
YEARS = ("1000-01-01", "9999-12-31T23:59:59.999999")
UNIX_YEARS = ("1970-01-02", "2038-01-01")
CLOCK = ("00:00:00", "23:59:59.999999")
CENT = Decimal("0.01")
MILLI = Decimal("1e-3")
MICRO = Decimal("1e-6")

POSTGRES_COLUMNS = [
    ColumnType("boolean", pattern=ANY),
    ColumnType("smallint", signed(16)),
    ColumnType("bigint", signed(64)),
    ColumnType("numeric(5,2)", PRICES, CENT),
    ColumnType("numeric", ("-1e400", "1e400"), Decimal("1e-400")),
    ColumnType("money", PRICES, CENT),
    ColumnType("real"),
    ColumnType("double precision"),
    ColumnType("text", pattern=ANY),
    ColumnType("varchar(3)", pattern=SHORT),
    ColumnType("char(3)", pattern=r"\w{0,3}"),
    ColumnType("name", pattern=SHORT),
    ColumnType("bytea", pattern=ANY),
    ColumnType("date", YEARS, Decimal(DAY)),
    ColumnType("timestamp(0)", YEARS),
    ColumnType("timestamptz", YEARS, MICRO),
    ColumnType("time(0)", CLOCK),
    ColumnType("uuid", pattern=ANY),
    ColumnType("jsonb", pattern=PLAIN_JSON),
    ColumnType("smallint[]", pattern=SMALL_ARRAY),
    ColumnType("numeric(5,2)[]", step=CENT, pattern=SMALL_ARRAY),
    ColumnType("varchar(3)[]", pattern=r'\["\w{3}"\]'),
]
MYSQL_COLUMNS = [
    ColumnType("tinyint(1)", signed(8)),
    ColumnType("smallint", signed(16)),
    ColumnType("bigint unsigned", UNSIGNED),
    ColumnType("decimal(5,2)", PRICES, CENT),
    ColumnType("decimal(65,30)", ("-1e34", "1e34"), Decimal("1e-30")),
    ColumnType("year", ("1901", "2155")),
    ColumnType("float"),
    ColumnType("double"),
    ColumnType("text", pattern=ANY),
    ColumnType("varchar(3)", pattern=SHORT),
    ColumnType("char(3)", pattern=r"\w{0,3}"),
    ColumnType("enum('a','b')", pattern="a|b"),
    ColumnType("blob", pattern=ANY),
    ColumnType("binary(3)", pattern="[a-z]{3}"),
    ColumnType("date", YEARS, Decimal(DAY)),
    ColumnType("datetime", YEARS),
    ColumnType("timestamp(6) null", UNIX_YEARS, MICRO),
    ColumnType("time", ("-838:59:59", "838:59:59")),
    ColumnType("json", pattern=PLAIN_JSON),
]
SQLITE_COLUMNS = [
    ColumnType("integer", signed(64)),
    ColumnType("numeric", signed(32)),
    ColumnType("double"),
    ColumnType("text", pattern=ANY),
    ColumnType("blob", pattern=ANY),
    ColumnType("boolean", pattern=ANY),
    ColumnType("datetime", YEARS, MICRO),
]
CLICKHOUSE_COLUMNS = [
    ColumnType("Bool", pattern=ANY),
    ColumnType("Int16", signed(16)),
    ColumnType("UInt64", UNSIGNED),
    ColumnType("Int128", signed(128)),
    ColumnType("Decimal(5,2)", PRICES, CENT),
    ColumnType("Decimal(76,18)", ("-1e57", "1e57"), Decimal("1e-18")),
    ColumnType("Float32"),
    ColumnType("Float64"),
    ColumnType("String", pattern=ANY),
    ColumnType("FixedString(3)", pattern="[a-z]{3}"),
    ColumnType("Enum8('a'=1,'b'=2)", pattern="a|b"),
    ColumnType("Date", UNIX_YEARS, Decimal(DAY)),
    ColumnType("DateTime('UTC')", UNIX_YEARS),
    ColumnType("DateTime64(3,'UTC')", ("1900-01-01", "2299-01-01"), MILLI),
    ColumnType("UUID", pattern=ANY),
]

# Stands for the column that Hermod creates.
CREATED = ColumnType("created", step=MILLI)
