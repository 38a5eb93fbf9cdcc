// Registrar: gives a replica a new incarnation and the latest term after its store has lost data.
//
// Such a store has also forgotten its votes. Enough voters must therefore know the new incarnation
// before the replica takes part again. They pass it on with their later votes, so no candidate can
// reach a majority with a vote of the earlier incarnation.
//
// An attempt that was interrupted may have left a higher incarnation with a few voters, which
// would then ignore this replica's votes. When that shows, the replica registers once more.
//
// Lifetime: The Replica owns it.
// Threads:  one.
#pragma once

#include <cstdint>
#include <optional>

#include "ring/log/tally.h"

namespace kvferry::convergence::log {

class Registrar {
 public:
  explicit Registrar(Context& context);

  /// Takes in the incarnations that another member knows.
  void learn(const Incarnations& incarnations);
  void on_reply(MemberIndex from, const TermReply& reply);
  void step();

 private:
  void begin(std::uint64_t above);

  Context& context_;
  std::optional<std::uint64_t> wanted_;  // The incarnation that is being registered.
  Tally replies_;
  Term term_ = 0;
  base::SteadyTime repeat_at_{};
};

}  // namespace kvferry::convergence::log
