// Compound requests: transactions, WATCH, and the attempts of blocking commands.
//
// The leader of a range turns them into plain requests for its store. Their keys are those of all
// their parts, and include the watched ones. Only a log can serve them.
//
//   Kind          `command`      Reply
//   Transaction   Transaction    One encoded string for each part; empty if a watched key changed
//   Watch         any text       One or two encoded WatchedKey for each key
//   Attempt       Attempt        The reply of its command
//
// A Watch, an Attempt, and a Transaction with watched keys are each alone in their batch. Their
// batches can still share one operation of the leader's store.
//
// Threads: plain values.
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
  std::uint64_t time = 0;  // Of the WATCH, as in Stamp.
  Stamp epoch{};
  /// This is the second element of a hash, and its `time` is the KeyState::field_count. An earlier
  /// release takes it for another watch of the same version.
  bool counts_fields = false;

  static auto fields(auto& self) {
    return std::tuple_cat(std::tie(self.name, self.version),
                          std::tuple(FlagPair{self.is_present, self.counts_fields}),
                          std::tie(self.time, self.epoch));
  }
};

struct Transaction {
  std::string_view watched{};  // The replies of any number of Watch requests.
  std::string_view parts{};    // At least one plain LogRequest. All but the first are joined.

  static auto fields(auto& self) { return std::tie(self.watched, self.parts); }
};

/// The Attempt::queue of a stream's consumer group is this and the group's name.
inline constexpr std::string_view kGroupQueuePrefix = "group ";
/// One of the two replies of a command that has found nothing.
inline constexpr std::string_view kNullArrayMiss = "*-1\r\n";

/// A blocking command in a form that does not block. Engine::submit() repeats it whenever its turn
/// has come, until it finds something or until Engine::end_wait().
struct Attempt {
  std::uint64_t ticket = 0;  // It is unique among the coordinator's waiting requests.
  /// Requests with the same queue and key compete, and are served in order. Those with an empty
  /// queue only read, and are all served.
  std::string_view queue{};
  std::uint32_t awaited_keys = 0;    // Only a change of the first keys can end the wait.
  bool outlasts_wrong_type = false;  // Once it waits, the error WRONGTYPE does not end the wait.
  std::string_view command{};
  // The coordinator's engine sets these, but leaves `is_repeated` set if it is.
  std::uint64_t since = 0;  // When the wait began, as in Stamp.
  bool is_repeated = false;

  /// Whether the request goes on waiting after this reply.
  bool is_miss(std::string_view reply) const noexcept {
    return is_null(reply) ||
           (is_repeated && outlasts_wrong_type && reply.starts_with("-WRONGTYPE"));
  }
  /// Whether this reply proves that the awaited keys do not exist. A stream can exist, and have
  /// nothing for a reader.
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
  bool is_alone = false;  // It must not share a batch.
};

/// These return nothing for a request or a batch that is malformed.
std::optional<RequestTraits> examine(const LogRequest& request);
std::optional<RequestTraits> examine(std::string_view requests);

/// Returns whether `requests` is one Attempt.
bool decode_attempt(std::string_view requests, LogRequest& request, Attempt& attempt);

}  // namespace kvferry::convergence
