#include "ring/peer/peer_service.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/request_writer.h"
#include "ring/dynomite/failure.h"

namespace kvferry::ring {

namespace {

using memcache::ReplyCode;
using redis::Command;
using redis::Routing;

void answer_error(call::Call& call, std::string_view text) {
  call::answer(call, std::string("-").append(text).append("\r\n"), ReplyCode::ServerError);
}

/// Answers QUIT, PING and ECHO without the store, and refuses any other command that is not meant
/// for a store.
void answer_here(call::Call& call, const Command& command, const PeerRequest& request) {
  if (command.id == redis::Id::Quit) {
    call::answer(call, "+OK\r\n", ReplyCode::Ok);
    return;
  }
  if (command.id == redis::Id::Ping && request.args.size() == 1) {
    call::answer(call, "+PONG\r\n", ReplyCode::Ok);
    return;
  }
  if (command.id == redis::Id::Ping || command.id == redis::Id::Echo) {
    std::string reply;
    resp::write_bulk(request.args[1], [&](std::string_view piece) { reply += piece; });
    call::answer(call, reply, ReplyCode::Value);
    return;
  }
  reject_redis(call,
               "ERR kvferry: peers may not send the command '" + std::string(command.name) + "'");
}

/// Whether a store runs the commands with this routing. Such routings come first in the enum.
constexpr bool is_for_stores(Routing routing) noexcept {
  return routing <= Routing::Broadcast;
}
static_assert(is_for_stores(Routing::Keyless) && !is_for_stores(Routing::Local) &&
              !is_for_stores(Routing::Session) && !is_for_stores(Routing::Blocked));

}  // namespace

PeerService::PeerService(PeerServiceHost& host, net::Loop& loop, call::CallPool& calls,
                         PeerStats& stats, const PeerTargets& targets, PeerSessionOptions options)
    : host_(host),
      loop_(loop),
      calls_(calls),
      stats_(stats),
      targets_(targets),
      options_(std::move(options)) {}

PeerService::~PeerService() {
  KVF_CHECK(slots_.empty());
}

void PeerService::adopt(base::Fd fd, std::string_view input) {
  if (is_closing_) {
    return;
  }
  const std::size_t before = slots_.size();
  loop_.adopt(fd.release(), *this);
  if (slots_.size() > before) {
    slots_.back().session->on_data(input);
  }
}

void PeerService::drain() {
  is_closing_ = true;
  for (const SessionSlot& slot : slots_) {
    slot.session->drain();
  }
}

void PeerService::drain_plain() {
  for (const SessionSlot& slot : slots_) {
    if (!slot.session->carries_messages()) {
      slot.session->drain();
    }
  }
}

void PeerService::shut() {
  is_closing_ = true;
  for (const SessionSlot& slot : slots_) {
    slot.session->shut("this node is shutting down");
  }
}

void PeerService::set_tls(const PeerPortTls& tls) {
  if (!std::exchange(options_.tls, tls).is_required() && tls.is_required()) {
    for (const SessionSlot& slot : slots_) {
      slot.session->shut_unless_tls();
    }
  }
}

void PeerService::on_accepted(net::StreamPtr stream, const net::Address& peer) {
  if (slots_.size() >= kPeerSessionsMax) {
    host_.on_peer_left(peer, "too many peer connections");
    return;
  }
  SessionSlot slot{.session = nullptr, .peer = peer};
  slot.session = std::make_unique<PeerSession>(*this, loop_, calls_, stats_, std::move(stream),
                                               options_, next_client_id_++);
  slots_.push_back(std::move(slot));
  if (options_.tls.context == nullptr) {
    host_.on_peer_arrived();
  }
}

void PeerService::on_peer_request(call::Call& call, const PeerRequest& request) {
  if (request.memcache == nullptr) {
    take_redis(call, request);
  } else if (request.memcache->key_count == 0) {
    call::answer(call, "ERROR\r\n", ReplyCode::Error);
  } else {
    target_of(request).send(call, *request.memcache);
  }
}

void PeerService::take_redis(call::Call& call, const PeerRequest& request) {
  const redis::Resolution resolution = redis::resolve(request.args);
  const Command& command = *resolution.command;
  const auto arg_count = static_cast<std::uint32_t>(request.args.size());
  call.redis_command = command.id;
  std::string text;
  if (!redis::check_count(resolution, request.args, arg_count, text)) {
    answer_error(call, text);
    return;
  }
  if (!is_for_stores(command.routing)) {
    answer_here(call, command, request);
    return;
  }
  target_of(request).send(call, redis::Request{.command = command,
                                               .args = request.args,
                                               .arg_count = arg_count,
                                               .bytes = request.bytes});
}

void PeerService::on_peer_session_over(PeerSession& session, std::string_view reason) {
  const auto slot = std::ranges::find_if(
      slots_, [&](const SessionSlot& one) { return one.session.get() == &session; });
  KVF_CHECK(slot != slots_.end());
  host_.on_peer_left(slot->peer, reason);
  slots_.erase(slot);
}

}  // namespace kvferry::ring
