// Answerer: the name under which a backend appears in logs, and which of its replies are logged.
//
// Lifetime: An answerer lives as long as its worker.
// Threads:  Answerers has no lock, so only its worker may use it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <utility>

#include "core/base/clock.h"

namespace kvferry::call {

/// Selects the replies that are written to the request log (docs/reference/routelib.md,
/// "Backends").
struct ReplyLogging {
  bool is_on = false;
  bool logs_errors = false;
  base::Millis deadline{0};  // Slower replies are logged; 0 disables this.
  std::uint32_t rate = 0;    // One reply in this many is logged; 0 disables this.
  std::string tag;           // The `detail` field of the log line.

  friend bool operator==(const ReplyLogging&, const ReplyLogging&) = default;
};

struct Answerer {
  std::string place;  // "host:port", as configured.
  ReplyLogging logging{};
  std::string label{};  // The name in statistics.

  friend bool operator==(const Answerer&, const Answerer&) = default;
};

/// Owns the answerers that calls and replies point to. None is ever freed, so their number is that
/// of the distinct addresses, labels and tags that were ever configured.
class Answerers {
 public:
  /// Returns the stored answerer that equals `wanted`, and adds it if necessary.
  const Answerer& keep(Answerer wanted) {
    std::list<Answerer>& alike = kept_[{wanted.place, wanted.label}];
    const auto found = std::find(alike.begin(), alike.end(), wanted);
    return found != alike.end() ? *found : alike.emplace_back(std::move(wanted));
  }

 private:
  /// By place and label. The answerers in one list differ in their logging.
  std::map<std::pair<std::string, std::string>, std::list<Answerer>> kept_;
};

}  // namespace kvferry::call
