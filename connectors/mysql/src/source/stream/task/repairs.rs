//! Interleaves repaired rows with the binlog stream at the position where they were read.

use hermod_sdk::{ConnectorError, Message, Operation};

use super::{BinlogTask, BinlogTaskState};
use crate::source::{
    catalog::qualified_name,
    position::{MysqlCdcPosition, timestamp_after},
    snapshot::{
        partial_row,
        repair::{ActiveRepair, RepairRead, RepairedRows},
        window::SnapshotRowAction,
    },
    stream::decoder::BinlogDecoder,
};

impl BinlogTask {
    /// Emits the current repair if it is ready, and starts the next one.
    pub(super) fn advance_repair(&self, state: &mut BinlogTaskState, decoder: &mut BinlogDecoder) {
        if decoder.repair_windows.take_invalidated() {
            state.repair = None;
            decoder.repair_windows.clear();
        }
        if let (Some(repair), Some(request)) = (&mut state.repair, decoder.repairs.front()) {
            repair.set_prepared(decoder.prepared());
            let is_ready = |rows: &mut RepairedRows| {
                decoder.has_reached(&rows.until.file, rows.until.offset)
                    && (rows.messages.is_none() || !decoder.is_awaiting_schema(&request.table))
            };
            let Some(rows) = repair.rows.take_if(is_ready) else {
                return;
            };
            let was_read = rows.messages.is_some();
            decoder.restore_after_repair(rows.ambiguous_keys);
            emit(rows.messages.unwrap_or_default(), repair, decoder);
            decoder.repair_windows.end(repair.window);
            decoder.finish_repair(was_read);
        }
        state.repair = self.start_repair(state.last_repair, decoder);
        if let Some(repair) = &state.repair {
            state.last_repair = repair.id;
        }
    }

    fn start_repair(&self, previous: u64, decoder: &mut BinlogDecoder) -> Option<ActiveRepair> {
        let request = decoder.repairs.front()?;
        let (position, id) = (decoder.position(), timestamp_after(previous));
        let name = qualified_name(&request.table);
        let read = RepairRead {
            config: self.config.clone(),
            scope: self.scope.clone(),
            charsets: self.charsets.clone(),
            table: request.table.clone(),
            keys: request.keys.clone(),
            deletes_missing: request.deletes_missing,
            id_prefix: format!("{}:{}:repair-{id}:{name}", position.file, position.at),
        };
        let (database, table) = (read.table.0.as_str().into(), read.table.1.as_str().into());
        let window = decoder.repair_windows.begin(&database, &table);
        Some(ActiveRepair::start(read, window, id, position.prepared))
    }
}

/// Emits the messages that the binlog has not superseded since the read started.
fn emit(messages: Vec<Message>, repair: &ActiveRepair, decoder: &mut BinlogDecoder) {
    let windows = &decoder.repair_windows;
    let current = messages.into_iter().filter_map(|message| {
        match windows.action_for(repair.window, message.key.as_ref()) {
            SnapshotRowAction::Emit => Some(message),
            SnapshotRowAction::EmitColumns(columns) if message.operation != Operation::Delete => {
                Some(partial_row::retain_columns(message, &columns))
            }
            SnapshotRowAction::EmitColumns(_) | SnapshotRowAction::Skip => None,
        }
    });
    let current: Vec<Message> = current.collect();
    let position = MysqlCdcPosition {
        repair: repair.id,
        ..decoder.position()
    };
    let count = current.len();
    for (index, message) in current.into_iter().enumerate() {
        decoder
            .output
            .push_at(message, position.clone(), index + 1 == count);
    }
}

/// Waits for the current repair's read to finish.
pub(super) async fn wait_for_repair(
    repair: &mut Option<ActiveRepair>,
) -> Result<(), ConnectorError> {
    match repair {
        Some(repair) => repair.wait().await,
        None => std::future::pending().await,
    }
}
