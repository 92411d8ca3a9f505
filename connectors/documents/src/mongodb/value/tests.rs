use bson::{bson, doc};
use serde_json::json;

use super::*;

fn read(text: &str, schema: Option<&RowSchema>, is_extended: bool) -> Result<Bson, String> {
    let value = hermod_sdk::parse_json(text.as_bytes()).unwrap();
    let mut document = RawDocumentBuf::new();
    append_fields(
        &mut document,
        value.as_object().unwrap(),
        schema,
        is_extended,
        None,
    )?;
    Ok(Bson::Document(document.try_into().unwrap()))
}

fn decimal(text: &str) -> Bson {
    Bson::Decimal128(text.parse().unwrap())
}

#[test]
fn numbers_use_smallest_exact_type() {
    for (text, expected) in [
        ("1", bson!(1)),
        ("-2147483648", bson!(i32::MIN)),
        ("2147483648", bson!(2_147_483_648_i64)),
        ("9007199254740993", bson!(9_007_199_254_740_993_i64)),
        ("9223372036854775808", decimal("9223372036854775808")),
        ("0.1", bson!(0.1)),
        ("12.50", bson!(12.5)),
        ("1.0", bson!(1.0)),
        ("1e3", bson!(1000.0)),
        ("5e-324", bson!(5e-324)),
        ("1E400", decimal("1E400")),
        ("0.1000000000000000055", decimal("0.1000000000000000055")),
        (
            "3.141592653589793238462643383279",
            decimal("3.141592653589793238462643383279"),
        ),
    ] {
        let actual = read(&format!("{{\"n\":{text}}}"), None, false).unwrap();
        assert_eq!(actual, bson!({"n": expected}), "{text}");
    }
    let actual = read(r#"{"n":-0.0,"m":-0}"#, None, false).unwrap();
    let actual = actual.as_document().unwrap();
    for name in ["n", "m"] {
        assert!(actual.get_f64(name).unwrap().is_sign_negative(), "{name}");
    }
    for text in ["1234567890123456789012345678901234567.8", "1e-7000"] {
        let reason = read(&format!("{{\"a\":{{\"b\":{text}}}}}"), None, false).unwrap_err();
        assert!(
            reason.contains("`a`") && reason.contains("34 digits"),
            "{reason}"
        );
    }
}

#[test]
fn row_schema_determines_bson_types() {
    let column = |name: &str, kind| Column::new(name.to_owned(), kind);
    let mut id = column("id", ColumnKind::Other);
    (id.native, id.key) = (OBJECT_ID.into(), true);
    let mut small = column("small", ColumnKind::Integer);
    small.size = Some(32);
    let mut list = column("list", ColumnKind::Bytes);
    list.list = true;
    let schema = RowSchema::new(vec![
        id,
        small,
        column("large", ColumnKind::Integer),
        column("price", ColumnKind::Decimal),
        column("at", ColumnKind::Instant),
        column("uuid", ColumnKind::Uuid),
        column("nan", ColumnKind::Float),
        list,
        column("day", ColumnKind::Date),
        column("odd", ColumnKind::Instant),
    ]);
    let text = r#"{"id":"5e56aabbccddeeff00112233","small":1,"large":1,"price":12.50,"at":"2026-12-20T10:00:00.25Z",
        "uuid":"00000000-0000-0000-0000-0000000000ff","nan":"NaN","list":["AP8=",null],"day":"2026-12-20","odd":"infinity","more":1}"#;
    let actual = read(text, Some(&schema), false).unwrap();
    let actual = actual.as_document().unwrap();
    assert!(actual.get_f64("nan").unwrap().is_nan());
    let mut uuid = [0; 16];
    uuid[15] = 255;
    let bytes = Binary {
        subtype: BinarySubtype::Generic,
        bytes: vec![0, 255],
    };
    let mut expected = doc! {
        "id": ObjectId::parse_str("5e56aabbccddeeff00112233").unwrap(),
        "small": 1,
        "large": 1_i64,
        "price": decimal("12.50"),
        "at": DateTime::from_millis(1_797_760_800_250),
        "uuid": bson::Uuid::from_bytes(uuid),
        "nan": 0.0,
        "list": [bytes, Bson::Null],
        "day": "2026-12-20",
        "odd": "infinity",
        "more": 1,
    };
    expected.insert("nan", actual.get("nan").unwrap().clone());
    assert_eq!(actual.to_string(), expected.to_string());
}

#[test]
fn key_becomes_id_with_its_column_types() {
    let key = |name: &str, kind| {
        let mut column = Column::new(name.to_owned(), kind);
        column.key = true;
        column
    };
    let integer_key = RowSchema::new(vec![key("id", ColumnKind::Integer)]);
    assert_eq!(id_from_key("17", &integer_key).unwrap(), RawBson::Int64(17));
    assert_eq!(id_from_key("x", &integer_key).unwrap(), RawBson::from("x"));
    let text_key = RowSchema::new(vec![key("id", ColumnKind::Text)]);
    assert_eq!(id_from_key("17", &text_key).unwrap(), RawBson::from("17"));
    let composite_key = RowSchema::new(vec![
        key("a", ColumnKind::Integer),
        key("b", ColumnKind::Text),
    ]);
    let id = id_from_key(r#"[1,"x"]"#, &composite_key).unwrap();
    assert_eq!(id, RawBson::from(bson::rawdoc! {"a": 1_i64, "b": "x"}));
}

#[test]
fn extended_json_types_apply_only_when_enabled() {
    let text = r#"{"a":{"$oid":"5e56aabbccddeeff00112233"},"b":[{"$date":"2026-12-20T10:00:00Z"}],"c":{"$numberLong":"5"},"d":{"$x":1}}"#;
    let actual = read(text, None, true).unwrap();
    let expected = bson!({
        "a": ObjectId::parse_str("5e56aabbccddeeff00112233").unwrap(),
        "b": [DateTime::from_millis(1_797_760_800_000)],
        "c": 5_i64,
        "d": {"$x": 1},
    });
    assert_eq!(actual, expected);
    let not_extended = read(r#"{"a":{"$oid":"5e56"}}"#, None, false).unwrap();
    assert_eq!(not_extended, bson!({"a": {"$oid": "5e56"}}));
}

#[test]
fn rejects_values_that_bson_cannot_represent() {
    let mut deep = json!(1);
    for _ in 0..100 {
        deep = json!([deep]);
    }
    let deep = json!({"a": deep}).to_string();
    assert!(read(&deep, None, false).unwrap_err().contains("100 levels"));
    assert!(read(r#"{"a\u0000b":1}"#, None, false).is_err());
}
