//! Prepared statements, and their parameters in the binary protocol.
//!
//! Parameters are encoded here because `mysql_common` has no decimal parameter, and allocates for
//! each string.

use mysql_common::{
    constants::{ColumnType, Command},
    io::{BufMutExt as _, ParseBuf},
    packets::Column,
};

use super::{MysqlSession, rows};
use crate::error::MysqlSessionError;

/// The flag that follows the type of an unsigned parameter.
const UNSIGNED: u8 = 0x80;

/// A statement that the server holds until it is closed or the session ends.
pub(crate) struct MysqlPreparedStatement {
    id: [u8; 4],
    pub(crate) parameter_count: u16,
    /// The columns of its result.
    pub(crate) columns: Vec<Column>,
}

/// The value of one placeholder.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MysqlParameter<'a> {
    Null,
    Signed(i64),
    Unsigned(u64),
    Double(f64),
    Decimal(&'a str),
    Text(&'a str),
    Bytes(&'a [u8]),
}

/// The encoded parameters of one execution.
#[derive(Default)]
pub(crate) struct MysqlParameterList {
    count: usize,
    null_bitmap: Vec<u8>,
    types: Vec<u8>,
    values: Vec<u8>,
}

impl MysqlParameterList {
    pub(crate) fn push(&mut self, parameter: MysqlParameter<'_>) {
        if self.count.is_multiple_of(8) {
            self.null_bitmap.push(0);
        }

        let column_type = match parameter {
            MysqlParameter::Null => {
                self.null_bitmap[self.count / 8] |= 1 << (self.count % 8);
                ColumnType::MYSQL_TYPE_NULL
            }
            MysqlParameter::Signed(number) => {
                self.values.extend(number.to_le_bytes());
                ColumnType::MYSQL_TYPE_LONGLONG
            }
            MysqlParameter::Unsigned(number) => {
                self.values.extend(number.to_le_bytes());
                ColumnType::MYSQL_TYPE_LONGLONG
            }
            MysqlParameter::Double(number) => {
                self.values.extend(number.to_le_bytes());
                ColumnType::MYSQL_TYPE_DOUBLE
            }
            MysqlParameter::Decimal(digits) => {
                self.values.put_lenenc_str(digits.as_bytes());
                ColumnType::MYSQL_TYPE_NEWDECIMAL
            }
            MysqlParameter::Text(text) => {
                self.values.put_lenenc_str(text.as_bytes());
                ColumnType::MYSQL_TYPE_VAR_STRING
            }
            MysqlParameter::Bytes(bytes) => {
                self.values.put_lenenc_str(bytes);
                ColumnType::MYSQL_TYPE_BLOB
            }
        };

        let is_unsigned = matches!(parameter, MysqlParameter::Unsigned(_));
        let flags = if is_unsigned { UNSIGNED } else { 0 };
        self.types.extend([column_type as u8, flags]);
        self.count += 1;
    }

    /// Returns the encoded size, without the few bytes of the command's header.
    pub(crate) fn byte_len(&self) -> usize {
        self.null_bitmap.len() + self.types.len() + self.values.len()
    }
}

impl MysqlSession {
    /// Prepares a statement without executing it.
    pub(crate) async fn prepare(
        &mut self,
        sql: &str,
    ) -> Result<MysqlPreparedStatement, MysqlSessionError> {
        self.packets
            .command(Command::COM_STMT_PREPARE as u8, sql.as_bytes())
            .await?;
        let response = self.packets.receive().await?;
        let Some(header) = response.first_chunk::<9>().filter(|header| header[0] == 0) else {
            return Err(self
                .packets
                .protocol_error("an invalid response to a statement"));
        };
        let id = [header[1], header[2], header[3], header[4]];
        let column_count = u16::from_le_bytes([header[5], header[6]]);
        let parameter_count = u16::from_le_bytes([header[7], header[8]]);

        if parameter_count > 0 {
            while !rows::is_eof(&self.packets.receive().await?) {}
        }
        let columns = if column_count > 0 {
            self.read_column_definitions().await?
        } else {
            Vec::new()
        };
        Ok(MysqlPreparedStatement {
            id,
            parameter_count,
            columns,
        })
    }

    async fn read_column_definitions(&mut self) -> Result<Vec<Column>, MysqlSessionError> {
        let mut columns = Vec::new();
        loop {
            let packet = self.packets.receive().await?;
            if rows::is_eof(&packet) {
                return Ok(columns);
            }
            let column = ParseBuf(&packet)
                .parse::<Column>(())
                .map_err(|_| self.packets.protocol_error("a malformed column definition"))?;
            columns.push(column);
        }
    }

    /// Sends a statement that has at least one parameter and returns no rows.
    /// [`read_response`](Self::read_response) must be called next.
    pub(crate) async fn send_execute(
        &mut self,
        statement: &MysqlPreparedStatement,
        parameters: &MysqlParameterList,
    ) -> Result<(), MysqlSessionError> {
        const NO_CURSOR: [u8; 1] = [0];
        const ONE_ITERATION: [u8; 4] = 1_u32.to_le_bytes();
        const TYPES_FOLLOW: [u8; 1] = [1];

        let fields: [&[u8]; 7] = [
            &statement.id,
            &NO_CURSOR,
            &ONE_ITERATION,
            &parameters.null_bitmap,
            &TYPES_FOLLOW,
            &parameters.types,
            &parameters.values,
        ];
        self.packets
            .command(Command::COM_STMT_EXECUTE as u8, &fields.concat())
            .await
    }

    /// Frees a statement on the server, which does not respond.
    pub(crate) async fn close_statement(
        &mut self,
        statement: &MysqlPreparedStatement,
    ) -> Result<(), MysqlSessionError> {
        self.packets
            .command(Command::COM_STMT_CLOSE as u8, &statement.id)
            .await
    }
}
