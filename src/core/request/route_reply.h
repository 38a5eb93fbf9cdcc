// RouteReply: one reply that a route has received, and can inspect, edit slightly and forward.
//
// Source:   docs/reference/routelib.md, "Responses"; memcached protocol.txt.
// Lifetime: The views that it returns are valid until keep(), an edit or reset().
// Threads:  One worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "core/call/call.h"
#include "core/protocol/memcache/reply.h"
#include "core/protocol/redis_commands/command.h"
#include "core/request/held_replies.h"
#include "core/request/route_request.h"

namespace kvferry::request {

/// reset() frees a buffer that has grown beyond this, and reuses smaller ones.
inline constexpr std::size_t kReplyBytesKept = std::size_t{4} * 1024;

/// A Redis reply that arrives in parts and grows beyond this becomes an error.
inline constexpr std::size_t kRedisReplyBytesMax = std::size_t{64} << 20;

/// The quality of a reply, which a route can wait for. The numbers are part of the Lua API.
enum class ResultClass : std::uint8_t {
  None = 0,
  Good = 8,  // A definite answer.
  Ok = 16,   // A miss of a read.
  Any = 32,  // An error, a failure, a script's text.
};

/// Answer codes of the Lua API (docs/reference/routelib.md, "Responses").
enum class AnswerCode : std::uint8_t {
  Unknown = 1,
  Stored = 8,
  Exists = 9,
  Deleted = 10,
  Touched = 11,
  Version = 12,
  NotFound = 13,
  NotStored = 14,
  Ok = 15,
  Nop = 16,
  End = 17,
  Error = 21,
  ClientError = 22,
  ServerError = 23,
};
/// The reply types as log lines number them.
enum class AnswerType : std::uint8_t {
  None = 0,
  Get = 100,
  Meta = 101,
  Stat = 102,
  Generic = 104,
  End = 105,
  Version = 106,
  Number = 107,
  Error = 108,
  Bad = 109,
};

class RouteReply {
 public:
  RouteReply() = default;
  RouteReply(const RouteReply&) = delete;
  RouteReply& operator=(const RouteReply&) = delete;
  ~RouteReply() { release_memory(); }

  /// Takes the next part. A whole reply in one part is borrowed until keep(); others are copied.
  /// Failures leave no bytes. A large reply counts against `budget`, which must outlive it, and
  /// becomes a failure if it does not fit.
  void take(const call::ReplyPart& part, base::MemoryBudget* budget = nullptr);
  /// The same for the reply to a Redis `command`. A failure keeps its error line.
  void take(const call::ReplyPart& part, const redis::Command& command,
            base::MemoryBudget* budget = nullptr);
  /// Becomes the Redis error `line`, which reports `failure`. The line has its type byte and end.
  void refuse(std::string_view line, call::Failure failure);
  /// Becomes a reply that a script has composed from a line (with "\r\n") and a value (with its
  /// line end, or empty). Neither may be a view of this reply. Returns false, and changes nothing,
  /// if the line is not a reply to a routed request, announces a different value, or is a VALUE
  /// line.
  bool assign(std::string_view line, std::string_view value);
  /// Becomes the reply for a call that got none: status error, code 23 and no bytes.
  void fail(call::Failure failure = call::outcome_unknown(call::FailureKind::Closed));
  /// Copies borrowed bytes. Call it before on_reply() returns if the reply is needed afterwards.
  void keep();
  /// Becomes a copy of `other` that owns its bytes.
  void copy_from(const RouteReply& other);
  /// Becomes a copy of `other`. It copies the bytes to `place`, and borrows them there.
  void copy_from(const RouteReply& other, char* place);
  /// Takes the content and the buffer of `other`, which must be reset afterwards.
  void move_from(RouteReply& other);
  void reset();
  /// Frees the bytes at once. The reply is unusable afterwards.
  void close();

  /// Returns true until a complete reply has been taken, assigned or marked as failed.
  bool is_empty() const { return !is_complete_; }
  bool is_complete() const;
  bool is_closed() const;
  call::ReplyOrigin origin() const;
  /// Set when kvferry made this reply in place of one from a backend.
  call::Failure failure() const { return failure_; }
  memcache::ReplyCode wire_code() const;
  /// Returns false for error lines, failures, a script's own text and unknown reply words.
  bool is_ok() const;
  /// Returns true if is_ok() and the reply is not a miss.
  bool is_hit() const;
  AnswerCode code() const;
  AnswerType type() const;
  /// Returns Good for a hit, Ok for a miss, Any for an error, and None while incomplete.
  ResultClass natural_class() const;
  /// The bytes() of a Redis reply are in the RESP version of its request.
  bool is_redis() const { return is_redis_; }
  std::size_t value_bytes() const;
  /// The value without its line end.
  std::string_view value() const;
  std::string_view value_with_end() const;
  bool has_value() const;
  /// Returns the part of a meta reply's line after the code and, for VA, the length. It is empty
  /// for other replies.
  std::string_view meta_line() const;
  bool is_meta() const;
  FlagToken find_flag(char letter) const;
  /// Returns all flags of a meta reply as they appear on the line.
  std::string_view flags_text() const;
  /// Overwrites a flag and its argument with spaces. Returns false if there is no such meta flag.
  bool blank_flag(char letter);
  /// A failure of a memcached request has no bytes.
  std::string_view bytes() const;

  /// Returns how much memory this reply's buffer takes.
  std::size_t buffer_bytes() const { return own_bytes_.capacity(); }
  /// Whether the reply has failed because it did not fit in the memory limit.
  bool lacked_room() const { return lacked_room_ && failure_; }

  /// The time from dispatch to arrival. It is 0 for the local cache.
  base::Micros elapsed{};
  /// The backend's name for log lines, or null if it has none.
  const call::Answerer* answerer = nullptr;

 private:
  void classify();
  void copy_facts(const RouteReply& other);
  void add_part(const call::ReplyPart& part, base::MemoryBudget* budget) {
    if (part.is_first && part.is_last && part.bytes.size() <= base::kChargeStepBytes) [[likely]] {
      bytes_ = part.bytes;
    } else {
      add_counted_part(part, budget);
    }
  }
  /// Closes a reply that has become too large, and drops its later parts.
  void add_counted_part(const call::ReplyPart& part, base::MemoryBudget* budget);
  void release_memory() {
    if (budget_ != nullptr) [[unlikely]] {
      held_.set(*budget_, 0);
      budget_ = nullptr;
    }
  }
  void classify_redis(const redis::Command& command);
  void find_redis_value();
  void classify_other_word(std::string_view line_text);
  /// Locates the flags of a meta line, and the value after a VALUE or VA line.
  void find_parts(std::string_view line_text, std::size_t line_bytes);
  void forget_parts();
  /// Returns the offset of flag `letter` in the bytes, or npos.
  std::size_t find_flag_token(char letter, std::string_view& token) const;

  std::string_view bytes_;  // A view of own_bytes_ if is_own_.
  std::size_t value_at_ = 0;
  std::size_t value_bytes_ = 0;
  std::uint32_t meta_at_ = 0;  // The offset of meta_line() in the bytes.
  std::uint32_t meta_bytes_ = 0;
  bool is_own_ = false;
  bool is_complete_ = false;
  bool is_closed_ = false;
  bool lacked_room_ = false;
  bool is_ok_ = false;
  bool has_value_ = false;
  bool is_redis_ = false;
  AnswerCode code_ = AnswerCode::Unknown;
  AnswerType type_ = AnswerType::None;
  memcache::ReplyCode wire_code_ = memcache::ReplyCode::None;
  call::ReplyOrigin origin_ = call::ReplyOrigin::Answerer;
  call::Failure failure_;
  std::string own_bytes_;
  base::MemoryBudget* budget_ = nullptr;  // It is set while held_ counts.
  HeldReplies held_;
};

}  // namespace kvferry::request
