//! The table: every route with who may use it. What is not in it does not exist.

mod database;

use std::{future::Future, sync::Arc};

use hyper::Method;

use super::{
    Shared,
    alert::{self, Silence, Tested},
    audit,
    call::{Call, Reply},
    connection, connectors, dead_letter,
    draft::{self, DraftBody, DraftNote, DraftView},
    events,
    factor::{self, FactorCode, FactorOffer, FactorState, PasswordProof, SpareCodes},
    fleet,
    found::{OF_CONNECTIONS, OF_WORKFLOWS},
    hands, history,
    job::{self, JobRequest},
    label::{self, FavouritesView, Tags},
    messages, oidc, overview,
    page::PAGE,
    pushed::{self, Published, SourceAddress, TestMessage},
    route::{
        ADMINISTRATOR, Access, EDITOR, Handling, MakeSchema, Parameter, ParameterKind, Route,
        Success, VIEWER, begun, json, made, route, schema,
    },
    schema::{self as schemas, SchemaDraft, SchemaSettings, SchemaVersionView, SchemaView},
    session, sessions, setting,
    shape::{
        AnyObject, AuditPage, Backlogs, BundleDraft, BundleView, ClusterView, ConnectionDraft,
        ConnectionView, Connectors, Findings, Login, Logs, Loss, Me, NewToken, NewUser, Overview,
        Page, PasswordChange, PasswordReset, SessionView, SettingDraft, SettingView, Setup,
        SetupState, TokenMade, TokenView, Trim, Trimmed, UserChange, UserView, Users, VersionView,
        Whole, WorkerDraft, WorkerView, WorkflowDraft, WorkflowView,
    },
    tap, token,
    trace::{self, TraceRequest},
    transfer, user,
    workflow::{self, SnapshotRequest},
};
use database::{DatabaseDraft, PendingDatabase};
use hermod_alerts::{Alert, Notice, Rules};

use crate::{
    LogLine,
    platform::{
        Changed, Connector, Database, DatabaseChange, Direction, Discovery, History, KeptMessage,
        KeptPage, NodeInfo, Replay, Selection, SendAgain, SentAgain, Skip, TapCount, TapEnd,
        TappedMessage, Timeline, Trace,
        extended::{DeadLetter, DeadLetterPage, Job, LetterGroups, Probe, WorkflowStatus},
    },
    problem::Problem,
};

const DONE: Success = Success::Empty(204);

fn get(path: &'static str) -> (Method, &'static str) {
    (Method::GET, path)
}

fn post(path: &'static str) -> (Method, &'static str) {
    (Method::POST, path)
}

fn put(path: &'static str) -> (Method, &'static str) {
    (Method::PUT, path)
}

fn delete(path: &'static str) -> (Method, &'static str) {
    (Method::DELETE, path)
}

const fn text(name: &'static str, summary: &'static str) -> Parameter {
    let kind = ParameterKind::Text;
    Parameter {
        name,
        kind,
        summary,
        is_needed: false,
    }
}

const fn flag(name: &'static str, summary: &'static str) -> Parameter {
    let kind = ParameterKind::Flag;
    Parameter {
        name,
        kind,
        summary,
        is_needed: false,
    }
}

const fn number(name: &'static str, from: u64, to: u64, summary: &'static str) -> Parameter {
    let kind = ParameterKind::Number(from, to);
    Parameter {
        name,
        kind,
        summary,
        is_needed: false,
    }
}

fn boxed<F>(doing: F) -> Handling
where
    F: Future<Output = Result<Reply, Problem>> + Send + 'static,
{
    Box::pin(doing)
}

/// Boxes what a handler does, so that handlers of all kinds fit the table.
macro_rules! by {
    ($handler:path) => {
        |shared: Arc<Shared>, call: Call| boxed($handler(shared, call))
    };
    ($handler:path, $side:path) => {
        |shared: Arc<Shared>, call: Call| boxed($handler(shared, call, $side))
    };
}

/// Returns the table.
pub(crate) fn routes() -> Vec<Route> {
    let mut table = account();
    table.extend(people());
    table.extend(sources());
    table.extend(sinks());
    table.extend(schemas());
    table.extend(workflows());
    table.extend(runs());
    table.extend(letters());
    table.extend(drafts());
    table.extend(fleet());
    table.extend(platform());
    table
}

#[rustfmt::skip]
fn account() -> Vec<Route> {
    vec![
        route(get("/api/setup"), "getSetup", Access::Public, "Says whether the platform has to be set up", json::<SetupState>(), by!(session::state)),
        route(post("/api/setup"), "setUp", Access::Public, "Makes the first administrator, with the token that the node has printed", made::<Me>(), by!(session::setup))
            .takes::<Setup>().refuses(&[403, 409, 429]),
        route(post("/api/login"), "logIn", Access::Public, "Opens a session", json::<Me>(), by!(session::login))
            .takes::<Login>().refuses(&[401, 429]),
        route(post("/api/logout"), "logOut", Access::Own, "Ends the session", DONE, by!(session::logout)),
        route(post("/api/logout-everywhere"), "logOutEverywhere", Access::Own, "Ends all sessions of the caller", DONE, by!(session::logout_everywhere)),
        route(get("/api/me"), "getMe", Access::Own, "Says who is signed in and what they may do", json::<Me>(), by!(session::me)),
        route(put("/api/me/password"), "changePassword", Access::Own, "Changes one's own password and ends one's other sessions", DONE, by!(session::change_password))
            .takes::<PasswordChange>().refuses(&[404, 412, 429]),
        route(get("/api/me/favourites"), "readFavourites", Access::Own, "Lists what one has marked", json::<FavouritesView>(), by!(label::favourites)),
        route(put("/api/me/favourites/{kind}/{id}"), "setFavourite", Access::Own, "Marks a workflow, source or sink as a favourite; `kind` is `workflows`, `sources` or `sinks`", DONE, by!(label::mark)).refuses(&[409]),
        route(delete("/api/me/favourites/{kind}/{id}"), "unsetFavourite", Access::Own, "Takes the mark of a favourite away", DONE, by!(label::unmark)).refuses(&[409]),
        route(get("/api/auth/oidc"), "signInElsewhere", Access::Public, "Sends a browser to the provider of identities that the setting `oidc` names; `to` is the page that is wanted", Success::Empty(302), by!(oidc::begin))
            .any_query().refuses(&[404]),
        route(get("/api/auth/callback"), "comeBack", Access::Public, "Lets in whom the provider sends back", Success::Empty(302), by!(oidc::finish)).any_query(),
        route(get("/api/me/second-factor"), "getSecondFactor", Access::Own, "Says whether one's own account has a second factor", json::<FactorState>(), by!(factor::state)),
        route(post("/api/me/second-factor"), "beginSecondFactor", Access::Own, "Shows what an app makes codes of, this once; it counts from the first code on", made::<FactorOffer>(), by!(factor::begin))
            .takes::<PasswordProof>().refuses(&[404, 409, 429]),
        route(put("/api/me/second-factor"), "confirmSecondFactor", Access::Own, "Takes the first code, and shows spare codes this once", json::<SpareCodes>(), by!(factor::confirm))
            .takes::<FactorCode>().refuses(&[404, 409, 429]),
        route(post("/api/me/second-factor/end"), "endSecondFactor", Access::Own, "Ends one's own second factor", DONE, by!(factor::end))
            .takes::<PasswordProof>().refuses(&[429]),
        route(delete("/api/users/{id}/second-factor"), "resetSecondFactor", ADMINISTRATOR, "Ends the second factor of somebody who has lost it", DONE, by!(factor::reset)),
        route(get("/api/sessions"), "listSessions", Access::Own, "Lists one's own open sessions, last used first; an administrator sees all", json::<Whole<SessionView>>(), by!(sessions::list)),
        route(delete("/api/sessions/{id}"), "endSession", Access::Own, "Ends a session", DONE, by!(sessions::end)),
        route(get("/api/tokens"), "listTokens", Access::Own, "Lists one's own API tokens; an administrator sees all", json::<Whole<TokenView>>(), by!(token::list)),
        route(post("/api/tokens"), "createToken", Access::Own, "Makes an API token and shows it this once", made::<TokenMade>(), by!(token::create))
            .takes::<NewToken>().refuses(&[409]),
        route(delete("/api/tokens/{id}"), "deleteToken", Access::Own, "Revokes an API token", DONE, by!(token::delete)),
    ]
}

#[rustfmt::skip]
fn people() -> Vec<Route> {
    vec![
        route(get("/api/users"), "listUsers", ADMINISTRATOR, "Lists people", json::<Page<UserView>>(), by!(user::list)).query(PAGE),
        route(post("/api/users"), "createUser", ADMINISTRATOR, "Adds a person", made::<UserView>(), by!(user::create))
            .takes::<NewUser>().etag().refuses(&[404, 409]),
        route(get("/api/users/{id}"), "getUser", ADMINISTRATOR, "Shows a person", json::<UserView>(), by!(user::read)).etag(),
        route(put("/api/users/{id}"), "updateUser", ADMINISTRATOR, "Changes a person", json::<UserView>(), by!(user::update))
            .takes::<UserChange>().if_match().etag().refuses(&[409]),
        route(delete("/api/users/{id}"), "deleteUser", ADMINISTRATOR, "Removes a person with their sessions and tokens", DONE, by!(user::delete))
            .if_match().refuses(&[409]),
        route(put("/api/users/{id}/password"), "resetPassword", ADMINISTRATOR, "Sets a person's password and ends their sessions", DONE, by!(user::reset_password))
            .takes::<PasswordReset>().refuses(&[409]),
    ]
}

#[rustfmt::skip]
fn sources() -> Vec<Route> {
    vec![
        route(get("/api/sources"), "listSources", VIEWER, "Lists sources", json::<Page<ConnectionView>>(), by!(connection::list, Direction::Source)).query(PAGE).query(OF_CONNECTIONS),
        route(post("/api/sources"), "createSource", EDITOR, "Makes a source", made::<ConnectionView>(), by!(connection::create, Direction::Source))
            .takes::<ConnectionDraft>().etag().refuses(&[404, 409]),
        route(post("/api/sources/test"), "testSource", EDITOR, "Tries a source that is not saved", json::<Probe>(), by!(connection::test, Direction::Source))
            .takes::<ConnectionDraft>(),
        route(get("/api/sources/{id}"), "getSource", VIEWER, "Shows a source", json::<ConnectionView>(), by!(connection::read, Direction::Source)).etag(),
        route(put("/api/sources/{id}"), "updateSource", EDITOR, "Changes a source", json::<ConnectionView>(), by!(connection::update, Direction::Source))
            .takes::<ConnectionDraft>().if_match().etag(),
        route(delete("/api/sources/{id}"), "deleteSource", EDITOR, "Removes a source that no workflow names", DONE, by!(connection::delete, Direction::Source))
            .if_match().refuses(&[409]),
        route(post("/api/sources/{id}/test"), "testSavedSource", EDITOR, "Tries a source", json::<Probe>(), by!(connection::test_saved, Direction::Source)),
        route(get("/api/sources/{id}/address"), "getSourceAddress", VIEWER, "Says where this node takes what is pushed to a source", json::<SourceAddress>(), by!(pushed::address))
            .refuses(&[409]),
        route(post("/api/sources/{id}/publish"), "publishToSource", EDITOR, "Sends a message to a source that is pushed to, as a sender would, and answers once its workflow has acknowledged it", json::<Published>(), by!(pushed::publish))
            .takes::<TestMessage>().refuses(&[409]),
        route(get("/api/sources/{id}/workflows"), "listSourceWorkflows", VIEWER, "Lists the workflows that name a source", json::<Users>(), by!(connection::users, Direction::Source)),
    ]
}

#[rustfmt::skip]
fn sinks() -> Vec<Route> {
    vec![
        route(get("/api/sinks"), "listSinks", VIEWER, "Lists sinks", json::<Page<ConnectionView>>(), by!(connection::list, Direction::Sink)).query(PAGE).query(OF_CONNECTIONS),
        route(post("/api/sinks"), "createSink", EDITOR, "Makes a sink", made::<ConnectionView>(), by!(connection::create, Direction::Sink))
            .takes::<ConnectionDraft>().etag().refuses(&[404, 409]),
        route(post("/api/sinks/test"), "testSink", EDITOR, "Tries a sink that is not saved", json::<Probe>(), by!(connection::test, Direction::Sink))
            .takes::<ConnectionDraft>(),
        route(get("/api/sinks/{id}"), "getSink", VIEWER, "Shows a sink", json::<ConnectionView>(), by!(connection::read, Direction::Sink)).etag(),
        route(put("/api/sinks/{id}"), "updateSink", EDITOR, "Changes a sink", json::<ConnectionView>(), by!(connection::update, Direction::Sink))
            .takes::<ConnectionDraft>().if_match().etag(),
        route(delete("/api/sinks/{id}"), "deleteSink", EDITOR, "Removes a sink that no workflow names", DONE, by!(connection::delete, Direction::Sink))
            .if_match().refuses(&[409]),
        route(post("/api/sinks/{id}/test"), "testSavedSink", EDITOR, "Tries a sink", json::<Probe>(), by!(connection::test_saved, Direction::Sink)),
        route(get("/api/sinks/{id}/workflows"), "listSinkWorkflows", VIEWER, "Lists the workflows that name a sink", json::<Users>(), by!(connection::users, Direction::Sink)),
    ]
}

#[rustfmt::skip]
fn schemas() -> Vec<Route> {
    vec![
        route(get("/api/schemas"), "listSchemas", VIEWER, "Lists schemas, without their texts", json::<Page<SchemaView>>(), by!(schemas::list)).query(PAGE),
        route(post("/api/schemas"), "registerSchema", EDITOR, "Registers a version of a schema; one that says what the latest does is not made again", made::<SchemaView>(), by!(schemas::register))
            .takes::<SchemaDraft>().etag().refuses(&[404, 409]),
        route(post("/api/schemas/check"), "checkSchema", EDITOR, "Says whether a version could be registered, and what would get lost", json::<Findings>(), by!(schemas::check))
            .takes::<SchemaDraft>().refuses(&[409]),
        route(get("/api/schemas/{id}"), "getSchema", VIEWER, "Shows a schema with its latest version", json::<SchemaView>(), by!(schemas::read)).etag(),
        route(put("/api/schemas/{id}"), "updateSchema", EDITOR, "Changes a schema's owner, description and compatibility", json::<SchemaView>(), by!(schemas::update))
            .takes::<SchemaSettings>().if_match().etag().refuses(&[409]),
        route(delete("/api/schemas/{id}"), "deleteSchema", EDITOR, "Removes a schema that no workflow names", DONE, by!(schemas::delete))
            .if_match().refuses(&[409]),
        route(get("/api/schemas/{id}/versions"), "listSchemaVersions", VIEWER, "Lists the versions of a schema, newest first", json::<Whole<SchemaVersionView>>(), by!(schemas::versions)),
        route(get("/api/schemas/{id}/history"), "listSchemaHistory", VIEWER, "The versions under the name that the Go Hermod gives them", json::<Whole<SchemaVersionView>>(), by!(schemas::versions)),
        route(get("/api/schemas/{id}/versions/{version}"), "getSchemaVersion", VIEWER, "Shows a version of a schema", json::<SchemaVersionView>(), by!(schemas::version)),
        route(get("/api/schemas/{id}/workflows"), "listSchemaWorkflows", VIEWER, "Lists the workflows that name a schema", json::<Users>(), by!(schemas::users)),
    ]
}

const MESSAGE: Parameter = text("message", "Why, for the list of versions");
const REPLACE: Parameter = flag("replace", "Whether what exists is replaced");
const DISCARD: Parameter = flag("discard", "Whether messages that wait are given up");

#[rustfmt::skip]
fn workflows() -> Vec<Route> {
    vec![
        route(get("/api/tags"), "readTags", VIEWER, "Lists the tags of workflows, sources and sinks, with how many bear each", json::<Tags>(), by!(label::read_tags)),
        route(get("/api/overview"), "getOverview", VIEWER, "Says of all workflows at once how they are", json::<Overview>(), by!(overview::overview))
            .query(&[flag("names", "Only what sources and sinks are called, and no workflow")]),
        route(get("/api/workflows"), "listWorkflows", VIEWER, "Lists workflows", json::<Page<WorkflowView>>(), by!(workflow::list)).query(PAGE).query(OF_WORKFLOWS),
        route(post("/api/workflows"), "createWorkflow", EDITOR, "Makes a workflow", made::<WorkflowView>(), by!(workflow::create))
            .takes::<WorkflowDraft>().query(&[MESSAGE]).etag().refuses(&[404, 409]),
        route(post("/api/workflows/validate"), "validateBundle", EDITOR, "Checks a bundle that is not saved", json::<Findings>(), by!(workflow::validate))
            .takes::<AnyObject>(),
        route(post("/api/workflows/trace"), "traceMessage", EDITOR, "Says what a workflow, saved or not, would do with a message; nothing is written", json::<Trace>(), by!(trace::trace))
            .takes::<TraceRequest>(),
        route(post("/api/workflows/import"), "importBundle", EDITOR, "Takes a bundle in, stopped, all or nothing", made::<WorkflowView>(), by!(transfer::import))
            .takes::<BundleDraft>().query(&[REPLACE]).etag().refuses(&[404, 409]),
        route(get("/api/workflows/{id}"), "getWorkflow", VIEWER, "Shows a workflow", json::<WorkflowView>(), by!(workflow::read)).etag(),
        route(put("/api/workflows/{id}"), "updateWorkflow", EDITOR, "Saves a workflow as its next version", json::<WorkflowView>(), by!(workflow::update))
            .takes::<WorkflowDraft>().query(&[MESSAGE]).if_match().etag().refuses(&[409]),
        route(delete("/api/workflows/{id}"), "deleteWorkflow", EDITOR, "Removes a workflow that is stopped", DONE, by!(workflow::delete))
            .query(&[DISCARD]).if_match().refuses(&[409]),
        route(get("/api/workflows/{id}/versions"), "listVersions", VIEWER, "Lists the versions that are kept, newest first", json::<Whole<VersionView>>(), by!(workflow::versions)),
        route(get("/api/workflows/{id}/versions/{version}"), "getVersion", VIEWER, "Shows a version", json::<VersionView>(), by!(workflow::version)),
        route(post("/api/workflows/{id}/rollback/{version}"), "rollBack", EDITOR, "Saves an old version as the next one", json::<WorkflowView>(), by!(workflow::rollback))
            .if_match().etag().refuses(&[409, 422]),
        route(get("/api/workflows/{id}/export"), "exportBundle", VIEWER, "Shows a workflow with its sources and sinks, secrets left out", json::<BundleView>(), by!(transfer::export)),
    ]
}

const DEAD_LETTERS: &[Parameter] = &[
    text("node", "Only those of this node"),
    text("sink", "Only those that this sink did not get"),
    text("kind", "Only those of this kind of failure"),
    text("message", "Only those of the message with this id"),
    text("origin", "Only those that failed at this sink or node"),
    text(
        "reason",
        "Only those that failed for this reason, as a group says it",
    ),
    text(
        "contains",
        "Only those in whose id, key or payload this stands; it needs the role Editor",
    ),
    flag(
        "preview",
        "Whether `content` has the beginning of each payload; for those with the role Editor",
    ),
    flag(
        "closed",
        "Whether replayed and discarded ones are listed too",
    ),
    number("from", 0, u64::MAX, "Only numbers from this on"),
    number(
        "limit",
        1,
        1000,
        "So many of each node at most; 50 unless told otherwise",
    ),
];

const SAMPLE: Parameter = text(
    "sample",
    "Dataset that messages are shown of, as `schema.name`",
);
const MESSAGES: Parameter = number(
    "messages",
    1,
    100,
    "Most messages of the sample, by default 5",
);
const BRIEF: Parameter = flag(
    "brief",
    "Whether datasets come without their columns, and with `sample` the named one alone, with them",
);
const EDGE: Parameter = text("edge", "Id of the edge").needed();
const CONTAINS: Parameter = text(
    "contains",
    "Only messages in whose id, key or payload this stands, upper and lower case told apart",
);

/// What the tap of an edge sends.
const TAP: &[(&str, MakeSchema)] = &[
    ("messages", schema::<Vec<TappedMessage>>),
    ("count", schema::<TapCount>),
    ("end", schema::<TapEnd>),
];

#[rustfmt::skip]
fn runs() -> Vec<Route> {
    vec![
        route(post("/api/workflows/{id}/start"), "startWorkflow", EDITOR, "Lets a workflow run", json::<WorkflowView>(), by!(workflow::start))
            .etag().refuses(&[409, 422]),
        route(post("/api/workflows/{id}/stop"), "stopWorkflow", EDITOR, "Stops a workflow; what was taken is delivered", json::<WorkflowView>(), by!(workflow::stop))
            .query(&[flag("drain", "Whether it first delivers everything that waits, however long that takes; it takes nothing more in meanwhile, and a start lets it go on")]).etag(),
        route(get("/api/workflows/{id}/validate"), "validateWorkflow", VIEWER, "Checks a workflow as it is saved", json::<Findings>(), by!(workflow::validate_saved)),
        route(get("/api/workflows/{id}/status"), "getStatus", VIEWER, "Shows how a workflow is", json::<WorkflowStatus>(), by!(workflow::status)).refuses(&[409, 422]),
        route(post("/api/workflows/{id}/snapshot"), "takeSnapshot", EDITOR, "Lets the source of a running workflow copy its tables once more while changes go on", DONE, by!(workflow::snapshot))
            .takes::<SnapshotRequest>().refuses(&[409, 422]),
        route(get("/api/workflows/{id}/tap"), "tapEdge", EDITOR, "Sends some of the messages that take an edge, ten a second at most, credentials in them masked", Success::Events(TAP), by!(tap::open))
            .query(&[EDGE, CONTAINS]).refuses(&[409, 422, 429]),
        route(post("/api/workflows/{id}/sinks/{sink}/pause"), "pauseSink", EDITOR, "Pauses a sink of a workflow: it gets nothing, and what waits for it stays, until it is resumed", DONE, by!(hands::pause)).refuses(&[409]),
        route(post("/api/workflows/{id}/sinks/{sink}/resume"), "resumeSink", EDITOR, "Lets a sink go on that was paused", DONE, by!(hands::resume)).refuses(&[409]),
        route(post("/api/workflows/{id}/sinks/{sink}/try"), "trySink", EDITOR, "Has a sink that is away be tried at once", DONE, by!(hands::try_now)).refuses(&[409, 422]),
        route(post("/api/workflows/{id}/sinks/{sink}/skip"), "skipSink", EDITOR, "Lets a sink skip what waits for it: it never gets that", DONE, by!(hands::skip))
            .takes::<Skip>().refuses(&[409]),
        route(get("/api/workflows/{id}/messages"), "listMessages", EDITOR, "Lists messages that the workflow's buffer has, newest first: those that wait, and with `keep` those that were delivered; credentials in them are masked", json::<KeptPage>(), by!(messages::list))
            .query(&[CONTAINS, text("node", "Only those of this node"), number("before", 0, u64::MAX, "Only lower numbers; with `node` the next page"), FROM_MS_ALONE, UNTIL_MS,
                number("limit", 1, 500, "So many of each node at most; 50 unless told otherwise")]).refuses(&[409, 422]),
        route(get("/api/workflows/{id}/messages/{node}/{seq}"), "getMessage", EDITOR, "Shows a message that the workflow's buffer has, its first 64 KiB; credentials in it are masked", json::<KeptMessage>(), by!(messages::read)).refuses(&[409, 422]),
        route(post("/api/workflows/{id}/messages/send-again"), "sendMessagesAgain", EDITOR, "Sends messages that the buffer of a running workflow has once more, as they came: to all of its sinks, or to some", json::<SentAgain>(), by!(messages::again))
            .takes::<SendAgain>().refuses(&[409]),
    ]
}

#[rustfmt::skip]
fn letters() -> Vec<Route> {
    vec![
        route(get("/api/workflows/{id}/dead-letters"), "listDeadLetters", VIEWER, "Lists dead letters of all nodes, without their messages", json::<DeadLetterPage>(), by!(dead_letter::list))
            .query(DEAD_LETTERS).refuses(&[409, 422]),
        route(get("/api/workflows/{id}/dead-letters/{node}/{seq}"), "getDeadLetter", EDITOR, "Shows a dead letter with its message", json::<DeadLetter>(), by!(dead_letter::read))
            .refuses(&[409, 422]),
        route(post("/api/workflows/{id}/dead-letters/replay"), "replayDeadLetters", EDITOR, "Puts dead letters back as new messages", json::<Changed>(), by!(dead_letter::replay))
            .takes::<Selection>().refuses(&[409]),
        route(post("/api/workflows/{id}/dead-letters/discard"), "discardDeadLetters", EDITOR, "Drops dead letters", json::<Changed>(), by!(dead_letter::discard))
            .takes::<Selection>().refuses(&[409]),
        route(get("/api/workflows/{id}/dead-letters/groups"), "listDeadLetterGroups", VIEWER, "Counts the open dead letters of all nodes by their cause", json::<LetterGroups>(), by!(dead_letter::groups))
            .refuses(&[409, 422]),
        route(get("/api/dead-letters/groups"), "listAllDeadLetterGroups", VIEWER, "Counts the open dead letters of all workflows by their cause", json::<LetterGroups>(), by!(dead_letter::all_groups))
            .refuses(&[409, 422]),
        route(post("/api/workflows/{id}/dead-letters/{node}/{seq}/replay"), "replayDeadLetter", EDITOR, "Puts a dead letter back as a new message, with another payload if one is given", DONE, by!(dead_letter::replay_one))
            .takes::<Replay>().refuses(&[409]),
        route(post("/api/workflows/{id}/dead-letters/jobs"), "beginJob", EDITOR, "Begins to replay, discard or count many dead letters, and goes on by itself", begun::<Job>(), by!(job::begin))
            .takes::<JobRequest>().refuses(&[409]),
        route(get("/api/jobs"), "listJobs", VIEWER, "Lists the latest jobs, newest first", json::<Whole<Job>>(), by!(job::list)).query(&[WORKFLOW]),
        route(get("/api/jobs/{id}"), "getJob", VIEWER, "Shows how far a job is", json::<Job>(), by!(job::read)),
        route(post("/api/jobs/{id}/cancel"), "cancelJob", EDITOR, "Ends a job between two writes; it says what is done", json::<Job>(), by!(job::cancel)).refuses(&[409, 422]),
    ]
}

#[rustfmt::skip]
fn drafts() -> Vec<Route> {
    vec![
        route(get("/api/drafts"), "listDrafts", EDITOR, "Lists one's own drafts, latest first", json::<Whole<DraftNote>>(), by!(draft::list)),
        route(get("/api/workflows/{id}/draft"), "getDraft", EDITOR, "Shows one's own draft of a workflow, which need not exist yet", json::<DraftView>(), by!(draft::read)),
        route(put("/api/workflows/{id}/draft"), "saveDraft", EDITOR, "Keeps one's own draft of a workflow; it is no version and never run", json::<DraftView>(), by!(draft::save))
            .takes::<DraftBody>().refuses(&[409]),
        route(delete("/api/workflows/{id}/draft"), "deleteDraft", EDITOR, "Drops one's own draft of a workflow", DONE, by!(draft::delete)),
        route(get("/api/workflows/{id}/drafts"), "listOthersDrafts", EDITOR, "Says who else is making something of a workflow", json::<Whole<DraftNote>>(), by!(draft::others)),
    ]
}

#[rustfmt::skip]
fn fleet() -> Vec<Route> {
    vec![
        route(get("/api/workers"), "listWorkers", VIEWER, "Lists workers", json::<Whole<WorkerView>>(), by!(fleet::workers)),
        route(post("/api/workers"), "registerWorker", Access::Registration, "Registers a worker", made::<WorkerView>(), by!(fleet::register))
            .takes::<WorkerDraft>().etag().refuses(&[404]),
        route(get("/api/workers/{id}"), "getWorker", VIEWER, "Shows a worker", json::<WorkerView>(), by!(fleet::worker)).etag(),
        route(delete("/api/workers/{id}"), "deleteWorker", ADMINISTRATOR, "Removes a worker's entry", DONE, by!(fleet::remove_worker)).if_match(),
        route(post("/api/workers/{id}/drain"), "drainWorker", ADMINISTRATOR, "Lets a worker give its workflows away", json::<WorkerView>(), by!(fleet::drain)).etag(),
        route(post("/api/workers/{id}/resume"), "resumeWorker", ADMINISTRATOR, "Lets a worker take workflows again", json::<WorkerView>(), by!(fleet::resume)).etag(),
        route(get("/api/cluster"), "getCluster", VIEWER, "Shows the cluster as this node knows it", json::<ClusterView>(), by!(fleet::cluster)).refuses(&[404, 409, 422]),
        route(delete("/api/cluster/nodes/{name}"), "removeNode", ADMINISTRATOR, "Removes a node from the cluster", DONE, by!(fleet::remove_node)).refuses(&[409, 422]),
        route(post("/api/cluster/nodes/{name}/lead"), "transferLeader", ADMINISTRATOR, "Hands leadership to a node", DONE, by!(fleet::lead)).refuses(&[409, 422]),
        route(get("/api/backlogs"), "listBacklogs", VIEWER, "Lists what waits on the disks of nodes", json::<Backlogs>(), by!(fleet::backlogs)).refuses(&[404, 409, 422]),
        route(post("/api/backlogs/declare-lost"), "declareLost", ADMINISTRATOR, "Gives a stranded stream up, by name", DONE, by!(fleet::declare_lost))
            .takes::<Loss>().refuses(&[404, 409]),
    ]
}

const AUDIT: &[Parameter] = &[
    number(
        "before",
        0,
        u64::MAX,
        "Only lower numbers: `next` of the page before",
    ),
    number(
        "limit",
        1,
        1000,
        "Entries of a page; 100 unless told otherwise",
    ),
    number(
        "from_ms",
        0,
        u64::MAX,
        "Not before this, in milliseconds since 1970",
    ),
    number(
        "until_ms",
        0,
        u64::MAX,
        "Before this, in milliseconds since 1970",
    ),
    text("user", "Only of this person"),
    text("action", "Only of this action"),
    text("entity_kind", "Only done to this kind of thing"),
    text("entity_id", "Only done to this thing"),
];

const FROM_MS: Parameter = number(
    "from_ms",
    0,
    u64::MAX,
    "From when, in milliseconds since 1970; twelve hours before the end unless told otherwise",
);
const FROM_MS_ALONE: Parameter = number(
    "from_ms",
    0,
    u64::MAX,
    "Only from this time on, in milliseconds since 1970",
);
const UNTIL_MS: Parameter = number(
    "until_ms",
    0,
    u64::MAX,
    "Until when, in milliseconds since 1970; now unless told otherwise",
);

const LEVEL: Parameter = text("level", "The least level: `debug`, `info`, `warn`, `error`");
const WORKFLOW: Parameter = text("workflow", "Only of this workflow");

/// What the stream of events sends.
const EVENTS: &[(&str, MakeSchema)] = &[
    ("status", schema::<Vec<WorkflowStatus>>),
    ("gone", schema::<Vec<String>>),
    ("logs", schema::<Vec<LogLine>>),
    ("missed", schema::<u64>),
];

#[rustfmt::skip]
fn platform() -> Vec<Route> {
    vec![
        route(get("/api/connectors"), "listConnectors", VIEWER, "Lists connectors with their schemas", json::<Connectors<'static>>(), by!(connectors::list)),
        route(get("/api/connectors/{direction}/{type}"), "getConnector", VIEWER, "Shows a connector", json::<Connector>(), by!(connectors::read)),
        route(get("/api/audit"), "listAudit", ADMINISTRATOR, "Lists what was done by whom, newest first", json::<AuditPage>(), by!(audit::list)).query(AUDIT),
        route(post("/api/audit/trim"), "trimAudit", ADMINISTRATOR, "Lets go of old entries", json::<Trimmed>(), by!(audit::trim)).takes::<Trim>(),
        route(get("/api/settings"), "listSettings", ADMINISTRATOR, "Lists settings that are not at their default", json::<Whole<SettingView>>(), by!(setting::list)),
        route(get("/api/settings/{name}"), "getSetting", ADMINISTRATOR, "Shows a setting", json::<SettingView>(), by!(setting::read)).etag(),
        route(put("/api/settings/{name}"), "saveSetting", ADMINISTRATOR, "Writes a setting; one that has its default has the tag \"0\"", json::<SettingView>(), by!(setting::save))
            .takes::<SettingDraft>().if_match().etag(),
        route(post("/api/settings/test"), "testNotifications", ADMINISTRATOR, "Sends a test over all channels of the setting `notification_settings`, in their order; a slow one holds up the next for a second at most", json::<Tested>(), by!(alert::test)),
        route(get("/api/alerts"), "listAlerts", VIEWER, "Lists alerts: those that last, then those that are over", json::<Whole<Alert>>(), by!(alert::list)),
        route(get("/api/alerts/rules"), "getAlertRules", VIEWER, "Shows the rules as they are in force; the setting `alert_rules` changes them", json::<Rules>(), by!(alert::rules)),
        route(post("/api/alerts/{id}/silence"), "silenceAlert", EDITOR, "Tells nobody of an alert for a while", json::<Alert>(), by!(alert::silence)).takes::<Silence>(),
        route(delete("/api/alerts/{id}/silence"), "unsilenceAlert", EDITOR, "Tells people of an alert again", json::<Alert>(), by!(alert::unsilence)),
        route(get("/api/notices"), "listNotices", VIEWER, "Lists what people were told lately, and whether it has arrived", json::<Whole<Notice>>(), by!(alert::notices)),
        route(delete("/api/settings/{name}"), "deleteSetting", ADMINISTRATOR, "Puts a setting back to its default", DONE, by!(setting::delete)).if_match(),
        route(post("/api/connectors/{direction}/discover"), "discover", EDITOR, "Lists what a source or sink sees on its other side, with a sample of one dataset if that is named", json::<Discovery>(), by!(connection::discover))
            .takes::<ConnectionDraft>().query(&[SAMPLE, MESSAGES, BRIEF]).refuses(&[404]),
        route(get("/api/config/database"), "getDatabase", ADMINISTRATOR, "Shows where the metadata is kept", json::<Database>(), by!(connectors::database)),
        route(put("/api/config/database"), "saveDatabase", ADMINISTRATOR, "Tests a database configuration and saves it to `db_config.yaml` for this node's next start", json::<DatabaseChange>(), by!(database::save))
            .takes::<DatabaseDraft>().refuses(&[409]),
        route(post("/api/config/database/test"), "testDatabase", ADMINISTRATOR, "Tests a database configuration, and says what saving it would do to the existing state", json::<DatabaseChange>(), by!(database::test))
            .takes::<DatabaseDraft>().refuses(&[409]),
        route(get("/api/config/database/pending"), "getPendingDatabase", ADMINISTRATOR, "Shows the saved database configuration that waits for a restart", json::<PendingDatabase>(), by!(database::pending)),
        route(get("/api/logs"), "listLogs", VIEWER, "Shows the latest lines of this node's log", json::<Logs>(), by!(connectors::logs))
            .query(&[LEVEL, WORKFLOW, number("from", 0, u64::MAX, "Only numbers from this on"), number("limit", 1, 1000, "So many at most, the latest; 200 unless told otherwise"),
                number("from_ms", 0, u64::MAX, "Only from this time on, in milliseconds since 1970"), number("until_ms", 0, u64::MAX, "Only before this time")]),
        route(get("/api/events"), "streamEvents", VIEWER, "Sends the status of workflows as it changes, twice a second at most; with `workflow` also the counts of its nodes and edges", Success::Events(EVENTS), by!(events::open))
            .query(&[LEVEL, WORKFLOW, flag("logs", "Whether lines of the log are sent too")]).refuses(&[429]),
        route(get("/api/history"), "getHistory", VIEWER, "Shows how much was moved, waited and failed, step by step, for up to thirty days: in all, or of one workflow, source, sink or node", json::<History>(), by!(history::course))
            .query(&[WORKFLOW, text("source", "Only of this source"), text("sink", "Only of this sink"), text("node", "Only of this node"), FROM_MS, UNTIL_MS]).refuses(&[404, 409, 422]),
        route(get("/api/timeline"), "getTimeline", VIEWER, "Says what has happened, newest first: outages, restarts, takeovers, alerts, and what people have changed", json::<Timeline>(), by!(history::timeline))
            .query(&[WORKFLOW, FROM_MS, UNTIL_MS, number("limit", 1, 1000, "So many at most, the newest; 200 unless told otherwise")]).refuses(&[404, 409, 422]),
        route(get("/api/version"), "getVersionOfNode", Access::Public, "Says what this node is", json::<NodeInfo>(), by!(connectors::version)),
        route(get("/api/openapi.json"), "getOpenApi", Access::Public, "Shows this document", json::<AnyObject>(), by!(connectors::openapi)),
    ]
}
