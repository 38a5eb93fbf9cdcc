// Mutator: writes a request or a reply from parts: fixed texts and what it copies from its
// arguments. Prepared once, used for each request.
//
// The line is what the steps give, in their order, with single blanks between them. A value stands
// behind the line; its length stands where the step that copies it stands.
//
// Source:    docs/lua.md, "Mutators".
// Lifetime:  what arguments refer to need only live during write().
// Errors:    MutateResult; nothing is written then.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/resp/reply_writer.h"
#include "request/route_reply.h"
#include "request/route_request.h"

namespace kvferry::lua {

enum class MutateKind : std::uint8_t {
  // Into requests.
  SetCommand,
  CopyCommand,
  SetKey,
  CopyKey,
  // Into commands of Redis.
  PrefixKey,  // Before the key that was written last.
  TrimKey,    // Off both ends of it.
  SetWord,
  CopyWord,
  // Into both.
  SetFlag,
  CopyFlag,
  CopyAllFlags,
  CopyValue,
  // Into replies.
  NothingThere,  // The answer to a request for an item that does not exist.
  SetCode,
  CopyCode,
  SetError,
  // Of Redis.
  ReplyOk,
  ReplyBulk,
  ReplyInteger,
};
/// What is written is for Redis, whatever the other steps are.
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
  char letter = 0;             // Of CopyFlag.
  std::uint32_t argument = 0;  // Which one is copied from, from 1; 0 for steps that copy nothing.
  std::string text{};          // The word or words that a step writes that copies nothing.
  std::string redis_text{};    // SetError: the same for clients of Redis.
  std::size_t left_bytes = 0;  // TrimKey: what is taken off.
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
  Unusable,  // An argument is not what its step can copy from.
  TooLong,
  Malformed,  // The line is no request, or no answer.
};

class Mutator {
 public:
  /// Adds a step. The reference is valid until the next one.
  MutateStep& add(MutateKind kind);
  /// To be called when all steps are there.
  void finish();

  /// One for each argument that steps name; to be filled before each write().
  std::span<MutateArgument> arguments() { return arguments_; }

  /// `request` has no value; it may be one of the arguments.
  MutateResult write(request::RouteRequest& request);
  /// `reply` is empty.
  MutateResult write(request::RouteReply& reply);

  // Of Redis: mutator_redis.cc. What flags say is not for it.

  /// As write(), a command whose words are what the steps give.
  MutateResult write_command(request::RouteRequest& request);
  /// A reply in `version`; one step makes all of it.
  MutateResult write_redis(request::RouteReply& reply, resp::Version version);

 private:
  MutateResult compose();
  bool run(const MutateStep& step);
  bool copy_name(const MutateStep& step, const MutateArgument& from);
  bool copy_flag(const MutateStep& step, const MutateArgument& from);
  bool copy_all_flags(const MutateArgument& from);
  bool copy_value(const MutateArgument& from);
  bool append_flag(const MutateStep& step, bool is_meta, const request::FlagToken& flag);
  /// Appends a word made of two pieces. Always true, so that steps can end with it.
  bool append(std::string_view word, std::string_view rest = {});
  bool add_word(const MutateStep& step);
  bool edit_key(const MutateStep& step);
  /// What `step` writes into a command, or into a reply of Redis; nothing: its argument has none.
  std::optional<std::string_view> redis_word(const MutateStep& step) const;

  std::vector<MutateStep> steps_;
  std::vector<MutateArgument> arguments_;
  std::string line_;
  std::string_view value_;  // With its line end.
  bool is_too_long_ = false;
  std::vector<std::string_view> words_;  // Of a command.
  std::string_view prefix_;              // Before the key, which is word key_place_.
  std::size_t key_place_ = 0;            // 0: there is no key yet.
};

}  // namespace kvferry::lua
