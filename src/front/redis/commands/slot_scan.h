// SlotScan: looks for the keys of one slot of a cluster among all keys of a target, which knows no
// slots: COUNTKEYSINSLOT and GETKEYSINSLOT for listeners that stand in for a cluster.
//
//   start() --SCAN 0--> target --keys, cursor--> SCAN cursor ... --cursor 0--> the client's call
//
// It takes as long as SCAN of everything takes, a step at a time, and finds what SCAN finds.
// Lifetime:  owns itself until the client's call is answered.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "call/call.h"
#include "call/target.h"
#include "net/loop.h"

namespace kvferry::front {

/// Keys of one slot that are kept; more are an error.
inline constexpr std::size_t kSlotKeysMax = 1'000'000;

class SlotScan final : public call::ReplySink {
 public:
  struct Setup {
    net::Loop& loop;
    call::CallPool& calls;
    /// Whom to ask; a reload may replace it in between, or leave none.
    std::function<call::Target*()> target;
    std::uint32_t database = 0;
    /// Whether a key is in the slot.
    std::function<bool(std::string_view key)> is_wanted;
    /// The scan is to end early: nobody waits for long any more.
    std::function<bool()> is_ending;
    /// Enough keys; then the scan ends.
    std::size_t keys_max = kSlotKeysMax;
    /// Composes the reply from the keys.
    std::function<std::string(const std::vector<std::string>& keys)> compose;
  };
  /// Answers `call` in the end.
  static void start(Setup setup, call::Call& call);

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

 private:
  SlotScan(Setup setup, call::Call& call)
      : setup_(std::move(setup)),
        call_(call),
        task_(net::Task::Callback::to<&SlotScan::go_on>(this)) {}

  void go_on();
  void ask(call::Target& target);
  /// Takes the keys of reply_. False: it is none.
  bool take_keys();
  /// Answers the client's call and deletes this object. With a `failure`, `reply` is an error.
  void finish(std::string_view reply, call::Failure failure = {});

  Setup setup_;
  call::Call& call_;
  net::Task task_;
  std::string cursor_ = "0";
  std::string reply_;      // To the SCAN that is under way.
  call::Failure failure_;  // Set if `reply_` reports a failure.
  std::unordered_set<std::string> found_;
  std::vector<std::string> keys_;  // The same in the order in which they came.
};

}  // namespace kvferry::front
