// DivertedKeys applies the rules of diversion.h to the requests of one pool. What a server misses
// goes into the same log as the deletes of reliable_deletes.h.
//
// A write is remembered before it is sent, and fails if a log has no room for it. The client gets
// its reply only when each other copy of the key is deleted or is in a log.
//
// Lifetime: Outstanding requests and pins do not need this object or the pool.
// Threads:  one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "core/call/redis_pin.h"
#include "proxy/backend/deletes/key_uses.h"
#include "proxy/pool/copy_deleter.h"
#include "proxy/pool/diversion.h"
#include "proxy/pool/leftover_sweep.h"

namespace kvferry::pool {

class DivertedKeys {
 public:
  /// Sends a request whose keys need no further care. A pool sets the one of its protocol.
  struct Onward {
    base::Delegate<void(call::Call&, const memcache::Request&)> memcached{};
    base::Delegate<void(call::Call&, const redis::Request&)> redis{};
  };

  DivertedKeys(const PoolContext& context, const std::shared_ptr<const PoolSnapshot>& snapshot,
               CopyDeleter::Servers servers, Onward onward);
  DivertedKeys(const DivertedKeys&) = delete;
  DivertedKeys& operator=(const DivertedKeys&) = delete;
  ~DivertedKeys() { *self_ = nullptr; }

  /// These return false if the caller must still send the request. They require a snapshot with a
  /// diversion.
  bool takes(call::Call& call, const memcache::Request& request);
  bool takes(call::Call& call, const redis::Request& request);
  bool takes(call::Call& call, const redis::Block& block);
  /// Answers `call`, and returns true, if the keys of `request` cannot have a pin now.
  bool refuses_pin(call::Call& call, const redis::Request& request);
  /// Returns a pin that applies the rules to the requests on `pin`, which may be null.
  call::RedisPinPtr guard(call::RedisPinPtr pin);

  void set_stand_ins(std::vector<StandIn> stand_ins) {
    deleter_.set_stand_ins(std::move(stand_ins));
  }
  /// Reports that the pool has a new snapshot.
  void follow() { sweep_.follow(); }
  void retire() { sweep_.stop(); }

 private:
  class HeldReply;
  class Pin;
  using Treatments = std::vector<KeyTreatment>;

  bool applies_to(const call::Call& call) const;
  /// Returns nothing after it has answered `call`. Without `may_miss`, no treatment is a miss.
  std::optional<Treatments> admit(call::Call& call, const backend::KeyUses& uses, bool may_miss);
  bool remember(const backend::KeyUse& use, const KeyTreatment& treatment) const;
  void delete_copies(call::Call& call, const backend::KeyUses& uses, const Treatments& treatments);
  void refuse(call::Call& call, std::string_view reason) const;
  void read_others(call::Call& call, const redis::Request& request, const Treatments& treatments);

  CopyDeleter deleter_;
  LeftoverSweep sweep_;
  Onward onward_;
  std::shared_ptr<DivertedKeys*> self_;  // For the pins.
};

}  // namespace kvferry::pool
