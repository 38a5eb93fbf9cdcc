// LostCalls decides what happens to a link's calls when a connection, or an attempt to connect, has
// failed.
//
//   never sent          -> waits for the next connection, if one can be expected in time
//   sent, may repeat    -> is resent on it (retries, retry_reads, retry_writes)
//   everything else     -> fails, and the failure reports whether the request may have run
//
// The surviving calls keep their order. A read is not repeated if its session has sent a write
// after it, because the read would then see that write's result.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>

#include "core/base/effect.h"
#include "proxy/backend/link/link_state.h"

namespace kvferry::backend {

class LostCalls {
 public:
  /// Takes the bytes of the requests. The connection must close next.
  explicit LostCalls(LinkState& link);

  /// Takes the calls out of the link, because failing them may queue new ones for its next
  /// connection. Returns false if there are none.
  bool take_calls();
  /// Gives the link back the calls that can use its next connection.
  void retry(bool is_front_damaged);
  /// Fails the other calls.
  void fail(const Failure& failure);

 private:
  void take_bytes();
  bool may_repeat(const call::Call& call, base::Effect effect) const;

  LinkState& link_;
  CallFifo calls_;
  /// The requests of the calls, if the host wants to know which are lost.
  std::unordered_map<const call::Call*, std::string> requests_;
  std::uint64_t begin_;     // The offset of the first request.
  std::uint64_t sent_to_;   // The requests up to this offset may have run.
  std::string sent_;        // The bytes from `begin_` that may have reached the backend.
  base::ByteChain unsent_;  // The bytes after `sent_`.
  bool has_all_bytes_ = false;
  bool is_reply_cut_;
};

/// Fails `calls`. Requests up to `sent_to` may have run. `is_reply_cut` means that a part of the
/// first call's reply has already been passed on.
void answer_lost(LinkState& link, CallFifo& calls, const Failure& failure, std::uint64_t sent_to,
                 bool is_reply_cut);

}  // namespace kvferry::backend
