#include "proxy/pool/memcache/pool.h"

#include <utility>

#include "proxy/backend/failure_text.h"
#include "proxy/backend/request_bytes.h"
#include "proxy/fanout/merge_failure.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::Command;
using memcache::ReplyCode;

namespace {

/// Sends flush_all to every backend, and returns the first failure, or else the first reply. It
/// allocates, because it is not on the steady request path.
class Broadcast final : public call::ReplySink {
 public:
  /// Sends `bytes` to all `backends`, and answers `parent` after the last reply.
  static void start(call::CallPool& calls, Call& parent,
                    const std::vector<std::unique_ptr<backend::Backend>>& backends,
                    std::string_view bytes);

  Flow on_reply(Call& call, const ReplyPart& part) override;

 private:
  Broadcast(call::CallPool& calls, Call& parent, std::size_t count)
      : calls_(calls), parent_(parent), left_(count) {}

  void finish_if_done();

  call::CallPool& calls_;
  Call& parent_;
  std::size_t left_;
  std::string answer_;  // The first failure, or else the first reply.
  ReplyCode code_ = ReplyCode::None;
  call::FailureKind kind_ = call::FailureKind::None;  // The failure kind of answer_.
  std::vector<call::Failure> failures_;               // One for each reply so far.
};

void Broadcast::start(call::CallPool& calls, Call& parent,
                      const std::vector<std::unique_ptr<backend::Backend>>& backends,
                      std::string_view bytes) {
  // The object deletes itself after the last reply, which may arrive inside the loop below. The
  // extra count keeps it alive until the loop ends.
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): owns itself
  auto* const broadcast = new Broadcast(calls, parent, backends.size() + 1);
  for (const auto& backend : backends) {
    Call& call = calls.acquire_child(parent, *broadcast);
    call.command = parent.command;
    call.reply_kind = memcache::ReplyKind::Line;
    backend->forward(call, bytes);
  }
  broadcast->finish_if_done();
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the calls that wait hold it
}

Flow Broadcast::on_reply(Call& call, const ReplyPart& part) {
  const bool is_worse = memcache::is_error(part.code) && !memcache::is_error(code_);
  if (part.is_first && (code_ == ReplyCode::None || is_worse)) {
    answer_ = part.bytes;
    code_ = part.code;
    kind_ = part.failure.kind;
  }
  if (part.is_last) {
    failures_.push_back(part.failure);
    calls_.release(call);
    finish_if_done();
  }
  return Flow::Continue;
}

void Broadcast::finish_if_done() {
  if (--left_ != 0) {
    return;
  }
  if (code_ == ReplyCode::None) {
    call::fail(parent_, "SERVER_ERROR kvferry: no backend\r\n",
               call::not_sent(call::FailureKind::Down));
  } else if (const call::Failure failure = fanout::merged_failure(kind_, failures_)) {
    call::fail(parent_, answer_, failure);
  } else {
    call::answer(parent_, answer_, code_);
  }
  delete this;  // NOLINT(cppcoreguidelines-owning-memory): see start()
}

}  // namespace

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
  Broadcast::start(context_.calls, call, backends(), bytes);
}

void Pool::forget_dump(PoolDump& dump) {
  std::erase_if(dumps_, [&dump](const auto& each) { return each.get() == &dump; });
}

void Pool::shut() {
  kept_.shut();
  while (!dumps_.empty()) {
    dumps_.back()->shut();
  }
}

}  // namespace kvferry::pool
