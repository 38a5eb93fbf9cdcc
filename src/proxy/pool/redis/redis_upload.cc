#include "proxy/pool/redis/redis_upload.h"

#include <string>
#include <utility>

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;

RedisUpload::RedisUpload(const PoolContext& context, Call& parent, base::ByteChain request)
    : context_(context),
      parent_(parent),
      rest_(std::move(request)),
      feed_task_(net::Task::Callback::to<&RedisUpload::feed>(this)) {}

void RedisUpload::start(const PoolContext& context, backend::Backend& lane, Call& parent,
                        base::ByteChain request) {
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): owns itself until the last part
  auto* const upload = new RedisUpload(context, parent, std::move(request));
  Call& call = context.calls.acquire_child(parent, *upload);
  upload->child_ = &call;
  call.body_source = upload;
  call.command = parent.command;
  call.redis_command = parent.redis_command;
  parent.source = upload;
  const std::string head(upload->rest_.front());
  upload->rest_.consume(head.size());
  // Defer the task before sending, because an immediate failure destroys this object and its task.
  context.loop.defer(upload->feed_task_);
  lane.start_upload(call, head);
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): its call holds it
}

void RedisUpload::feed() {
  while (child_->body_sink != nullptr && !child_->body_waits) {
    const std::string_view piece = rest_.front();
    const bool is_last = piece.size() == rest_.size();
    const Flow flow = child_->body_sink->on_body(*child_, piece, is_last);
    rest_.consume(piece.size());
    if (is_last || flow == Flow::Pause) {
      return;
    }
  }
}

void RedisUpload::resume_body(Call& /*call*/) {
  context_.loop.defer(feed_task_);
}

void RedisUpload::discard_body(Call& /*call*/) {
  rest_.clear();
}

Flow RedisUpload::on_reply(Call& call, const ReplyPart& part) {
  Call& parent = parent_;
  if (part.is_last) {
    context_.calls.release(call);
    delete this;  // NOLINT(cppcoreguidelines-owning-memory): see start()
  }
  return parent.sink->on_reply(parent, part);
}

void RedisUpload::on_blocked(Call& /*call*/) {
  parent_.sink->on_blocked(parent_);
}

}  // namespace kvferry::pool
