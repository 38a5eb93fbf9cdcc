// KeyOutcomes: how the keys that were sent to a memcached backend fared, by command.
//
// Threads: one worker counts, and any thread may read.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "core/base/counter.h"
#include "core/protocol/memcache/command.h"
#include "core/protocol/memcache/reply.h"

namespace kvferry::backend {

enum class KeyOutcome : std::uint8_t {
  Hit,      // The item was returned, stored, changed or deleted.
  Miss,     // There is no such item.
  Refused,  // A condition did not hold, such as the CAS value.
};

class KeyOutcomes {
 public:
  /// Counts the complete reply to a request. `keys` and `values` matter only for classic retrieval
  /// commands. An error reply counts as nothing.
  void count(memcache::Command command, memcache::ReplyCode code, std::uint32_t keys,
             std::uint32_t values) noexcept {
    using memcache::ReplyCode;
    if (command > kLastKeyed || memcache::is_error(code)) [[unlikely]] {
      return;
    }
    if (memcache::is_retrieval(command)) {
      at(command, KeyOutcome::Hit).add(values);
      at(command, KeyOutcome::Miss).add(keys - std::min(keys, values));
    } else if (code == ReplyCode::NotFound || code == ReplyCode::MetaEn ||
               code == ReplyCode::MetaNf) {
      at(command, KeyOutcome::Miss).add(1);
    } else if (code == ReplyCode::NotStored || code == ReplyCode::Exists ||
               code == ReplyCode::MetaNs || code == ReplyCode::MetaEx) {
      at(command, KeyOutcome::Refused).add(1);
    } else {
      at(command, KeyOutcome::Hit).add(1);
    }
  }

  /// `command` must be one that has a key.
  std::uint64_t get(memcache::Command command, KeyOutcome outcome) const noexcept {
    return counts_[static_cast<std::size_t>(command)][static_cast<std::size_t>(outcome)].get();
  }

 private:
  static constexpr memcache::Command kLastKeyed = memcache::Command::Delete;
  static constexpr std::size_t kOutcomes = static_cast<std::size_t>(KeyOutcome::Refused) + 1;

  base::Counter& at(memcache::Command command, KeyOutcome outcome) noexcept {
    return counts_[static_cast<std::size_t>(command)][static_cast<std::size_t>(outcome)];
  }

  std::array<std::array<base::Counter, kOutcomes>, static_cast<std::size_t>(kLastKeyed) + 1>
      counts_;
};

}  // namespace kvferry::backend
