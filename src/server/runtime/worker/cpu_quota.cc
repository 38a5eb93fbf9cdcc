#include "server/runtime/worker/cpu_quota.h"

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <sstream>

namespace kvferry::runtime {
namespace {

/// A group without a quota has "max" in cgroup v2 and -1 in cgroup v1.
std::optional<std::size_t> quota_of_group(const CgroupFiles& files, const std::string& folder) {
  std::int64_t quota_us = 0;
  std::int64_t period_us = 0;
  if (const auto unified = files(folder + "/cpu.max")) {
    std::istringstream(*unified) >> quota_us >> period_us;
  } else {
    std::istringstream(files(folder + "/cpu.cfs_quota_us").value_or("")) >> quota_us;
    std::istringstream(files(folder + "/cpu.cfs_period_us").value_or("")) >> period_us;
  }
  if (quota_us <= 0 || period_us <= 0) {
    return std::nullopt;
  }
  return static_cast<std::size_t>((quota_us - 1) / period_us + 1);
}

}  // namespace

std::optional<std::size_t> find_cpu_quota(const CgroupFiles& files) {
  std::optional<std::size_t> least;
  std::istringstream groups(files("/proc/self/cgroup").value_or(""));
  std::string number;
  std::string controllers;
  std::string path;
  while (std::getline(groups, number, ':') && std::getline(groups, controllers, ':') &&
         std::getline(groups, path)) {
    if (!controllers.empty() && ("," + controllers + ",").find(",cpu,") == std::string::npos) {
      continue;
    }
    // A container may see its own group at the mount point, and no folder for the path.
    const std::string mount = controllers.empty() ? "/sys/fs/cgroup" : "/sys/fs/cgroup/cpu";
    path.insert(0, "/");
    for (std::size_t end = path.size(); end != 0; end = path.rfind('/', end - 1)) {
      if (const auto quota = quota_of_group(files, mount + path.substr(0, end))) {
        least = std::min(*quota, least.value_or(*quota));
      }
    }
  }
  return least;
}

std::optional<std::size_t> read_cpu_quota(const std::string& root) {
  return find_cpu_quota([&root](const std::string& path) -> std::optional<std::string> {
    const std::ifstream file(root + path);
    if (!file) {
      return std::nullopt;
    }
    std::ostringstream text;
    text << file.rdbuf();
    return text.str();
  });
}

}  // namespace kvferry::runtime
