//! Draws graphs and messages.

use rand::{RngExt as _, rngs::StdRng, seq::IndexedRandom as _};

use super::{
    expected::Item,
    graph::{Alone, Edge, Frame, Graph, Node, OnError, Test, Work},
    json::Json,
};

/// Noon of a day.
const NOON: i64 = 1_767_268_800_000;

/// Time between two messages, in milliseconds.
const BETWEEN: i64 = 397;

/// In which order messages come to a node: that of the messages that one node lets out, or none that is certain.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    Of(usize),
    None,
}

/// Draws a graph.
pub(super) fn graph(random: &mut StdRng) -> Graph {
    let mut draft = Draft {
        graph: Graph {
            nodes: vec![Node {
                id: "source".to_owned(),
                work: Work::Source,
                on_error: OnError::Fail,
            }],
            edges: Vec::new(),
        },
        orders: vec![Order::Of(0)],
        times: vec!["at"],
        random,
    };
    let inner = draft.random.random_range(0..8);
    for _ in 0..inner {
        draft.add_inner();
    }
    draft.add_sinks();
    draft.graph
}

/// Draws what a graph becomes while its workflow is stopped: a node does something else. What comes behind nodes that remember stays, since
/// nobody can tell from outside when they let something out.
pub(super) fn changed(graph: &Graph, random: &mut StdRng) -> Graph {
    let mut changed = graph.clone();
    let is_behind = |at: usize| {
        let mut nodes = (0..at).filter(|node| graph.nodes[*node].work.remembers());
        nodes.any(|node| graph.leads_to(node, at))
    };
    let nodes = (1..graph.nodes.len()).filter(|at| !graph.nodes[*at].work.is_end());
    let nodes: Vec<usize> = nodes.filter(|at| !is_behind(*at)).collect();
    if let Some(at) = nodes.choose(random) {
        let ways = graph.nodes[*at].work.ways();
        let mut draft = Draft {
            graph: graph.clone(),
            orders: Vec::new(),
            times: Vec::new(),
            random,
        };
        let mut works = std::iter::repeat_with(|| draft.work());
        // An edge may lead on from its errors.
        let work = works.find(|work| work.ways() == ways && !matches!(work, Work::Approve));
        changed.nodes[*at].work = work.expect("a node");
    }
    changed
}

struct Draft<'a> {
    graph: Graph,
    /// By node: the order of what it lets out.
    orders: Vec<Order>,
    /// By node: where the time stands in what it lets out.
    times: Vec<&'static str>,
    random: &'a mut StdRng,
}

impl Draft<'_> {
    /// Returns all ways out of nodes so far.
    fn ways(&self) -> Vec<(usize, &'static str)> {
        let nodes = self.graph.nodes.iter().enumerate();
        let ways = nodes.flat_map(|(at, node)| {
            let mut ways = node.work.ways();
            match node.work {
                Work::Source | Work::Sink | Work::Approve => {}
                Work::Deduplicate { .. } => ways.push("duplicate"),
                Work::Aggregate { .. } | Work::Join { .. } => ways.push("late"),
                _ if node.work.remembers() => {}
                _ if node.on_error == OnError::Fail => ways.push("error"),
                _ => {}
            }
            ways.into_iter().map(move |way| (at, way))
        });
        ways.collect()
    }

    /// Draws one or two ways that lead to the next node; the later a node, the likelier it is.
    fn draw_ways(&mut self) -> Vec<(usize, &'static str)> {
        let ways = self.ways();
        let count = if self.random.random_bool(0.3) { 2 } else { 1 };
        let mut drawn = Vec::new();
        for _ in 0..count {
            let at = self.random.random_range(0..ways.len());
            let at = at.max(self.random.random_range(0..ways.len()));
            if !drawn.contains(&ways[at]) {
                drawn.push(ways[at]);
            }
        }
        drawn
    }

    fn add(&mut self, id: String, work: Work, on_error: OnError, from: &[(usize, &'static str)]) {
        let to = self.graph.nodes.len();
        let edges = from.iter().map(|(from, way)| Edge {
            from: *from,
            way,
            to,
        });
        self.graph.edges.extend(edges);
        self.graph.nodes.push(Node { id, work, on_error });
    }

    fn add_inner(&mut self) {
        let from = self.draw_ways();
        let orders: Vec<Order> = from.iter().map(|(at, _)| self.orders[*at]).collect();
        let order = if orders.iter().all(|order| *order == orders[0]) {
            orders[0]
        } else {
            Order::None
        };
        let time = self.times[from[0].0];
        let at = self.graph.nodes.len();
        let work = if self.random.random_bool(0.3) {
            self.memory(order, &from, time)
        } else {
            self.work()
        };
        let on_error = match self.random.random_range(0..8) {
            0 if !work.remembers() && work.ways() == [""] => OnError::Continue,
            1 if !work.remembers() => OnError::Drop,
            _ => OnError::Fail,
        };
        self.times.push(match work {
            Work::Aggregate { .. } => "window_end",
            _ => time,
        });
        self.orders.push(match work {
            Work::Count { .. } | Work::Deduplicate { .. } => Order::Of(at),
            _ if work.remembers() => Order::None,
            _ => order,
        });
        self.add(format!("n{at}"), work, on_error, &from);
    }

    /// Draws a node that remembers. What hangs on the order of messages gets them in one that is certain.
    fn memory(&mut self, order: Order, from: &[(usize, &'static str)], time: &'static str) -> Work {
        let (is_grouped, adds) = (self.random.random_bool(0.7), self.random.random_bool(0.5));
        match self.random.random_range(0..6) {
            0 if order != Order::None => Work::Count { is_grouped, adds },
            1 if order != Order::None => Work::Deduplicate { is_grouped },
            2 if self.random.random_bool(0.5) => Work::Collect {
                merges: self.random.random_bool(0.5),
            },
            2 => Work::Wait([0, 0, 3, 20].choose(self.random).copied().unwrap()),
            3 | 4 if from.len() == 2 && from[0].0 != from[1].0 => Work::Join {
                left: from[0].0,
                right: from[1].0,
                within: self.random.random_range(1..4000),
                alone: *[Alone::Inner, Alone::Left, Alone::Outer]
                    .choose(self.random)
                    .unwrap(),
            },
            _ => Work::Aggregate {
                is_grouped,
                frame: self.frame(),
                time,
                is_live: order != Order::None && time == "at" && self.random.random_bool(0.5),
            },
        }
    }

    fn frame(&mut self) -> Frame {
        let size = self.random.random_range(1..5000);
        match self.random.random_range(0..4) {
            0 => Frame::Sessions {
                // No message comes at the very end of a window: whether it counts there would hang on the others.
                gap: size + i64::from(size % BETWEEN == 0),
            },
            1 => Frame::Windows {
                size,
                step: self.random.random_range(size / 5 + 1..size * 2 + 2),
            },
            _ => Frame::Windows { size, step: size },
        }
    }

    fn test(&mut self) -> Test {
        match self.random.random_range(0..3) {
            0 => Test::Is(["a", "b"].choose(self.random).unwrap()),
            1 => Test::Above([0, 5, 100].choose(self.random).copied().unwrap()),
            _ => Test::Exists(["o", "k", "n"].choose(self.random).unwrap()),
        }
    }

    fn work(&mut self) -> Work {
        let field = |random: &mut StdRng| *["k", "n", "o", "o.x", "items"].choose(random).unwrap();
        match self.random.random_range(0..15) {
            0 => Work::Filter(self.test()),
            1 => Work::Condition(self.test()),
            2 => Work::Switch(vec!["a", "b"]),
            3 => {
                let rules = (0..self.random.random_range(1..3))
                    .map(|_| self.test())
                    .collect();
                Work::Router(rules, false)
            }
            4 => Work::Router(vec![Test::Is("a"), Test::Exists("n")], true),
            5 => {
                let value = Json::Object(vec![("z".to_owned(), Json::number("2.50"))]);
                Work::Put(vec![("m", Json::text("x")), (field(self.random), value)])
            }
            6 => Work::Copy(field(self.random), "o.copy"),
            7 => {
                let dropped = self.random.random_bool(0.5).then_some("b");
                Work::Program(["k", "n"].choose(self.random).unwrap(), "copy", dropped)
            }
            8 => Work::Rename(vec![("k", "n"), ("n", "k")]),
            9 => Work::Rename(vec![(field(self.random), "renamed")]),
            10 => Work::DropFields(vec![field(self.random), "o.y"]),
            11 => Work::OnlyFields(vec!["n", "at", "o.x", "k"]),
            12 if self.random.random_bool(0.5) => Work::Text(field(self.random)),
            12 => Work::Number(
                *[OnError::Fail, OnError::Continue, OnError::Drop]
                    .choose(self.random)
                    .unwrap(),
            ),
            13 => Work::Approve,
            _ => Work::Foreach {
                keep_rest: self.random.random_bool(0.6),
            },
        }
    }

    /// Adds sinks, so that most ways end in one.
    fn add_sinks(&mut self) {
        let count = self.random.random_range(1..4);
        let first = self.graph.nodes.len();
        for nth in 0..count {
            let from = self.draw_ways();
            self.add(format!("sink{nth}"), Work::Sink, OnError::Fail, &from);
            self.orders.push(Order::None);
            self.times.push("");
        }
        for (from, way) in self.ways() {
            let mut edges = self.graph.edges.iter();
            if ["error", "duplicate", "late"].contains(&way)
                || edges.any(|one| (one.from, one.way) == (from, way))
            {
                continue;
            }
            if self.random.random_bool(0.8) {
                let to = self.random.random_range(first..first + count);
                self.graph.edges.push(Edge { from, way, to });
            }
        }
    }
}

/// Lets the source come to its end before the last messages, now and then.
pub(super) fn end_early(graph: &Graph, messages: &mut [Item], random: &mut StdRng) {
    // Which messages a session that has ended is late for would hang on their order.
    let hangs = |node: &Node| match node.work {
        Work::Aggregate { frame, is_live, .. } => {
            matches!(frame, Frame::Sessions { .. }) && !is_live
        }
        _ => false,
    };
    if random.random_bool(0.4) && !graph.nodes.iter().any(hangs) {
        let first = random.random_range(0..messages.len());
        messages[first..].iter_mut().for_each(|item| item.round = 1);
    }
}

/// Draws the messages of a source. Their times grow.
pub(super) fn messages(random: &mut StdRng) -> Vec<Item> {
    let count = random.random_range(1..25);
    let messages = (0..count).map(|nth: i64| {
        let json = (!random.random_bool(0.03)).then(|| payload(nth, random));
        let text = json
            .as_ref()
            .map_or_else(|| "no {json".to_owned(), |json| json.spelled(random));
        Item {
            id: nth.to_string(),
            key: format!("key{}", random.random_range(0..3)),
            text,
            json,
            is_changed: false,
            round: 0,
        }
    });
    messages.collect()
}

fn payload(nth: i64, random: &mut StdRng) -> Json {
    let mut fields = Vec::new();
    let field = |name: &str, value: Json| (name.to_owned(), value);
    if random.random_bool(0.9) {
        let at = NOON + nth * BETWEEN;
        fields.push(field("at", Json::number(at)));
    }
    if random.random_bool(0.9) {
        fields.push(field("k", group(random)));
    }
    if random.random_bool(0.9) {
        fields.push(field("n", amount(random)));
    }
    if random.random_bool(0.5) {
        let count = random.random_range(0..4);
        let items = (0..count).map(|_| match random.random_range(0..3) {
            0 => amount(random),
            _ => Json::Object(vec![
                field("n", amount(random)),
                field("at", Json::number(NOON + nth * BETWEEN)),
                field("k", group(random)),
            ]),
        });
        fields.push(field("items", Json::List(items.collect())));
    } else if random.random_bool(0.1) {
        fields.push(field("items", Json::text("none")));
    }
    match random.random_range(0..4) {
        0 => {}
        1 => fields.push(field("o", Json::Null)),
        2 => fields.push(field(
            "o",
            Json::Object(vec![
                field("y", Json::Flag(true)),
                field("x", amount(random)),
                field("a", Json::List(vec![])),
            ]),
        )),
        _ => fields.push(field("o", Json::number(5))),
    }
    for name in ["zz", "é \"/\\", "b"] {
        if random.random_bool(0.4) {
            let inner = Json::Object(vec![field("z", amount(random)), field("", group(random))]);
            fields.push(field(name, inner));
        }
    }
    // Keys are in no order that anybody could restore.
    for at in (1..fields.len()).rev() {
        fields.swap(at, random.random_range(0..=at));
    }
    Json::Object(fields)
}

fn group(random: &mut StdRng) -> Json {
    match random.random_range(0..10) {
        0 => Json::Null,
        1 => Json::number(1),
        2 => Json::text("é/\"\n"),
        3..6 => Json::text("a"),
        6..9 => Json::text("b"),
        _ => Json::text("c"),
    }
}

fn amount(random: &mut StdRng) -> Json {
    let numbers = [
        "1.10",
        "1e+3",
        "18446744073709551615",
        "-0.5",
        "7",
        "0",
        "0.30000000000000001",
    ];
    match random.random_range(0..12) {
        0 => Json::text("abc"),
        1 => Json::text("12"),
        2 => Json::text("1,234"),
        3 => Json::text("007"),
        _ => Json::number(numbers.choose(random).unwrap()),
    }
}
