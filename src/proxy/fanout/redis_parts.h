// RedisParts: one multi-key or broadcast command that is sent to several targets ("ways")
// concurrently, and whose replies are merged.
//
//   MGET user:1 cart:7 x     parts  MGET user:1 -> users   MGET cart:7 x -> others
//   SCRIPT LOAD ...          parts  the same command, to each
//
// Each target receives a command of its own, and may divide it again among its servers. All replies
// are buffered until the last has arrived. If one is an error, so is the merged reply: a read
// returns the first error, and any other command an error that says how many parts succeeded.
//
// Lifetime:  It owns itself until the last part is answered. The thread then keeps it and its
//            buffers for a later command, so small commands allocate nothing in the steady state.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/protocol/redis_commands/request.h"
#include "core/request/held_replies.h"

namespace kvferry::fanout {

/// The limit on the total size of the replies.
inline constexpr std::size_t kPartsBytesMax = std::size_t{64} << 20;

/// Whether the command may be split by its keys, and its arguments are only groups of `key_step`
/// words, each of which starts with a key.
inline bool is_divisible(const redis::Request& request) {
  return request.command.routing == redis::Routing::SplitKeys && request.command.key_step > 0 &&
         (request.args.size() - 1) % static_cast<std::size_t>(request.command.key_step) == 0;
}

class RedisParts final : public call::ReplySink {
 public:
  /// The reply if a part of a write has failed.
  enum class Errors : std::uint8_t {
    Counted,          // An error that says how many parts have succeeded.
    First,            // The first error, as in Dynomite.
    FirstAndOutcome,  // The same, with a note if another part may have run.
  };
  /// How a request is divided. Ways are numbered from 0.
  struct Division {
    std::size_t way_count = 0;
    /// The way of each key; every way has a key. If it is empty, each way gets the whole request.
    std::span<const std::uint32_t> way_of_key{};
    Errors errors = Errors::Counted;
  };

  /// Passes each part of `request`, which is complete, to `send(way, child_call, part)`, and
  /// answers `call` when all are answered. `division` is copied before the first part is sent.
  /// `send` runs only within this function. `calls` and `call` must live until `call` is answered.
  template <typename Send>
  static void start(call::CallPool& calls, call::Call& call, const redis::Request& request,
                    const Division& division, Send send) {
    RedisParts& parts = acquire(calls, call, request.command, division.errors);
    parts.way_of_key_.assign(division.way_of_key.begin(), division.way_of_key.end());
    parts.send_all(request, division.way_count, send);
  }

  /// Sends one request for each key of `request` to `target`. Returns false, and sends nothing, if
  /// it has fewer than two keys or pools do not divide its command.
  static bool start_each_key(call::CallPool& calls, call::Call& call, const redis::Request& request,
                             call::Target& target, Errors errors = Errors::Counted);

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

 private:
  static constexpr std::uint32_t kNoKey = ~std::uint32_t{0};

  static RedisParts& acquire(call::CallPool& calls, call::Call& call, const redis::Command& command,
                             Errors errors);
  void release();
  std::size_t buffer_bytes() const;

  template <typename Send>
  void send_all(const redis::Request& request, std::size_t way_count, Send send) {
    open_ways(way_count);
    for (std::uint32_t way = 0; way < way_count; ++way) {
      send(way, make_call(way), make_part(way, request));
    }
    end_sending();
  }
  void open_ways(std::size_t way_count);
  call::Call& make_call(std::uint32_t way);
  /// The result is valid until the next part is made.
  redis::Request make_part(std::uint32_t way, const redis::Request& request);
  void end_sending();
  void count_down();
  void finish();
  std::span<const std::string> replies() const { return {replies_.data(), first_key_.size()}; }
  call::Failure failure_of(std::size_t way) const {
    return failures_.empty() ? call::Failure{} : failures_[way];
  }
  bool merge(std::string& merged);
  bool merge_by_key(std::string& merged);
  void note_outcome(std::string& error) const;
  /// Composes the error for replies that could not be merged, and returns its kind.
  call::FailureKind compose_error(std::string& error) const;

  call::CallPool* calls_ = nullptr;
  call::Call* call_ = nullptr;
  const redis::Command* command_ = nullptr;
  std::vector<std::uint32_t> way_of_key_;
  std::vector<std::uint32_t> first_key_;  // Indexed by way.
  std::vector<std::uint32_t> next_key_;   // For each key, the next key of the same way.
  std::vector<std::string> replies_;      // Indexed by way. Spare ones keep their buffers.
  std::vector<call::Failure> failures_;   // Indexed by way. Empty until the first way fails.
  // The part that is being sent; later the elements and the text of the merged reply.
  std::vector<std::string_view> words_;
  std::string text_;
  std::size_t left_ = 0;  // Ways that have not answered; one more while sending.
  request::HeldReplies held_;
  bool is_too_large_ = false;
  Errors errors_ = Errors::Counted;
};

}  // namespace kvferry::fanout
