// UnansweredRequests: iterates over the calls of a link and copies the bytes of their requests, so
// that a pool can send them to another server.
//
// Lifetime:  the link must not send or answer anything while this exists.
// Threads:   one worker. It is never made for an ordinary request.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/byte_chain.h"
#include "core/call/call.h"
#include "proxy/backend/link/link_state.h"

namespace kvferry::backend {

class UnansweredRequests {
 public:
  explicit UnansweredRequests(LinkState& link) : link_(link) {}

  /// Moves to the next call in the order of sending and returns it, or null at the end.
  /// All other functions require that the last next() has returned a call.
  call::Call* next();
  /// Returns the current call's request, or an empty string if the link does not have all of it.
  std::string copy();
  /// Whether the current call's sink has paused its reply and has not resumed it.
  bool is_paused() const;

  // These two are for a call of several independent requests (Call::reply_count).
  /// Removes the answered requests from the current call, so that its last `unanswered_bytes` stay.
  void drop_answered(std::uint64_t unanswered_bytes);
  /// Leaves one request to the current call. `rest` takes over the others, which are its last
  /// `rest_bytes`, and becomes the link's next call.
  void split(call::Call& rest, std::uint64_t rest_bytes);

 private:
  void gather();
  void add_runs(const base::ByteChain& chain);

  LinkState& link_;
  call::Call* call_ = nullptr;
  std::uint64_t begin_ = 0;  // Of the current request, among all that was written to the link.
  std::vector<std::string_view> runs_;  // All bytes that the link still has.
  std::uint64_t runs_begin_ = 0;
  base::ByteChain sending_;  // A copy of the bytes whose send has not completed.
};

}  // namespace kvferry::backend
