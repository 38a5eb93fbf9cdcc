// SlotScan implements CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT for an emulated cluster. The target
// has no slots, so it scans all keys and filters them.
//
//   start() --SCAN 0--> target --keys, cursor--> SCAN cursor ... --cursor 0--> the client's call
//
// It takes as long as a full SCAN, and gives the same guarantees.
//
// Lifetime:  It deletes itself when it has answered the client's call.
// Threads:   It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"

namespace kvferry::front {

/// A slot with more keys than this yields an error.
inline constexpr std::size_t kSlotKeysMax = 1'000'000;

class SlotScan {
 public:
  struct Setup {
    net::Loop& loop;
    call::CallPool& calls;
    /// Returns the current target, which a reload may replace or remove (null).
    std::function<call::Target*()> target;
    std::uint32_t database = 0;
    /// Returns whether a key is in the slot.
    std::function<bool(std::string_view key)> is_wanted;
    /// Returns true if the scan must stop early, because the listener is draining.
    std::function<bool()> is_ending;
    /// The scan ends when it has found this many keys.
    std::size_t keys_max = kSlotKeysMax;
    /// Composes the reply from the keys.
    std::function<std::string(const std::vector<std::string>& keys)> compose;
  };
  /// Starts a scan that will answer `call`.
  /// The loop, the call pool and whatever the functions of `setup` use must live until then.
  static void start(Setup setup, call::Call& call);

 private:
  SlotScan(Setup setup, call::Call& call)
      : setup_(std::move(setup)),
        call_(call),
        task_(net::Task::Callback::to<&SlotScan::go_on>(this)) {}

  void go_on();
  void ask(call::Target& target);
  /// Collects the keys in reply_. Returns false if it is not a valid SCAN reply.
  bool take_keys();
  /// Answers the client's call and deletes this object. With a `failure`, `reply` is an error.
  void finish(std::string_view reply, call::Failure failure = {});

  Setup setup_;
  call::Call& call_;
  net::Task task_;
  std::string cursor_ = "0";
  std::string reply_;      // The reply to the outstanding SCAN.
  call::Failure failure_;  // Set if `reply_` reports a failure.
  std::unordered_set<std::string> found_;
  std::vector<std::string> keys_;  // The keys of found_, in order of arrival.
};

}  // namespace kvferry::front
