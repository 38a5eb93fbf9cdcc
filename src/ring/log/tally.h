// Tally: counts the replies of voters, except those whose stores have lost data since.
//
// Lifetime: The Context outlives it.
// Threads:  one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "ring/log/context.h"

namespace kvferry::convergence::log {

class Tally {
 public:
  explicit Tally(const Context& context) : context_(context) { clear(); }

  void clear() { replies_.assign(context_.group.members.size(), std::nullopt); }
  /// `incarnation` is the sender's own at the time of its reply.
  void add(MemberIndex from, std::uint64_t incarnation, bool is_witness) {
    replies_[from] = Reply{.incarnation = incarnation, .is_witness = is_witness};
  }
  std::size_t voters() const { return count(false); }
  std::size_t witnesses() const { return count(true); }

 private:
  struct Reply {
    std::uint64_t incarnation = 0;
    bool is_witness = false;
  };

  std::size_t count(bool only_witnesses) const {
    std::size_t found = 0;
    for (MemberIndex index = 0; index < replies_.size(); ++index) {
      const std::optional<Reply>& reply = replies_[index];
      if (!reply || !context_.group.is_voter(index)) {
        continue;
      }
      // A store that has lost data has forgotten its vote, and its replica may vote again. The
      // reply of an earlier incarnation therefore no longer counts.
      const bool is_outdated = reply->incarnation < context_.hard_state().incarnations[index] &&
                               context_.tuning.has(Safeguard::CurrentVoters);
      if (!is_outdated && (reply->is_witness || !only_witnesses)) {
        ++found;
      }
    }
    return found;
  }

  const Context& context_;
  std::vector<std::optional<Reply>> replies_;  // By member index.
};

}  // namespace kvferry::convergence::log
