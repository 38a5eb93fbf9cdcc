#include "server/cli/process/resource_limits.h"

#include <algorithm>
#include <sys/resource.h>

namespace kvferry::cli {
namespace {

constexpr std::size_t kUsualDescriptorLimit = 1024;
constexpr std::size_t kReservedDescriptors = 256;

}  // namespace

std::size_t raise_descriptor_limit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
    return kUsualDescriptorLimit;
  }
  limit.rlim_cur = limit.rlim_max;
  static_cast<void>(setrlimit(RLIMIT_NOFILE, &limit));
  static_cast<void>(getrlimit(RLIMIT_NOFILE, &limit));
  return static_cast<std::size_t>(limit.rlim_cur);
}

std::size_t descriptors_for_clients(std::size_t descriptors) {
  return descriptors - std::min(kReservedDescriptors, descriptors / 4);
}

}  // namespace kvferry::cli
