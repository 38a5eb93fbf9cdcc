#include "proxy/front/memcache/memcache_client.h"

#include "proxy/front/body_stream.h"
#include "proxy/front/redis/console.h"
#include "proxy/front/redis/request_log.h"

namespace kvferry::front {

using call::Call;
using call::Flow;
using call::ReplyPart;

bool MemcacheClient::may_flush() const {
  return host_.options().allows_admin || host_.options().allows_flush ||
         (host_.options().allows_local_flush && is_local(session_.peer()));
}

void MemcacheClient::report_admin_command(std::string_view command) const {
  host_.context().commands.on_admin_command("memcached", peer_text(session_.peer()), command);
}

void MemcacheClient::report_large_value(std::uint64_t value_bytes) const {
  host_.context().commands.on_value_too_large(value_bytes, host_.options().parser.value_bytes_max);
}

[[gnu::flatten]] Call& MemcacheClient::make_call(const memcache::Request& request) {
  Call& call = session_.begin_call(*this);
  call.command = request.command;
  call.reply_kind = memcache::reply_kind_of(request.command);
  if (request.noreply) {
    call.quiet = call::Quiet::All;
  } else if (request.quiet) {
    call.quiet =
        request.command == memcache::Command::Mg ? call::Quiet::Miss : call::Quiet::Success;
  }
  return call;
}

void MemcacheClient::send_streamed(Call& call, const memcache::Request& request,
                                   std::uint64_t body_bytes, std::string_view trailer) {
  BodyStream& body = session_.body();
  body.begin(call, body_bytes, trailer);
  send(call, request);
  body.on_head_sent();
}

call::Call* MemcacheClient::begin_stats(std::string_view words) {
  session_.show_state(ConnectionState::RunningStats);
  if (!host_.context().commands.needs_store_stats(words)) {
    return nullptr;
  }
  call::Call& call = session_.begin_call(*this);
  call.command = memcache::Command::Stats;
  return &call;
}

Flow MemcacheClient::on_reply(Call& call, const ReplyPart& part) {
  if (part.is_first) {
    call.is_hidden = call.quiet != call::Quiet::No && part.origin != call::ReplyOrigin::Script &&
                     call::is_hidden(call.quiet, part.code);
  }
  if (part.is_last) {
    ServiceStats& stats = host_.stats();
    stats.replies[static_cast<std::size_t>(part.code)].add(1);
    if (part.failure) [[unlikely]] {
      stats.forward_errors.add(1);
    }
    net::Loop& loop = host_.loop();
    const base::Nanos taken = loop.now() - call.origin.started;
    // Requests that reach no server fail at once, and would make an outage look like a speed-up.
    if (!part.failure || part.failure.may_have_run) {
      stats.latencies.record(call.command, loop.latency_of(taken));
    }
    if (taken == base::Nanos(0) && !part.failure) {
      loop.batcher().note_immediate_reply();
    }
    const Console* const console = host_.context().console;
    if (console != nullptr && taken >= console->slow_log.threshold()) [[unlikely]] {
      RequestLog(host_.context(), session_.peer(), nullptr, 0, host_.pool_name())
          .record_memcached(call, taken, host_.pool_id());
    }
    if (call.command == memcache::Command::LruCrawler &&
        host_.options().words == memcache::ErrorWords::Proxy &&
        (part.failure || memcache::is_error(part.code)) && call.next_at_owner == nullptr)
        [[unlikely]] {
      on_dump_failed();
    }
  }
  return session_.replies().take(call, part);
}

void MemcacheClient::export_state(takeover::ClientState& state) const {
  state.protocol = protocol_;
  state.is_authenticated = !is_locked_;
}

bool MemcacheClient::import_state(const takeover::ClientState& state) {
  if (is_locked_ && state.is_authenticated) {
    set_locked(false);
  }
  return true;
}

}  // namespace kvferry::front
