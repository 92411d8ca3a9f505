//! Open dead letters by their cause: counted on each node, put together by whoever was asked.

use std::time::{Duration, Instant};

use hermod_api::platform::{
    Error, NodeAnswer,
    extended::{LetterGroup, LetterGroups},
};

use super::{
    cause::{Causes, add, cut},
    disk::Disk,
};

/// Longest time for a look at all of them; what was not seen by then is said to be missing.
pub(super) const LOOK_MAX: Duration = Duration::from_secs(2);

/// Counts those on this node's disk, of one workflow or of all. It reads the disk.
pub(super) fn groups(disk: &Disk, workflow: Option<&str>) -> Result<Causes, Error> {
    let deadline = Instant::now() + LOOK_MAX;
    let workflows = workflow.map_or_else(|| disk.workflows(), |id| vec![id.to_owned()]);
    if workflow.is_none() {
        disk.census.keep_only(&workflows);
    }
    let mut all = Causes {
        complete: true,
        ..Causes::default()
    };
    for workflow in workflows {
        let Some(place) = disk.place(&workflow) else {
            continue;
        };
        let found = disk.census.causes(&workflow, &place.letters, deadline)?;
        all.total += found.total;
        all.complete &= found.complete;
        all.groups.extend(found.groups.into_iter().map(|mut group| {
            group.workflow.clone_from(&workflow);
            group
        }));
    }
    all.complete &= cut(&mut all.groups);
    Ok(all)
}

/// Puts together what the nodes hold.
pub(crate) fn together(
    parts: impl IntoIterator<Item = Causes>,
    nodes: Vec<NodeAnswer>,
) -> LetterGroups {
    let mut all = LetterGroups {
        nodes,
        complete: true,
        ..LetterGroups::default()
    };
    for part in parts {
        all.total += part.total;
        all.complete &= part.complete;
        for group in part.groups {
            let is_same = |known: &&mut LetterGroup| {
                (&known.workflow, &known.origin, &known.kind, &known.reason)
                    == (&group.workflow, &group.origin, &group.kind, &group.reason)
            };
            match all.groups.iter_mut().find(is_same) {
                Some(known) => add(known, group),
                None => all.groups.push(group),
            }
        }
    }
    all.complete &= cut(&mut all.groups);
    all
}

#[cfg(test)]
mod tests {
    use hermod_api::platform;

    use super::*;

    fn one(reason: &str, sink: &str, count: u64, last_ms: u64) -> LetterGroup {
        let group = platform::LetterGroup {
            reason: reason.to_owned(),
            example: format!("{reason} at {last_ms}"),
            sinks: vec![sink.to_owned()],
            count,
            first_ms: last_ms,
            last_ms,
            ..platform::LetterGroup::default()
        };
        group.into()
    }

    #[test]
    fn what_nodes_hold_of_one_cause_is_one_group() {
        let part = |groups: Vec<LetterGroup>, complete| Causes {
            total: groups.iter().map(|group| group.count).sum(),
            groups,
            complete,
        };
        let parts = [
            part(vec![one("late", "a", 3, 10), one("torn", "a", 4, 5)], true),
            part(vec![one("late", "b", 2, 20)], false),
        ];
        let all = together(parts, Vec::new());
        assert_eq!((all.total, all.complete), (9, false));
        let late = &all.groups[0];
        assert_eq!((late.count, late.first_ms, late.last_ms), (5, 10, 20));
        assert_eq!(late.sinks, ["a", "b"]);
        assert_eq!(late.example, "late at 20");
        assert_eq!(all.groups[1].reason, "torn");
    }
}
