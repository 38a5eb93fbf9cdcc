// RedisParts: one command of several keys, or for all servers, that goes several ways at once, and
// whose replies become one.
//
//   MGET user:1 cart:7 x     parts  MGET user:1 -> users   MGET cart:7 x -> others
//   SCRIPT LOAD ...          parts  the same command, to each
//
// Each way sees a command of its own, and may divide it again by its servers. All replies are kept
// until the last one has come. One that is an error makes an error of the whole: the first one
// where values are read, else one that says how much was done.
//
// Lifetime:  owns itself until the last part is answered.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "call/call.h"
#include "call/target.h"
#include "protocol/redis_commands/request.h"

namespace kvferry::fanout {

/// Most bytes of all replies together.
inline constexpr std::size_t kPartsBytesMax = std::size_t{64} << 20;

class RedisParts final : public call::ReplySink {
 public:
  /// One way, and which keys of the request go there: the how-manieth, from 0. None: all of it.
  struct Way {
    call::Target* target = nullptr;
    std::vector<std::uint32_t> keys{};
  };

  /// Sends the parts of `request`, which is complete, and answers `call` when all are answered.
  /// `says_first_error`: the first error is the reply, as nodes of a ring have it.
  static void start(call::CallPool& calls, call::Call& call, const redis::Request& request,
                    std::vector<Way> ways, bool says_first_error = false);

  /// Sends `request` as one for each of its keys to `target`. False, and nothing is sent: it has
  /// not several, or pools do not divide such commands.
  static bool start_each_key(call::CallPool& calls, call::Call& call, const redis::Request& request,
                             call::Target& target);

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

 private:
  RedisParts(call::CallPool& calls, call::Call& call, const redis::Command& command,
             std::vector<Way> ways, bool says_first_error);
  ~RedisParts() = default;

  void send(const redis::Request& request);
  void send_part(std::uint32_t index, const redis::Request& request);
  void finish();
  call::Failure failure_of(std::size_t way) const {
    return failures_.empty() ? call::Failure{} : failures_[way];
  }
  bool merge(std::string& merged) const;
  bool merge_by_key(std::string& merged) const;
  /// Composes the error for replies that could not be merged, and returns its kind.
  call::FailureKind compose_error(std::string& error) const;

  call::CallPool& calls_;
  call::Call& call_;
  const redis::Command& command_;
  std::vector<Way> ways_;
  std::vector<std::string> replies_;     // Of each way.
  std::vector<call::Failure> failures_;  // Of each way. Empty until the first way fails.
  std::size_t left_ = 0;                 // Ways that have not answered; one more while sending.
  std::size_t kept_bytes_ = 0;
  bool says_first_error_;
};

}  // namespace kvferry::fanout
