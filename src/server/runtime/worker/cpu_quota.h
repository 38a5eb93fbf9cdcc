// The CPU quota of the process's control group, which is how containers limit CPU time.
//
// Source:  the Linux documentation of cgroup v2 (cpu.max) and of CFS bandwidth control (cgroup v1).
// Threads: any; it reads files.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "core/base/resources/control_groups.h"

namespace kvferry::runtime {

/// Returns the smallest quota of the group and its ancestors, rounded up to whole CPUs, or nothing
/// if there is none.
std::optional<std::size_t> find_cpu_quota(const base::KernelFiles& files);

/// Applies find_cpu_quota() to the file system. `root` is put before the paths /proc and /sys.
std::optional<std::size_t> read_cpu_quota(const std::string& root = {});

}  // namespace kvferry::runtime
