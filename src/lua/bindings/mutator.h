// Mutator builds a request or reply from fixed texts and from parts of its arguments. It is
// prepared once, and runs for each request.
//
// The line consists of the steps' words in order, separated by single spaces. A value follows the
// line, and its length appears at the position of the step that copies it.
//
// Source:    docs/reference/routelib.md, "Mutators".
// Lifetime:  the arguments' data must live only during write().
// Errors:    nothing is written unless the result is MutateResult::Written.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/resp/reply_writer.h"
#include "core/request/route_reply.h"
#include "core/request/route_request.h"

namespace kvferry::lua {

enum class MutateKind : std::uint8_t {
  // These write requests.
  SetCommand,
  CopyCommand,
  SetKey,
  CopyKey,
  // These write Redis commands.
  PrefixKey,  // Prepends to the latest key.
  TrimKey,    // Trims both ends of the latest key.
  SetWord,
  CopyWord,
  // These write requests and replies.
  SetFlag,
  CopyFlag,
  CopyAllFlags,
  CopyValue,
  // These write replies.
  NothingThere,  // The reply for a miss.
  SetCode,
  CopyCode,
  SetError,
  // These write Redis replies.
  ReplyOk,
  ReplyBulk,
  ReplyInteger,
};
/// Returns true if a step of this kind makes the whole mutator one for Redis.
inline bool is_for_redis(MutateKind kind) noexcept {
  return (kind >= MutateKind::PrefixKey && kind <= MutateKind::CopyWord) ||
         kind >= MutateKind::ReplyOk;
}
inline bool fits_request(MutateKind kind) noexcept {
  return kind <= MutateKind::CopyValue;
}
inline bool fits_reply(MutateKind kind) noexcept {
  return kind >= MutateKind::SetFlag;
}

struct MutateStep {
  MutateKind kind{};
  char letter = 0;             // For CopyFlag.
  std::uint32_t argument = 0;  // The source argument, from 1; 0 if it copies nothing.
  std::string text{};          // The fixed words of a step that copies nothing.
  std::string redis_text{};    // For SetError: the text for Redis clients.
  std::size_t left_bytes = 0;  // For TrimKey: the bytes to remove.
  std::size_t right_bytes = 0;
};

struct MutateArgument {
  enum class Kind : std::uint8_t { Nothing, True, Text, Request, Reply, Other };
  Kind kind = Kind::Nothing;
  std::string_view text{};
  const request::RouteRequest* request = nullptr;
  const request::RouteReply* reply = nullptr;
};

enum class MutateResult : std::uint8_t {
  Written,
  Unusable,  // An argument has the wrong type for its step.
  TooLong,
  Malformed,  // The line is not a valid request or reply.
};

class Mutator {
 public:
  /// Adds a step. The reference is valid until the next one.
  MutateStep& add(MutateKind kind);
  /// Call this after the last add().
  void finish();

  /// Returns the arguments that the steps refer to. The caller fills them before each write().
  std::span<MutateArgument> arguments() { return arguments_; }

  /// Returns whether write() could use the arguments.
  bool fits_arguments() { return compose() != MutateResult::Unusable; }
  /// `request` must have no value. It may be one of the arguments.
  MutateResult write(request::RouteRequest& request);
  /// `reply` must be empty.
  MutateResult write(request::RouteReply& reply);

  // These write Redis messages (mutator_redis.cc), and ignore the steps for meta flags.

  /// Writes a command that consists of the steps' words.
  MutateResult write_command(request::RouteRequest& request);
  /// Writes a reply in `version`. A single step produces all of it.
  MutateResult write_redis(request::RouteReply& reply, resp::Version version);

 private:
  MutateResult compose();
  bool run(const MutateStep& step);
  bool copy_name(const MutateStep& step, const MutateArgument& from);
  bool copy_flag(const MutateStep& step, const MutateArgument& from);
  bool copy_all_flags(const MutateArgument& from);
  bool copy_value(const MutateArgument& from);
  bool append_flag(const MutateStep& step, bool is_meta, const request::FlagToken& flag);
  /// Appends a word made of two pieces. It returns true, so that a step can return its result.
  bool append(std::string_view word, std::string_view rest = {});
  bool add_word(const MutateStep& step);
  bool edit_key(const MutateStep& step);
  /// Returns the word that `step` writes for Redis, or nothing if its argument has none.
  std::optional<std::string_view> redis_word(const MutateStep& step) const;

  std::vector<MutateStep> steps_;
  std::vector<MutateStep> line_steps_;  // The same, with each run of fixed words as one step.
  std::vector<MutateArgument> arguments_;
  std::string line_;
  std::string_view value_;  // With its line end.
  bool is_too_long_ = false;
  std::vector<std::string_view> words_;  // The words of a Redis command.
  std::string_view prefix_;              // Prepended to the key, which is word key_place_.
  std::size_t key_place_ = 0;            // 0: there is no key yet.
};

}  // namespace kvferry::lua
