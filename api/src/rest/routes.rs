//! The route table: every API operation and who may use it. No route exists outside this table.

mod database;

use std::{future::Future, sync::Arc};

use hermod_alerts::{Alert, AlertNotification, AlertRules};
use hermod_engine::internal::ResendJobRequest;
use hermod_model::{
    operations::{
        DatabaseDraft, JobRequest, MarkRepairedRequest, MigrateRequest, PendingDatabase,
        PublishedMessage, SnapshotRequest, SourceAddress, TargetLossRequest, TestMessage,
        TraceRequest, VersionResponse, WaitRequest,
    },
    operations::{NodeRemoval, StalledWorkflow},
};
use hermod_verify::{Verification, VerificationOptions};
use hyper::Method;

use super::{
    alert, audit, bundle, connection, connectors,
    context::ApiContext,
    dead_letter, draft,
    dto::{
        ActionPreview, AnyObject, AuditPage, BacklogListResponse, BundleDraft, BundleView,
        ConnectionDraft, ConnectionUsage, ConnectionView, ConnectorListResponse,
        CreatedTokenResponse, CurrentUserView, DeclareLostRequest, DependentWorkflows,
        DocumentText, DraftBody, DraftSummary, DraftView, EditPlan, FavoritesView,
        InitialSetupRequest, LogLinesResponse, LoginRequest, NamedConnectionDraft,
        NamedConnectionView, NewToken, NewUser, NotificationTestResponse, OverviewResponse,
        PagedList, PasswordChange, PasswordConfirmation, PasswordReset, PublishPreview,
        RecoveryCodesResponse, RegisterWorkerRequest, RollbackPreview, RollbackRequest,
        RolledBackWorkflow, SaveSettingRequest, SchemaDraft, SchemaSettings, SchemaVersionView,
        SchemaView, SessionView, SettingView, SetupState, SilenceAlertRequest, TagCounts,
        TokenView, TrimAuditRequest, TrimAuditResponse, TwoFactorCodeRequest, TwoFactorEnrollment,
        TwoFactorStatus, UnpagedList, UploadList, UploadedFile, UserChange, UserView,
        ValidationResponse, WorkerView, WorkflowDraft, WorkflowPage, WorkflowStatusView,
        WorkflowVersionView, WorkflowView,
    },
    events,
    filter::{CONNECTION_FILTERS, WORKFLOW_FILTERS},
    fleet, history, job, label, messages, named_connection, oidc, overview,
    page::PAGE_PARAMETERS,
    permission::{ADMINISTRATOR, EDITOR, RouteAccess, VIEWER},
    publication, pushed,
    request::{ApiRequest, ApiResponse},
    route::{
        ApiRoute, HandlerFuture, MakeSchema, ParameterKind, QueryParameter, SuccessResponse,
        accepted, created, json, route, schema,
    },
    schema as schemas, session, sessions, setting, short_form, sink_control, tables, tap, token,
    trace, two_factor, upload, user, verification, workflow,
};
use crate::{
    LogLine,
    http::problem::HttpProblem,
    platform::{
        BufferGroupStatus, BufferedMessagePage, BufferedMessageView, ClusterStatus,
        ConnectorDescriptor, ConnectorDirection, DatabaseChange, DeadLetterActionResult,
        DeadLetterBlockingRequest, DeadLetterKeyRequest, DeadLetterReplayRequest,
        DeadLetterSelection, DiscoveryResponse, EventHistoryResponse, MetricsHistoryResponse,
        ResendMessagesRequest, ResendMessagesResponse, SkipBacklogRequest, StoreConnectionSettings,
        TablePage, TapCount, TapEnd, TappedMessage, WaitProgress, WorkflowTraceView,
        extended::{
            ExtendedConnectionTestResult, ExtendedDeadLetter, ExtendedDeadLetterGroups,
            ExtendedDeadLetterJob, ExtendedDeadLetterPage, ExtendedWorkflowStatus,
        },
        file_preview::FilePreview,
        outcome::{OutcomePage, OutcomeQuery, ResendStatus},
    },
};

const NO_CONTENT: SuccessResponse = SuccessResponse::Empty(204);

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

const fn text(name: &'static str, summary: &'static str) -> QueryParameter {
    QueryParameter::new(name, ParameterKind::Text, summary)
}

const fn flag(name: &'static str, summary: &'static str) -> QueryParameter {
    QueryParameter::new(name, ParameterKind::Flag, summary)
}

const fn number(name: &'static str, min: u64, max: u64, summary: &'static str) -> QueryParameter {
    QueryParameter::new(name, ParameterKind::Number(min, max), summary)
}

const DRAFT: QueryParameter = text(
    "draft",
    "ID of a workflow; masked secrets are taken from the caller's draft of it",
);

fn boxed<F>(future: F) -> HandlerFuture
where
    F: Future<Output = Result<ApiResponse, HttpProblem>> + Send + 'static,
{
    Box::pin(future)
}

/// Boxes a handler's future, so that all handlers have the same type.
macro_rules! by {
    ($handler:path) => {
        |shared: Arc<ApiContext>, call: ApiRequest| boxed($handler(shared, call))
    };
    ($handler:path, $side:path) => {
        |shared: Arc<ApiContext>, call: ApiRequest| boxed($handler(shared, call, $side))
    };
}

/// Returns the route table.
pub(crate) fn routes() -> Vec<ApiRoute> {
    let mut table = account();
    table.extend(users());
    table.extend(connections());
    table.extend(sources());
    table.extend(sinks());
    table.extend(schemas());
    table.extend(workflows());
    table.extend(runtime());
    table.extend(workflow_tables());
    table.extend(dead_letters());
    table.extend(verifications());
    table.extend(uploads());
    table.extend(drafts());
    table.extend(fleet());
    table.extend(platform());
    table
}

#[rustfmt::skip]
fn account() -> Vec<ApiRoute> {
    vec![
        route(get("/api/setup"), "getSetup", RouteAccess::Public, "Returns whether initial setup is required", json::<SetupState>(), by!(session::state)),
        route(post("/api/setup"), "setUp", RouteAccess::Public, "Creates the first administrator, using the setup token that the node printed", created::<CurrentUserView>(), by!(session::setup))
            .body::<InitialSetupRequest>().errors(&[403, 409, 429]),
        route(post("/api/login"), "logIn", RouteAccess::Public, "Logs in and creates a session", json::<CurrentUserView>(), by!(session::login))
            .body::<LoginRequest>().errors(&[401, 429]),
        route(post("/api/logout"), "logOut", RouteAccess::Own, "Logs out of the current session", NO_CONTENT, by!(session::logout)),
        route(post("/api/logout-everywhere"), "logOutEverywhere", RouteAccess::Own, "Logs out of all of the caller's sessions", NO_CONTENT, by!(session::logout_everywhere)),
        route(get("/api/me"), "getMe", RouteAccess::Own, "Returns the current user and their permissions", json::<CurrentUserView>(), by!(session::me)),
        route(put("/api/me/password"), "changePassword", RouteAccess::Own, "Changes the caller's password and ends their other sessions", NO_CONTENT, by!(session::change_password))
            .body::<PasswordChange>().errors(&[404, 412, 429]),
        route(get("/api/me/favourites"), "readFavourites", RouteAccess::Own, "Lists the caller's favorites", json::<FavoritesView>(), by!(label::favorites)),
        route(put("/api/me/favourites/{kind}/{id}"), "setFavourite", RouteAccess::Own, "Adds a workflow, source or sink to the caller's favorites; `kind` is `workflows`, `sources` or `sinks`", NO_CONTENT, by!(label::add_favorite)).errors(&[409]),
        route(delete("/api/me/favourites/{kind}/{id}"), "unsetFavourite", RouteAccess::Own, "Removes a favorite", NO_CONTENT, by!(label::remove_favorite)).errors(&[409]),
        route(get("/api/auth/oidc"), "signInElsewhere", RouteAccess::Public, "Redirects to the identity provider configured in the `oidc` setting; `to` is the page to return to", SuccessResponse::Empty(302), by!(oidc::begin))
            .any_query().errors(&[404]),
        route(get("/api/auth/callback"), "comeBack", RouteAccess::Public, "Completes a sign-in when the identity provider redirects back", SuccessResponse::Empty(302), by!(oidc::finish)).any_query(),
        route(get("/api/me/second-factor"), "getSecondFactor", RouteAccess::Own, "Returns the caller's two-factor authentication status", json::<TwoFactorStatus>(), by!(two_factor::state)),
        route(post("/api/me/second-factor"), "beginSecondFactor", RouteAccess::Own, "Starts two-factor enrollment and returns the secret, which is shown only once; it \
         takes effect after confirmation", created::<TwoFactorEnrollment>(), by!(two_factor::enroll))
            .body::<PasswordConfirmation>().errors(&[404, 409, 429]),
        route(put("/api/me/second-factor"), "confirmSecondFactor", RouteAccess::Own, "Confirms two-factor enrollment with a first code and returns recovery codes, which are shown only once", json::<RecoveryCodesResponse>(), by!(two_factor::confirm))
            .body::<TwoFactorCodeRequest>().errors(&[404, 409, 429]),
        route(post("/api/me/second-factor/end"), "endSecondFactor", RouteAccess::Own, "Disables two-factor authentication for the caller", NO_CONTENT, by!(two_factor::disable))
            .body::<PasswordConfirmation>().errors(&[429]),
        route(delete("/api/users/{id}/second-factor"), "resetSecondFactor", ADMINISTRATOR, "Resets two-factor authentication for a user who has lost access", NO_CONTENT, by!(two_factor::reset)),
        route(get("/api/sessions"), "listSessions", RouteAccess::Own, "Lists the caller's active sessions, most recently used first; administrators see all sessions", json::<UnpagedList<SessionView>>(), by!(sessions::list)),
        route(delete("/api/sessions/{id}"), "endSession", RouteAccess::Own, "Revokes a session", NO_CONTENT, by!(sessions::revoke)),
        route(get("/api/tokens"), "listTokens", RouteAccess::Own, "Lists the caller's API tokens; administrators see all tokens", json::<UnpagedList<TokenView>>(), by!(token::list)),
        route(post("/api/tokens"), "createToken", RouteAccess::Own, "Creates an API token, which is shown only once", created::<CreatedTokenResponse>(), by!(token::create))
            .body::<NewToken>().errors(&[409]),
        route(delete("/api/tokens/{id}"), "deleteToken", RouteAccess::Own, "Revokes an API token", NO_CONTENT, by!(token::delete)),
    ]
}

#[rustfmt::skip]
fn users() -> Vec<ApiRoute> {
    vec![
        route(get("/api/users"), "listUsers", ADMINISTRATOR, "Lists users", json::<PagedList<UserView>>(), by!(user::list)).query(PAGE_PARAMETERS),
        route(post("/api/users"), "createUser", ADMINISTRATOR, "Creates a user", created::<UserView>(), by!(user::create))
            .body::<NewUser>().etag().errors(&[404, 409]),
        route(get("/api/users/{id}"), "getUser", ADMINISTRATOR, "Returns a user", json::<UserView>(), by!(user::read)).etag(),
        route(put("/api/users/{id}"), "updateUser", ADMINISTRATOR, "Updates a user", json::<UserView>(), by!(user::update))
            .body::<UserChange>().if_match().etag().errors(&[409]),
        route(delete("/api/users/{id}"), "deleteUser", ADMINISTRATOR, "Deletes a user, along with their sessions and tokens", NO_CONTENT, by!(user::delete))
            .if_match().errors(&[409]),
        route(put("/api/users/{id}/password"), "resetPassword", ADMINISTRATOR, "Resets a user's password and ends their sessions", NO_CONTENT, by!(user::reset_password))
            .body::<PasswordReset>().errors(&[409]),
    ]
}

#[rustfmt::skip]
fn connections() -> Vec<ApiRoute> {
    vec![
        route(get("/api/connections"), "listConnections", VIEWER, "Lists named connections", json::<PagedList<NamedConnectionView>>(), by!(named_connection::list)).query(PAGE_PARAMETERS),
        route(post("/api/connections"), "createConnection", ADMINISTRATOR, "Creates a named connection", created::<NamedConnectionView>(), by!(named_connection::create))
            .body::<NamedConnectionDraft>().etag().errors(&[409]),
        route(get("/api/connections/{id}"), "getConnection", VIEWER, "Returns a named connection", json::<NamedConnectionView>(), by!(named_connection::read)).etag(),
        route(put("/api/connections/{id}"), "updateConnection", ADMINISTRATOR, "Updates a named connection, and restarts the workflows that use it", json::<NamedConnectionView>(), by!(named_connection::update))
            .body::<NamedConnectionDraft>().if_match().etag().errors(&[409]),
        route(delete("/api/connections/{id}"), "deleteConnection", ADMINISTRATOR, "Deletes a named connection that no source or sink uses", NO_CONTENT, by!(named_connection::delete))
            .if_match().errors(&[409]),
        route(post("/api/connections/{id}/test"), "testConnection", ADMINISTRATOR, "Tests a named connection through the first source or sink that uses it, or else as a sink", json::<ExtendedConnectionTestResult>(), by!(named_connection::test)),
        route(get("/api/connections/{id}/usage"), "getConnectionUsage", VIEWER, "Lists the sources, sinks and workflows that use a named connection", json::<ConnectionUsage>(), by!(named_connection::usage)),
    ]
}

#[rustfmt::skip]
fn sources() -> Vec<ApiRoute> {
    vec![
        route(get("/api/sources"), "listSources", VIEWER, "Lists sources", json::<PagedList<ConnectionView>>(), by!(connection::list, ConnectorDirection::Source)).query(PAGE_PARAMETERS).query(CONNECTION_FILTERS),
        route(post("/api/sources"), "createSource", EDITOR, "Creates a source", created::<ConnectionView>(), by!(connection::create, ConnectorDirection::Source))
            .body::<ConnectionDraft>().etag().errors(&[404, 409]),
        route(post("/api/sources/test"), "testSource", EDITOR, "Tests an unsaved source", json::<ExtendedConnectionTestResult>(), by!(connection::test, ConnectorDirection::Source))
            .body::<ConnectionDraft>().query(&[DRAFT]),
        route(get("/api/sources/{id}"), "getSource", VIEWER, "Returns a source", json::<ConnectionView>(), by!(connection::read, ConnectorDirection::Source)).etag(),
        route(put("/api/sources/{id}"), "updateSource", EDITOR, "Updates a source", json::<ConnectionView>(), by!(connection::update, ConnectorDirection::Source))
            .body::<ConnectionDraft>().if_match().etag().errors(&[409]),
        route(post("/api/sources/{id}/plan"), "planSourceEdit", EDITOR, "Returns what a source's new key would do to the messages of its workflows, or why it would be refused", json::<EditPlan>(), by!(connection::plan_source_update))
            .body::<ConnectionDraft>(),
        route(delete("/api/sources/{id}"), "deleteSource", EDITOR, "Deletes a source that no workflow uses", NO_CONTENT, by!(connection::delete, ConnectorDirection::Source))
            .if_match().errors(&[409]),
        route(post("/api/sources/{id}/test"), "testSavedSource", EDITOR, "Tests a saved source", json::<ExtendedConnectionTestResult>(), by!(connection::test_saved, ConnectorDirection::Source)),
        route(get("/api/sources/{id}/address"), "getSourceAddress", VIEWER, "Returns the address at which this node accepts messages for a push source", json::<SourceAddress>(), by!(pushed::address))
            .errors(&[409]),
        route(post("/api/sources/{id}/publish"), "publishToSource", EDITOR, "Sends a test message to a push source, and responds once the workflow has acknowledged it", json::<PublishedMessage>(), by!(pushed::publish))
            .body::<TestMessage>().errors(&[409]),
        route(get("/api/sources/{id}/workflows"), "listSourceWorkflows", VIEWER, "Lists the workflows that use a source", json::<DependentWorkflows>(), by!(connection::dependent_workflows, ConnectorDirection::Source)),
    ]
}

#[rustfmt::skip]
fn sinks() -> Vec<ApiRoute> {
    vec![
        route(get("/api/sinks"), "listSinks", VIEWER, "Lists sinks", json::<PagedList<ConnectionView>>(), by!(connection::list, ConnectorDirection::Sink)).query(PAGE_PARAMETERS).query(CONNECTION_FILTERS),
        route(post("/api/sinks"), "createSink", EDITOR, "Creates a sink", created::<ConnectionView>(), by!(connection::create, ConnectorDirection::Sink))
            .body::<ConnectionDraft>().etag().errors(&[404, 409]),
        route(post("/api/sinks/test"), "testSink", EDITOR, "Tests an unsaved sink", json::<ExtendedConnectionTestResult>(), by!(connection::test, ConnectorDirection::Sink))
            .body::<ConnectionDraft>().query(&[DRAFT]),
        route(get("/api/sinks/{id}"), "getSink", VIEWER, "Returns a sink", json::<ConnectionView>(), by!(connection::read, ConnectorDirection::Sink)).etag(),
        route(put("/api/sinks/{id}"), "updateSink", EDITOR, "Updates a sink", json::<ConnectionView>(), by!(connection::update, ConnectorDirection::Sink))
            .body::<ConnectionDraft>().if_match().etag(),
        route(delete("/api/sinks/{id}"), "deleteSink", EDITOR, "Deletes a sink that no workflow uses", NO_CONTENT, by!(connection::delete, ConnectorDirection::Sink))
            .if_match().errors(&[409]),
        route(post("/api/sinks/{id}/test"), "testSavedSink", EDITOR, "Tests a saved sink", json::<ExtendedConnectionTestResult>(), by!(connection::test_saved, ConnectorDirection::Sink)),
        route(get("/api/sinks/{id}/workflows"), "listSinkWorkflows", VIEWER, "Lists the workflows that use a sink", json::<DependentWorkflows>(), by!(connection::dependent_workflows, ConnectorDirection::Sink)),
    ]
}

#[rustfmt::skip]
fn schemas() -> Vec<ApiRoute> {
    vec![
        route(get("/api/schemas"), "listSchemas", VIEWER, "Lists schemas, without their definitions", json::<PagedList<SchemaView>>(), by!(schemas::list)).query(PAGE_PARAMETERS),
        route(post("/api/schemas"), "registerSchema", EDITOR, "Registers a schema version, unless it is identical to the latest one", created::<SchemaView>(), by!(schemas::register))
            .body::<SchemaDraft>().etag().errors(&[404, 409]),
        route(post("/api/schemas/check"), "checkSchema", EDITOR, "Checks whether a schema version could be registered, and reports incompatibilities", json::<ValidationResponse>(), by!(schemas::check))
            .body::<SchemaDraft>().errors(&[409]),
        route(get("/api/schemas/{id}"), "getSchema", VIEWER, "Returns a schema with its latest version", json::<SchemaView>(), by!(schemas::read)).etag(),
        route(put("/api/schemas/{id}"), "updateSchema", EDITOR, "Updates a schema's owner, description and compatibility mode", json::<SchemaView>(), by!(schemas::update))
            .body::<SchemaSettings>().if_match().etag().errors(&[409]),
        route(delete("/api/schemas/{id}"), "deleteSchema", EDITOR, "Deletes a schema that no workflow uses", NO_CONTENT, by!(schemas::delete))
            .if_match().errors(&[409]),
        route(get("/api/schemas/{id}/versions"), "listSchemaVersions", VIEWER, "Lists the versions of a schema, newest first", json::<UnpagedList<SchemaVersionView>>(), by!(schemas::versions)),
        route(get("/api/schemas/{id}/history"), "listSchemaHistory", VIEWER, "Lists the versions of a schema; an alias for compatibility with the Go version of Hermod", json::<UnpagedList<SchemaVersionView>>(), by!(schemas::versions)),
        route(get("/api/schemas/{id}/versions/{version}"), "getSchemaVersion", VIEWER, "Returns a version of a schema", json::<SchemaVersionView>(), by!(schemas::version)),
        route(get("/api/schemas/{id}/workflows"), "listSchemaWorkflows", VIEWER, "Lists the workflows that use a schema", json::<DependentWorkflows>(), by!(schemas::dependent_workflows)),
    ]
}

const MESSAGE: QueryParameter = text(
    "message",
    "A description of the change, shown in the version history",
);
const REPLACE: QueryParameter = flag("replace", "Whether to replace existing objects");
const EXACT: QueryParameter = flag(
    "exact",
    "Whether to store the draft as it is sent. Otherwise, omitted secrets are kept, and `null` removes one",
);
const APPLY_TO_BACKLOG: QueryParameter = flag(
    "apply_to_backlog",
    "Whether the new steps also apply to the undelivered messages",
);
const SINK_ORDERS: &[QueryParameter] = &[
    QueryParameter::new(
        "discard_backlog",
        ParameterKind::List,
        "The removed sinks and stateful steps whose undelivered messages are discarded, separated by commas",
    ),
    QueryParameter::new(
        "rename_sink",
        ParameterKind::List,
        "The removed sinks whose backlogs new ones take over, as `old=new` and separated by commas",
    ),
];
const ALL_NODES: QueryParameter = flag(
    "all_nodes",
    "Whether to include the log lines of the other nodes, as `workflow` does",
);
const DISCARD: QueryParameter = flag("discard", "Whether to discard undelivered messages");

#[rustfmt::skip]
fn workflows() -> Vec<ApiRoute> {
    vec![
        route(get("/api/tags"), "readTags", VIEWER, "Lists the tags of workflows, sources and sinks, with usage counts", json::<TagCounts>(), by!(label::read_tags)),
        route(get("/api/overview"), "getOverview", VIEWER, "Returns a status summary of all workflows", json::<OverviewResponse>(), by!(overview::overview))
            .query(&[flag("names", "Whether to return only names, without statuses")]),
        route(get("/api/workflows"), "listWorkflows", VIEWER, "Lists workflows", json::<WorkflowPage<WorkflowView>>(), by!(workflow::list::list)).query(PAGE_PARAMETERS).query(WORKFLOW_FILTERS).query(workflow::list::RANKING_PARAMETERS),
        route(post("/api/workflows"), "createWorkflow", EDITOR, "Creates a workflow", created::<WorkflowView>(), by!(workflow::create))
            .body::<WorkflowDraft>().or_short_form(by!(short_form::create)).query(&[MESSAGE]).etag().errors(&[404, 409]),
        route(post("/api/workflows/validate"), "validateBundle", EDITOR, "Validates an unsaved bundle", json::<ValidationResponse>(), by!(workflow::validate))
            .body::<AnyObject>().or_short_form(by!(short_form::validate)),
        route(post("/api/workflows/parse"), "parseDocument", EDITOR, "Converts a workflow file from YAML to JSON", json::<AnyObject>(), by!(bundle::parse))
            .body::<DocumentText>(),
        route(post("/api/workflows/trace"), "traceMessage", EDITOR, "Traces a message through a saved or unsaved workflow, without writing anything", json::<WorkflowTraceView>(), by!(trace::trace))
            .body::<TraceRequest>(),
        route(post("/api/workflows/import"), "importBundle", EDITOR, "Imports a bundle atomically, leaving the workflow stopped", created::<WorkflowView>(), by!(bundle::import))
            .body::<BundleDraft>().or_short_form(by!(short_form::import)).query(&[REPLACE, APPLY_TO_BACKLOG]).query(SINK_ORDERS).etag().errors(&[404, 409]),
        route(get("/api/workflows/{id}"), "getWorkflow", VIEWER, "Returns a workflow", json::<WorkflowView>(), by!(workflow::read)).etag(),
        route(put("/api/workflows/{id}"), "updateWorkflow", EDITOR, "Saves a new version of a workflow", json::<WorkflowView>(), by!(workflow::update))
            .body::<WorkflowDraft>().or_short_form(by!(short_form::update)).query(&[MESSAGE, APPLY_TO_BACKLOG]).query(SINK_ORDERS).if_match().etag().errors(&[409]),
        route(delete("/api/workflows/{id}"), "deleteWorkflow", EDITOR, "Deletes a stopped workflow", NO_CONTENT, by!(workflow::delete))
            .query(&[DISCARD]).if_match().errors(&[409]),
        route(get("/api/workflows/{id}/versions"), "listVersions", VIEWER, "Lists the retained versions of a workflow, newest first", json::<UnpagedList<WorkflowVersionView>>(), by!(workflow::version::list)),
        route(get("/api/workflows/{id}/versions/{version}"), "getVersion", VIEWER, "Returns a version of a workflow, with its sources and sinks", json::<WorkflowVersionView>(), by!(workflow::version::read)),
        route(get("/api/workflows/{id}/rollback/{version}"), "previewRollback", EDITOR, "Returns what a rollback would change in sources, sinks and connections, and which secrets it needs", json::<RollbackPreview>(), by!(workflow::rollback::preview))
            .query(&[APPLY_TO_BACKLOG, flag("with_refusal", "Whether to return a refusal in `plan`, instead of failing")]).query(SINK_ORDERS).errors(&[409]),
        route(post("/api/workflows/{id}/rollback/{version}"), "rollBack", EDITOR, "Rolls back by saving an earlier version as a new one, with its sources and sinks", json::<RolledBackWorkflow>(), by!(workflow::rollback::roll_back))
            .optional_body::<RollbackRequest>().query(SINK_ORDERS).if_match().etag().errors(&[409, 422]),
        route(post("/api/workflows/{id}/plan"), "planEdit", EDITOR, "Returns what saving a bundle would do to the undelivered messages, or why it would be refused", json::<EditPlan>(), by!(workflow::edit::preview))
            .body::<AnyObject>().or_short_form(by!(short_form::plan)).query(&[APPLY_TO_BACKLOG]).query(SINK_ORDERS),
        route(post("/api/workflows/{id}/apply-to-backlog"), "applyToBacklog", EDITOR, "Applies the current steps to the undelivered messages, as a new version", json::<WorkflowView>(), by!(workflow::edit::apply_to_backlog))
            .etag().errors(&[409]),
        route(get("/api/workflows/{id}/preview"), "previewAction", EDITOR, "Returns what an action would do, or why it is not possible", json::<ActionPreview>(), by!(workflow::effects::preview))
            .query(&[workflow::effects::ACTION, text("sink", "Only the effects on this sink and on the workflow")]),
        route(get("/api/workflows/{id}/export"), "exportBundle", VIEWER, "Exports a workflow with its sources and sinks, without secrets", json::<BundleView>(), by!(bundle::export)),
    ]
}

#[rustfmt::skip]
fn uploads() -> Vec<ApiRoute> {
    vec![
        route(get("/api/uploads"), "listUploads", EDITOR, "Lists the files that were uploaded to this node, newest first", json::<UploadList>(), by!(upload::list)).errors(&[409]),
        route(post("/api/uploads"), "uploadFile", EDITOR, "Stores a file on this node, for a `file` source to read", created::<UploadedFile>(), by!(upload::create))
            .file_body().query(&[text("name", "The file's name").required()]).errors(&[409]),
        route(delete("/api/uploads/{id}"), "deleteUpload", EDITOR, "Deletes an uploaded file", NO_CONTENT, by!(upload::delete))
            .query(&[flag("force", "Whether to delete it even if a source reads it")]).errors(&[409]),
        route(post("/api/uploads/preview"), "previewFile", EDITOR, "Returns the dialect, column types and first rows of the file that a `file` source would read on this node", json::<FilePreview>(), by!(upload::preview))
            .body::<ConnectionDraft>().errors(&[409]),
    ]
}

#[rustfmt::skip]
fn verifications() -> Vec<ApiRoute> {
    vec![
        route(post("/api/workflows/{id}/verification"), "startVerification", EDITOR, "Starts comparing a workflow's tables with their copies", accepted::<Verification>(), by!(verification::start))
            .body::<VerificationOptions>().errors(&[409]),
        route(get("/api/workflows/{id}/verification"), "getVerification", VIEWER, "Returns a workflow's latest verification; the rows that differ require the Editor role", json::<Verification>(), by!(verification::read)),
        route(post("/api/workflows/{id}/verification/cancel"), "cancelVerification", EDITOR, "Cancels a workflow's running verification", json::<Verification>(), by!(verification::cancel))
            .errors(&[409]),
    ]
}

const DEAD_LETTER_FILTERS: &[QueryParameter] = &[
    text("node", "Only dead letters stored on this node"),
    text(
        "sink",
        "Only dead letters that were not delivered to this sink",
    ),
    text("kind", "Only dead letters with this error kind"),
    text("message", "Only dead letters for this message ID"),
    text(
        "origin",
        "Only dead letters that failed at this sink or step",
    ),
    text(
        "reason",
        "Only dead letters with this normalized reason, as reported by a group",
    ),
    text(
        "contains",
        "Only dead letters whose ID, key or payload contains this string. Requires the Editor role",
    ),
    flag(
        "preview",
        "Whether to include the start of each payload in `content`. Requires the Editor role",
    ),
    flag(
        "closed",
        "Whether to include replayed and discarded dead letters",
    ),
    number("from", 0, u64::MAX, "Lowest sequence number to return"),
    number(
        "limit",
        1,
        1000,
        "Maximum number of results per node. Defaults to 50",
    ),
];

const SAMPLE: QueryParameter = text("sample", "The dataset to sample, as `schema.name`");
const MESSAGES: QueryParameter = number(
    "messages",
    1,
    100,
    "Maximum number of sample messages. Defaults to 5",
);
const BRIEF: QueryParameter = flag(
    "brief",
    "Whether to omit column details. With `sample`, returns only that dataset, including its columns",
);
const EDGE: QueryParameter = text("edge", "Edge ID").required();
const CONTAINS: QueryParameter = text(
    "contains",
    "Only messages whose ID, key or payload contains this string (case-sensitive)",
);

/// The events that a live tap sends.
const TAP_EVENTS: &[(&str, MakeSchema)] = &[
    ("messages", schema::<Vec<TappedMessage>>),
    ("count", schema::<TapCount>),
    ("end", schema::<TapEnd>),
];

#[rustfmt::skip]
fn workflow_tables() -> Vec<ApiRoute> {
    vec![
        route(get("/api/workflows/{id}/tables"), "listTables", VIEWER, "Lists a workflow's tables with their phase, lag, last schema change, last verification \
         and divergence; diverged tables come first", json::<TablePage>(), by!(tables::list))
            .query(&[number("page", 1, 100_000, "Page number, starting at 1"), number("limit", 1, 500, "Page size. Defaults to 100"),
                text("search", "Only tables whose name contains this string"), flag("diverged", "Whether to list only diverged tables")]),
        route(post("/api/workflows/{id}/tables/mark-repaired"), "markTablesRepaired", EDITOR, "Clears the divergence of tables that were repaired by other means", NO_CONTENT, by!(tables::mark_repaired))
            .body::<MarkRepairedRequest>().errors(&[409, 422]),
        route(post("/api/workflows/{id}/wait"), "waitForWorkflow", EDITOR, "Waits until the sinks have everything that the source has committed, then advances \
         the targets' sequences. Repeat the request with its `wait_id` while the state is `waiting`", json::<WaitProgress>(), by!(tables::wait))
            .body::<WaitRequest>().errors(&[409, 422]),
    ]
}

#[rustfmt::skip]
fn runtime() -> Vec<ApiRoute> {
    vec![
        route(post("/api/workflows/{id}/start"), "startWorkflow", EDITOR, "Starts a workflow", json::<WorkflowView>(), by!(workflow::start))
            .etag().errors(&[409, 422]),
        route(post("/api/workflows/{id}/stop"), "stopWorkflow", EDITOR, "Stops a workflow; accepted messages are still delivered", json::<WorkflowView>(), by!(workflow::stop))
            .query(&[flag("drain", "Whether to deliver the whole backlog first, however long that takes. No new \
             messages are accepted meanwhile, and starting the workflow cancels the drain")]).etag(),
        route(get("/api/workflows/{id}/validate"), "validateWorkflow", VIEWER, "Validates a saved workflow", json::<ValidationResponse>(), by!(workflow::validate_saved)),
        route(get("/api/workflows/{id}/status"), "getStatus", VIEWER, "Returns a workflow's status", json::<WorkflowStatusView>(), by!(workflow::status)).errors(&[409, 422]),
        route(post("/api/workflows/{id}/migrate"), "migrateWorkflow", EDITOR, "Saves a version of a workflow with another buffer type. Its data moves when that version starts", json::<WorkflowView>(), by!(workflow::buffer::migrate))
            .body::<MigrateRequest>().etag().errors(&[409, 422]),
        route(post("/api/workflows/{id}/snapshot"), "takeSnapshot", EDITOR, "Starts a new snapshot of a workflow's source tables, while change capture continues. A failed \
         workflow takes it when it is restarted, and so gets past a gap", NO_CONTENT, by!(workflow::source_control::snapshot))
            .body::<SnapshotRequest>().errors(&[409, 422]),
        route(post("/api/workflows/{id}/accept-gap"), "acceptGap", EDITOR, "Lets a source that has failed with a gap go on behind it, and marks any tables as diverged", NO_CONTENT, by!(workflow::source_control::accept_gap)).errors(&[409]),
        route(get("/api/workflows/{id}/tap"), "tapEdge", EDITOR, "Streams a sample of the messages that pass along an edge, at most ten per second, with \
         credentials masked", SuccessResponse::Events(TAP_EVENTS), by!(tap::open))
            .query(&[EDGE, CONTAINS]).errors(&[409, 422, 429]),
        route(post("/api/workflows/{id}/sinks/{sink}/pause"), "pauseSink", EDITOR, "Pauses delivery to a sink; its backlog is retained until it is resumed", NO_CONTENT, by!(sink_control::pause)).errors(&[409]),
        route(post("/api/workflows/{id}/sinks/{sink}/resume"), "resumeSink", EDITOR, "Resumes a paused sink", NO_CONTENT, by!(sink_control::resume)).errors(&[409]),
        route(post("/api/workflows/{id}/sinks/{sink}/try"), "trySink", EDITOR, "Retries an unreachable sink immediately", NO_CONTENT, by!(sink_control::retry_now)).errors(&[409, 422]),
        route(post("/api/workflows/{id}/sinks/{sink}/skip"), "skipSink", EDITOR, "Skips a sink's backlog; the skipped messages are never delivered to it", NO_CONTENT, by!(sink_control::skip))
            .body::<SkipBacklogRequest>().errors(&[409]),
        route(post("/api/workflows/{id}/sinks/{sink}/dead-letter"), "deadLetterBlocking", EDITOR, "Sends the message that blocks a sink to the dead-letter queue, so that the later ones are delivered", NO_CONTENT, by!(sink_control::dead_letter))
            .body::<DeadLetterBlockingRequest>().errors(&[409]),
        route(post("/api/workflows/{id}/sinks/{sink}/dead-letter-key"), "deadLetterKey", EDITOR, "Sends the waiting messages of a failing key to the dead-letter queue", NO_CONTENT, by!(sink_control::dead_letter_key))
            .body::<DeadLetterKeyRequest>().errors(&[409]),
        route(post("/api/workflows/{id}/sinks/{sink}/heal"), "healTarget", EDITOR, "Delivers again what a sink's target has lost", NO_CONTENT, by!(sink_control::heal))
            .body::<TargetLossRequest>().errors(&[409]),
        route(post("/api/workflows/{id}/sinks/{sink}/accept-loss"), "acceptTargetLoss", EDITOR, "Lets a sink go on without what its target has lost, or clears the mark of such a loss", NO_CONTENT, by!(sink_control::accept_loss))
            .body::<TargetLossRequest>().errors(&[409]),
        route(get("/api/workflows/{id}/messages"), "listMessages", EDITOR, "Lists the messages in a workflow's buffer, newest first, with credentials masked; \
         includes delivered messages if `keep` is set", json::<BufferedMessagePage>(), by!(messages::list))
            .query(&[CONTAINS, text("node", "Only messages on this node"), number("before", 0, u64::MAX, "Only lower sequence numbers. Use with `node` to fetch the next page"), FROM_MS_NO_DEFAULT, UNTIL_MS,
                number("limit", 1, 500, "Maximum number of results per node. Defaults to 50")]).errors(&[409, 422]),
        route(get("/api/workflows/{id}/messages/{node}/{seq}"), "getMessage", EDITOR, "Returns the first 64 KiB of a message in a workflow's buffer, with credentials masked", json::<BufferedMessageView>(), by!(messages::read)).errors(&[409, 422]),
        route(post("/api/workflows/{id}/messages/send-again"), "sendMessagesAgain", EDITOR, "Resends buffered messages of a running workflow, as originally ingested, to some or all of its sinks", json::<ResendMessagesResponse>(), by!(messages::resend))
            .body::<ResendMessagesRequest>().errors(&[409]),
        route(post("/api/workflows/{id}/messages/outcomes"), "getMessageOutcomes", EDITOR, "Returns what became of messages at each sink", json::<OutcomePage>(), by!(messages::outcomes))
            .body::<OutcomeQuery>().errors(&[409]),
        route(get("/api/workflows/{id}/resend-job"), "getResendJob", EDITOR, "Returns the latest job that resends a workflow's retained messages", json::<ResendStatus>(), by!(messages::read_resend_job)).errors(&[409]),
        route(post("/api/workflows/{id}/resend-job"), "startResendJob", EDITOR, "Resends retained messages in the background, each once, also across restarts", accepted::<ResendStatus>(), by!(messages::start_resend_job))
            .body::<ResendJobRequest>().errors(&[409]),
        route(post("/api/workflows/{id}/resend-job/cancel"), "cancelResendJob", EDITOR, "Cancels a workflow's resend job; messages that it has queued are still delivered", json::<ResendStatus>(), by!(messages::cancel_resend_job)).errors(&[409]),
    ]
}

#[rustfmt::skip]
fn dead_letters() -> Vec<ApiRoute> {
    vec![
        route(get("/api/workflows/{id}/dead-letters"), "listDeadLetters", VIEWER, "Lists the dead letters on all nodes, without their messages", json::<ExtendedDeadLetterPage>(), by!(dead_letter::list))
            .query(DEAD_LETTER_FILTERS).errors(&[409, 422]),
        route(get("/api/workflows/{id}/dead-letters/{node}/{seq}"), "getDeadLetter", EDITOR, "Returns a dead letter with its message", json::<ExtendedDeadLetter>(), by!(dead_letter::read))
            .errors(&[409, 422]),
        route(post("/api/workflows/{id}/dead-letters/replay"), "replayDeadLetters", EDITOR, "Replays dead letters as new messages", json::<DeadLetterActionResult>(), by!(dead_letter::replay))
            .body::<DeadLetterSelection>().errors(&[409]),
        route(post("/api/workflows/{id}/dead-letters/discard"), "discardDeadLetters", EDITOR, "Discards dead letters", json::<DeadLetterActionResult>(), by!(dead_letter::discard))
            .body::<DeadLetterSelection>().errors(&[409]),
        route(get("/api/workflows/{id}/dead-letters/groups"), "listDeadLetterGroups", VIEWER, "Groups a workflow's open dead letters on all nodes by cause", json::<ExtendedDeadLetterGroups>(), by!(dead_letter::groups))
            .errors(&[409, 422]),
        route(get("/api/dead-letters/groups"), "listAllDeadLetterGroups", VIEWER, "Groups the open dead letters of all workflows by cause", json::<ExtendedDeadLetterGroups>(), by!(dead_letter::all_groups))
            .errors(&[409, 422]),
        route(post("/api/workflows/{id}/dead-letters/{node}/{seq}/replay"), "replayDeadLetter", EDITOR, "Replays a dead letter as a new message, optionally with a replacement payload", NO_CONTENT, by!(dead_letter::replay_one))
            .body::<DeadLetterReplayRequest>().errors(&[409]),
        route(post("/api/workflows/{id}/dead-letters/jobs"), "beginJob", EDITOR, "Starts a background job that replays, discards or counts dead letters", accepted::<ExtendedDeadLetterJob>(), by!(job::start))
            .body::<JobRequest>().errors(&[409]),
        route(get("/api/jobs"), "listJobs", VIEWER, "Lists recent jobs, newest first", json::<UnpagedList<ExtendedDeadLetterJob>>(), by!(job::list)).query(&[WORKFLOW]),
        route(get("/api/jobs/{id}"), "getJob", VIEWER, "Returns a job's progress", json::<ExtendedDeadLetterJob>(), by!(job::read)),
        route(post("/api/jobs/{id}/cancel"), "cancelJob", EDITOR, "Cancels a job between two writes and returns its progress", json::<ExtendedDeadLetterJob>(), by!(job::cancel)).errors(&[409, 422]),
    ]
}

#[rustfmt::skip]
fn drafts() -> Vec<ApiRoute> {
    vec![
        route(get("/api/drafts"), "listDrafts", EDITOR, "Lists the caller's drafts, most recent first", json::<UnpagedList<DraftSummary>>(), by!(draft::list)),
        route(get("/api/workflows/{id}/draft"), "getDraft", EDITOR, "Returns the caller's draft of a workflow; the workflow does not have to exist yet", json::<DraftView>(), by!(draft::read)),
        route(put("/api/workflows/{id}/draft"), "saveDraft", EDITOR, "Saves the caller's draft of a workflow; drafts are not versioned and never run", json::<DraftView>(), by!(draft::save))
            .body::<DraftBody>().query(&[EXACT]).errors(&[409]),
        route(delete("/api/workflows/{id}/draft"), "deleteDraft", EDITOR, "Deletes the caller's draft of a workflow", NO_CONTENT, by!(draft::delete)),
        route(post("/api/workflows/{id}/draft/validate"), "validateDraft", EDITOR, "Validates a draft with its `sources` and `sinks`; masked secrets are taken from the stored draft", json::<ValidationResponse>(), by!(publication::validate))
            .body::<DraftBody>().errors(&[409]),
        route(post("/api/workflows/{id}/draft/preview"), "previewDraft", EDITOR, "Returns what publishing a draft would do to the backlog", json::<PublishPreview>(), by!(publication::preview))
            .body::<DraftBody>().query(&[APPLY_TO_BACKLOG]).query(SINK_ORDERS).errors(&[409]),
        route(post("/api/workflows/{id}/draft/publish"), "publishDraft", EDITOR, "Saves a draft as the workflow's next version, atomically with its `sources` and `sinks`: one with an \
         `etag` is updated, and one without is created under a free ID", json::<WorkflowView>(), by!(publication::publish))
            .body::<DraftBody>().query(&[MESSAGE, APPLY_TO_BACKLOG]).query(SINK_ORDERS).etag().errors(&[409, 412]),
        route(get("/api/workflows/{id}/drafts"), "listOthersDrafts", EDITOR, "Lists other users' drafts of a workflow", json::<UnpagedList<DraftSummary>>(), by!(draft::others)),
    ]
}

const FORCE_REMOVAL: &[QueryParameter] = &[flag(
    "force",
    "Remove a running node although it has data that no other node has",
)];

#[rustfmt::skip]
fn fleet() -> Vec<ApiRoute> {
    vec![
        route(get("/api/workers"), "listWorkers", VIEWER, "Lists workers", json::<UnpagedList<WorkerView>>(), by!(fleet::workers)),
        route(post("/api/workers"), "registerWorker", RouteAccess::Registration, "Registers a worker", created::<WorkerView>(), by!(fleet::register))
            .body::<RegisterWorkerRequest>().etag().errors(&[404]),
        route(get("/api/workers/{id}"), "getWorker", VIEWER, "Returns a worker", json::<WorkerView>(), by!(fleet::worker)).etag(),
        route(delete("/api/workers/{id}"), "deleteWorker", ADMINISTRATOR, "Deletes a worker's registration", NO_CONTENT, by!(fleet::remove_worker)).if_match(),
        route(post("/api/workers/{id}/drain"), "drainWorker", ADMINISTRATOR, "Drains a worker, moving its workflows to other workers", json::<WorkerView>(), by!(fleet::drain)).etag(),
        route(post("/api/workers/{id}/resume"), "resumeWorker", ADMINISTRATOR, "Allows a drained worker to accept workflows again", json::<WorkerView>(), by!(fleet::resume)).etag(),
        route(get("/api/cluster"), "getCluster", VIEWER, "Returns the cluster as seen by this node", json::<ClusterStatus>(), by!(fleet::cluster)).errors(&[404, 409, 422]),
        route(get("/api/cluster/buffer-groups"), "listBufferGroups", VIEWER, "Lists the groups of the cluster buffer, with their leaders, replicas and workflows", json::<UnpagedList<BufferGroupStatus>>(), by!(fleet::buffer_groups)),
        route(delete("/api/cluster/nodes/{name}"), "removeNode", ADMINISTRATOR, "Removes a node from the cluster", NO_CONTENT, by!(fleet::remove_node)).query(FORCE_REMOVAL).errors(&[409, 422]),
        route(post("/api/cluster/nodes/{name}/remove"), "removeNodeWithReport", ADMINISTRATOR, "Removes a node from the cluster, and returns what is lost with it", json::<NodeRemoval>(), by!(fleet::remove_node_with_report))
            .query(FORCE_REMOVAL).errors(&[409, 422]),
        route(post("/api/cluster/nodes/{name}/promote"), "promoteNode", ADMINISTRATOR, "Makes a member a voter", NO_CONTENT, by!(fleet::promote_node)).errors(&[409, 422]),
        route(get("/api/cluster/stalled-workflows"), "listStalledWorkflows", VIEWER, "Lists the active workflows that are not running", json::<UnpagedList<StalledWorkflow>>(), by!(fleet::stalled_workflows)),
        route(post("/api/cluster/nodes/{name}/lead"), "transferLeader", ADMINISTRATOR, "Transfers leadership to a node", NO_CONTENT, by!(fleet::transfer_leader)).errors(&[409, 422]),
        route(get("/api/backlogs"), "listBacklogs", VIEWER, "Lists the backlogs on the nodes' disks", json::<BacklogListResponse>(), by!(fleet::backlogs)).errors(&[404, 409, 422]),
        route(post("/api/backlogs/declare-lost"), "declareLost", ADMINISTRATOR, "Declares an orphaned stream lost", NO_CONTENT, by!(fleet::declare_lost))
            .body::<DeclareLostRequest>().errors(&[404, 409]),
    ]
}

const AUDIT_FILTERS: &[QueryParameter] = &[
    number(
        "before",
        0,
        u64::MAX,
        "Only lower sequence numbers. Use `next` from the previous page",
    ),
    number("limit", 1, 1000, "Page size. Defaults to 100"),
    number(
        "from_ms",
        0,
        u64::MAX,
        "Only entries at or after this time, in milliseconds since the Unix epoch",
    ),
    number(
        "until_ms",
        0,
        u64::MAX,
        "Only entries before this time, in milliseconds since the Unix epoch",
    ),
    text("user", "Only entries for this user"),
    text("action", "Only entries with this action"),
    text("entity_kind", "Only entries for this kind of object"),
    text("entity_id", "Only entries for the object with this ID"),
];

const FROM_MS: QueryParameter = number(
    "from_ms",
    0,
    u64::MAX,
    "Start of the range, in milliseconds since the Unix epoch. Defaults to 12 hours before the end",
);
const FROM_MS_NO_DEFAULT: QueryParameter = number(
    "from_ms",
    0,
    u64::MAX,
    "Start of the range, in milliseconds since the Unix epoch",
);
const UNTIL_MS: QueryParameter = number(
    "until_ms",
    0,
    u64::MAX,
    "End of the range, in milliseconds since the Unix epoch. Defaults to now",
);

const LEVEL: QueryParameter = text("level", "Minimum level: `debug`, `info`, `warn` or `error`");
const WORKFLOW: QueryParameter = text("workflow", "Only results for this workflow");

/// The events that the status stream sends.
const STATUS_EVENTS: &[(&str, MakeSchema)] = &[
    ("status", schema::<Vec<ExtendedWorkflowStatus>>),
    ("gone", schema::<Vec<String>>),
    ("logs", schema::<Vec<LogLine>>),
    ("missed", schema::<u64>),
];

#[rustfmt::skip]
fn platform() -> Vec<ApiRoute> {
    vec![
        route(get("/api/connectors"), "listConnectors", VIEWER, "Lists connectors with their schemas", json::<ConnectorListResponse<'static>>(), by!(connectors::list))
            .query(&[flag("brief", "Whether to omit examples, and reduce each schema to the names of its required and secret top-level options")]),
        route(get("/api/connectors/{direction}/{type}"), "getConnector", VIEWER, "Returns a connector", json::<ConnectorDescriptor>(), by!(connectors::read)),
        route(get("/api/audit"), "listAudit", ADMINISTRATOR, "Lists audit log entries, newest first", json::<AuditPage>(), by!(audit::list)).query(AUDIT_FILTERS),
        route(post("/api/audit/trim"), "trimAudit", ADMINISTRATOR, "Deletes old audit log entries", json::<TrimAuditResponse>(), by!(audit::trim)).body::<TrimAuditRequest>(),
        route(get("/api/settings"), "listSettings", ADMINISTRATOR, "Lists the settings that differ from their defaults", json::<UnpagedList<SettingView>>(), by!(setting::list)),
        route(get("/api/settings/{name}"), "getSetting", ADMINISTRATOR, "Returns a setting", json::<SettingView>(), by!(setting::read)).etag(),
        route(put("/api/settings/{name}"), "saveSetting", ADMINISTRATOR, "Saves a setting; a setting that is at its default has the `ETag` \"0\"", json::<SettingView>(), by!(setting::save))
            .body::<SaveSettingRequest>().if_match().etag(),
        route(post("/api/settings/test"), "testNotifications", ADMINISTRATOR, "Sends a test notification over every channel in `notification_settings`, in order; a \
         slow channel delays the next by at most one second", json::<NotificationTestResponse<hermod_alerts::ChannelTestResult>>(), by!(alert::test)),
        route(post("/api/settings/notifications/test"), "testUnsavedNotifications", ADMINISTRATOR, "Sends a test notification with an unsaved value of `notification_settings`", json::<NotificationTestResponse<hermod_alerts::ChannelTestResult>>(), by!(setting::test_notifications))
            .body::<SaveSettingRequest>(),
        route(get("/api/alerts"), "listAlerts", VIEWER, "Lists alerts, firing ones first", json::<UnpagedList<Alert>>(), by!(alert::list)),
        route(get("/api/alerts/rules"), "getAlertRules", VIEWER, "Returns the effective alert rules, which the `alert_rules` setting configures", json::<AlertRules>(), by!(alert::rules)),
        route(post("/api/alerts/{id}/silence"), "silenceAlert", EDITOR, "Silences an alert for a period of time", json::<Alert>(), by!(alert::silence)).body::<SilenceAlertRequest>(),
        route(delete("/api/alerts/{id}/silence"), "unsilenceAlert", EDITOR, "Removes an alert's silence", json::<Alert>(), by!(alert::unsilence)),
        route(get("/api/notices"), "listNotices", VIEWER, "Lists recent notifications and their delivery status", json::<UnpagedList<AlertNotification>>(), by!(alert::notices)),
        route(delete("/api/settings/{name}"), "deleteSetting", ADMINISTRATOR, "Resets a setting to its default", NO_CONTENT, by!(setting::delete)).if_match(),
        route(post("/api/connectors/{direction}/discover"), "discover", EDITOR, "Lists the datasets that a source or sink can access, optionally with a sample of one", json::<DiscoveryResponse>(), by!(connection::discover))
            .body::<ConnectionDraft>().query(&[SAMPLE, MESSAGES, BRIEF, DRAFT]).errors(&[404]),
        route(get("/api/config/database"), "getDatabase", ADMINISTRATOR, "Returns the metadata store configuration", json::<StoreConnectionSettings>(), by!(connectors::database)),
        route(put("/api/config/database"), "saveDatabase", ADMINISTRATOR, "Tests a database configuration and saves it to `db_config.yaml` for this node's next start", json::<DatabaseChange>(), by!(database::save))
            .body::<DatabaseDraft>().errors(&[409]),
        route(post("/api/config/database/test"), "testDatabase", ADMINISTRATOR, "Tests a database configuration, and reports how saving it would affect the existing state", json::<DatabaseChange>(), by!(database::test))
            .body::<DatabaseDraft>().errors(&[409]),
        route(get("/api/config/database/pending"), "getPendingDatabase", ADMINISTRATOR, "Returns the saved database configuration that is waiting for a restart", json::<PendingDatabase>(), by!(database::pending)),
        route(get("/api/logs"), "listLogs", VIEWER, "Lists this node's recent log lines, or a workflow's on all nodes", json::<LogLinesResponse>(), by!(connectors::logs))
            .query(&[LEVEL, WORKFLOW, ALL_NODES, number("from", 0, u64::MAX, "Lowest sequence number to return"), number("limit", 1, 1000, "Maximum number of lines; the most recent are returned. Defaults to 200"),
                number("from_ms", 0, u64::MAX, "Only lines at or after this time, in milliseconds since the Unix epoch"), number("until_ms", 0, u64::MAX, "Only lines before this time, in milliseconds since the Unix epoch")]),
        route(get("/api/events"), "streamEvents", VIEWER, "Streams workflow status changes, at most twice a second; with `workflow`, also \
         includes step and edge counts", SuccessResponse::Events(STATUS_EVENTS), by!(events::open))
            .query(&[LEVEL, WORKFLOW, ALL_NODES, flag("logs", "Whether to include log lines")]).errors(&[429]),
        route(get("/api/history"), "getHistory", VIEWER, "Returns throughput, backlog and error metrics for up to 30 days, in total or for one \
         workflow, source, sink or node", json::<MetricsHistoryResponse>(), by!(history::metrics))
            .query(&[WORKFLOW, text("source", "Only metrics for this source"), text("sink", "Only metrics for this sink"), text("node", "Only metrics for this node"), FROM_MS, UNTIL_MS]).errors(&[404, 409, 422]),
        route(get("/api/timeline"), "getTimeline", VIEWER, "Returns the event history, newest first: outages, restarts, takeovers, alerts and user changes", json::<EventHistoryResponse>(), by!(history::timeline))
            .query(&[WORKFLOW, FROM_MS, UNTIL_MS, number("limit", 1, 1000, "Maximum number of events; the newest are returned. Defaults to 200")]).errors(&[404, 409, 422]),
        route(get("/api/version"), "getVersionOfNode", RouteAccess::Public, "Returns this node's name, version and mode", json::<VersionResponse>(), by!(connectors::version)),
        route(get("/api/openapi.json"), "getOpenApi", RouteAccess::Public, "Returns this OpenAPI document", json::<AnyObject>(), by!(connectors::openapi)),
    ]
}
