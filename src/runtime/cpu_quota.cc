#include "runtime/cpu_quota.h"

#include <algorithm>
#include <cstdint>
#include <fstream>

namespace kvferry::runtime {
namespace {

/// A group without a quota has "max" in cgroup v2 and -1 in cgroup v1.
std::optional<std::size_t> quota_of_group(const std::string& folder) {
  std::int64_t quota_us = 0;
  std::int64_t period_us = 0;
  if (std::ifstream unified(folder + "/cpu.max"); unified) {
    unified >> quota_us >> period_us;
  } else {
    std::ifstream(folder + "/cpu.cfs_quota_us") >> quota_us;
    std::ifstream(folder + "/cpu.cfs_period_us") >> period_us;
  }
  if (quota_us <= 0 || period_us <= 0) {
    return std::nullopt;
  }
  return static_cast<std::size_t>((quota_us - 1) / period_us + 1);
}

}  // namespace

std::optional<std::size_t> read_cpu_quota(const std::string& root) {
  std::optional<std::size_t> least;
  std::ifstream groups(root + "/proc/self/cgroup");
  std::string number;
  std::string controllers;
  std::string path;
  while (std::getline(groups, number, ':') && std::getline(groups, controllers, ':') &&
         std::getline(groups, path)) {
    if (!controllers.empty() && ("," + controllers + ",").find(",cpu,") == std::string::npos) {
      continue;
    }
    // A container may see its own group at the mount point, and no folder for the path.
    const std::string mount =
        root + (controllers.empty() ? "/sys/fs/cgroup" : "/sys/fs/cgroup/cpu");
    path.insert(0, "/");
    for (std::size_t end = path.size(); end != 0; end = path.rfind('/', end - 1)) {
      if (const auto quota = quota_of_group(mount + path.substr(0, end))) {
        least = std::min(*quota, least.value_or(*quota));
      }
    }
  }
  return least;
}

}  // namespace kvferry::runtime
