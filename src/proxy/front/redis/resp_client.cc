#include "proxy/front/redis/resp_client.h"

#include "core/protocol/redis_commands/command_ids.h"
#include "proxy/front/output_room.h"
#include "proxy/front/redis/commands/ring_store_info.h"
#include "proxy/front/redis/commands/slot_subscribers.h"

namespace kvferry::front {
namespace {

/// Returns `part` with other bytes, unless they are empty.
call::ReplyPart with_bytes(call::ReplyPart part, std::string_view bytes) {
  part.bytes = bytes.empty() ? part.bytes : bytes;
  return part;
}

void count_error_reply(const call::ReplyPart& part, ServiceStats& stats) {
  stats.forward_errors.add(part.failure ? 1 : 0);
  stats.resp.errors.add(part.is_first ? part.bytes : "-ERR");
}

}  // namespace

using call::Call;
using call::Flow;
using takeover::ClientProtocol;

RespClient::RespClient(SessionPort& session) : RespParts(session) {
  client_info_->set_client(this);
  session.replies().allow_growth();
}

ProtocolClient::Activity RespClient::activity() const {
  const RespScripts* const scripts = dispatcher_.find_scripts();
  return {.is_subscribed = is_subscribed(),
          .is_tracking = is_tracking(),
          .is_blocked = blocking.is_blocked(),
          // A transaction, WATCH or CLIENT REPLY SKIP awaits a further command.
          .is_mid_exchange = is_in_multi() || (transaction != nullptr && transaction->is_bound()) ||
                             flags_.mute == RespFlags::Mute::Next ||
                             flags_.mute == RespFlags::Mute::This,
          .is_tied_to_process = (scripts != nullptr && scripts->has_sent_body()) ||
                                flags_.selection != RespFlags::Selection::Granted ||
                                options().reports_role};
}

/// A value that is not streamed needs no copy if it arrives whole. The start of a streamed one may
/// have to wait for a connection, and is copied then. So is the rest of a pipeline that has to
/// wait, which a crowd's large reads would multiply when memory is short.
bool RespClient::wants_large_reads() const {
  return !options().streams_values && !is_memory_above(worker().budget, kRoomMemoryPercent);
}

void RespClient::report_late_body(const Call& call) {
  if (call.quiet != call::Quiet::All) {
    session_.replies().write("-ERR kvferry: the rest of the request did not come in time\r\n");
  }
}

void RespClient::forget_checks() {
  login.access().set_free(false);
  client_info_->edit_texts([this](ClientInfo::Texts& texts) { texts.pool = host_.pool_name(); });
  if (RespScripts* const scripts = dispatcher_.find_scripts()) {
    scripts->check_again();
  }
  if (tracking != nullptr) {
    tracking->check_target();
  }
}

void RespClient::check_again() {
  forget_checks();
  if (watcher_ != nullptr) {
    watcher_->limit_to(reach());
  }
}

void RespClient::follow_rules() {
  if (!dispatcher_.permissions().may_stay()) {
    session_.abort("normal");
  } else if (is_tracking()) {
    forget_checks();  // The user may have another pool now.
  }
}

void RespClient::on_closed() {
  blocking.release();
  if (transaction != nullptr) {
    transaction->abandon_pin();
  }
}

bool RespClient::take_runs(Call& call, std::span<const std::string_view> runs) {
  // on_reply() needs to see the replies of a ring or a transaction.
  if (options().is_ring || call.redis_command == redis::Id::Exec ||
      !session_.replies().take_runs(call, runs)) {
    return false;
  }
  for (const std::string_view run : runs) {
    window.on_reply_part(run.size(), false);
  }
  return true;
}

Flow RespClient::on_reply(Call& call, const call::ReplyPart& part) {
  if (part.is_first) {
    call.is_hidden = call.quiet != call::Quiet::No;
  }
  window.on_reply_part(part.bytes.size(), part.is_last);
  if (!part.is_last) {
    return session_.replies().take(call, part);
  }
  if (!blocking.on_reply(call, part)) [[unlikely]] {
    return call::Flow::Continue;
  }
  if (tracking != nullptr) [[unlikely]] {
    tracking->on_reply(call, memcache::is_error(part.code));
  }
  RespCommandStats& counts = stats().resp.of(call.redis_command);
  base::Nanos taken = loop().now() - call.origin.started;
  if (taken == base::Nanos(0)) {
    if (!part.failure) {
      loop().batcher().note_immediate_reply();
    }
    taken = dispatcher_.take_time_within_iteration();
  }
  // Requests that reach no server fail at once, and would make an outage look like a speed-up.
  if (!part.failure || part.failure.may_have_run) {
    counts.latency.record(loop().latency_of(taken));
  }
  if (worker().console->is_late(taken)) [[unlikely]] {
    request_log().record_forwarded(call, taken);
  }
  if (memcache::is_error(part.code)) [[unlikely]] {
    if (blocking.is_dismissed() && part.bytes.starts_with("-UNBLOCKED")) {
      // Job queues reconnect after a closed connection, but some exit after this error.
      call::ReplyPart unsent = part;
      unsent.is_broken = true;
      return session_.replies().take(call, unsent);
    }
    counts.failed.add(1);
    count_error_reply(part, stats());
    if (const auto refusal = redis::store_refusal_in(part.bytes)) {
      warn_once(*refusal);
    }
  }
  if (options().is_ring && part.is_first) {
    count_lookups(call.redis_command, part.bytes, stats().resp);
  }
  stats().replies[static_cast<std::size_t>(part.code)].add(1);
  if (transaction != nullptr) [[unlikely]] {
    transaction->on_reply(call, part);
  }
  if (options().is_cluster_port && part.is_first) [[unlikely]] {
    const std::string own = own_subscriber_counts(redis::command(call.redis_command), part.bytes,
                                                  *options().cluster, *worker().redis_host);
    return session_.replies().take(call, with_bytes(part, own));
  }
  return session_.replies().take(call, part);
}

void RespClient::export_state(takeover::ClientState& state) const {
  state.protocol = version_ == resp::Version::Two ? ClientProtocol::Resp2 : ClientProtocol::Resp3;
  state.database = database_;
  state.is_muted = flags_.mute == RespFlags::Mute::On;
  const ClientInfo::Texts texts = client_info_->texts();
  state.id = client_info_->id();
  state.name = texts.name;
  state.lib_name = texts.lib_name;
  state.lib_version = texts.lib_version;
  login.export_state(state);
}

bool RespClient::import_state(const takeover::ClientState& state) {
  if (state.database >= options().databases || state.is_passthrough != options().passes_logins) {
    return false;
  }
  if (state.id != 0) {
    client_info_->set_client(nullptr);
    client_info_ = worker().clients->renumber(*client_info_, state.id);
    client_info_->set_client(this);
    client_info_->edit_texts([&state](ClientInfo::Texts& texts) {
      texts.name = state.name;
      texts.lib_name = state.lib_name;
      texts.lib_version = state.lib_version;
    });
  }
  set_version(state.protocol == ClientProtocol::Resp2 ? resp::Version::Two : resp::Version::Three);
  set_database(static_cast<std::uint32_t>(state.database));
  flags_.mute = state.is_muted ? RespFlags::Mute::On : RespFlags::Mute::Off;
  return login.import_state(state);
}

}  // namespace kvferry::front
