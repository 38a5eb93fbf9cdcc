#include "server/cli/copy/change_feed.h"

#include <chrono>
#include <optional>
#include <utility>

#include "core/protocol/resp/reply_cursor.h"
#include "ring/stores/resp_text.h"

namespace kvferry::cli {
namespace {

/// A larger push is skipped, and leaves a gap.
constexpr std::size_t kPushBytesMax = std::size_t{2} << 20;
/// One poll ends after this time, so that a flood of changes cannot keep the copy from its work.
constexpr base::Millis kFeedPollTimeMax{100};

}  // namespace

std::string ChangeFeed::open() {
  close();
  for (std::size_t node = 0; node < source_.node_count() && source_.is_sound(); ++node) {
    RedisConnection connection = source_.open_connection(node);
    std::string reply = call(connection, {"HELLO", "3"});
    if (reply.starts_with('%')) {
      reply = call(connection, {"CLIENT", "TRACKING", "ON", "BCAST"});
    }
    if (is_permanent_error(reply)) {
      close();
      return std::string(reply.substr(1, reply.find_first_of(";\r") - 1));
    }
    if (reply != "+OK\r\n") {
      source_.reject("CLIENT TRACKING", reply);
    }
    connections_.push_back(std::move(connection));
  }
  swaps_ = count_swaps();
  return {};
}

void ChangeFeed::close() {
  connections_.clear();
  keys_ = {};
}

void ChangeFeed::poll() {
  for (RedisConnection& connection : connections_) {
    const auto deadline = std::chrono::steady_clock::now() + kFeedPollTimeMax;
    while (connection.has_input() && std::chrono::steady_clock::now() < deadline) {
      receive(connection);
    }
    check(connection);
  }
}

void ChangeFeed::catch_up() {
  for (RedisConnection& connection : connections_) {
    call(connection, {"PING"});  // Any reply will do, also the refusal of an ACL.
  }
}

void ChangeFeed::check_swaps() {
  if (count_swaps() != swaps_) {
    keys_.add_gap();
  }
}

std::string ChangeFeed::count_swaps() {
  const std::string reply = source_.call(0, {"INFO", "commandstats"});
  return std::string(resp::info_field(resp::bulk_of(reply).value_or(""), "cmdstat_swapdb"));
}

std::string ChangeFeed::receive(RedisConnection& connection) {
  std::optional<std::string> reply = connection.receive_at_most(kPushBytesMax);
  if (!reply) {
    keys_.add_gap();
    return {};
  }
  if (reply->starts_with('>')) {
    keys_.add_push(*reply, std::chrono::steady_clock::now());
    return {};
  }
  return std::move(*reply);
}

std::string ChangeFeed::call(RedisConnection& connection,
                             std::initializer_list<std::string_view> words) {
  convergence::append_command(connection.output(), words);
  connection.send_some();
  std::string reply;
  while (reply.empty() && connection.is_sound()) {
    reply = receive(connection);
  }
  check(connection);
  return reply;
}

void ChangeFeed::check(const RedisConnection& connection) {
  if (!connection.is_sound()) {
    source_.fail(SideFailure::Temporary, connection.error());
  }
}

}  // namespace kvferry::cli
