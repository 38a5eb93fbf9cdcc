// Decides what has become of a Redis server's data since the node last saved its state there.
// tests/unit/ring/stores/redis_identity/opening_verdict_test.cc has the table of cases.
//
// Threads: pure functions.
#pragma once

#include <cstdint>

namespace kvferry::convergence {

struct OpeningFacts {
  /// The key kvf:state exists, and the node knew of no loss when it saved that key.
  bool has_intact_state = false;
  bool has_same_run_id = false;  // The server has not restarted since then.
  /// The server's counters show a FLUSHALL, FLUSHDB or SWAPDB that the ring has not sent.
  bool shows_flush = false;
  /// The version records describe another database, or come from files of different times.
  bool has_foreign_records = false;
  /// The node has noticed a loss itself, or has keys whose last write has an unknown outcome.
  bool knows_of_loss = false;
};

enum class OpeningVerdict : std::uint8_t {
  /// The server has everything that it has acknowledged, so the replica goes on voting.
  Intact,
  /// The server has restarted from its files, which may lack the last writes. It keeps its keys,
  /// and the engine decides from the fsync settings and the peers whether it must recover.
  Reloaded,
  /// The server is new, has restarted empty, or lacks some keys. The replica does not vote until it
  /// has recovered from the others. The keys that remain keep their versions.
  Lost,
  /// As Lost, but the node first removes all version records and the log's hard state.
  Flushed,
};

constexpr OpeningVerdict judge_opening(const OpeningFacts& facts) noexcept {
  // A record without its key would pass for a tombstone, and delete that key on all replicas.
  if (facts.shows_flush || facts.has_foreign_records) {
    return OpeningVerdict::Flushed;
  }
  // The state key lives among the data, so a server that has lost everything has lost it too.
  if (!facts.has_intact_state || facts.knows_of_loss) {
    return OpeningVerdict::Lost;
  }
  return facts.has_same_run_id ? OpeningVerdict::Intact : OpeningVerdict::Reloaded;
}

}  // namespace kvferry::convergence
