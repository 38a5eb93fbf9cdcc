// Answerer: who answers calls, as logs name it, and which of its answers are logged.
//
// Lifetime:  as long as the worker that asked.
#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <utility>

#include "base/clock.h"

namespace kvferry::call {

/// Which answers are written to the stream of requests (docs/lua.md, "Logging").
struct ReplyLogging {
  bool is_on = false;
  bool logs_errors = false;
  base::Millis deadline{0};  // Slower answers are logged; 0: none for that reason.
  std::uint32_t rate = 0;    // One in so many is logged; 0: none for that reason.
  std::string tag;           // What the line shows as its detail.

  friend bool operator==(const ReplyLogging&, const ReplyLogging&) = default;
};

struct Answerer {
  std::string place;  // "host:port", as configured.
  ReplyLogging logging{};
  std::string label{};  // What statistics call it.

  friend bool operator==(const Answerer&, const Answerer&) = default;
};

/// Keeps answerers for the calls and replies that point to them. Few differ, and they stay: the
/// number of places, labels and tags that were ever configured bounds them.
class Answerers {
 public:
  /// The one that equals `wanted`.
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
