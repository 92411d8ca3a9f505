//! Loads a stream of blocks into an open transaction.

use hermod_sdk::{Batch, BatchToken, BlockStream};

use crate::sink::{
    backend::store::SqlSinkConnection, model::error::SqlTransactionError,
    rows::mapping::SqlTableMapping, tables::deadline::WriteDeadline,
};

/// A finished load.
pub(super) struct LoadedBlocks {
    /// The token of the last block.
    pub(super) token: BatchToken,
    /// Whether the table's key was built anew, which has locked the table and changed its definition.
    pub(super) has_new_key: bool,
}

/// Loads `first` and `more`. `may_lock` is asked only if there are several blocks.
///
/// # Errors
/// `NeedsFallback` if the table has been altered since it was described (I12).
pub(super) async fn load_blocks(
    store: &mut impl SqlSinkConnection,
    mapping: &SqlTableMapping,
    first: &Batch,
    more: &mut dyn BlockStream,
    deadline: &WriteDeadline,
    may_lock: impl FnOnce() -> bool,
) -> Result<LoadedBlocks, SqlTransactionError> {
    let table = &*mapping.table;
    // The load times out only if the server stops taking blocks.
    let mut following = deadline.suspend(more.next_batch()).await;
    let has_new_key = following.is_some() && may_lock() && store.suspend_key(table).await?;

    send(store, mapping, first).await?;
    let mut token = first.token.clone();
    while let Some(next) = following {
        send(store, mapping, &next).await?;
        token = next.token;
        following = deadline.suspend(more.next_batch()).await;
    }

    if has_new_key {
        store.restore_key(table).await?;
    } else if store.definition_hashes(&[table]).await? != [table.definition_hash] {
        return Err(SqlTransactionError::NeedsFallback);
    }
    Ok(LoadedBlocks { token, has_new_key })
}

async fn send(
    store: &mut impl SqlSinkConnection,
    mapping: &SqlTableMapping,
    batch: &Batch,
) -> Result<(), SqlTransactionError> {
    let load = mapping
        .block_load(&batch.records)
        .ok_or(SqlTransactionError::NeedsFallback)?;
    store.load_blocks(&load).await
}
