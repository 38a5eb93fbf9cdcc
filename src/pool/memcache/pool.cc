#include "pool/memcache/pool.h"

#include <utility>

#include "backend/failure_text.h"
#include "backend/request_bytes.h"
#include "pool/memcache/broadcast.h"

namespace kvferry::pool {

using call::Call;
using memcache::Command;
using memcache::ReplyCode;

Pool::Pool(const PoolContext& context, std::shared_ptr<const PoolSnapshot> snapshot)
    : context_(context),
      kept_(context, std::move(snapshot)),
      gets_(context.loop, context.calls, context.budget, gutter_) {}

Pool::~Pool() = default;

void Pool::send(Call& call, const memcache::Request& request) {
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
  const std::uint32_t index = kept_.snapshot().placement->select(request.key, kept_.random_state());
  if (index == placement::kNoServer) [[unlikely]] {
    if (gutter_.is_there()) {
      gutter_.send(call, request);
    } else {
      backend::answer_no_backend(call, options());
    }
    return;
  }
  send_to_one(*backends()[index], call, request);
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
  if (request.command != Command::FlushAll) {
    call::answer(call, "ERROR\r\n", ReplyCode::Error);
    return;
  }
  const std::string_view bytes =
      backend::must_unmute(request) ? backend::unmute(request, scratch_) : request.line;
  Broadcast::start(context_.calls, call, backends(), bytes);
}

}  // namespace kvferry::pool
