// Warnings: logs the problems that do not fail a refresh, without repeating them at each one.
//
// Threads: control.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "proxy/topology/source.h"

namespace kvferry::topology {

/// A failure names at most this many reasons.
inline constexpr std::size_t kReasonsListedMax = 3;

/// Returns ": first; second; ...", or an empty text if there are no reasons.
inline std::string list_reasons(const std::vector<std::string>& reasons) {
  std::string list;
  for (std::size_t index = 0; index < reasons.size() && index < kReasonsListedMax; ++index) {
    list += index == 0 ? ": " : "; ";
    list += reasons[index];
  }
  if (reasons.size() > kReasonsListedMax) {
    list += "; and " + std::to_string(reasons.size() - kReasonsListedMax) + " more";
  }
  return list;
}

class Warnings {
 public:
  /// In each period a warning is logged once, and at most kPerPeriodMax different ones are.
  static constexpr base::Seconds kPeriod{60};
  static constexpr std::size_t kPerPeriodMax = 32;

  /// `context` must outlive this object.
  explicit Warnings(const SourceContext& context) : context_(context) {}

  /// Logs a warning within those limits. Two warnings are the same if their `reason` is.
  void write(std::string_view message, const std::string& reason) {
    if (context_.loop.now() >= period_end_) {
      period_end_ = context_.loop.now() + kPeriod;
      written_.clear();
    }
    if (written_.size() < kPerPeriodMax && written_.insert(reason).second) {
      context_.log.write(base::LogLevel::Warning, "topology", message,
                         {{"pool", context_.options.name}, {"reason", reason}});
    }
  }

 private:
  const SourceContext& context_;
  std::set<std::string> written_;
  base::SteadyTime period_end_{};
};

}  // namespace kvferry::topology
