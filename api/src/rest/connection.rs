//! Sources and sinks.

use std::sync::Arc;

use hermod_storage::{
    Expect, Key, Kind,
    registry::{Audit, Entity},
};
use serde_json::{Map, Value, json};

use super::{
    Shared,
    call::{Call, Reply, etag},
    dependents, endpoints,
    failure::{conflict, invalid, invalid_at, missing, stale},
    found::found,
    resources,
    shape::Users,
};
use crate::{
    clock::rfc3339_ms,
    platform::{Direction, ProblemAt, SampleOf},
    problem::Problem,
    secret,
};

/// Members that the API adds and takes back.
const ADDED: [&str; 3] = ["etag", "created_at", "changed_at"];

/// Ids that would hide behind a path of the API.
pub(crate) const RESERVED: [&str; 3] = ["test", "import", "validate"];

/// Returns the kind of object that a direction's documents are.
pub(crate) fn kind_of(direction: Direction) -> Kind {
    match direction {
        Direction::Source => Kind::Source,
        Direction::Sink => Kind::Sink,
    }
}

fn name_of(direction: Direction) -> &'static str {
    match direction {
        Direction::Source => "source",
        Direction::Sink => "sink",
    }
}

/// Returns a source or sink as it may be shown.
pub(crate) fn view(shared: &Shared, direction: Direction, entity: &Entity) -> Map<String, Value> {
    // I10: one place, through which every answer with a source or sink goes.
    let mut document = secret::masked(&*shared.platform, direction, &entity.document);
    document.insert("id".to_owned(), (*entity.id).into());
    add_times(&mut document, entity);
    document
}

/// Adds version and times.
pub(crate) fn add_times(document: &mut Map<String, Value>, entity: &Entity) {
    let times = [
        ("etag", etag(entity.version)),
        ("created_at", rfc3339_ms(entity.created_ms as i64)),
        ("changed_at", rfc3339_ms(entity.changed_ms as i64)),
    ];
    for (name, text) in times {
        document.insert(name.to_owned(), text.into());
    }
}

/// Takes a source or sink over from a request: checked, secrets sealed, what is absent of them as before.
pub(crate) async fn taken(
    shared: &Shared,
    call: &Call,
    direction: Direction,
    id: &str,
    mut document: Map<String, Value>,
    before: Option<&Map<String, Value>>,
) -> Result<Map<String, Value>, Problem> {
    for name in ADDED {
        document.remove(name);
    }
    document.insert("id".to_owned(), id.into());
    let owner = Key::new(kind_of(direction), id);
    let (platform, given) = (&*shared.platform, document.get("config").cloned());
    secret::take(platform, direction, &owner, &mut document, before)?;
    if let Some(schema) = schema_of(shared, direction, &document) {
        hermod_sdk::complete_new(&mut document, schema, before);
    }
    // What is removed by `null` is not there.
    if let Some(Value::Object(config)) = document.get_mut("config") {
        config.retain(|_, value| !value.is_null());
    }
    if let Some(before) = before {
        let given = given.unwrap_or_default();
        secret::refuse_redirected(platform, direction, &owner, (&given, &document), before)?;
    }
    resources::authorize_connection(shared, call, direction, &document, before).await?;
    let whole = Value::Object(document.clone());
    let problems = errors(shared.platform.validate_connection(direction, &whole));
    if !problems.is_empty() {
        return Err(invalid(problems));
    }
    Ok(document)
}

/// Returns the schema of a source's or sink's configuration, if there is such a connector.
pub(crate) fn schema_of<'a>(
    shared: &'a Shared,
    direction: Direction,
    document: &Map<String, Value>,
) -> Option<&'a Value> {
    let kind = document.get("type")?.as_str()?;
    let mut connectors = shared.platform.connectors().iter();
    let found =
        connectors.find(|connector| connector.direction == direction && connector.kind == kind);
    found.map(|connector| &connector.schema)
}

/// Leaves warnings out.
pub(crate) fn errors(mut problems: Vec<ProblemAt>) -> Vec<ProblemAt> {
    problems.retain(|problem| !problem.warning);
    problems
}

/// Returns the id of what is to be made.
pub(crate) fn new_id(document: &Map<String, Value>) -> Result<String, Problem> {
    match document.get("id").and_then(Value::as_str) {
        Some(id) if RESERVED.contains(&id) => {
            Err(invalid_at("/id", "this id is a word of the API"))
        }
        Some(id) => Ok(id.to_owned()),
        None => Ok(uuid::Uuid::now_v7().to_string()),
    }
}

pub(crate) async fn list(
    shared: Arc<Shared>,
    call: Call,
    side: Direction,
) -> Result<Reply, Problem> {
    let page = found(&shared, kind_of(side), &call).await?;
    Ok(Reply::json(
        &page.map(|entity| view(&shared, side, &entity)),
    ))
}

pub(crate) async fn read(
    shared: Arc<Shared>,
    call: Call,
    side: Direction,
) -> Result<Reply, Problem> {
    let entity = shared.registry.get(kind_of(side), call.id()).await?;
    Ok(Reply::json(&view(&shared, side, &entity)).etag(entity.version))
}

/// Adds what is written to the journal entry, secrets hidden (I10).
fn described(
    shared: &Shared,
    side: Direction,
    audit: Audit,
    document: &Map<String, Value>,
) -> Audit {
    audit.with("after", secret::masked(&*shared.platform, side, document))
}

pub(crate) async fn create(
    shared: Arc<Shared>,
    mut call: Call,
    side: Direction,
) -> Result<Reply, Problem> {
    let document = call.members();
    let id = new_id(&document)?;
    let document = taken(&shared, &call, side, &id, document, None).await?;
    let audit = match side {
        Direction::Source => call.audit("source.create"),
        Direction::Sink => call.audit("sink.create"),
    };
    let audit = described(&shared, side, audit, &document);
    let kind = kind_of(side);
    shared
        .registry
        .save_connection(kind, &id, document, Expect::Absent, &audit)
        .await?;
    let entity = shared.registry.get(kind, &id).await?;
    Ok(Reply::made(&view(&shared, side, &entity)).etag(entity.version))
}

pub(crate) async fn update(
    shared: Arc<Shared>,
    mut call: Call,
    side: Direction,
) -> Result<Reply, Problem> {
    let (kind, id) = (kind_of(side), call.id().to_owned());
    let before = shared.registry.get(kind, &id).await?;
    let document = call.members();
    same_id(&document, &id)?;
    let document = taken(&shared, &call, side, &id, document, Some(&before.document)).await?;
    let key = Key::new(kind, id.as_str());
    dependents::check_change(&shared, &call, &[(&key, &document)], None).await?;
    let list = format!("{}s", name_of(side));
    let change = json!({ &list: [&document] });
    let relocate = |pointer: &str| pointer.replacen(&format!("/{list}/0"), "", 1);
    let _claim = endpoints::claim(&shared, &change, relocate).await?;
    let audit = match side {
        Direction::Source => call.audit("source.update"),
        Direction::Sink => call.audit("sink.update"),
    };
    let shown = secret::masked(&*shared.platform, side, &before.document);
    let audit = described(&shared, side, audit.with("before", shown), &document);
    let saved = shared
        .registry
        .save_connection(kind, &id, document, call.expect(), &audit)
        .await;
    saved.map_err(stale)?;
    let entity = shared.registry.get(kind, &id).await?;
    Ok(Reply::json(&view(&shared, side, &entity)).etag(entity.version))
}

/// Refuses a document that names another id than its path.
pub(crate) fn same_id(document: &Map<String, Value>, id: &str) -> Result<(), Problem> {
    match document.get("id").and_then(Value::as_str) {
        Some(other) if other != id => Err(invalid_at("/id", "an id is never changed")),
        _ => Ok(()),
    }
}

pub(crate) async fn delete(
    shared: Arc<Shared>,
    call: Call,
    side: Direction,
) -> Result<Reply, Problem> {
    let audit = match side {
        Direction::Source => call.audit("source.delete"),
        Direction::Sink => call.audit("sink.delete"),
    };
    if dependents::is_audit_sink(&shared, &Key::new(kind_of(side), call.id())).await? {
        return Err(conflict(
            "the sink receives the audit log; change the setting `audit_sink` first",
        ));
    }
    let expect = call.expect();
    let gone = shared
        .registry
        .delete_connection(kind_of(side), call.id(), expect, &audit)
        .await;
    gone.map_err(stale)?;
    Ok(Reply::done())
}

pub(crate) async fn users(
    shared: Arc<Shared>,
    call: Call,
    side: Direction,
) -> Result<Reply, Problem> {
    let kind = kind_of(side);
    shared.registry.get(kind, call.id()).await?;
    let key = Key::new(kind, call.id());
    let workflows = shared.registry.users_of(&key).await?;
    Ok(Reply::json(&Users { workflows }))
}

/// Tries a source or sink that is not saved; with the id of one that is, secrets that are absent are its own.
pub(crate) async fn test(
    shared: Arc<Shared>,
    mut call: Call,
    side: Direction,
) -> Result<Reply, Problem> {
    let audit = test_audit(&call, side);
    let open = opened(&shared, &mut call, side, audit).await?;
    Ok(Reply::json(
        &shared.platform.test_extended(side, open).await,
    ))
}

/// Lists what a source or sink sees on its other side; it needs not be saved, as in [`test`].
pub(crate) async fn discover(shared: Arc<Shared>, mut call: Call) -> Result<Reply, Problem> {
    let (side, audit) = match call.name("direction") {
        "source" => (Direction::Source, call.audit("source.discover")),
        "sink" => (Direction::Sink, call.audit("sink.discover")),
        _ => return Err(missing("there are only `source` and `sink`")),
    };
    let open = opened(&shared, &mut call, side, audit).await?;
    let sample = call.text("sample").map(|dataset| SampleOf {
        dataset: dataset.to_owned(),
        messages: call.number("messages", 5).clamp(1, 100) as usize,
    });
    let found = shared.platform.discover(side, open, sample).await;
    let mut found = found.map_err(|error| invalid_at("/config", error))?;
    if call.flag("brief") {
        found = found.brief(call.text("sample"));
    }
    Ok(Reply::json(&found))
}

fn test_audit(call: &Call, side: Direction) -> Audit {
    match side {
        Direction::Source => call.audit("source.test"),
        Direction::Sink => call.audit("sink.test"),
    }
}

/// Takes a document from a request with its secrets open, and records the attempt in the audit log.
async fn opened(
    shared: &Shared,
    call: &mut Call,
    side: Direction,
    audit: Audit,
) -> Result<Value, Problem> {
    let document = call.members();
    let id = document
        .get("id")
        .and_then(Value::as_str)
        .unwrap_or("test")
        .to_owned();
    let owner = Key::new(kind_of(side), id.as_str());
    let before = shared.registry.find(owner.kind, &id).await?;
    let before = before.as_ref().map(|entity| &entity.document);
    let taken = taken(shared, call, side, &id, document, before).await;
    // A refused document is left out: it may hold a secret under a misspelt key.
    let audit = match &taken {
        Ok(document) => audit.with("tested", secret::masked(&*shared.platform, side, document)),
        Err(_) => audit.with("refused", true),
    };
    shared.registry.record(audit.draft(&owner)).await?;
    let document = taken?;
    Ok(secret::unsealed(
        &*shared.platform,
        &owner,
        &Value::Object(document),
    )?)
}

/// Tries a source or sink as it is saved.
pub(crate) async fn test_saved(
    shared: Arc<Shared>,
    call: Call,
    side: Direction,
) -> Result<Reply, Problem> {
    let entity = shared.registry.get(kind_of(side), call.id()).await?;
    let owner = Key::new(kind_of(side), call.id());
    let audit = test_audit(&call, side);
    shared.registry.record(audit.draft(&owner)).await?;
    let open = secret::unsealed(&*shared.platform, &owner, &Value::Object(entity.document))?;
    Ok(Reply::json(
        &shared.platform.test_extended(side, open).await,
    ))
}
