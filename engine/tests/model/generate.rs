//! Generates random graphs and messages.

use rand::{RngExt as _, rngs::StdRng, seq::IndexedRandom as _};

use super::{
    expected::ModelMessage,
    graph::{
        ErrorPolicy, ModelEdge, ModelGraph, ModelJoinKind, ModelPredicate, ModelStep,
        ModelStepKind, ModelWindowing,
    },
    json::ModelJson,
};

/// Noon UTC on 2026-01-01, in Unix milliseconds.
const NOON: i64 = 1_767_268_800_000;

/// Interval between the event times of consecutive messages, in milliseconds.
const MESSAGE_INTERVAL_MS: i64 = 397;

/// Order in which messages reach a step: the output order of one particular step, or
/// nondeterministic.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ArrivalOrder {
    OutputOf(usize),
    Unordered,
}

/// Generates a random graph.
pub(super) fn graph(rng: &mut StdRng) -> ModelGraph {
    let mut generator = GraphGenerator {
        graph: ModelGraph {
            nodes: vec![ModelStep {
                id: "source".to_owned(),
                kind: ModelStepKind::Source,
                on_error: ErrorPolicy::Fail,
            }],
            edges: Vec::new(),
        },
        orders: vec![ArrivalOrder::OutputOf(0)],
        time_fields: vec!["at"],
        rng,
    };
    let inner_steps = generator.rng.random_range(0..8);
    for _ in 0..inner_steps {
        generator.add_inner();
    }
    generator.add_sinks();
    generator.graph
}

/// Generates an edit made while the workflow is stopped: one step is replaced. Steps downstream of
/// stateful operators are left alone, because a test cannot observe when those operators emit.
pub(super) fn mutate_graph(graph: &ModelGraph, rng: &mut StdRng) -> ModelGraph {
    let mut changed = graph.clone();
    let follows_stateful = |index: usize| {
        let mut nodes = (0..index).filter(|node| graph.nodes[*node].kind.is_stateful());
        nodes.any(|node| graph.leads_to(node, index))
    };
    let nodes = (1..graph.nodes.len()).filter(|index| !graph.nodes[*index].kind.is_terminal());
    let nodes: Vec<usize> = nodes.filter(|index| !follows_stateful(*index)).collect();
    if let Some(index) = nodes.choose(rng) {
        let branches = graph.nodes[*index].kind.branches();
        let mut generator = GraphGenerator {
            graph: graph.clone(),
            orders: Vec::new(),
            time_fields: Vec::new(),
            rng,
        };
        let mut kinds = std::iter::repeat_with(|| generator.stateless_step());
        // The step may have an error edge.
        let kind = kinds
            .find(|kind| kind.branches() == branches && !matches!(kind, ModelStepKind::Approve));
        changed.nodes[*index].kind = kind.expect("a compatible step is generated");
    }
    changed
}

struct GraphGenerator<'a> {
    graph: ModelGraph,
    /// Output order of each step.
    orders: Vec<ArrivalOrder>,
    /// Field that holds the event time in each step's output.
    time_fields: Vec<&'static str>,
    rng: &'a mut StdRng,
}

impl GraphGenerator<'_> {
    /// Returns the output branches of all steps generated so far.
    fn branches(&self) -> Vec<(usize, &'static str)> {
        let nodes = self.graph.nodes.iter().enumerate();
        let branches = nodes.flat_map(|(index, node)| {
            let mut branches = node.kind.branches();
            match node.kind {
                ModelStepKind::Source | ModelStepKind::Sink | ModelStepKind::Approve => {}
                ModelStepKind::Deduplicate { .. } => branches.push("duplicate"),
                ModelStepKind::Aggregate { .. } | ModelStepKind::Join { .. } => {
                    branches.push("late");
                }
                _ if node.kind.is_stateful() => {}
                _ if node.on_error == ErrorPolicy::Fail => branches.push("error"),
                _ => {}
            }
            branches.into_iter().map(move |branch| (index, branch))
        });
        branches.collect()
    }

    /// Picks one or two branches as inputs of the next step, favoring later steps.
    fn pick_inputs(&mut self) -> Vec<(usize, &'static str)> {
        let branches = self.branches();
        let count = if self.rng.random_bool(0.3) { 2 } else { 1 };
        let mut chosen = Vec::new();
        for _ in 0..count {
            let index = self.rng.random_range(0..branches.len());
            let index = index.max(self.rng.random_range(0..branches.len()));
            if !chosen.contains(&branches[index]) {
                chosen.push(branches[index]);
            }
        }
        chosen
    }

    fn add(
        &mut self,
        id: String,
        kind: ModelStepKind,
        on_error: ErrorPolicy,
        from: &[(usize, &'static str)],
    ) {
        let to = self.graph.nodes.len();
        let edges = from.iter().map(|(from, branch)| ModelEdge {
            from: *from,
            branch,
            to,
        });
        self.graph.edges.extend(edges);
        self.graph.nodes.push(ModelStep { id, kind, on_error });
    }

    fn add_inner(&mut self) {
        let from = self.pick_inputs();
        let orders: Vec<ArrivalOrder> = from.iter().map(|(index, _)| self.orders[*index]).collect();
        let order = if orders.iter().all(|order| *order == orders[0]) {
            orders[0]
        } else {
            ArrivalOrder::Unordered
        };
        let time = self.time_fields[from[0].0];
        let index = self.graph.nodes.len();
        let kind = if self.rng.random_bool(0.3) {
            self.stateful_step(order, &from, time)
        } else {
            self.stateless_step()
        };
        let on_error = match self.rng.random_range(0..8) {
            0 if !kind.is_stateful() && kind.branches() == [""] => ErrorPolicy::Continue,
            1 if !kind.is_stateful() => ErrorPolicy::Drop,
            _ => ErrorPolicy::Fail,
        };
        self.time_fields.push(match kind {
            ModelStepKind::Aggregate { .. } => "window_end",
            _ => time,
        });
        self.orders.push(match kind {
            ModelStepKind::Count { .. } | ModelStepKind::Deduplicate { .. } => {
                ArrivalOrder::OutputOf(index)
            }
            _ if kind.is_stateful() => ArrivalOrder::Unordered,
            _ => order,
        });
        self.add(format!("n{index}"), kind, on_error, &from);
    }

    /// Generates a stateful operator. Order-sensitive operators are only used where the input order
    /// is deterministic.
    fn stateful_step(
        &mut self,
        order: ArrivalOrder,
        from: &[(usize, &'static str)],
        time: &'static str,
    ) -> ModelStepKind {
        let (is_grouped, is_sum) = (self.rng.random_bool(0.7), self.rng.random_bool(0.5));
        match self.rng.random_range(0..6) {
            0 if order != ArrivalOrder::Unordered => ModelStepKind::Count { is_grouped, is_sum },
            1 if order != ArrivalOrder::Unordered => ModelStepKind::Deduplicate { is_grouped },
            2 if self.rng.random_bool(0.5) => ModelStepKind::Collect {
                merges: self.rng.random_bool(0.5),
            },
            2 => ModelStepKind::Wait([0, 0, 3, 20].choose(self.rng).copied().unwrap()),
            3 | 4 if from.len() == 2 && from[0].0 != from[1].0 => ModelStepKind::Join {
                left: from[0].0,
                right: from[1].0,
                within: self.rng.random_range(1..4000),
                kind: *[
                    ModelJoinKind::Inner,
                    ModelJoinKind::Left,
                    ModelJoinKind::Outer,
                ]
                .choose(self.rng)
                .unwrap(),
            },
            _ => ModelStepKind::Aggregate {
                is_grouped,
                windowing: self.windowing(),
                time,
                is_live: order != ArrivalOrder::Unordered
                    && time == "at"
                    && self.rng.random_bool(0.5),
            },
        }
    }

    fn windowing(&mut self) -> ModelWindowing {
        let size = self.rng.random_range(1..5000);
        match self.rng.random_range(0..4) {
            0 => ModelWindowing::Sessions {
                // Keeps messages off the exact end of a window, where their membership would depend
                // on other messages.
                gap: size + i64::from(size % MESSAGE_INTERVAL_MS == 0),
            },
            1 => ModelWindowing::Windows {
                size,
                step: self.rng.random_range(size / 5 + 1..size * 2 + 2),
            },
            _ => ModelWindowing::Windows { size, step: size },
        }
    }

    fn predicate(&mut self) -> ModelPredicate {
        match self.rng.random_range(0..3) {
            0 => ModelPredicate::Equals(["a", "b"].choose(self.rng).unwrap()),
            1 => ModelPredicate::GreaterThan([0, 5, 100].choose(self.rng).copied().unwrap()),
            _ => ModelPredicate::Exists(["o", "k", "n"].choose(self.rng).unwrap()),
        }
    }

    fn stateless_step(&mut self) -> ModelStepKind {
        let field = |rng: &mut StdRng| *["k", "n", "o", "o.x", "items"].choose(rng).unwrap();
        match self.rng.random_range(0..15) {
            0 => ModelStepKind::Filter(self.predicate()),
            1 => ModelStepKind::Condition(self.predicate()),
            2 => ModelStepKind::Switch(vec!["a", "b"]),
            3 => {
                let rules = (0..self.rng.random_range(1..3))
                    .map(|_| self.predicate())
                    .collect();
                ModelStepKind::Router(rules, false)
            }
            4 => ModelStepKind::Router(
                vec![ModelPredicate::Equals("a"), ModelPredicate::Exists("n")],
                true,
            ),
            5 => {
                let value = ModelJson::Object(vec![("z".to_owned(), ModelJson::number("2.50"))]);
                ModelStepKind::Set(vec![("m", ModelJson::text("x")), (field(self.rng), value)])
            }
            6 => ModelStepKind::Copy(field(self.rng), "o.copy"),
            7 => {
                let dropped = self.rng.random_bool(0.5).then_some("b");
                ModelStepKind::Program(["k", "n"].choose(self.rng).unwrap(), "copy", dropped)
            }
            8 => ModelStepKind::Rename(vec![("k", "n"), ("n", "k")]),
            9 => ModelStepKind::Rename(vec![(field(self.rng), "renamed")]),
            10 => ModelStepKind::DropFields(vec![field(self.rng), "o.y"]),
            11 => ModelStepKind::OnlyFields(vec!["n", "at", "o.x", "k"]),
            12 if self.rng.random_bool(0.5) => ModelStepKind::ToText(field(self.rng)),
            12 => ModelStepKind::ToNumber(
                *[ErrorPolicy::Fail, ErrorPolicy::Continue, ErrorPolicy::Drop]
                    .choose(self.rng)
                    .unwrap(),
            ),
            13 => ModelStepKind::Approve,
            _ => ModelStepKind::Foreach {
                keep_rest: self.rng.random_bool(0.6),
            },
        }
    }

    /// Adds sinks and connects most open branches to one of them.
    fn add_sinks(&mut self) {
        let count = self.rng.random_range(1..4);
        let first = self.graph.nodes.len();
        for index in 0..count {
            let from = self.pick_inputs();
            self.add(
                format!("sink{index}"),
                ModelStepKind::Sink,
                ErrorPolicy::Fail,
                &from,
            );
            self.orders.push(ArrivalOrder::Unordered);
            self.time_fields.push("");
        }
        for (from, branch) in self.branches() {
            let mut edges = self.graph.edges.iter();
            if ["error", "duplicate", "late"].contains(&branch)
                || edges.any(|edge| (edge.from, edge.branch) == (from, branch))
            {
                continue;
            }
            if self.rng.random_bool(0.8) {
                let to = self.rng.random_range(first..first + count);
                self.graph.edges.push(ModelEdge { from, branch, to });
            }
        }
    }
}

/// Sometimes makes the source end once before its last messages arrive.
pub(super) fn end_early(graph: &ModelGraph, messages: &mut [ModelMessage], rng: &mut StdRng) {
    // Which messages are late for a closed session would depend on their order.
    let is_order_dependent = |node: &ModelStep| match node.kind {
        ModelStepKind::Aggregate {
            windowing, is_live, ..
        } => matches!(windowing, ModelWindowing::Sessions { .. }) && !is_live,
        _ => false,
    };
    if rng.random_bool(0.4) && !graph.nodes.iter().any(is_order_dependent) {
        let first = rng.random_range(0..messages.len());
        messages[first..]
            .iter_mut()
            .for_each(|message| message.round = 1);
    }
}

/// Generates a source's messages, with increasing event times.
pub(super) fn messages(rng: &mut StdRng) -> Vec<ModelMessage> {
    let count = rng.random_range(1..25);
    let messages = (0..count).map(|index: i64| {
        let json = (!rng.random_bool(0.03)).then(|| payload(index, rng));
        let text = json
            .as_ref()
            .map_or_else(|| "no {json".to_owned(), |json| json.render_randomized(rng));
        ModelMessage {
            id: index.to_string(),
            key: format!("key{}", rng.random_range(0..3)),
            text,
            json,
            is_changed: false,
            round: 0,
        }
    });
    messages.collect()
}

fn payload(index: i64, rng: &mut StdRng) -> ModelJson {
    let mut fields = Vec::new();
    let field = |name: &str, value: ModelJson| (name.to_owned(), value);
    if rng.random_bool(0.9) {
        let position = NOON + index * MESSAGE_INTERVAL_MS;
        fields.push(field("at", ModelJson::number(position)));
    }
    if rng.random_bool(0.9) {
        fields.push(field("k", group(rng)));
    }
    if rng.random_bool(0.9) {
        fields.push(field("n", amount(rng)));
    }
    if rng.random_bool(0.5) {
        let count = rng.random_range(0..4);
        let items = (0..count).map(|_| match rng.random_range(0..3) {
            0 => amount(rng),
            _ => ModelJson::Object(vec![
                field("n", amount(rng)),
                field("at", ModelJson::number(NOON + index * MESSAGE_INTERVAL_MS)),
                field("k", group(rng)),
            ]),
        });
        fields.push(field("items", ModelJson::Array(items.collect())));
    } else if rng.random_bool(0.1) {
        fields.push(field("items", ModelJson::text("none")));
    }
    match rng.random_range(0..4) {
        0 => {}
        1 => fields.push(field("o", ModelJson::Null)),
        2 => fields.push(field(
            "o",
            ModelJson::Object(vec![
                field("y", ModelJson::Bool(true)),
                field("x", amount(rng)),
                field("a", ModelJson::Array(vec![])),
            ]),
        )),
        _ => fields.push(field("o", ModelJson::number(5))),
    }
    for name in ["zz", "é \"/\\", "b"] {
        if rng.random_bool(0.4) {
            let inner = ModelJson::Object(vec![field("z", amount(rng)), field("", group(rng))]);
            fields.push(field(name, inner));
        }
    }
    // Shuffles the keys so that their order cannot be reconstructed by sorting.
    for position in (1..fields.len()).rev() {
        fields.swap(position, rng.random_range(0..=position));
    }
    ModelJson::Object(fields)
}

fn group(rng: &mut StdRng) -> ModelJson {
    match rng.random_range(0..10) {
        0 => ModelJson::Null,
        1 => ModelJson::number(1),
        2 => ModelJson::text("é/\"\n"),
        3..6 => ModelJson::text("a"),
        6..9 => ModelJson::text("b"),
        _ => ModelJson::text("c"),
    }
}

fn amount(rng: &mut StdRng) -> ModelJson {
    let numbers = [
        "1.10",
        "1e+3",
        "18446744073709551615",
        "-0.5",
        "7",
        "0",
        "0.30000000000000001",
    ];
    match rng.random_range(0..12) {
        0 => ModelJson::text("abc"),
        1 => ModelJson::text("12"),
        2 => ModelJson::text("1,234"),
        3 => ModelJson::text("007"),
        _ => ModelJson::number(numbers.choose(rng).unwrap()),
    }
}
