// ProtocolHints: logs once that a pool's servers need another `protocol` than the pool has.
//
// Threads: control.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "backend/options.h"
#include "base/log.h"

namespace kvferry::runtime {

class ProtocolHints {
 public:
  /// The backend `label` has replied with `error`, such as MOVED or READONLY.
  void on_error(const backend::PoolOptions& pool, const std::string& label, std::string_view error,
                base::Log& log);
  /// The backend `label` runs in `mode`, as INFO names it: standalone, cluster or sentinel.
  void on_mode(const backend::PoolOptions& pool, const std::string& label, std::string_view mode,
               base::Log& log);

 private:
  void log_once(const backend::PoolOptions& pool, const std::string& label, std::string_view hint,
                base::Log& log);

  std::set<std::string_view> logged_;  // The hints are string literals.
};

}  // namespace kvferry::runtime
