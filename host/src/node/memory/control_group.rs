//! Finds and reads the memory limits of this process's control groups.
//!
//! Source: `cgroups(7)`, `cgroup_namespaces(7)`, and `mountinfo` in `proc(5)`.

use std::{
    fs, io,
    path::{Component, Path, PathBuf},
};

use super::limit::{LimitSource, MemoryLimit, read_if_visible};

/// The files that limit this process, from its own groups up to the top of what is mounted.
#[derive(Default)]
pub(super) struct ControlGroups {
    /// The contents of `/proc/self/cgroup` for which the files were found.
    memberships: Option<String>,
    files: Vec<PathBuf>,
}

impl ControlGroups {
    /// Returns the current limits. `root` is the root of the file system.
    pub(super) fn limits(&mut self, root: &Path) -> io::Result<Vec<MemoryLimit>> {
        // Without `/proc`, a container still sees its own group at the top.
        let memberships = read_if_visible(&root.join("proc/self/cgroup"))?
            .unwrap_or_else(|| "1:memory:/\n0::/".to_owned());
        if self.memberships.as_ref() != Some(&memberships) {
            let mounts = read_if_visible(&root.join("proc/self/mountinfo"))?.unwrap_or_default();
            self.files = limit_files(root, &memberships, &mounts);
            self.memberships = Some(memberships);
        }

        let mut limits = Vec::new();
        for file in &self.files {
            if let Some(bytes) = read_if_visible(file)?.as_deref().and_then(parse_limit) {
                let source = LimitSource::ControlGroup(file.clone());
                limits.push(MemoryLimit { bytes, source });
            }
        }
        Ok(limits)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum CgroupVersion {
    V1,
    V2,
}

impl CgroupVersion {
    fn usual_mount_point(self) -> &'static str {
        match self {
            Self::V1 => "/sys/fs/cgroup/memory",
            Self::V2 => "/sys/fs/cgroup",
        }
    }

    /// Above `memory.high`, the kernel throttles the process almost to a standstill.
    fn limit_files(self) -> &'static [&'static str] {
        match self {
            Self::V1 => &["memory.limit_in_bytes"],
            Self::V2 => &["memory.max", "memory.high"],
        }
    }
}

/// Parses any of the limit files. Returns `None` for `max`.
fn parse_limit(text: &str) -> Option<u64> {
    let value = text
        .split_once("hierarchical_memory_limit ")
        .map_or(text, |(_, rest)| rest);
    value.lines().next()?.trim().parse().ok()
}

fn lists_memory(names: &str) -> bool {
    names.split(',').any(|name| name == "memory")
}

fn limit_files(root: &Path, memberships: &str, mountinfo: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for line in memberships.lines() {
        let (version, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => (CgroupVersion::V2, group),
            [_, controllers, group] if lists_memory(controllers) => (CgroupVersion::V1, group),
            _ => continue,
        };

        for mount in mounts_of(version, mountinfo) {
            let top = root.join(mount.point.trim_start_matches('/'));
            let Some(own) = mount.directory_of(&top, Path::new(group)) else {
                continue;
            };
            for directory in own.ancestors().take_while(|path| path.starts_with(&top)) {
                files.extend(
                    version
                        .limit_files()
                        .iter()
                        .map(|name| directory.join(name)),
                );
            }
            // The statistics include the limits of ancestors that are not mounted.
            if version == CgroupVersion::V1 {
                files.push(own.join("memory.stat"));
            }
        }
    }
    files
}

/// A mounted hierarchy, or a part of one.
struct CgroupMount {
    point: String,
    /// The group at the mount point, relative to the process's cgroup namespace.
    top_group: String,
}

/// Returns the mounts of a hierarchy. The usual one is assumed if it is not listed, as in sandboxes
/// that imitate its files.
fn mounts_of(version: CgroupVersion, mountinfo: &str) -> Vec<CgroupMount> {
    let mut mounts: Vec<_> = mountinfo
        .lines()
        .filter_map(|line| CgroupMount::parse(line, version))
        .collect();

    let usual = version.usual_mount_point();
    if mounts.iter().all(|mount| mount.point != usual) {
        mounts.push(CgroupMount {
            point: usual.to_owned(),
            top_group: "/".to_owned(),
        });
    }
    mounts
}

impl CgroupMount {
    fn parse(line: &str, version: CgroupVersion) -> Option<Self> {
        let (location, file_system) = line.split_once(" - ")?;
        let found = match file_system.split(' ').collect::<Vec<_>>()[..] {
            ["cgroup2", ..] => CgroupVersion::V2,
            ["cgroup", _, options] if lists_memory(options) => CgroupVersion::V1,
            _ => return None,
        };

        let mut paths = location.split(' ').skip(3).map(unescape);
        let top_group = paths.next()?;
        let point = paths.next()?;
        (found == version).then_some(Self { point, top_group })
    }

    /// Returns the directory of the process's group, if this mount at `top` contains it.
    fn directory_of(&self, top: &Path, group: &Path) -> Option<PathBuf> {
        let top_group = Path::new(&self.top_group);
        match group.strip_prefix(top_group) {
            Ok(below) if !leaves_namespace(below) => Some(top.join(below)),
            // The mount is older than the namespace, which hides the names in between.
            _ if leaves_namespace(top_group) => find_own_group(top).or_else(|| {
                let is_ancestor = top_group.ends_with("..");
                is_ancestor.then(|| top.to_owned())
            }),
            _ => None,
        }
    }
}

fn leaves_namespace(group: &Path) -> bool {
    group.components().any(|part| part == Component::ParentDir)
}

fn unescape(field: &str) -> String {
    field
        .replace("\\040", " ")
        .replace("\\011", "\t")
        .replace("\\012", "\n")
        .replace("\\134", "\\")
}

fn find_own_group(directory: &Path) -> Option<PathBuf> {
    let own_id = std::process::id().to_string();
    let members = fs::read_to_string(directory.join("cgroup.procs")).unwrap_or_default();
    if members.lines().any(|id| id == own_id) {
        return Some(directory.to_owned());
    }

    fs::read_dir(directory)
        .ok()?
        .flatten()
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .find_map(|entry| find_own_group(&entry.path()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes each file in turn, and compares the lowest limit after it.
    fn assert_lowest(steps: &[(&str, &str, Option<u64>)]) {
        let root = tempfile::tempdir().unwrap();
        let mut groups = ControlGroups::default();
        let mountinfo = root.path().join("proc/self/mountinfo");
        for (path, contents, expected) in steps {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, contents).unwrap();
            if path == mountinfo {
                groups = ControlGroups::default();
            }

            let limits = groups.limits(root.path()).unwrap();
            let lowest = limits.iter().map(|limit| limit.bytes).min();
            assert_eq!(lowest, *expected, "after {}", path.display());
        }
    }

    #[test]
    fn i9_limits_of_the_group_and_its_ancestors_apply_as_they_change() {
        assert_lowest(&[
            ("sys/fs/cgroup/memory.max", "9000\n", Some(9_000)),
            ("proc/self/cgroup", "0::/pods/b\n", Some(9_000)),
            ("sys/fs/cgroup/pods/b/memory.max", "max\n", Some(9_000)),
            ("sys/fs/cgroup/pods/c/memory.max", "10\n", Some(9_000)),
            ("sys/fs/cgroup/pods/b/memory.high", "4000\n", Some(4_000)),
            ("sys/fs/cgroup/pods/memory.high", "3000\n", Some(3_000)),
            ("sys/fs/cgroup/pods/memory.high", "max\n", Some(4_000)),
            ("proc/self/cgroup", "0::/pods/c\n", Some(10)),
            ("proc/self/cgroup", "0::/../outside\n", None),
        ]);
    }

    #[test]
    fn i9_version_1_includes_ancestors_that_are_not_mounted() {
        let mount = "40 36 0:36 /docker/a /my\\040groups rw shared:1 - cgroup cgroup rw,cpu,memory";
        let statistics = "cache 5\nhierarchical_memory_limit 2000\nhierarchical_memsw_limit 7000\n";
        assert_lowest(&[
            ("proc/self/cgroup", "4:cpu,memory:/docker/a/job\n", None),
            ("proc/self/mountinfo", mount, None),
            ("my groups/memory.limit_in_bytes", "5000\n", Some(5_000)),
            ("my groups/job/memory.limit_in_bytes", "4000\n", Some(4_000)),
            ("my groups/job/memory.stat", statistics, Some(2_000)),
        ]);
    }

    #[test]
    fn i9_group_is_found_in_a_mount_from_outside_the_namespace() {
        let mount = "46 36 0:42 /../.. /sys/fs/cgroup rw - cgroup2 cgroup2 rw";
        let members = format!("1\n{}\n", std::process::id());
        assert_lowest(&[
            ("sys/fs/cgroup/a/own/cgroup.procs", &members, None),
            ("sys/fs/cgroup/a/other/memory.max", "10\n", None),
            ("proc/self/cgroup", "0::/\n", None),
            ("proc/self/mountinfo", mount, None),
            ("sys/fs/cgroup/a/own/memory.max", "4000\n", Some(4_000)),
            ("sys/fs/cgroup/a/memory.max", "3000\n", Some(3_000)),
        ]);
    }
}
