// SentRequests: classifies the requests sent on a connection by the effect of retrying them.
//
// Threads: one worker. It is made only when a connection is lost or blocked.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/base/byte_chain.h"
#include "core/base/effect.h"
#include "core/call/call.h"
#include "proxy/backend/options.h"

namespace kvferry::backend {

/// Empties `chain` and returns its bytes.
std::string take_all(base::ByteChain& chain);

class SentRequests {
 public:
  /// `bytes` must start with the request of `front`, at offset `begin` of the link's output.
  /// The constructor examines `front` and the calls queued behind it, and keeps no pointer or view.
  SentRequests(Protocol protocol, const call::Call* front, std::uint64_t begin,
               std::string_view bytes);

  /// Returns the number of calls that were sent completely.
  std::size_t size() const { return effects_.size(); }
  /// Returns the effect of sending request `number`, of `client`, again. A read that its
  /// session has followed with a write counts as a write, because it would see that write.
  /// `number` counts from 0, and must be below size().
  base::Effect effect(std::size_t number, call::ClientId client) const;
  /// Whether `client` has sent anything that changes data, or may.
  bool has_write(call::ClientId client) const { return last_writes_.contains(client); }

 private:
  std::vector<base::Effect> effects_;
  std::unordered_map<std::uint64_t, std::size_t> last_writes_;  // By session; counted from 1.
};

}  // namespace kvferry::backend
