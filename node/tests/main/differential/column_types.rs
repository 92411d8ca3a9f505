//! The column types of each database, with their boundary values as SQL.

use self::ValueClass::{Array, Bytes, Double, Json, Number, Padded, Real, Temporal, Text};
use super::server::Dialect;

/// How the values of a column are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ValueClass {
    Number,
    Real,
    Double,
    Text,
    /// Text whose trailing spaces mean nothing.
    Padded,
    Bytes,
    Temporal,
    Json,
    Array,
}

#[derive(Debug)]
pub(super) struct ColumnType {
    pub(super) sql: &'static str,
    pub(super) class: ValueClass,
    /// The first is a literal that can be a default. A generated column has none.
    pub(super) values: &'static [&'static str],
    /// Values that the other database may be unable to hold.
    pub(super) unportable: &'static [&'static str],
    /// Whether the other database has no counterpart whose text could be compared.
    pub(super) is_native_only: bool,
    /// The type to which a schema change widens it.
    pub(super) wider: Option<&'static str>,
}

const fn of(sql: &'static str, class: ValueClass, values: &'static [&'static str]) -> ColumnType {
    ColumnType {
        sql,
        class,
        values,
        unportable: &[],
        is_native_only: false,
        wider: None,
    }
}

impl ColumnType {
    const fn widens_to(mut self, wider: &'static str) -> Self {
        self.wider = Some(wider);
        self
    }

    const fn unportable(mut self, values: &'static [&'static str]) -> Self {
        self.unportable = values;
        self
    }

    const fn native_only(mut self) -> Self {
        self.is_native_only = true;
        self
    }
}

/// Creates the user-defined types of [`POSTGRES`].
pub(super) const POSTGRES_TYPES: &str = "CREATE TYPE mood AS ENUM ('sad', 'so so', 'glad'); CREATE DOMAIN positive AS int CHECK (VALUE > 0)";

#[rustfmt::skip]
static POSTGRES: &[ColumnType] = &[
    of("boolean", Number, &["true", "false"]),
    of("smallint", Number, &["7", "-32768", "32767"]).widens_to("integer"),
    of("integer", Number, &["0", "-2147483648", "2147483647"]).widens_to("bigint"),
    of("bigint", Number, &["9007199254740993", "-9223372036854775808", "9223372036854775807"]).widens_to("numeric(38,10)"),
    of("positive", Number, &["1", "2147483647"]),
    of("numeric(12,2)", Number, &["10.50", "-9999999999.99", "0"]).unportable(&["'NaN'"]).widens_to("numeric(38,10)"),
    of("numeric(38,10)", Number, &["0.0000000001", "9999999999999999999999999999.9999999999"]),
    of("numeric", Number, &["1.10", "-123456789012345678901234567890.000000000000000000001"]).unportable(&["'Infinity'"]),
    of("real", Real, &["0.1", "-3.4e38", "16777216", "1.2345678e-30"]).widens_to("double precision"),
    of("double precision", Double, &["0.1", "1.7976931348623157e308", "-2.2250738585072014e-308"]).unportable(&["'NaN'", "'-Infinity'"]),
    of("varchar(10)", Text, &["'basic'", "''", "'ünï 😀 '"]).widens_to("varchar(200)"),
    of("varchar(200)", Text, &["'it''s'", "repeat('é', 200)", "'NULL'"]).widens_to("text"),
    // The last value is stored out of line, so an update of another column omits it.
    of("text", Text, &["'a \"b\"'", r"E'tab\tline\n\\N\\'", "(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 200) g)"]),
    of("char(5)", Padded, &["'ab'", "'abcde'", "''"]),
    of("mood", Text, &["'so so'", "'glad'"]),
    of("uuid", Text, &["'00000000-0000-0000-0000-000000000000'", "'f81d4fae-7dec-11d0-a765-00a0c91e6bf6'"]),
    of("inet", Text, &["'10.0.0.1/8'", "'2001:db8::1/64'"]),
    of("int4range", Text, &["'[1,5)'", "'empty'"]),
    of("bytea", Bytes, &[r"'\x00ff5c'", "''", "decode(repeat('80', 3000), 'hex')"]),
    of("date", Temporal, &["'2024-02-29'", "'1969-12-31'", "'9999-12-31'", "'1000-01-01'"]).unportable(&["'infinity'", "'0044-03-15 BC'"]).widens_to("timestamp"),
    of("time", Temporal, &["'00:00:00'", "'23:59:59.999999'"]),
    of("timestamp(0)", Temporal, &["'2026-03-29 02:30:00'", "'1970-01-01 00:00:00'"]).widens_to("timestamp"),
    of("timestamp", Temporal, &["'2000-01-01 00:00:00.000001'", "'9999-12-31 23:59:59.999999'"]).unportable(&["'-infinity'", "'294276-12-31 00:00:00'"]),
    of("timestamptz", Temporal, &["'2026-10-25 02:30:00.5+02'", "'1900-01-01 00:00:00+00'"]).unportable(&["'infinity'"]),
    of("json", Json, &[r#"'{"b": 1, "a": [true, null]}'"#, "'null'", r#"'"text"'"#]),
    of("jsonb", Json, &[r#"'{"a": {"é": -2}}'"#, "'[]'", "'9007199254740993'"]),
    of("integer[]", Array, &["'{1,NULL,-3}'", "'{}'", "'{{1,2},{3,4}}'"]),
    of("text[]", Array, &[r#"'{"a,b","",NULL,"NULL"}'"#, "'{é}'"]),
    of("timetz", Text, &["'10:00:00+05:30'", "'24:00:00-12'"]).native_only(),
    of("interval", Text, &["'1 mon -2 days 03:04:05.678'", "'-178000000 years'"]).native_only(),
    of("money", Text, &["'12.34'", "'-92233720368547758.08'"]).native_only(),
    of("bit varying(9)", Text, &["B'101'", "B'000000000'"]).native_only(),
    of("point", Text, &["'(1.5,-2)'"]).native_only(),
];

#[rustfmt::skip]
static MYSQL: &[ColumnType] = &[
    of("tinyint(1)", Number, &["1", "0"]),
    of("tinyint", Number, &["7", "-128", "127"]).widens_to("int"),
    of("smallint unsigned", Number, &["0", "65535"]).widens_to("int unsigned"),
    of("mediumint", Number, &["1", "-8388608", "8388607"]).widens_to("bigint"),
    of("int", Number, &["0", "-2147483648", "2147483647"]).widens_to("bigint"),
    of("int unsigned", Number, &["1", "4294967295"]).widens_to("bigint unsigned"),
    of("bigint", Number, &["9007199254740993", "-9223372036854775808", "9223372036854775807"]),
    of("bigint unsigned", Number, &["0", "18446744073709551615"]),
    of("decimal(12,2)", Number, &["10.50", "-9999999999.99", "0"]).widens_to("decimal(65,30)"),
    of("decimal(65,30)", Number, &["0.000000000000000000000000000001", "-99999999999999999999999999999999999.5"]),
    of("bit(12)", Number, &["b'101'", "b'111111111111'"]),
    of("year", Number, &["2026", "1901", "2155"]),
    of("int INVISIBLE", Number, &["3", "-3"]),
    of("bigint AS (n * 2) STORED", Number, &[]),
    of("bigint AS (n + 1) VIRTUAL", Number, &[]),
    of("float", Real, &["0.1", "-3.4e38", "16777216", "1.2345678e-30"]).widens_to("double"),
    of("double", Double, &["0.1", "1.7976931348623157e308", "-2.2250738585072014e-308"]),
    of("varchar(10)", Text, &["'basic'", "''", "'ünï 😀 '"]).widens_to("varchar(200)"),
    of("varchar(200)", Text, &["'it''s'", "repeat('é', 200)", "'NULL'"]).widens_to("text"),
    of("varchar(20) CHARACTER SET latin1", Text, &["'café'", "'€ ÿ'"]),
    of("text", Text, &["'a \"b\"'", r"'tab\tline\n\\N\\'", "repeat('long ', 2000)"]).unportable(&[r"'nul\0'"]),
    of("char(5)", Padded, &["'ab'", "'abcde'", "''"]),
    of("enum('sad','so so','glad')", Text, &["'so so'", "'glad'"]).widens_to("enum('sad','so so','glad','wild')"),
    of("enum('sad','so so','glad','wild')", Text, &["'wild'", "'sad'"]),
    of("set('a','b','c')", Text, &["'a,c'", "''"]),
    of("binary(4)", Bytes, &["x'01'", "x'ff00ff00'"]),
    of("varbinary(9)", Bytes, &["x'00ff5c'", "''"]).widens_to("blob"),
    of("blob", Bytes, &["x'00'", "unhex(repeat('80', 3000))"]),
    of("date", Temporal, &["'2024-02-29'", "'1969-12-31'", "'9999-12-31'", "'1000-01-01'"]).unportable(&["'0000-00-00'", "'2026-00-00'"]).widens_to("datetime(6)"),
    of("time(6)", Temporal, &["'00:00:00'", "'23:59:59.999999'"]).unportable(&["'-838:59:59'"]),
    of("datetime", Temporal, &["'2026-03-29 02:30:00'", "'1970-01-01 00:00:00'"]).unportable(&["'0000-00-00 00:00:00'"]).widens_to("datetime(6)"),
    of("datetime(6)", Temporal, &["'2000-01-01 00:00:00.000001'", "'9999-12-31 23:59:59.999999'"]),
    of("timestamp(3) NULL", Temporal, &["'1970-01-01 00:00:01'", "'2038-01-19 03:14:07.999'"]),
    of("json", Json, &[r#"'{"b": 1, "a": [true, null]}'"#, "'[]'", r#"'"é"'"#, "'9007199254740993'"]),
];

/// Key types. Their only value is an expression that differs for each number `{n}`.
#[rustfmt::skip]
static POSTGRES_KEYS: &[ColumnType] = &[
    of("bigint", Number, &["{n}"]),
    of("integer", Number, &["{n}"]).widens_to("bigint"),
    of("numeric(12,2)", Number, &["{n} / -4.0"]),
    of("varchar(40)", Text, &["'K é,\"' || {n}"]).widens_to("text"),
    of("text", Text, &["CASE {n} % 2 WHEN 0 THEN 'k' ELSE 'K' END || {n} / 2"]),
    of("uuid", Text, &["md5({n}::text)::uuid"]),
    of("bytea", Bytes, &["int8send({n})"]),
    of("timestamptz", Temporal, &["timestamptz '2020-01-01 00:00:00+00' + {n} * interval '1.5 ms'"]),
];

#[rustfmt::skip]
static MYSQL_KEYS: &[ColumnType] = &[
    of("bigint", Number, &["{n}"]),
    of("integer", Number, &["{n}"]).widens_to("bigint"),
    of("bigint unsigned", Number, &["18446744073709551615 - {n}"]),
    of("decimal(12,2)", Number, &["{n} / -4.0"]),
    of("varchar(40)", Text, &["concat('K é,\"', {n})"]).widens_to("varchar(90)"),
    of("varchar(90)", Text, &["concat('k_%', {n})"]),
    of("binary(16)", Bytes, &["unhex(rpad(lpad(hex({n}), 16, '0'), 32, '0'))"]),
    of("datetime(6)", Temporal, &["timestamp '2020-01-01 00:00:00.000000' + interval ({n} * 1500) microsecond"]),
];

pub(super) fn column_types(dialect: Dialect) -> &'static [ColumnType] {
    match dialect {
        Dialect::Postgres => POSTGRES,
        Dialect::Mysql => MYSQL,
    }
}

/// Returns the key types. The first is an integer.
pub(super) fn key_types(dialect: Dialect) -> &'static [ColumnType] {
    match dialect {
        Dialect::Postgres => POSTGRES_KEYS,
        Dialect::Mysql => MYSQL_KEYS,
    }
}

pub(super) fn find_type(dialect: Dialect, sql: &str) -> &'static ColumnType {
    let mut types = column_types(dialect).iter();
    types.find(|kind| kind.sql == sql).unwrap()
}
