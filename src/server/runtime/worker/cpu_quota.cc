#include "server/runtime/worker/cpu_quota.h"

#include <algorithm>
#include <cstdint>
#include <sstream>

namespace kvferry::runtime {
namespace {

/// A group without a quota has "max" in cgroup v2 and -1 in cgroup v1.
std::optional<std::size_t> quota_of_group(const base::KernelFiles& files,
                                          const std::string& folder) {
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

std::optional<std::size_t> find_cpu_quota(const base::KernelFiles& files) {
  std::optional<std::size_t> least;
  for (const std::string& folder : base::control_group_folders(files, "cpu")) {
    if (const auto quota = quota_of_group(files, folder)) {
      least = std::min(*quota, least.value_or(*quota));
    }
  }
  return least;
}

std::optional<std::size_t> read_cpu_quota(const std::string& root) {
  return find_cpu_quota(base::kernel_files(root));
}

}  // namespace kvferry::runtime
