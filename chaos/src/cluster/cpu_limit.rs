//! Limits a process to a tenth of a core with a control group, as a container runtime does.
//! Requires root.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::Context as _;

/// A tenth of the kernel's default period of 100 ms.
const QUOTA_US: &str = "10000";

/// A limit that is lifted on drop.
pub(super) struct CpuLimit {
    pid: u32,
    group: PathBuf,
    original_group: PathBuf,
}

impl CpuLimit {
    pub(super) fn impose(pid: u32) -> anyhow::Result<Self> {
        let memberships = fs::read_to_string(format!("/proc/{pid}/cgroup"))?;

        // Version 1 has a hierarchy per controller. Version 2 has one, which names no controller.
        let (root, quota_file, original) = match group_of(&memberships, "cpu") {
            Some(group) => ("/sys/fs/cgroup/cpu", "cpu.cfs_quota_us", Some(group)),
            None => ("/sys/fs/cgroup", "cpu.max", group_of(&memberships, "")),
        };
        let root = Path::new(root);
        let limit = Self {
            pid,
            group: root.join(format!("hermod-chaos-{pid}")),
            original_group: root.join(original.context("the node is in no control group")?),
        };

        fs::create_dir(&limit.group)
            .and_then(|()| fs::write(limit.group.join(quota_file), QUOTA_US))
            .and_then(|()| limit.move_to(&limit.group))
            .context("cannot limit the CPU; it requires a writable `cpu` cgroup controller")?;
        Ok(limit)
    }

    fn move_to(&self, group: &Path) -> std::io::Result<()> {
        fs::write(group.join("cgroup.procs"), self.pid.to_string())
    }
}

impl Drop for CpuLimit {
    fn drop(&mut self) {
        // The process may have exited, and the group may never have been created.
        self.move_to(&self.original_group).ok();
        fs::remove_dir(&self.group).ok();
    }
}

/// Finds a controller's group, relative to its root, among lines such as `4:cpu,cpuacct:/a/b`.
fn group_of<'a>(memberships: &'a str, controller: &str) -> Option<&'a str> {
    memberships.lines().find_map(|line| {
        let (_, membership) = line.split_once(':')?;
        let (controllers, group) = membership.split_once(":/")?;
        let is_match = controllers.split(',').any(|name| name == controller);
        is_match.then_some(group)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_group_is_found_in_both_cgroup_versions() {
        let hybrid = "3:cpuset:/a\n2:cpu,cpuacct:/b/c\n0::/d\n";
        assert_eq!(group_of(hybrid, "cpu"), Some("b/c"));
        assert_eq!(group_of("0::/d\n", "cpu"), None);
        assert_eq!(group_of("0::/d\n", ""), Some("d"));
    }
}
