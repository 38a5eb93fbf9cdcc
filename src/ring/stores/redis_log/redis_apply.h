// RedisApply: Store::apply() on one Redis server.
//
// It reads no record, and asks whether a key exists only if the key can expire or be evicted. If
// the server refuses the transaction for one of its commands, or is full although the work is
// forced, the same commands run in a script. An effect's note is the reply that the leader has
// received.
//
// Threads: that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "ring/model/batch.h"
#include "ring/stores/redis_log/redis_work.h"

namespace kvferry::convergence {

class RedisApply : public RedisWork {
 public:
  explicit RedisApply(RedisLink& link) noexcept : RedisWork(link) {}

  /// The object must be idle, and is idle again when `done` runs.
  void start(const LogWork& work, Store::Done<LogApplied> done);

 private:
  /// The effect is missed if its command gets an error, or another reply than one that is given.
  struct Check {
    std::size_t effect = 0;
    std::size_t command = 0;  // An index in `commands_`.
    std::string_view reply{};
    bool expires_fields = false;
  };

  /// The last effect may have created its key anew, which must then get this expiry time again.
  struct KeptExpiry {
    std::string_view key{};
    Expiry expiry = kPersistent;
    std::size_t effect = 0;
  };

  void begin();
  void send_deadline();
  void compose(bool merges_sets);
  void add_effect(std::size_t number, const Version& version);
  void add_own_command(std::size_t number);
  void restore_expiry();
  std::string& add_command(std::size_t effect, std::string_view reply = {});
  bool is_runnable();
  bool may_lack_key() const;
  void on_transaction(Replies replies);
  void on_results(std::string_view reply);
  void finish(StoreOutcome outcome);

  Store::Done<LogApplied> done_;
  LogApplied applied_;
  bool merges_sets_ = false;
  Effect effect_;
  std::vector<std::string_view> words_;
  std::vector<Check> checks_;
  std::optional<KeptExpiry> kept_;
  bool may_have_lacked_key_ = false;     // may_lack_key() for the last effect.
  std::size_t exists_at_ = 0;            // The last EXISTS in `commands_`.
  std::vector<std::size_t> first_uses_;  // For each of `keys_`, an index in `had_record`.
};

}  // namespace kvferry::convergence
