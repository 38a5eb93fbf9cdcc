#include "proxy/pool/redis/tracking/invalidation_feed.h"

#include <array>
#include <utility>

#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::pool {
namespace {

constexpr std::size_t kFeedRefusalBytesMax = 120;
/// A longer list of keys is freed after use.
constexpr std::size_t kFeedKeysKept = 16384;
/// A feed counts as lost if the server sends no byte for this long after a PING.
constexpr base::Millis kFeedSilenceMax{3000};
/// A larger message ends the connection, which invalidates everything.
constexpr std::size_t kFeedMessageBytesMax = std::size_t{32} << 20;

/// Returns whether `reply` is an error that another attempt would get too, unlike BUSY or LOADING.
bool is_lasting_error(std::string_view reply) {
  return backend::connection_refusal(reply) == backend::GreetingRefusal::None &&
         (reply.starts_with("-ERR") || reply.starts_with("-NOPERM") ||
          reply.starts_with("-NOPROTO"));
}

backend::SessionSetup feed_setup(const PoolSnapshot& pool, std::size_t index) {
  const backend::PoolOptions& options = pool.options;
  // The feed sends HELLO itself, because the login would also accept a server without RESP3.
  return {.endpoint = {pool.addresses[index], pool.tls_of(index), options.servers[index].host,
                       backend::redis_greeting(pool.login_of(index), resp::Version::Two, 0)},
          .opening_timeout = options.connect_timeout,
          .timeout = kFeedSilenceMax,
          .backoff_min = options.backoff_min,
          .backoff_max = options.backoff_max,
          .input_bytes_max = kFeedMessageBytesMax};
}

}  // namespace

InvalidationKind read_invalidation(std::string_view push, std::vector<std::string_view>& keys) {
  constexpr std::string_view kHead = ">2\r\n$10\r\ninvalidate\r\n";
  if (!push.starts_with(kHead)) {
    return InvalidationKind::OtherPush;
  }
  push.remove_prefix(kHead.size());
  if (resp::ReplyCursor(push).null()) {
    return InvalidationKind::Everything;
  }
  return resp::split_words(push, keys) ? InvalidationKind::Keys : InvalidationKind::Malformed;
}

InvalidationFeed::InvalidationFeed(Host& host, net::Loop& loop, const PoolSnapshot& pool,
                                   std::size_t index)
    : host_(host),
      server_(pool.options.servers[index]),
      session_(loop, *this, feed_setup(pool, index),
               backend::CommandConnection::OnPush::to<&InvalidationFeed::on_push>(this)) {
  session_.start();
}

bool InvalidationFeed::try_keep(const PoolSnapshot& pool, std::size_t index) {
  backend::SessionSetup setup = feed_setup(pool, index);
  if (!setup.endpoint.is_like(session_.endpoint())) {
    return false;
  }
  server_ = pool.options.servers[index];
  session_.update(std::move(setup));
  return true;
}

void InvalidationFeed::on_session_started() {
  std::string commands;
  resp::append_request(std::array<std::string_view, 2>{"HELLO", "3"}, commands);
  resp::append_request(std::array<std::string_view, 4>{"CLIENT", "TRACKING", "ON", "BCAST"},
                       commands);
  session_.send(commands);
  session_.expect(1, {}, [this](backend::Replies replies) { accept(replies, '%'); });
  session_.expect(1, {}, [this](backend::Replies replies) {
    if (accept(replies, '+')) {
      session_.set_open();
      is_up_ = true;
      has_tried_ = true;
      refusal_.clear();
      host_.on_feed_attempt(*this);
    }
  });
}

bool InvalidationFeed::accept(backend::Replies replies, char type) {
  if (replies.is_lost) {
    return false;
  }
  const std::string_view reply = replies.next();
  if (!reply.starts_with(type)) {
    const std::string_view line = backend::first_line(reply).substr(1, kFeedRefusalBytesMax);
    refusal_ = is_lasting_error(reply) ? line : std::string_view();
    session_.close("the server has refused tracking");
  }
  return reply.starts_with(type);
}

void InvalidationFeed::on_check_due() {
  if (!std::exchange(awaits_pong_, true)) {
    session_.send(resp::kPingRequest);
    session_.expect(1, {}, [this](backend::Replies /*replies*/) { awaits_pong_ = false; });
  }
}

void InvalidationFeed::on_session_closed(std::string_view /*reason*/) {
  has_tried_ = true;
  if (std::exchange(is_up_, false)) {
    host_.on_feed_reset();
  } else {
    host_.on_feed_attempt(*this);
  }
}

void InvalidationFeed::on_push(std::string_view push) {
  const InvalidationKind kind = read_invalidation(push, keys_);
  if (kind == InvalidationKind::Keys) {
    host_.on_feed_keys(keys_);
  } else if (kind == InvalidationKind::Everything) {
    host_.on_feed_reset();
  } else if (kind == InvalidationKind::Malformed) {
    session_.close("the server sent a malformed invalidation");
  }
  if (keys_.capacity() > kFeedKeysKept) {
    std::vector<std::string_view>().swap(keys_);
  }
}

}  // namespace kvferry::pool
