//! Finds the steps where copies of the same message converge.
//!
//! Go Hermod forwards only the first copy to arrive. Hermod forwards every copy, because they may
//! differ.

use std::collections::{BTreeSet, HashSet};

use super::{fragment::ERROR, graph_builder::LegacyWorkflowEdge};

/// Maximum number of pairs of copies to examine.
const PAIRS_MAX: usize = 1_000_000;

/// Returns the steps that two copies of one message can both reach. The graph has `count` steps
/// connected by `links`; `forks` marks the steps that send each message along the edges of only one
/// label.
pub(super) fn convergence_points(
    count: usize,
    links: &[LegacyWorkflowEdge],
    forks: &[bool],
) -> BTreeSet<usize> {
    let mut next: Vec<Vec<&LegacyWorkflowEdge>> = vec![Vec::new(); count];
    for link in links {
        next[link.from].push(link);
    }
    let Some(order) = topological_order(count, links) else {
        // The graph has a cycle, which validation rejects.
        return BTreeSet::new();
    };
    let (mut found, mut seen, mut pending) = (BTreeSet::new(), HashSet::new(), Vec::new());
    let mut visit = |one: usize, other: usize, pending: &mut Vec<(usize, usize)>| {
        if one == other {
            found.insert(one);
        } else if seen.len() < PAIRS_MAX && seen.insert((one.min(other), one.max(other))) {
            pending.push((one, other));
        }
    };
    for (at, outgoing) in next.iter().enumerate() {
        for (nth, one) in outgoing.iter().enumerate() {
            for other in &outgoing[nth + 1..] {
                if one.to != other.to && can_take_both(one, other, forks[at]) {
                    visit(one.to, other.to, &mut pending);
                }
            }
        }
    }
    while let Some((one, other)) = pending.pop() {
        // Advance the upstream copy, so that it can catch up with the other.
        let (first, last) = if order[one] < order[other] {
            (one, other)
        } else {
            (other, one)
        };
        for link in &next[first] {
            visit(link.to, last, &mut pending);
        }
    }
    found
}

/// Returns whether one message can take both outgoing edges of a step.
fn can_take_both(one: &LegacyWorkflowEdge, other: &LegacyWorkflowEdge, is_fork: bool) -> bool {
    let (one, other) = (one.label.as_str(), other.label.as_str());
    let are_branches = is_fork && !one.is_empty() && !other.is_empty();
    one == other || !(are_branches || one == ERROR || other == ERROR)
}

/// Returns each step's index in a topological order, or `None` if the graph has a cycle.
fn topological_order(count: usize, links: &[LegacyWorkflowEdge]) -> Option<Vec<usize>> {
    let mut in_degree = vec![0_usize; count];
    let mut next: Vec<Vec<usize>> = vec![Vec::new(); count];
    for link in links {
        in_degree[link.to] += 1;
        next[link.from].push(link.to);
    }
    let mut pending: Vec<usize> = (0..count).filter(|at| in_degree[*at] == 0).collect();
    let (mut order, mut placed) = (vec![0; count], 0);
    while let Some(at) = pending.pop() {
        order[at] = placed;
        placed += 1;
        for to in &next[at] {
            in_degree[*to] -= 1;
            if in_degree[*to] == 0 {
                pending.push(*to);
            }
        }
    }
    (placed == count).then_some(order)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converging(links: &[(usize, usize, &str)], forks: &[usize]) -> Vec<usize> {
        let links = links.iter().map(|(from, to, label)| LegacyWorkflowEdge {
            from: *from,
            to: *to,
            label: (*label).to_owned(),
            pointer: String::new(),
        });
        let forks: Vec<bool> = (0..8).map(|at| forks.contains(&at)).collect();
        convergence_points(8, &links.collect::<Vec<_>>(), &forks)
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
