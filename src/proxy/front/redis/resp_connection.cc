#include "proxy/front/redis/resp_connection.h"

#include <sys/socket.h>

#include "core/protocol/resp/integer.h"

namespace kvferry::front {

RespConnection::RespConnection(Session& session)
    : session_(session),
      service_(session.service_),
      client_info_(worker().clients->enter(loop().mailbox(), steady_ms(loop().now()))) {
  client_info_->edit_texts([this](ClientInfo::Texts& texts) {
    texts.address = peer_text(session_.peer());
    texts.local_address = local_address();
    texts.pool = service_.pool_name();
    texts.descriptor = session_.stream_->fd();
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
  if (session_.stream_ == nullptr || getsockname(session_.stream_->fd(), address, &size) != 0) {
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
  selection_ = Selection::Granted;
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
  if (service_.sampler_ != nullptr) [[unlikely]] {
    service_.sampler_->observe(call, block);
  }
  for (const redis::QueuedCommand& queued : block.commands) {
    stats().resp.of(queued.command->id).calls.add(1);
  }
}

void RespConnection::answer(std::string_view reply) {
  if (reply.front() == '-') [[unlikely]] {
    stats().resp.errors.add(reply);
  }
  if (!is_silent_) {
    session_.answer_with(reply, call::redis_reply_code(reply[0], reply[1]));
  }
}

}  // namespace kvferry::front
