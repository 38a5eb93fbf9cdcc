// Claims mirrors a ring's keys in etcd, and computes the transactions that this node must send.
// A token is a node's position on the ring. A claim is the etcd key that assigns it to a node, and
// a seed is a node's address, rack, datacenter and tokens.
//
//   PREFIX/tokens/DATACENTER/RACK/TOKEN = HOST:PORT:RACK:DATACENTER:TOKEN     permanent
//   PREFIX/alive/HOST:PORT                                                    expires with a lease
//
// A token claim has no lease, because a node that is down must keep its token. Otherwise its keys
// would move to a neighbour and be stale when they return. The lease only decides whether another
// node may take over the claim.
//
// A deleted claim remains valid for a grace period, in which its node restores it if it is running.
// No key therefore moves when etcd loses its data.
//
// Threads: one at a time. The caller supplies the time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "ring/discovery/etcd_messages.h"
#include "ring/gossip/seeds.h"

namespace kvferry::ring {

/// The limit on etcd keys under a ring's prefix.
inline constexpr std::size_t kClaimKeysMax = 50'000;

class Claims {
 public:
  /// Whether other nodes would be able to parse the claims of `node`.
  static bool can_name(const Seed& node);

  /// `prefix` must end with "/".
  Claims(std::string prefix, Seed self, base::Millis grace);

  /// Replaces all keys with `entries`. Fails if there are more than kClaimKeysMax.
  base::Result<void> replace(std::span<const etcd::Entry> entries, base::SteadyTime now);
  /// Applies the changes in `entries`. Fails like replace().
  base::Result<void> apply(std::span<const etcd::Entry> entries, base::SteadyTime now);
  /// Forgets deleted claims whose grace period has ended. Returns whether there were any.
  bool expire(base::SteadyTime now);

  /// Returns the next step that makes etcd match this node's configuration, or nothing if it
  /// matches or a rival blocks the claim. `is_lease_new` means that no transaction has used `lease`
  /// yet.
  std::optional<etcd::Transaction> next_transaction(std::int64_t lease, bool is_lease_new) const;
  /// Returns the address of a running node that holds one of this node's tokens, or "".
  std::string rival() const;
  /// Whether etcd lists this node as the owner of all its tokens.
  bool is_granted() const;
  /// Returns one seed per claim, including this node's claims.
  std::vector<Seed> seeds() const;
  /// Counts the token keys that are ignored because their value is not a seed that matches the key.
  std::size_t bad_count() const;

 private:
  struct Key {
    std::int64_t revision = 0;        // 0 if the key was deleted.
    std::optional<Seed> owner{};      // Set if the claim is valid.
    base::SteadyTime counts_until{};  // The end of a deleted key's grace period.
  };

  std::string token_key(const Seed& node, Token token) const;
  std::string alive_key(const Seed& node) const;
  std::optional<Seed> parse_claim(const etcd::Entry& entry) const;
  std::int64_t revision_of(const std::string& name) const;
  /// Returns the owner in etcd of `token` in this node's rack, or null.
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
