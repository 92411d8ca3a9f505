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
    at: i64,
    group: String,
    key: ModelJson,
    sum: Option<ExactDecimal>,
    max: Option<ModelJson>,
}

impl WindowRow {
    fn from_message(item: &ModelMessage, is_grouped: bool, path: &str) -> Option<Self> {
        let json = item.json.as_ref()?;
        let key = json.get("k").cloned().unwrap_or(ModelJson::Null);
        let is_comparable = matches!(
            key,
            ModelJson::Null | ModelJson::Number(_) | ModelJson::Text(_)
        );
        is_comparable.then_some(())?;
        Some(Self {
            at: event_time(item, path)?,
            group: group_key(item, is_grouped)?,
            sum: ExactDecimal::parse(json.get("n")).ok()?,
            max: (key != ModelJson::Null).then(|| key.clone()),
            key,
        })
    }

    /// Returns the start and end of each window that the row belongs to.
    fn windows(&self, windowing: ModelWindowing, all: &[(i64, String)]) -> Vec<(i64, i64)> {
        match windowing {
            ModelWindowing::Windows { size, step } => {
                let last = self.at.div_euclid(step) * step;
                let starts = (0..=size / step).map(|back| last - back * step);
                let starts = starts.filter(|start| start + size > self.at);
                starts.map(|start| (start, start + size)).collect()
            }
            ModelWindowing::Sessions { gap } => {
                let (mut start, mut end) = (self.at, self.at);
                let others = all.iter().filter(|(_, group)| *group == self.group);
                let others = others.map(|(at, _)| *at);
                while let Some(neighbor) = others.clone().find(|at| {
                    (start - gap..=end + gap).contains(at) && !(start..=end).contains(at)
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
    (node, is_grouped, path): (&str, bool, &str),
    (windowing, watermark): (ModelWindowing, &mut i64),
    items: impl Iterator<Item = ModelMessage>,
) -> (BranchOutputs, Vec<ModelMessage>) {
    let (mut rows, mut rejected) = (Vec::new(), Vec::new());
    for item in items {
        match WindowRow::from_message(&item, is_grouped, path) {
            Some(row) => rows.push((row, item)),
            None => rejected.push(item),
        }
    }
    let (mut open, mut late, mut round) = (Vec::new(), Vec::new(), 0);
    let all: Vec<_> = rows
        .iter()
        .map(|(row, _)| (row.at, row.group.clone()))
        .collect();
    for (row, item) in rows {
        let windows = row.windows(windowing, &all);
        round = item.round;
        if !windows.is_empty() && windows.iter().all(|(_, end)| *end <= *watermark) {
            late.push(("late", item));
        } else {
            open.push((row, windows));
        }
    }
    let mut windows: BTreeMap<_, Vec<&WindowRow>> = BTreeMap::new();
    for (row, all) in &open {
        for window in all.iter().filter(|(_, end)| *end > *watermark) {
            windows.entry((*window, &*row.group)).or_default().push(row);
        }
    }
    let last = windows.keys().map(|((_, end), _)| *end).max();
    *watermark = last.unwrap_or(i64::MIN).max(*watermark);
    let outputs = windows.into_iter().map(|(((start, end), group), rows)| {
        let time = |ms| ModelJson::text(Timestamp::from_millisecond(ms).expect("time").to_string());
        let sums = rows.iter().filter_map(|row| row.sum);
        let sum = sums
            .reduce(ExactDecimal::plus)
            .map_or(ModelJson::Null, ExactDecimal::json);
        let max = rows.iter().filter_map(|row| row.max.clone());
        let max = max.reduce(|left, right| if is_less(&left, &right) { right } else { left });
        let mut json = ModelJson::Object(Vec::new());
        if is_grouped {
            json.set("k", rows[0].key.clone());
        }
        json.set("window_start", time(start));
        json.set("window_end", time(end));
        json.set("count", ModelJson::number(rows.len()));
        json.set("sum", sum);
        json.set("of.max", max.unwrap_or(ModelJson::Null));
        let name = if is_grouped {
            format!("\"k\":{group}")
        } else {
            "all".to_owned()
        };
        let item = ModelMessage {
            id: format!("w/{node}/{name}/{start}"),
            key: group.to_owned(),
            text: String::new(),
            json: Some(json),
            is_changed: true,
            round,
        };
        ("", item)
    });
    (late.into_iter().chain(outputs).collect(), rejected)
}

/// Orders numbers by value, and before strings.
fn is_less(left: &ModelJson, right: &ModelJson) -> bool {
    match (left, right) {
        (ModelJson::Number(left), ModelJson::Number(right)) => {
            let size = |text: &str| text.parse::<f64>().expect("number");
            size(left) < size(right)
        }
        (ModelJson::Text(left), ModelJson::Text(right)) => left < right,
        (left, _) => matches!(left, ModelJson::Number(_)),
    }
}
