//! The actions that this release records in the audit log.

use super::audit::AuditAction;

/// How much an action is needed while the audit log is full, most needed first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum AuditUrgency {
    /// It stops, pauses, unblocks or revokes access.
    Incident,
    /// An operator needs it first, but every user can repeat it.
    Session,
    Routine,
}

macro_rules! audit_kinds {
    ($($variant:ident = $name:literal, $urgency:ident;)*) => {
        /// An action in the audit log. A stored entry may have another, from a later release or a program.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum AuditKind {
            $(#[doc = concat!("`", $name, "`")] $variant,)*
        }

        impl AuditKind {
            /// Returns the name that is stored.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            /// Returns the action with a stored name.
            pub fn parse(name: &str) -> Option<Self> {
                match name {
                    $($name => Some(Self::$variant),)*
                    _ => None,
                }
            }

            pub(crate) const fn urgency(self) -> AuditUrgency {
                match self {
                    $(Self::$variant => AuditUrgency::$urgency,)*
                }
            }
        }
    };
}

audit_kinds! {
    AlertSilence = "alert.silence", Incident;
    AlertUnsilence = "alert.unsilence", Routine;
    AuditTrim = "audit.trim", Incident;
    BacklogDeclareLost = "backlog.declare_lost", Incident;
    BacklogDiscard = "backlog.discard", Incident;
    BacklogRelease = "backlog.release", Incident;
    Backup = "backup", Routine;
    ClusterPromote = "cluster.promote", Routine;
    ClusterRemove = "cluster.remove", Incident;
    ClusterResolve = "cluster.resolve", Routine;
    ClusterTransferLeader = "cluster.transfer_leader", Routine;
    ConnectionCreate = "connection.create", Routine;
    ConnectionDelete = "connection.delete", Routine;
    ConnectionProvision = "connection.provision", Routine;
    ConnectionTest = "connection.test", Routine;
    ConnectionUpdate = "connection.update", Routine;
    DatabaseTest = "database.test", Routine;
    DatabaseUpdate = "database.update", Routine;
    DeadLetterDiscard = "dead_letter.discard", Routine;
    DeadLetterDrain = "dead_letter.drain", Routine;
    DeadLetterJobBegin = "dead_letter.job_begin", Routine;
    DeadLetterJobEnd = "dead_letter.job_end", Routine;
    DeadLetterReplay = "dead_letter.replay", Routine;
    MessageResendCancel = "message.resend_cancel", Incident;
    MessageSendAgain = "message.send_again", Routine;
    NotificationTest = "notification.test", Routine;
    PlatformSetup = "platform.setup", Routine;
    SchemaDelete = "schema.delete", Routine;
    SchemaImport = "schema.import", Routine;
    SchemaProvision = "schema.provision", Routine;
    SchemaRegister = "schema.register", Routine;
    SchemaUpdate = "schema.update", Routine;
    SettingDelete = "setting.delete", Routine;
    SettingUpdate = "setting.update", Routine;
    SinkAcceptLoss = "sink.accept_loss", Incident;
    SinkCreate = "sink.create", Routine;
    SinkDeadLetter = "sink.dead_letter", Incident;
    SinkDelete = "sink.delete", Routine;
    SinkDiscover = "sink.discover", Routine;
    SinkHeal = "sink.heal", Incident;
    SinkImport = "sink.import", Routine;
    SinkPause = "sink.pause", Incident;
    SinkResume = "sink.resume", Incident;
    SinkSkip = "sink.skip", Incident;
    SinkTest = "sink.test", Routine;
    SinkTry = "sink.try", Incident;
    SinkUpdate = "sink.update", Routine;
    SourceCreate = "source.create", Routine;
    SourceDelete = "source.delete", Routine;
    SourceDiscover = "source.discover", Routine;
    SourceImport = "source.import", Routine;
    SourcePublish = "source.publish", Routine;
    SourceTest = "source.test", Routine;
    SourceUpdate = "source.update", Routine;
    StoreExport = "store.export", Routine;
    StoreRekey = "store.rekey", Routine;
    StoreRelease = "store.release", Routine;
    TokenCreate = "token.create", Session;
    TokenDelete = "token.delete", Incident;
    UploadCreate = "upload.create", Routine;
    UploadDelete = "upload.delete", Routine;
    UserCreate = "user.create", Routine;
    UserDelete = "user.delete", Incident;
    UserEndSession = "user.end_session", Incident;
    UserLogin = "user.login", Session;
    UserLoginFailed = "user.login_failed", Routine;
    UserLogout = "user.logout", Session;
    UserLogoutEverywhere = "user.logout_everywhere", Session;
    UserPassword = "user.password", Session;
    UserPasswordReset = "user.password_reset", Incident;
    UserRecover = "user.recover", Incident;
    UserSecondFactor = "user.second_factor", Routine;
    UserSecondFactorEnd = "user.second_factor_end", Routine;
    UserSecondFactorReset = "user.second_factor_reset", Incident;
    UserSignIn = "user.sign_in", Session;
    UserUpdate = "user.update", Incident;
    WorkerDelete = "worker.delete", Incident;
    WorkerDrain = "worker.drain", Incident;
    WorkerRegister = "worker.register", Routine;
    WorkerResume = "worker.resume", Routine;
    WorkflowAcceptGap = "workflow.accept_gap", Incident;
    WorkflowCreate = "workflow.create", Routine;
    WorkflowDelete = "workflow.delete", Routine;
    WorkflowDrain = "workflow.drain", Incident;
    WorkflowDrained = "workflow.drained", Incident;
    WorkflowImport = "workflow.import", Routine;
    WorkflowMarkRepaired = "workflow.mark_repaired", Routine;
    WorkflowMigrate = "workflow.migrate", Routine;
    WorkflowProvision = "workflow.provision", Routine;
    WorkflowRollback = "workflow.rollback", Routine;
    WorkflowSave = "workflow.save", Routine;
    WorkflowSnapshot = "workflow.snapshot", Routine;
    WorkflowStart = "workflow.start", Routine;
    WorkflowStop = "workflow.stop", Incident;
    WorkflowUpdate = "workflow.update", Routine;
    WorkflowVerify = "workflow.verify", Routine;
    WorkflowVerifyCancel = "workflow.verify_cancel", Incident;
    WorkflowWait = "workflow.wait", Routine;
}

impl AuditKind {
    /// Starts the entry for this action by the node itself.
    pub fn of_node(self) -> AuditAction {
        AuditAction::of_node(self.as_str())
    }
}
