//! Model of the `aggregate` step.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::{
    decimal::ExactDecimal,
    expected::ModelMessage,
    graph::ModelWindowing,
    json::ModelJson,
    stateful::{BranchOutputs, event_time, group_key},
};

/// The fields of a message that windows aggregate.
struct WindowRow {
    time_ms: i64,
    group: String,
    key: ModelJson,
    sum: Option<ExactDecimal>,
    max: Option<ModelJson>,
}

impl WindowRow {
    fn from_message(message: &ModelMessage, is_grouped: bool, path: &str) -> Option<Self> {
        let json = message.json.as_ref()?;
        let key = json.get("k").cloned().unwrap_or(ModelJson::Null);
        let is_comparable = matches!(
            key,
            ModelJson::Null | ModelJson::Number(_) | ModelJson::Text(_)
        );
        let is_ambiguous = key == ModelJson::text("1,234");
        (is_comparable && !is_ambiguous).then_some(())?;
        Some(Self {
            time_ms: event_time(message, path)?,
            group: group_key(message, is_grouped)?,
            sum: ExactDecimal::parse(json.get("n")).ok()?,
            max: (key != ModelJson::Null).then(|| key.clone()),
            key,
        })
    }

    /// Returns the start and end of each window that the row belongs to.
    fn windows(&self, windowing: ModelWindowing, all_events: &[(i64, String)]) -> Vec<(i64, i64)> {
        match windowing {
            ModelWindowing::Windows { size, step } => {
                let last = self.time_ms.div_euclid(step) * step;
                let starts = (0..=size / step).map(|steps_back| last - steps_back * step);
                let starts = starts.filter(|start| start + size > self.time_ms);
                starts.map(|start| (start, start + size)).collect()
            }
            ModelWindowing::Sessions { gap } => {
                let (mut start, mut end) = (self.time_ms, self.time_ms);
                let others = all_events.iter().filter(|(_, group)| *group == self.group);
                let others = others.map(|(time, _)| *time);
                while let Some(neighbor) = others.clone().find(|time| {
                    (start - gap..=end + gap).contains(time) && !(start..=end).contains(time)
                }) {
                    (start, end) = (start.min(neighbor), end.max(neighbor));
                }
                vec![(start, end + gap)]
            }
        }
    }
}

/// Emits all windows, except those that end at or before the watermark, which were emitted earlier.
pub(super) fn aggregate(
    (step_id, is_grouped, path): (&str, bool, &str),
    (windowing, watermark): (ModelWindowing, &mut i64),
    messages: impl Iterator<Item = ModelMessage>,
) -> (BranchOutputs, Vec<ModelMessage>) {
    let (mut rows, mut rejected) = (Vec::new(), Vec::new());
    for message in messages {
        match WindowRow::from_message(&message, is_grouped, path) {
            Some(row) => rows.push((row, message)),
            None => rejected.push(message),
        }
    }
    let (mut open, mut late, mut round) = (Vec::new(), Vec::new(), 0);
    let entries: Vec<_> = rows
        .iter()
        .map(|(row, _)| (row.time_ms, row.group.clone()))
        .collect();
    for (row, message) in rows {
        let windows = row.windows(windowing, &entries);
        round = message.round;
        if !windows.is_empty() && windows.iter().all(|(_, end)| *end <= *watermark) {
            late.push(("late", message));
        } else {
            open.push((row, windows));
        }
    }
    let mut windows: BTreeMap<_, Vec<&WindowRow>> = BTreeMap::new();
    for (row, entries) in &open {
        for window in entries.iter().filter(|(_, end)| *end > *watermark) {
            windows.entry((*window, &*row.group)).or_default().push(row);
        }
    }
    let latest_end = windows.keys().map(|((_, end), _)| *end).max();
    *watermark = latest_end.unwrap_or(i64::MIN).max(*watermark);
    let outputs = windows.into_iter().map(|(((start, end), _), rows)| {
        let sums = rows.iter().filter_map(|row| row.sum);
        let sum = sums
            .reduce(ExactDecimal::plus)
            .map_or(ModelJson::Null, ExactDecimal::json);
        let max = rows.iter().filter_map(|row| row.max.clone());
        let max = max.reduce(|left, right| if is_less(&left, &right) { right } else { left });
        let mut json = ModelJson::Object(Vec::new());
        let (key, group) = spelled_group(&rows, is_grouped);
        if is_grouped {
            json.set("k", key);
        }
        json.set("window_start", timestamp(start));
        json.set("window_end", timestamp(end));
        json.set("count", ModelJson::number(rows.len()));
        json.set("sum", sum);
        json.set("of.max", max.unwrap_or(ModelJson::Null));
        let name = if is_grouped {
            format!("\"k\":{group}")
        } else {
            "all".to_owned()
        };
        let message = ModelMessage {
            id: format!("w/{step_id}/{name}/{start}"),
            key: group,
            text: String::new(),
            json: Some(json),
            is_changed: true,
            round,
        };
        ("", message)
    });
    (late.into_iter().chain(outputs).collect(), rejected)
}

/// Returns the spelling of a window's key that its result uses, and that as text.
fn spelled_group(rows: &[&WindowRow], is_grouped: bool) -> (ModelJson, String) {
    rows.iter()
        .filter(|_| is_grouped)
        .max_by_key(|row| format!("{}}}", row.key))
        .map_or((ModelJson::Null, String::new()), |row| {
            (row.key.clone(), row.key.to_string())
        })
}

/// Orders what reads as a number by value and then by spelling, and before other strings.
fn is_less(left: &ModelJson, right: &ModelJson) -> bool {
    let rank = |value: &ModelJson| {
        let (ModelJson::Number(text) | ModelJson::Text(text)) = value else {
            unreachable!("other values are rejected");
        };
        (
            text.parse().unwrap_or(f64::INFINITY),
            matches!(value, ModelJson::Text(_)),
            text.clone(),
        )
    };
    rank(left) < rank(right)
}

fn timestamp(ms: i64) -> ModelJson {
    ModelJson::text(Timestamp::from_millisecond(ms).unwrap().to_string())
}
