//! Where the metadata store records the cluster buffer, and which workflows depend on it. The keys
//! are internal settings, which older versions ignore.

use hermod_storage::{MetadataState, ObjectKey, ObjectKind, ObjectRange, StoreObject};

/// Key prefix of a node's replica ID; the node ID follows.
pub const REPLICA_PREFIX: &str = ".buffer-replicas/";

/// Key prefix of a group; its number follows.
pub const GROUP_PREFIX: &str = ".buffer-groups/";

/// Key prefix of a workflow that has data in the cluster buffer; its ID follows.
pub const WORKFLOW_PREFIX: &str = ".buffer-workflows/";

/// How to make workflows independent of the Raft store.
pub const LEAVE_HINT: &str =
    "run `hermod workflow migrate ID --buffer file` for each of them while the cluster is running";

/// Returns the records below a prefix in a copy of the store.
pub fn with_prefix(state: &MetadataState, prefix: &str) -> Vec<StoreObject> {
    let mut range = ObjectRange {
        prefix: prefix.into(),
        ..ObjectRange::all(ObjectKind::Setting)
    };
    let mut records = Vec::new();
    loop {
        let page = state.list(&range);
        let Some(last) = page.last() else {
            return records;
        };
        range.after = Some(last.key.id.clone());
        records.extend(page);
    }
}

/// Returns the workflows in a copy of the store that have data in the cluster buffer.
pub fn placed_workflows(state: &MetadataState) -> Vec<String> {
    let records = with_prefix(state, WORKFLOW_PREFIX);
    let ids = records
        .iter()
        .filter_map(|record| record.key.id.strip_prefix(WORKFLOW_PREFIX));
    let exists = |id: &&str| {
        let key = ObjectKey::new(ObjectKind::Workflow, *id);
        state.get(&key).is_some()
    };
    ids.filter(exists).map(str::to_owned).collect()
}

/// Returns why a store cannot move to a database, if workflows would lose their data (I3).
pub fn database_blocker(state: &MetadataState) -> Option<String> {
    let workflows = placed_workflows(state);
    (!workflows.is_empty()).then(|| {
        format!(
            "the cluster buffer needs `db_type: raft`, and holds the data of {}",
            name_workflows(&workflows)
        )
    })
}

/// Names workflows in a message, shortening a long list.
pub fn name_workflows(workflows: &[String]) -> String {
    const SHOWN_MAX: usize = 10;
    let shown = workflows[..workflows.len().min(SHOWN_MAX)].join("`, `");
    match workflows.len() {
        0 => "no workflows".to_owned(),
        1 => format!("workflow `{shown}`"),
        2..=SHOWN_MAX => format!("workflows `{shown}`"),
        count => format!("workflows `{shown}` and {} more", count - SHOWN_MAX),
    }
}
