//! Finds the steps where copies of the same message converge.
//!
//! Go Hermod forwards only the first copy to arrive. Hermod forwards every copy, because they may
//! differ.

use std::collections::{BTreeSet, HashSet};

use super::{fragment::ERROR, graph_builder::LegacyWorkflowEdge};

/// Maximum number of pairs of copies to examine.
const PAIRS_MAX: usize = 1_000_000;

/// Returns the steps that two copies of one message can both reach. The graph has `step_count` steps
/// connected by `edges`; `forks` marks the steps that send each message along the edges of only one
/// label.
pub(super) fn convergence_points(
    step_count: usize,
    edges: &[LegacyWorkflowEdge],
    forks: &[bool],
) -> BTreeSet<usize> {
    let mut successors: Vec<Vec<&LegacyWorkflowEdge>> = vec![Vec::new(); step_count];
    for edge in edges {
        successors[edge.from].push(edge);
    }
    let Some(order) = topological_order(step_count, edges) else {
        // The graph has a cycle, which validation rejects.
        return BTreeSet::new();
    };
    let (mut points, mut seen, mut pending) = (BTreeSet::new(), HashSet::new(), Vec::new());
    let mut visit = |a: usize, b: usize, pending: &mut Vec<(usize, usize)>| {
        if a == b {
            points.insert(a);
        } else if seen.len() < PAIRS_MAX && seen.insert((a.min(b), a.max(b))) {
            pending.push((a, b));
        }
    };
    for (step, outgoing) in successors.iter().enumerate() {
        for (index, a) in outgoing.iter().enumerate() {
            for b in &outgoing[index + 1..] {
                if a.to != b.to && can_take_both(a, b, forks[step]) {
                    visit(a.to, b.to, &mut pending);
                }
            }
        }
    }
    while let Some((a, b)) = pending.pop() {
        // Advance the upstream copy, so that it can catch up with the other.
        let (upstream, downstream) = if order[a] < order[b] { (a, b) } else { (b, a) };
        for edge in &successors[upstream] {
            visit(edge.to, downstream, &mut pending);
        }
    }
    points
}

/// Returns whether one message can take both outgoing edges of a step.
fn can_take_both(a: &LegacyWorkflowEdge, b: &LegacyWorkflowEdge, is_fork: bool) -> bool {
    let (a, b) = (a.label.as_str(), b.label.as_str());
    let are_branches = is_fork && !a.is_empty() && !b.is_empty();
    a == b || !(are_branches || a == ERROR || b == ERROR)
}

/// Returns each step's index in a topological order, or `None` if the graph has a cycle.
fn topological_order(step_count: usize, edges: &[LegacyWorkflowEdge]) -> Option<Vec<usize>> {
    let mut in_degree = vec![0_usize; step_count];
    let mut successors: Vec<Vec<usize>> = vec![Vec::new(); step_count];
    for edge in edges {
        in_degree[edge.to] += 1;
        successors[edge.from].push(edge.to);
    }
    let mut pending: Vec<usize> = (0..step_count)
        .filter(|step| in_degree[*step] == 0)
        .collect();
    let (mut order, mut next_rank) = (vec![0; step_count], 0);
    while let Some(step) = pending.pop() {
        order[step] = next_rank;
        next_rank += 1;
        for to in &successors[step] {
            in_degree[*to] -= 1;
            if in_degree[*to] == 0 {
                pending.push(*to);
            }
        }
    }
    (next_rank == step_count).then_some(order)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converging(edges: &[(usize, usize, &str)], forks: &[usize]) -> Vec<usize> {
        let edges = edges.iter().map(|(from, to, label)| LegacyWorkflowEdge {
            from: *from,
            to: *to,
            label: (*label).to_owned(),
            pointer: String::new(),
        });
        let forks: Vec<bool> = (0..8).map(|step| forks.contains(&step)).collect();
        convergence_points(8, &edges.collect::<Vec<_>>(), &forks)
            .into_iter()
            .collect()
    }

    #[test]
    fn finds_steps_where_copies_converge() {
        // 0 fans out to 1 and 2, which both lead to 3.
        let diamond = [(0, 1, ""), (0, 2, ""), (1, 3, ""), (2, 3, ""), (3, 4, "")];
        assert_eq!(converging(&diamond, &[]), [3]);
        let branches = [
            (0, 1, "true"),
            (0, 2, "false"),
            (1, 3, ""),
            (2, 3, ""),
            (3, 4, ""),
        ];
        assert_eq!(converging(&branches, &[0]), [0; 0]);
        assert_eq!(converging(&branches, &[]), [3]);
        let both = [
            (0, 1, "true"),
            (0, 2, "false"),
            (0, 5, ""),
            (1, 3, ""),
            (5, 3, ""),
        ];
        // Every message takes an unlabeled edge.
        assert_eq!(converging(&both, &[0]), [3]);
        let deep = [
            (0, 1, ""),
            (1, 2, ""),
            (2, 3, ""),
            (0, 3, ""),
            (3, 4, ""),
            (0, 6, ""),
        ];
        assert_eq!(converging(&deep, &[]), [3]);
        assert_eq!(converging(&[(0, 1, ""), (1, 0, "")], &[]), [0; 0]);
    }
}
