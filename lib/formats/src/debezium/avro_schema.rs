//! Recovers the Kafka Connect schema from the Avro schema that a converter derived from it.
//!
//! Converters keep it in the attributes `connect.name`, `connect.type` and `connect.parameters`,
//! which Avro parsers discard.

use std::collections::HashMap;

use serde_json::{Value, json};

use super::connect::DECIMAL;

hermod_sdk::view! {
    /// A named or annotated type of Avro, or a field of a record.
    struct AvroType<'a> {
        stated_type: Option<&'a Value> = "type",
        name: Option<&'a str>,
        namespace: Option<&'a str>,
        logical_type: Option<&'a str> = "logicalType",
        items: Option<&'a Value>,
        fields: &'a Value,
        scale: Option<u64>,
        precision: Option<u64>,
        connect_type: Option<&'a str> = "connect.type",
        connect_name: Option<&'a str> = "connect.name",
        connect_parameters: &'a Value = "connect.parameters",
    }
}

/// Maximum number of types in the result (I9). References can expand exponentially.
const TYPES_MAX: usize = 20_000;
/// Maximum nesting of records and arrays, including that of the types referred to.
const DEPTH_MAX: usize = 32;

/// Returns the Connect schema for the text of an Avro schema, or `None` if it is too large.
pub(crate) fn to_connect(text: &str) -> Option<Value> {
    let schema: Value = serde_json::from_str(text).ok()?;
    AvroTranslator::default().translate(&schema, "", 0)
}

#[derive(Default)]
struct AvroTranslator<'a> {
    /// The definitions of named types and their namespaces, by full name.
    named: HashMap<String, (&'a Value, String)>,
    count: usize,
}

impl<'a> AvroTranslator<'a> {
    fn translate(&mut self, avro: &'a Value, namespace: &str, depth: usize) -> Option<Value> {
        self.count += 1;
        if self.count > TYPES_MAX || depth > DEPTH_MAX {
            return None;
        }
        match avro {
            Value::String(name) => {
                let named = self.named.get(&full_name(name, namespace));
                match named.or_else(|| self.named.get(name)).cloned() {
                    Some((definition, namespace)) => {
                        self.translate(definition, &namespace, depth + 1)
                    }
                    None => Some(json!({"type": literal_type(name), "optional": false})),
                }
            }
            Value::Array(branches) => {
                let values: Vec<&Value> = branches.iter().filter(|b| *b != "null").collect();
                let mut schema = match values[..] {
                    [only] => self.translate(only, namespace, depth + 1)?,
                    _ => json!({}),
                };
                schema["optional"] = (values.len() < branches.len()).into();
                Some(schema)
            }
            _ => self.translate_object(avro, namespace, depth + 1),
        }
    }

    fn translate_object(
        &mut self,
        avro: &'a Value,
        namespace: &str,
        depth: usize,
    ) -> Option<Value> {
        let stated = AvroType::from(avro);
        let Some(avro_type) = stated.stated_type()?.as_str() else {
            return self.translate(stated.stated_type()?, namespace, depth);
        };
        let mut namespace = stated.namespace().unwrap_or(namespace).to_owned();
        if let Some(name) = stated.name() {
            let name = full_name(name, &namespace);
            let (qualifier, _) = name.rsplit_once('.').unwrap_or_default();
            qualifier.clone_into(&mut namespace);
            self.named.insert(name, (avro, namespace.clone()));
        }
        let parameters = if stated.logical_type() == Some("decimal") {
            let text = |number: Option<u64>| number.unwrap_or_default().to_string();
            json!({"scale": text(stated.scale()), "connect.decimal.precision": text(stated.precision())})
        } else {
            stated.connect_parameters().clone()
        };
        let mut schema = json!({
            "type": stated.connect_type().unwrap_or(literal_type(avro_type)),
            "optional": false,
            "name": stated.connect_name().or(logical_name(stated)),
            "parameters": parameters,
        });
        if avro_type == "array" {
            schema["items"] = self.translate(stated.items()?, &namespace, depth)?;
        }
        if let Some(fields) = stated.fields().as_array() {
            let fields = fields.iter().map(AvroType::from).map(|field| {
                let mut schema = self.translate(field.stated_type()?, &namespace, depth)?;
                schema["field"] = field.name().into();
                Some(schema)
            });
            schema["fields"] = fields.collect::<Option<Vec<Value>>>()?.into();
        }
        Some(schema)
    }
}

fn full_name(name: &str, namespace: &str) -> String {
    if name.contains('.') || namespace.is_empty() {
        name.to_owned()
    } else {
        format!("{namespace}.{name}")
    }
}

fn literal_type(avro_type: &str) -> &str {
    match avro_type {
        "int" => "int32",
        "long" => "int64",
        "enum" => "string",
        "fixed" => "bytes",
        other => other,
    }
}

/// Returns the Connect name for a logical type, whose values the Avro decoder has converted.
fn logical_name(avro: AvroType<'_>) -> Option<&'static str> {
    Some(match avro.logical_type()? {
        "decimal" => DECIMAL,
        "uuid" => "io.debezium.data.Uuid",
        "date" => "io.debezium.time.Date",
        "time-millis" => "io.debezium.time.Time",
        "time-micros" => "io.debezium.time.MicroTime",
        "local-timestamp-millis" => "io.debezium.time.Timestamp",
        "local-timestamp-micros" => "io.debezium.time.MicroTimestamp",
        "local-timestamp-nanos" => "io.debezium.time.NanoTimestamp",
        "timestamp-millis" | "timestamp-micros" | "timestamp-nanos" => {
            "io.debezium.time.ZonedTimestamp"
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::{super::connect::ConnectRow, *};

    #[test]
    fn i12_connect_annotations_of_an_avro_envelope_type_its_rows() {
        let variable = json!({"type": "record", "name": "VariableScaleDecimal",
            "namespace": "io.debezium.data", "connect.name": "io.debezium.data.VariableScaleDecimal",
            "fields": [{"name": "scale", "type": "int"}, {"name": "value", "type": "bytes"}]});
        let envelope = json!({"type": "record", "name": "Envelope", "namespace": "shop.orders", "fields": [
            {"name": "before", "type": ["null", {"type": "record", "name": "Value", "fields": [
                {"name": "day", "type": {"type": "int", "connect.name": "io.debezium.time.Date"}},
                {"name": "net", "type": ["null", variable]},
                {"name": "gross", "type": ["null", "io.debezium.data.VariableScaleDecimal"]},
                {"name": "total", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9,
                    "scale": 2, "connect.name": "org.apache.kafka.connect.data.Decimal"}},
            ]}]},
            {"name": "after", "type": ["null", "Value"]},
        ]});
        let connect = to_connect(&envelope.to_string()).unwrap();
        let row_type = ConnectRow::from_struct(&connect["fields"][1]).unwrap();
        let mut row = json!({"day": 20458, "net": null, "gross": {"scale": 2, "value": "BNI="}, "total": 1.25});
        row_type.convert(row.as_object_mut().unwrap()).unwrap();
        assert_eq!(
            row.to_string(),
            r#"{"day":"2026-01-05","net":null,"gross":12.34,"total":1.25}"#
        );
        let row = row_type.describe(&[], &[], None);
        let (_, total) = row.column("total").unwrap();
        assert_eq!(
            (total.size, total.scale, total.nullable),
            (Some(9), Some(2), false)
        );
    }

    #[test]
    fn i9_recursive_schema_is_not_expanded() {
        let list = json!({"type": "record", "name": "L", "fields": [{"name": "next", "type": ["null", "L"]}]});
        assert_eq!(to_connect(&list.to_string()), None);
    }
}
