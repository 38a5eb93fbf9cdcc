// The CPU quota of the process's control group, which is how containers limit CPU time.
//
// Source:  the Linux documentation of cgroup v2 (cpu.max) and of CFS bandwidth control (cgroup v1).
// Threads: any; it reads files.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>

namespace kvferry::runtime {

/// Returns the text of the file at an absolute path, or nothing if the file cannot be opened.
using CgroupFiles = std::function<std::optional<std::string>(const std::string& path)>;

/// Returns the smallest quota of the group and its ancestors, rounded up to whole CPUs, or nothing
/// if there is none.
std::optional<std::size_t> find_cpu_quota(const CgroupFiles& files);

/// Applies find_cpu_quota() to the file system. `root` is put before the paths /proc and /sys.
std::optional<std::size_t> read_cpu_quota(const std::string& root = {});

}  // namespace kvferry::runtime
