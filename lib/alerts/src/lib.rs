//! Alert rules, alert state and notifications.
//!
//! A [`PlatformSnapshot`] is one node's snapshot of the platform. [`AlertEvaluator`] evaluates
//! [`AlertRules`] against it and tracks one [`Alert`] per matching condition, from firing to
//! resolved. An [`AlertNotification`] reports alerts over the channels configured in
//! [`NotificationSettings`].
//!
//! This crate does not read the wall clock or persist state; the caller does both.

mod alert;
mod buffer;
mod channel;
mod compat;
mod duration;
mod evaluator;
mod notice;
mod rule;
mod snapshot;
mod store;
mod table;

pub use alert::Alert;
pub use buffer::BufferObservation;
pub use channel::{
    ChannelTestResult, NotificationChannel, NotificationSender, NotificationSettings, web_client,
};
#[doc(hidden)]
pub use compat::*;
pub use duration::CompactDuration;
pub use evaluator::{AlertEvaluator, AlertUpdate};
pub use notice::{
    AlertEvent, AlertNotification, NotificationDelivery, NotificationDeliveryState,
    NotificationLine,
};
pub use rule::{AlertKind, AlertRule, AlertRules, AlertSettingError};
pub use snapshot::{
    BlockedConnector, NodeObservation, PlatformSnapshot, SlotRetention, WorkflowAlertStatus,
    WorkflowObservation,
};
pub use store::StoreObservation;
pub use table::TableObservation;

/// Name of the setting that holds the alert rules.
pub const RULES_SETTING: &str = "alert_rules";

/// Name of the setting that holds the notification channels.
pub const NOTIFICATION_SETTING: &str = "notification_settings";

/// Prefix of the settings that store alerts, followed by the alert ID.
pub const ALERT_KEY_PREFIX: &str = ".alerts/";

/// Prefix of the settings that store notifications, followed by the notification ID.
pub const NOTICE_KEY_PREFIX: &str = ".notices/";
