#include "proxy/pool/memcache/pool.h"

#include <utility>

#include "core/call/reply_callbacks.h"
#include "proxy/backend/failure_text.h"
#include "proxy/backend/request_bytes.h"
#include "proxy/fanout/merge_failure.h"

namespace kvferry::pool {

using call::Call;
using memcache::Command;
using memcache::ReplyCode;

namespace {

/// The replies of all backends to flush_all. The client gets the first failure, or else the first
/// reply.
struct PendingFlush {
  void end_one() {
    if (--open != 0) {
      return;
    }
    if (chosen.code == ReplyCode::None) {
      call::fail(client, "SERVER_ERROR kvferry: no backend\r\n",
                 call::not_sent(call::FailureKind::Down));
    } else if (const call::Failure failure =
                   fanout::merged_failure(chosen.failure.kind, failures)) {
      call::fail(client, chosen.bytes, failure);
    } else {
      call::answer(client, chosen.bytes, chosen.code);
    }
  }

  Call& client;
  std::size_t open;  // Unanswered calls, plus one while sending.
  call::WholeReply chosen{};
  std::vector<call::Failure> failures{};
};

/// It allocates, because it is not on the steady request path.
void broadcast_flush(call::CallPool& calls, Call& client,
                     const std::vector<std::unique_ptr<backend::Backend>>& backends,
                     std::string_view bytes) {
  const auto flush = std::make_shared<PendingFlush>(PendingFlush{client, backends.size() + 1});
  for (const auto& backend : backends) {
    Call& call = call::collect_reply(calls, client.origin, [flush](call::WholeReply&& reply) {
      flush->failures.push_back(reply.failure);
      const ReplyCode chosen = flush->chosen.code;
      if (chosen == ReplyCode::None ||
          (memcache::is_error(reply.code) && !memcache::is_error(chosen))) {
        flush->chosen = std::move(reply);
      }
      flush->end_one();
    });
    call.command = client.command;
    call.reply_kind = memcache::ReplyKind::Line;
    backend->forward(call, bytes);
  }
  flush->end_one();
}

}  // namespace

Pool::Pool(const PoolContext& context, std::shared_ptr<const PoolSnapshot> snapshot)
    : context_(context),
      kept_(context, std::move(snapshot)),
      gets_(context.loop, context.calls, context.budget, gutter_),
      diverted_(
          context, kept_.shared_snapshot(),
          {.memcached = decltype(CopyDeleter::Servers::memcached)::to<&Pool::send_to>(this)},
          {.memcached = decltype(DivertedKeys::Onward::memcached)::to<&Pool::distribute>(this)}),
      meta_gate_(context.loop, kept_, MetaGate::Send::to<&Pool::place>(this)) {}

Pool::~Pool() = default;

void Pool::send(Call& call, const memcache::Request& request) {
  if (!checks_meta_ || !meta_gate_.takes(call, request)) [[likely]] {
    place(call, request);
  }
}

void Pool::place(Call& call, const memcache::Request& request) {
  if (kept_.snapshot().diversion != nullptr && diverted_.takes(call, request)) [[unlikely]] {
    return;
  }
  distribute(call, request);
}

inline void Pool::distribute(Call& call, const memcache::Request& request) {
  if (PoolGets::is_for(request)) {
    if (!gets_.start(call, request, *kept_.snapshot().placement, backends(), options().on_partial,
                     kept_.random_state())) {
      backend::answer_no_backend(call, options());
    }
    return;
  }
  if (request.key_count == 0) {
    broadcast(call, request);
    return;
  }
  if (kept_.snapshot().home_placement != nullptr) [[unlikely]] {
    using Path = ReliableDeletes::Path<memcache::Request>;
    const Path path{context_.calls, kept_.shared_snapshot(), Path::Send::to<&Pool::send_to>(this)};
    if (deletes_.send(path, call, request)) {
      return;
    }
  }
  send_to(kept_.snapshot().placement->select(request.key, kept_.random_state()), call, request);
}

inline void Pool::send_to(std::uint32_t index, Call& call, const memcache::Request& request) {
  if (index == placement::kNoServer) [[unlikely]] {
    if (gutter_.is_there()) {
      gutter_.send(call, request);
    } else {
      refuse_vacant(call, request);
    }
    return;
  }
  send_to_one(*backends()[index], call, request);
}

/// The key's server is ejected, and no other takes its place.
void Pool::refuse_vacant(Call& call, const memcache::Request& request) const {
  if (options().on_return == backend::OnReturn::Flush &&
      backend::replaces_value(backend::KeyUses::of(request).keys.at(0).access)) {
    for (const auto& health : snapshot().health) {
      health->set_missed_write(health->has_missed_write() || health->is_down());
    }
  }
  backend::answer_no_backend(call, options());
}

void Pool::send_to_one(backend::Backend& backend, Call& call, const memcache::Request& request) {
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the value lies behind the line
  std::string_view bytes(request.line.data(), request.size_bytes);
  if (backend::must_unmute(request)) [[unlikely]] {
    bytes = backend::unmute(request, scratch_);
  }
  if (!request.has_complete_value) [[unlikely]] {
    backend.start_upload(call, bytes);
    return;
  }
  backend.forward(call, bytes);
}

void Pool::broadcast(Call& call, const memcache::Request& request) {
  if (PoolDump::is_for(request)) {
    dumps_.push_back(std::make_unique<PoolDump>(context_.loop, kept_.shared_snapshot(), call,
                                                request,
                                                PoolDump::Finished::to<&Pool::forget_dump>(this)));
    dumps_.back()->start();
    return;
  }
  if (request.command != Command::FlushAll) {
    call::answer(call, "ERROR\r\n", ReplyCode::Error);
    return;
  }
  const std::string_view bytes =
      backend::must_unmute(request) ? backend::unmute(request, scratch_) : request.line;
  broadcast_flush(context_.calls, call, backends(), bytes);
}

void Pool::dump_server(std::size_t index, Call& call) {
  dumps_.push_back(std::make_unique<PoolDump>(context_.loop, kept_.shared_snapshot(), call, index,
                                              PoolDump::Finished::to<&Pool::forget_dump>(this)));
  dumps_.back()->start();
}

void Pool::forget_dump(PoolDump& dump) {
  std::erase_if(dumps_, [&dump](const auto& each) { return each.get() == &dump; });
}

void Pool::shut() {
  diverted_.retire();
  meta_gate_.shut();
  kept_.shut();
  while (!dumps_.empty()) {
    dumps_.back()->shut();
  }
}

}  // namespace kvferry::pool
