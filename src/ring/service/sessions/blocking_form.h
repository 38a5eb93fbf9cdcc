// BlockingForm: the command that does what a blocking one does if it need not wait.
//
// Source:   redis-server 7.0, for the replies and the errors.
// Threads:  plain values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/protocol/redis_commands/request.h"

namespace kvferry::convergence {

struct BlockingForm {
  /// `request` must be complete, and redis::waiting_of() must find that it may block.
  explicit BlockingForm(const redis::Request& request);

  std::string command() const;

  std::string_view error;  // If it is set, it is the whole reply, and nothing else is valid.
  std::vector<std::string> words;
  std::vector<std::string> keys;  // All different.
  std::optional<base::Millis> timeout;
  // These three are as in Attempt.
  std::string queue;
  std::uint32_t awaited_keys = 0;
  bool outlasts_wrong_type = false;
  bool polls = false;             // As in RequestBatch::Waiter.
  bool needs_flat_reply = false;  // See flat_pop_reply().
  /// For each `$` of XREAD, the indexes in `words` of the key and of the id.
  std::vector<std::pair<std::size_t, std::size_t>> last_ids;

 private:
  void remove_timeouts(const redis::Request& request);
  void find_keys(const redis::Request& request);
  void pop_one(std::string_view name, std::string_view end);
};

/// Converts the reply of LMPOP or ZMPOP with one element to that of BLPOP or BZPOPMIN.
std::string flat_pop_reply(std::string_view reply);

}  // namespace kvferry::convergence
