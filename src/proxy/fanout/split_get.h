// SplitGet: splits a multi-key get into one request for each key, and merges the replies in key
// order.
//
// Routes decide for one key at a time, so each part looks like a request of its own. The error line
// of the first failed part is the whole reply. Only scripts have memcached's form, in which each
// failed part contributes its line and one END follows.
//
// By default call::kGetWindowKeys parts are in flight. Each reply makes room for the next key.
// A large reply is passed on while it arrives, and an error then follows the values before it. A
// route cannot be paused, so a part fails if too much is waiting for a slow client or server.
//
// Source:    docs/reference/commands.md, "Multi-key gets".
// Lifetime:  It owns itself until the last part is answered.
// Threads:   One worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/call/wide_get.h"
#include "core/protocol/memcache/token_walker.h"
#include "core/request/held_replies.h"

namespace kvferry::fanout {

class SplitGet final : public call::ReplySink, private call::ReplySource {
 public:
  /// The maximum length of the text before the first key: a command and its exptime, or spaces.
  static constexpr std::size_t kHeadBytesMax = 20;

  enum class ErrorForm : std::uint8_t { Whole, ForEachKey };

  /// Answers `call` when all parts, each sent to `target`, are answered. `target` must live until
  /// then. At most `window_keys` parts are in flight; it must not be below the default.
  static void start(call::CallPool& calls, call::Call& call, const memcache::Request& request,
                    call::Target& target, std::uint32_t window_keys = call::kGetWindowKeys,
                    ErrorForm form = ErrorForm::Whole);
  /// The same with a target that exists for this get alone. It is destroyed before `call` is
  /// answered.
  static void start(call::CallPool& calls, call::Call& call, const memcache::Request& request,
                    std::unique_ptr<call::Target> target);

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

 private:
  struct Part {
    std::string bytes;
    call::Failure failure;
    memcache::ReplyCode code = memcache::ReplyCode::ClientError;
    bool is_done = false;
  };

  // call::ReplySource
  void resume(call::Call& call) override;
  void discard(call::Call& call) override;

  SplitGet(call::CallPool& calls, call::Call& call, const memcache::Request& request,
           call::Target& target, std::unique_ptr<call::Target> owned_target);
  ~SplitGet() = default;
  static SplitGet* make(call::CallPool& calls, call::Call& call, const memcache::Request& request,
                        call::Target& target, std::unique_ptr<call::Target> owned_target);
  /// Fills the window, and finishes when no part is left. This object may be gone afterwards.
  void advance();
  void send_next();
  void complete(Part& part);
  /// Passes on the next part of a large reply, if it can.
  bool pass_next();
  void finish();

  call::CallPool& calls_;
  call::Call& call_;
  call::Target& target_;
  std::unique_ptr<call::Target> owned_target_;  // Null if target_ is borrowed.
  memcache::Command command_;
  std::string key_text_;      // A copy of the keys, because the client's bytes do not last.
  memcache::KeyWalker keys_;  // The keys of key_text_ that have not been sent.
  std::string line_;          // The request of the part that is being sent.
  std::size_t head_bytes_;    // The length of the text before the key in line_.
  std::vector<Part> parts_;
  std::uint32_t window_keys_ = call::kGetWindowKeys;
  std::uint32_t next_part_ = 0;
  std::uint32_t inflight_ = 0;
  std::uint32_t passed_parts_ = 0;
  request::HeldReplies held_;  // The complete parts that have not been passed on.
  bool has_begun_ = false;
  bool is_paused_ = false;
  bool is_discarding_ = false;
  ErrorForm form_ = ErrorForm::Whole;
  bool is_sending_ = false;  // advance() is on the stack and sees replies that arrive meanwhile.
};

}  // namespace kvferry::fanout
