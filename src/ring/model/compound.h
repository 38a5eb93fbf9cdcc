// Compound requests: transactions, WATCH, and attempts. An attempt is one try of a blocking command
// such as BLPOP, in a form that does not block.
//
// The leader of a range turns a compound request into plain requests for its store, so only a range
// with a replicated log can serve one. LogRequest::keys lists the keys of all commands in the
// request, and the watched keys too. The other fields of the LogRequest, and its reply, are:
//
//   Kind          `command`      Reply
//   Transaction   Transaction    One encoded string for each part; empty if a watched key changed
//   Watch         any text       One or two encoded WatchedKey for each key
//   Attempt       Attempt        The reply of its command
//
// A Watch, an Attempt, or a Transaction with watched keys must be the only request in its batch.
// The leader may still run several such batches in one operation of its store.
//
// Threads: These are plain values without shared state, so any thread may use them.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <tuple>

#include "ring/model/batch.h"

namespace kvferry::convergence {

struct WatchedKey {
  std::string_view name{};
  Version version{};
  bool is_present = false;
  std::uint64_t time = 0;  // When the WATCH ran, in the unit of Stamp::time.
  Stamp epoch{};
  /// A WATCH of a Redis hash may return a second WatchedKey for the same key, which has this flag.
  /// Its `time` holds the hash's number of fields instead of a time. EXEC compares that number,
  /// because a field that expires changes the hash but not its version.
  bool counts_fields = false;

  static auto fields(auto& self) {
    return std::tuple_cat(std::tie(self.name, self.version),
                          std::tuple(FlagPair{self.is_present, self.counts_fields}),
                          std::tie(self.time, self.epoch));
  }
};

struct Transaction {
  /// The encoded WatchedKeys that the client's WATCH commands have returned, if any.
  std::string_view watched{};
  /// The transaction's commands, as one or more encoded LogRequests with an ordinary command each.
  /// All but the first have LogRequest::is_joined set, which ties them to the preceding request.
  std::string_view parts{};

  static auto fields(auto& self) { return std::tie(self.watched, self.parts); }
};

/// For a read from a stream's consumer group, Attempt::queue is this prefix followed by the group's
/// name.
inline constexpr std::string_view kGroupQueuePrefix = "group ";
/// The RESP2 null array. An attempt of a blocking command that has found nothing gets either this
/// reply or the null bulk string.
inline constexpr std::string_view kNullArrayMiss = "*-1\r\n";

/// A blocking command in a form that does not block, such as LMPOP for BLPOP. Engine::submit()
/// sends the attempt again whenever the leader reports that it is this client's turn, until the
/// attempt finds something or Engine::end_wait() cancels it.
struct Attempt {
  /// Identifies the blocked request among all blocked requests of the node that serves the client.
  std::uint64_t ticket = 0;
  /// Blocked requests with the same key and the same `queue` compete for the key's elements, and
  /// are served in order. A request with an empty `queue` consumes nothing, as with XREAD, so all
  /// such requests are served.
  std::string_view queue{};
  /// The request waits for a change of one of its first `awaited_keys` keys. A change of its other
  /// keys does not wake it.
  std::uint32_t awaited_keys = 0;
  /// If true, a request that is already blocked keeps waiting when a later attempt gets a WRONGTYPE
  /// error.
  bool outlasts_wrong_type = false;
  std::string_view command{};
  // The node that serves the client fills in `since`, and sets `is_repeated` if an earlier try of
  // this blocking command has found nothing. It never clears an `is_repeated` that the caller has
  // set.
  std::uint64_t since = 0;  // When the client began to wait, in the unit of Stamp::time.
  bool is_repeated = false;

  /// Whether `reply` means that the attempt has found nothing, so that the client stays blocked.
  bool is_miss(std::string_view reply) const noexcept {
    return is_null(reply) ||
           (is_repeated && outlasts_wrong_type && reply.starts_with("-WRONGTYPE"));
  }
  /// Whether `reply` proves that the awaited keys do not exist. A null reply proves that for a list
  /// or a sorted set, but not for a stream, which can exist and have no entry for this reader.
  bool proves_absence(std::string_view reply) const noexcept {
    return is_null(reply) && !queue.empty() && !queue.starts_with(kGroupQueuePrefix);
  }
  static bool is_null(std::string_view reply) noexcept {
    return reply == kNullArrayMiss || reply == "$-1\r\n";
  }
  static auto fields(auto& self) {
    return std::tie(self.ticket, self.queue, self.awaited_keys, self.outlasts_wrong_type,
                    self.command, self.since, self.is_repeated);
  }
};

inline constexpr std::uint64_t kWaitSinceMax = std::uint64_t{1} << 62;

struct RequestTraits {
  bool is_read = true;
  bool is_compound = false;
  bool has_watched_keys = false;
  bool is_alone = false;  // The request must be the only one in its batch.
};

/// Validates and classifies one request, or an encoded batch of requests. Returns nothing if the
/// input is malformed.
std::optional<RequestTraits> examine(const LogRequest& request);
std::optional<RequestTraits> examine(std::string_view requests);

/// Decodes the batch `requests` into `request` and `attempt`. Returns false unless the batch
/// consists of exactly one request, of the kind Attempt.
bool decode_attempt(std::string_view requests, LogRequest& request, Attempt& attempt);

}  // namespace kvferry::convergence
