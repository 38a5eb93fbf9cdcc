#include "proxy/pool/redis/redirects/unrouted_call.h"

#include <memory>
#include <utility>

#include "core/base/check.h"

namespace kvferry::pool {

using call::Call;

namespace {

/// Sets a flag when a call is answered, after which the call must not be touched.
class AnswerFlag final : public call::ReplySink {
 public:
  static void attach(Call& call, std::shared_ptr<bool> flag) {
    // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): owns itself until the last part
    call.sink = new AnswerFlag(*call.sink, std::move(flag));
  }

  call::Flow on_reply(Call& call, const call::ReplyPart& part) override {
    call::ReplySink& sink = sink_;
    if (part.is_last) {
      *flag_ = true;
      call.sink = &sink;
      delete this;  // NOLINT(cppcoreguidelines-owning-memory): see attach()
    }
    return sink.on_reply(call, part);
  }
  void on_blocked(Call& call) override { sink_.on_blocked(call); }

 private:
  AnswerFlag(call::ReplySink& sink, std::shared_ptr<bool> flag)
      : sink_(sink), flag_(std::move(flag)) {}

  call::ReplySink& sink_;
  std::shared_ptr<bool> flag_;
};

}  // namespace

UnroutedCall::UnroutedCall(Call& call, const request::RedisAsk& ask, base::SteadyTime now)
    : call_(&call),
      request_(ask),
      is_streamed_(ask.request != nullptr && !ask.request->is_complete()),
      since_(now) {
  if (is_streamed_) {
    call.body_sink = this;
    call.body_waits = true;
  }
}

void UnroutedCall::dispatch(Dispatcher& dispatcher) {
  Call& call = *call_;
  const auto send = [&](const auto& held) { dispatcher.dispatch(call, held); };
  if (!is_streamed_) {
    visit(send);
    return;
  }
  call.body_sink = nullptr;
  call.body_waits = false;
  const auto is_answered = std::make_shared<bool>(false);
  AnswerFlag::attach(call, is_answered);
  visit(send);
  if (!*is_answered && !call.body_waits) {
    call.body_source->resume_body(call);
  }
}

void UnroutedCall::fail(std::string_view error, call::Failure failure) {
  Call& call = *std::exchange(call_, nullptr);
  call.body_sink = nullptr;
  call.body_waits = false;
  call::fail(call, error, failure);
}

call::Flow UnroutedCall::on_body(Call& /*call*/, std::string_view /*bytes*/, bool /*is_last*/) {
  KVF_CHECK(false);  // Nothing may be passed while body_waits is set.
  return call::Flow::Pause;
}

void UnroutedCall::on_body_lost(Call& /*call*/) {
  fail("-UNAVAIL kvferry: the rest of the request did not arrive\r\n",
       call::not_sent(call::FailureKind::Draining));
}

}  // namespace kvferry::pool
