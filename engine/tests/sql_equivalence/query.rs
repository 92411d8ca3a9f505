//! Operator configurations and the equivalent SQL. Times are in hours since the Unix epoch.

use rand::{RngExt as _, rngs::StdRng};
use serde_json::{Value, json};

use super::table::RandomTable;

/// The key of the document `d`: a number in its shortest spelling, or text as it is.
const KEY: &str = "CASE jsonb_typeof(d->'k') WHEN 'number' THEN trim_scale((d->>'k')::numeric)::text ELSE d->>'k' END";

pub(super) struct OperatorQuery {
    pub(super) kind: &'static str,
    pub(super) config: Value,
    pub(super) tables: usize,
    pub(super) disorder_hours: i64,
    /// Selects the rows of `input` that are not late, as `on_time`. In `input`, `seen` is the latest
    /// time among the earlier rows of the same table.
    on_time: String,
    /// Selects the expected results.
    expected: String,
    /// The same columns, from a result `d` of the operator.
    columns: String,
}

impl OperatorQuery {
    pub(super) fn generate(seed: u64, rng: &mut StdRng) -> Self {
        let length = rng.random_range(1..9);
        let wait = rng.random_range(0..4);
        match seed % 8 {
            0 => Self::join("inner", "INNER", length, wait),
            1 => Self::join("left", "LEFT", length, wait),
            2 => Self::join("outer", "FULL", length, wait),
            3 => Self::sliding(length, length, wait),
            4 => Self::sliding(length, rng.random_range(1..=length), wait),
            5 => Self::local_days(wait),
            6 => Self::sessions(length, wait),
            _ => Self::deduplicate(),
        }
    }

    /// Returns a query for the differences between the operator's output and the expected one.
    pub(super) fn differences(
        &self,
        tables: &[RandomTable],
        results: &Value,
        late: &Value,
    ) -> String {
        let rows: Value = tables.iter().flat_map(|table| table.rows.clone()).collect();
        let Self {
            on_time,
            expected,
            columns,
            ..
        } = self;
        format!(
            "SET jit = off;
             WITH typed AS (
                 SELECT (d->>'id')::int id, {KEY} k, (d->>'v')::numeric v,
                        CASE jsonb_typeof(d->'at') WHEN 'number' THEN (d->>'at')::int
                        ELSE extract(epoch FROM (d->>'at')::timestamptz)::int END / 3600 t
                 FROM jsonb_array_elements('{rows}') d),
             input AS (
                 SELECT *, coalesce(max(t) OVER (PARTITION BY id / 1000 ORDER BY id
                     ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING), 0) seen FROM typed),
             on_time AS ({on_time}),
             expected AS ({expected}),
             actual AS (SELECT {columns} FROM jsonb_array_elements('{results}') d),
             expected_late AS (SELECT id FROM input EXCEPT SELECT id FROM on_time),
             late AS (SELECT (d->>'id')::int FROM jsonb_array_elements('{late}') d)
             SELECT 'missing', r::text FROM (TABLE expected EXCEPT ALL TABLE actual) r UNION ALL
             SELECT 'extra', r::text FROM (TABLE actual EXCEPT ALL TABLE expected) r UNION ALL
             SELECT 'not late', r::text FROM (TABLE expected_late EXCEPT ALL TABLE late) r UNION ALL
             SELECT 'late', r::text FROM (TABLE late EXCEPT ALL TABLE expected_late) r"
        )
    }

    fn join(kind: &str, sql_kind: &str, within: i64, wait: i64) -> Self {
        Self {
            kind: "join",
            config: json!({
                "left": "s0", "right": "s1", "on": ["k"], "to": "right", "kind": kind, "time": "at",
                "within": format!("{within}h"), "wait": format!("{wait}h"), "idle": "0s"
            }),
            tables: 2,
            // Beyond `wait`, a row is also late if its partner happens to have been emitted alone.
            disorder_hours: if kind == "inner" { 16 } else { wait },
            on_time: format!("SELECT * FROM input WHERE t + {within} + {wait} > seen"),
            expected: format!(
                "SELECT l.id l_id, r.id r_id FROM (SELECT * FROM on_time WHERE id < 1000) l
                 {sql_kind} JOIN (SELECT * FROM on_time WHERE id >= 1000) r
                 ON l.k = r.k AND abs(l.t - r.t) <= {within}"
            ),
            columns: "(d->>'id')::int, (d->'right'->>'id')::int".to_owned(),
        }
    }

    fn sliding(size: i64, step: i64, wait: i64) -> Self {
        let on_time = format!(
            "SELECT *, opens + {size} closes FROM input, generate_series(t - {size} + 1, t) opens
             WHERE opens % {step} = 0 AND opens + {size} + {wait} > seen"
        );
        Self::aggregate(
            json!({"size": format!("{size}h"), "step": format!("{step}h")}),
            wait,
            on_time,
        )
    }

    fn local_days(wait: i64) -> Self {
        let midnight = |days: u8| {
            format!(
                "extract(epoch FROM ((to_timestamp(t * 3600) AT TIME ZONE 'America/New_York')::date
             + {days})::timestamp AT TIME ZONE 'America/New_York') / 3600"
            )
        };
        let on_time = format!(
            "SELECT * FROM (SELECT *, {} opens, {} closes FROM input) d WHERE closes + {wait} > seen",
            midnight(0),
            midnight(1)
        );
        Self::aggregate(
            json!({"size": "1d", "time_zone": "America/New_York"}),
            wait,
            on_time,
        )
    }

    fn sessions(gap: i64, wait: i64) -> Self {
        let on_time = format!(
            "WITH gaps AS (
                 SELECT *, t - lag(t) OVER (PARTITION BY k ORDER BY t) > {gap} is_first
                 FROM input WHERE t + {gap} + {wait} > seen),
             numbered AS (
                 SELECT *, count(*) FILTER (WHERE is_first) OVER (PARTITION BY k ORDER BY t) n
                 FROM gaps)
             SELECT *, min(t) OVER w opens, max(t) OVER w + {gap} closes
             FROM numbered WINDOW w AS (PARTITION BY k, n)"
        );
        Self {
            // Beyond `wait`, a row is also late if its session happens to have been emitted.
            disorder_hours: wait,
            ..Self::aggregate(json!({"gap": format!("{gap}h")}), wait, on_time)
        }
    }

    /// `on_time` selects each row once per window, with the bounds `opens` and `closes`.
    fn aggregate(mut config: Value, wait: i64, on_time: String) -> Self {
        config["by"] = json!(["k"]);
        config["time"] = json!("at");
        config["wait"] = json!(format!("{wait}h"));
        config["idle"] = json!("0s");
        config["compute"] = ["count", "sum", "min", "max", "first", "last"]
            .into_iter()
            .map(|function| json!({"function": function, "field": "v", "to": function}))
            .chain([json!({"function": "count", "to": "rows"})])
            .collect();

        Self {
            kind: "aggregate",
            config,
            tables: 2,
            disorder_hours: 16,
            on_time,
            expected: "SELECT k, opens, closes, count(*) total, count(v), sum(v), min(v), max(v),
                           (array_agg(v ORDER BY t, id) FILTER (WHERE v IS NOT NULL))[1] earliest,
                           (array_agg(v ORDER BY t DESC, id DESC) FILTER (WHERE v IS NOT NULL))[1] latest
                       FROM on_time GROUP BY 1, 2, 3"
                .to_owned(),
            columns: format!(
                "{KEY}, extract(epoch FROM (d->>'window_start')::timestamptz) / 3600,
                 extract(epoch FROM (d->>'window_end')::timestamptz) / 3600,
                 (d->'rows')::int, (d->'count')::int, (d->>'sum')::numeric,
                 replace(d->>'min', ',', '.')::numeric, replace(d->>'max', ',', '.')::numeric,
                 replace(d->>'first', ',', '.')::numeric, replace(d->>'last', ',', '.')::numeric"
            ),
        }
    }

    fn deduplicate() -> Self {
        Self {
            kind: "deduplicate",
            config: json!({"by": ["k"]}),
            tables: 1,
            disorder_hours: 16,
            on_time: "TABLE input".to_owned(),
            expected: "SELECT id FROM input a
                       WHERE NOT EXISTS (SELECT FROM input b WHERE b.k = a.k AND b.id < a.id)"
                .to_owned(),
            columns: "(d->>'id')::int".to_owned(),
        }
    }
}
