//! Describes and encodes the columns of arbitrary queries in the same way as those of captured
//! tables.

use bytes::BytesMut;
use hermod_sdk::Column;
use tokio_postgres::types::{Kind, Type};

use super::{
    column_type::{PgTypeInfo, PgTypeMap, resolve_type},
    value_json::{self, PgValueFormat},
};

/// Encodes the values of a column.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PgValueEncoder(PgValueFormat);

impl PgValueEncoder {
    /// Writes a value as JSON. Returns whether it is JSON `null`, as distinct from SQL NULL.
    pub(crate) fn write(self, out: &mut BytesMut, text: &[u8]) -> bool {
        value_json::write(out, self.0, text)
    }
}

/// Returns the row schema column and the encoder for a driver type.
pub(crate) fn column(
    name: &str,
    (pg_type, modifier): (&Type, i32),
    type_name: String,
) -> (Column, PgValueEncoder) {
    let mut types = PgTypeMap::new();
    register_type(pg_type, &mut types);
    let value_type = resolve_type(pg_type.oid(), modifier, &types);
    let mut column = Column::new(name.to_owned(), value_type.kind);
    column.list = value_type.format.delimiter.is_some();
    column.size = value_type.size;
    column.scale = value_type.scale;
    column.ignores_case = types.values().any(|info| info.is_citext);
    column.native = type_name.into();
    (column, PgValueEncoder(value_type.format))
}

fn register_type(pg_type: &Type, types: &mut PgTypeMap) {
    let mut info = PgTypeInfo {
        typtype: b'b',
        base: None,
        element: None,
        delimiter: if *pg_type == Type::BOX { b';' } else { b',' },
        is_citext: pg_type.name() == "citext",
    };
    match pg_type.kind() {
        Kind::Enum(_) => info.typtype = b'e',
        Kind::Domain(base) => {
            (info.typtype, info.base) = (b'd', Some((base.oid(), -1)));
            register_type(base, types);
        }
        Kind::Array(element) => {
            info.element = Some(element.oid());
            register_type(element, types);
        }
        _ => {}
    }
    types.insert(pg_type.oid(), info);
}
