#include "proxy/front/redis/resp_connection.h"

#include <sys/socket.h>

#include "core/protocol/resp/integer.h"
#include "proxy/front/redis/redis_host.h"
#include "proxy/front/redis/refusals.h"

namespace kvferry::front {
namespace {

/// The interval between checks of a client that is above its soft limit.
constexpr base::Millis kOutputLookInterval{1000};

}  // namespace

RespConnection::RespConnection(SessionPort& session)
    : ProtocolClient(session),
      client_info_(worker().clients->enter(loop().mailbox(), steady_ms(loop().now()))) {
  client_info_->edit_texts([this](ClientInfo::Texts& texts) {
    texts.address = peer_text(session_.peer());
    texts.local_address = local_address();
    texts.pool = host_.pool_name();
    texts.descriptor = session_.stream().fd();
  });
}

RespConnection::~RespConnection() {
  client_info_->set_client(nullptr);
  worker().clients->leave(*client_info_);
}

std::string RespConnection::local_address() const {
  sockaddr_storage storage{};
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof(storage);
  if (session_.is_closed() || getsockname(session_.stream().fd(), address, &size) != 0) {
    return {};
  }
  return net::Address(address, size).to_string();
}

void RespConnection::set_database(std::uint32_t database) {
  // A pool has separate connections for each database, but a ring orders all requests of a client.
  const bool keeps_order = options().is_ring && !options().is_routed && own_target_ == nullptr;
  if (database != database_ && !keeps_order) {
    hold_later_requests();
  }
  database_ = database;
  flags_.selection = RespFlags::Selection::Granted;
  client_info_->note_database(database);
}

std::string_view RespConnection::read_database(std::string_view word,
                                               std::uint32_t& database) const {
  std::int64_t number = 0;
  if (!resp::read_integer(word, number)) {
    return "ERR value is not an integer or out of range";
  }
  if (number > INT32_MAX || number < INT32_MIN) {
    return "ERR value is out of range, value must between -2147483648 and 2147483647";
  }
  if (number != 0 && options().cluster != nullptr) {
    return "ERR SELECT is not allowed in cluster mode";
  }
  if (number < 0 || number >= static_cast<std::int64_t>(options().databases)) {
    return "ERR DB index is out of range";
  }
  database = static_cast<std::uint32_t>(number);
  return {};
}

void RespConnection::observe(call::Call& call, const redis::Block& block) {
  keep_message_prefix(call, block.bytes);
  if (observe::Sampler* const sampler = host_.sampler()) [[unlikely]] {
    sampler->observe(call, block);
  }
  for (const redis::QueuedCommand& queued : block.commands) {
    stats().resp.of(queued.command->id).calls.add(1);
  }
}

void RespConnection::answer(std::string_view reply) {
  if (reply.front() == '-') [[unlikely]] {
    stats().resp.errors.add(reply);
  }
  if (!flags_.is_silent) {
    session_.answer_with(reply, call::redis_reply_code(reply[0], reply[1]));
  }
}

void RespConnection::warn_once(const redis::StoreRefusal& refusal) const {
  const unsigned bit = 1U << static_cast<unsigned>(refusal.kind);
  if ((worker().console->logged_refusals.fetch_or(bit) & bit) == 0 &&
      worker().redis_host != nullptr) {
    worker().redis_host->warn(peer_text(session_.peer()), warning_about(refusal));
  }
}

void RespConnection::note_buffers() {
  if (!session_.is_closed()) {
    client_info_->note_buffers(session_.unparsed().size(), session_.stream().output_bytes());
  }
}

void RespConnection::push_tracking_message(std::string_view message) {
  const bool is_over_limit = output_watch_ != nullptr && output_watch_->is_over;
  if (session_.is_closed() || is_over_limit) {
    return;
  }
  if (const std::size_t unread_bytes = session_.replies().push(message);
      unread_bytes >= kOutputLimitBytesMin) {
    may_get_more(unread_bytes, /*is_pushed=*/true);
  }
}

bool RespConnection::may_get_more(std::size_t unread_bytes, bool is_pushed) {
  const bool listens = is_pushed || is_subscribed();
  const OutputLimits& limits = options().output_limits;
  const OutputLimit& limit = listens ? limits.pubsub : limits.normal;
  // Publishers get no back-pressure, so a slow subscriber is closed before memory runs out.
  const bool takes_too_much =
      listens && unread_bytes > kOutputWindowBytes && worker().budget.is_scarce_for(unread_bytes);
  if (output_watch_ == nullptr) {
    if (limit.hard_bytes == 0 && limit.soft_bytes == 0 && !takes_too_much) {
      return true;
    }
    output_watch_ = std::make_unique<OutputWatch>(*this);
  }
  if (output_watch_->is_over) {
    return false;
  }
  const OutputGuard::Verdict verdict = output_watch_->guard.look(limit, unread_bytes, loop().now());
  output_watch_->is_over = takes_too_much || verdict == OutputGuard::Verdict::Over;
  if (output_watch_->is_over) {
    // Close the client from a timer, because the hub is still delivering this message to others.
    loop().timers().arm(output_watch_->timer, loop().now());
  } else if (verdict == OutputGuard::Verdict::Watch && !output_watch_->timer.is_armed()) {
    loop().timers().arm(output_watch_->timer, loop().now() + kOutputLookInterval);
  }
  return !output_watch_->is_over;
}

void RespConnection::on_output_timer() {
  if (output_watch_->is_over || !may_get_more(session_.replies().unread_bytes())) {
    stats().clients_over_limit.add(1);
    if (RedisHost* const host = worker().redis_host) {
      host->on_output_limit(peer_text(session_.peer()), session_.replies().unread_bytes());
    }
    session_.abort("output_limit");
  }
}

}  // namespace kvferry::front
