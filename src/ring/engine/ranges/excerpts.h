// Excerpts: keeps a leader from sending a large value back to the coordinator that has submitted
// it.
//
// An entry is shortened only the first time. If the coordinator has dropped the request meanwhile,
// it ignores the message, reports the gap, and receives the whole entry.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "ring/log/messages.h"
#include "ring/log/ports.h"

namespace kvferry::convergence {

inline constexpr std::size_t kExcerptBytesMin = std::size_t{8} << 10;
/// The leader forgets its excerpts when so many entries have remained unsent.
inline constexpr std::size_t kExcerptEntriesMax = 1'024;

class Excerpts {
 public:
  /// Finds the large commands that the job's effects repeat.
  void note(const log::Job& job);
  /// Returns nothing if `append` has no excerpt for `receiver`.
  std::optional<log::ShortAppend> shorten(const log::Append& append, NodeId receiver);
  /// A coordinator drops its requests when it has the answer.
  void forget(const log::SubmissionId& id) { by_submission_.erase(id); }
  void clear() { by_submission_.clear(); }
  bool is_empty() const noexcept { return by_submission_.empty(); }

 private:
  std::unordered_map<log::SubmissionId, std::vector<log::Excerpt>, log::SubmissionIdHash>
      by_submission_;
};

/// Returns nothing if an excerpt lies outside its effects or its requests.
std::optional<log::Append> complete_append(
    log::ShortAppend shortened,
    const std::function<std::string_view(const log::SubmissionId&)>& requests_of);

}  // namespace kvferry::convergence
