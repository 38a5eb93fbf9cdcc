// LinkReplies: the replies of Redis servers, whose boundaries it finds without decoding their
// content.
#include <algorithm>
#include <cstddef>
#include <utility>

#include "core/base/check.h"
#include "core/base/prefetch.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "proxy/backend/link/link_replies.h"

namespace kvferry::backend {
namespace {

/// The size of a merge's state for about ten keys.
constexpr std::size_t kMergeBytesFetched = 8 * base::kCacheLineBytes;

/// Prefetches for the next calls if `reply` is an array. An array is often a part of a merge, whose
/// state is larger than what hand_over() prefetches. Each step here reads only memory that the
/// previous call has prefetched.
void prefetch_merges_behind(const call::Call& call, std::string_view reply) {
  const call::Call* const next = call.next_at_target;
  if (reply.front() != '*' || next == nullptr) {
    return;
  }
  next->sink->prefetch(*next);
  if (const call::Call* const second = next->next_at_target; second != nullptr) {
    base::prefetch(second->sink, kMergeBytesFetched);
    base::prefetch(second->next_at_target, offsetof(call::Call, message_prefix));
  }
}

bool starts_error(const RespChunk& chunk) {
  return chunk.is_first && chunk.code == memcache::ReplyCode::ServerError;
}

/// Counts a complete reply if `command` is one for which a null value means a miss. An error, and
/// QUEUED inside a transaction, count as nothing.
void count_lookups(redis::CommandId command, const RespChunk& chunk,
                   const resp::ReplyScanner& scanner, LookupCounts& counts) {
  const bool is_value = chunk.code == memcache::ReplyCode::Value;
  if (!chunk.is_last || (!is_value && chunk.code != memcache::ReplyCode::NotFound)) {
    return;
  }
  if (command == redis::Id::Get || command == redis::Id::Hget || command == redis::Id::Getex ||
      command == redis::Id::Getdel) {
    (is_value ? counts.hits : counts.misses).add(1);
  } else if (is_value && (command == redis::Id::Mget || command == redis::Id::Hmget)) {
    const std::uint32_t keys = scanner.element_count();
    counts.add(keys, keys - std::min(keys, scanner.null_count()));
  }
}

/// Whether `refusal`, in the reply to `call`, concerns the connection and not only that call.
bool refuses_connection(GreetingRefusal refusal, const call::Call& call,
                        const RedisOptions& options, bool has_worked) {
  const bool is_clients_login = options.is_of_client || options.auth_mode != AuthMode::Proxy;
  if (refusal == GreetingRefusal::None ||
      (refusal == GreetingRefusal::Credentials && is_clients_login)) {
    return false;
  }
  // Once the connection has worked, a script may have returned the error as its own text.
  return !has_worked || (refusal == GreetingRefusal::Credentials &&
                         redis::command(call.redis_command).key_rule != redis::KeyRule::Script);
}

/// twemproxy ejects a server for these errors. A pool under the rules of diversion has health
/// checks instead, so that a full server keeps its keys.
bool counts_towards_ejection(const PoolOptions& options, std::string_view error) {
  return diverts_keys(options) && !options.diversion.by_ejection &&
         (error.starts_with("-LOADING ") || error.starts_with("-BUSY ") ||
          error.starts_with("-OOM "));
}

/// Returns whether `chunk` ends one of a call's replies and more will follow. It then clears
/// `is_last` and decrements `reply_count`, which shows the sink that a reply has ended.
bool count_off_reply(call::Call& call, memcache::ReplyChunk& chunk) {
  if (!chunk.is_last || call.reply_count == 1) [[likely]] {
    return false;
  }
  chunk.is_last = false;
  --call.reply_count;
  // Forbid a retry, which would resend all of the call's requests although it now expects fewer
  // replies.
  call.repeats = kNeverAgain;
  return true;
}

}  // namespace

using call::Call;

std::size_t LinkReplies::deliver_resp(std::string_view bytes) {
  RespReader& reader = *resp_;
  std::size_t taken = 0;
  while (taken < bytes.size()) {
    if (link_.dialer.is_cut() || link_.is_paused()) [[unlikely]] {
      break;
    }
    const std::string_view rest = bytes.substr(taken);
    Call* const call = link_.calls.front();
    const bool is_other = is_for_no_call();
    if (call == nullptr && !is_other && reader.is_between() && rest.front() != '>') [[unlikely]] {
      // Fail at the first byte of an unsolicited reply, so that its rest cannot answer a later
      // call.
      fail_as_stray(rest);
      return bytes.size();
    }
    const RespReader::Outcome parsed = reader.next(rest);
    if (parsed.is_need_more()) {
      break;
    }
    if (parsed.is_failed()) {
      fail_as_malformed(rest);
      return bytes.size();
    }
    const RespChunk& chunk = parsed.value();
    taken += chunk.size_bytes;
    if (chunk.is_push) [[unlikely]] {
      continue;
    }
    memcache::ReplyChunk handed{.size_bytes = chunk.size_bytes,
                                .code = chunk.code,
                                .is_first = chunk.is_first,
                                .is_last = chunk.is_last};
    if (is_other) [[unlikely]] {
      take_other(handed, rest.substr(0, chunk.size_bytes));
      continue;
    }
    KVF_CHECK(call != nullptr);  // Without a call, only a push can have begun.
    if (starts_error(chunk) && fail_if_refused(*call, rest.substr(0, chunk.size_bytes)))
        [[unlikely]] {
      return bytes.size();
    }
    if (chunk.is_first) {
      link_.reply = LinkState::Reply::Begun;
    }
    count_lookups(call->redis_command, chunk, reader.scanner(), link_.stats.redis_lookups);
    const bool is_end_of_one = count_off_reply(*call, handed);
    if (handed.is_last) [[likely]] {
      prefetch_merges_behind(*call, rest);
    }
    hand_over(*call, handed, rest.substr(0, chunk.size_bytes));
    if (is_end_of_one) [[unlikely]] {
      link_.reply = LinkState::Reply::None;
    }
  }
  return link_.dialer.is_cut() ? bytes.size() : taken;
}

/// Any other error is reported to the host, which may follow a redirect.
bool LinkReplies::fail_if_refused(const Call& call, std::string_view error) {
  const GreetingRefusal refusal = connection_refusal(error);
  if (refuses_connection(refusal, call, link_.host.options().redis, link_.dialer.is_proven())) {
    connection_.fail(handshake_failure(refusal, error));
    return true;
  }
  link_.stats.last_refusal.note(error, link_.loop.now());
  if (link_.use == LinkState::Use::Shared && counts_towards_ejection(link_.host.options(), error)) {
    connection_.doubt_server({.kind = FailureKind::Down, .evidence = error}, true);
  }
  link_.host.on_error_reply(*link_.calls.front(), error);
  return false;
}

}  // namespace kvferry::backend
