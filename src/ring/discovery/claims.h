// Claims: a copy of the keys that a ring has in etcd, and what this node has to do about them.
//
//   PREFIX/tokens/DATACENTER/RACK/TOKEN = HOST:PORT:RACK:DATACENTER:TOKEN     stays
//   PREFIX/alive/HOST:PORT                                                    ends with a lease
//
// Claims have no lease, since a node that is down keeps its place: otherwise its keys would go to a
// neighbour and come back stale. The lease only says whether a claim may be taken over.
//
// A claim that vanishes counts for a grace period more. Its node, if it runs, puts it back in that
// time, so no key moves when etcd loses its data.
//
// Threads:   a value; time is handed in.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "ring/discovery/etcd_messages.h"
#include "ring/membership/seeds.h"

namespace kvferry::ring {

/// Keys below the prefix of a ring.
inline constexpr std::size_t kClaimKeysMax = 50'000;

class Claims {
 public:
  /// Whether others would understand the claims of `node`.
  static bool can_name(const Seed& node);

  /// `prefix` ends with "/".
  Claims(std::string prefix, Seed self, base::Millis grace);

  /// `entries` are all keys that there are. Errors: more than kClaimKeysMax.
  base::Result<void> replace(std::span<const etcd::Entry> entries, base::SteadyTime now);
  /// `entries` have changed. Errors: the same.
  base::Result<void> apply(std::span<const etcd::Entry> entries, base::SteadyTime now);
  /// Forgets vanished claims whose grace period is over; false when there are none.
  bool expire(base::SteadyTime now);

  /// What brings etcd nearer to this node's file; nothing when all is there, or a rival is in the
  /// way. `is_lease_new`: no transaction has succeeded with `lease` yet.
  std::optional<etcd::Transaction> next_transaction(std::int64_t lease, bool is_lease_new) const;
  /// The address of a running node that has a token of this one; empty when there is none.
  std::string rival() const;
  /// Whether all tokens of this node are its own in etcd.
  bool is_granted() const;
  /// One for each claim, those of this node too.
  std::vector<Seed> seeds() const;
  /// Keys among the tokens whose values are not the seeds that they stand for; they are ignored.
  std::size_t bad_count() const;

 private:
  struct Key {
    std::int64_t revision = 0;        // 0: it has vanished.
    std::optional<Seed> owner{};      // Of a good claim.
    base::SteadyTime counts_until{};  // When it has vanished.
  };

  std::string token_key(const Seed& node, Token token) const;
  std::string alive_key(const Seed& node) const;
  std::optional<Seed> parse_claim(const etcd::Entry& entry) const;
  std::int64_t revision_of(const std::string& name) const;
  /// Who has `token` of this node's rack in etcd; null: nobody.
  const Seed* owner_of(Token token) const;
  bool is_self(const Seed& node) const;
  bool awaits_owner() const;
  etcd::Transaction claim(std::int64_t lease) const;
  std::optional<etcd::Transaction> release() const;

  std::string prefix_;
  Seed self_;
  base::Millis grace_;
  std::map<std::string, Key> keys_;
};

}  // namespace kvferry::ring
