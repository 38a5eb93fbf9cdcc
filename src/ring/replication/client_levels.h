// ClientLevels records the consistency level that each client has set with Dynomite's command
// "DYNO_CONFIG:CONN_CONSISTENCY level". It applies to the reads and writes of that connection.
//
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <unordered_map>

#include "ring/replication/request_plan.h"

namespace kvferry::ring {

class ClientLevels {
 public:
  static constexpr std::string_view kCommand = "DYNO_CONFIG:CONN_CONSISTENCY";

  void set(std::uint64_t client, Consistency level) { levels_.insert_or_assign(client, level); }
  /// Returns the levels of `client`, or `others` if it has set none.
  Levels of(std::uint64_t client, const Levels& others) const {
    if (levels_.empty()) [[likely]] {
      return others;
    }
    const auto found = levels_.find(client);
    return found == levels_.end() ? others
                                  : Levels{.read = found->second,
                                           .write = found->second,
                                           .fails_over = others.fails_over};
  }
  std::optional<Consistency> find(std::uint64_t client) const {
    const auto found = levels_.find(client);
    return found == levels_.end() ? std::nullopt : std::optional(found->second);
  }
  bool is_empty() const noexcept { return levels_.empty(); }
  /// Removes the clients for which `is_there(client)` is false.
  template <typename IsThere>
  void sweep(const IsThere& is_there) {
    std::erase_if(levels_, [&](const auto& entry) { return !is_there(entry.first); });
  }

 private:
  std::unordered_map<std::uint64_t, Consistency> levels_;
};

}  // namespace kvferry::ring
