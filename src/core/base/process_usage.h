// These functions read the process's resource usage from the kernel.
//
// Source: proc(5) for /proc/self/statm and /proc/self/fd, getrusage(2) and getrlimit(2).
// Threads: any, but a worker must not count descriptors.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "core/base/clock.h"

namespace kvferry::base {

struct ProcessUsage {
  std::uint64_t resident_bytes = 0;    // 0 without /proc.
  std::uint64_t virtual_bytes = 0;     // 0 without /proc.
  std::uint64_t open_descriptors = 0;  // 0 without /proc.
  std::uint64_t descriptors_max = 0;   // The soft limit.
  Micros cpu_user{0};
  Micros cpu_system{0};
};

/// Leaves open_descriptors at 0.
ProcessUsage read_process_usage();
/// Also counts the descriptors, which takes time in proportion to their number.
ProcessUsage read_process_usage_with_descriptors();

/// Returns the resident size from the text of statm, whose second number counts pages.
std::optional<std::uint64_t> parse_statm_resident(std::string_view text,
                                                  std::uint64_t page_bytes) noexcept;

}  // namespace kvferry::base
