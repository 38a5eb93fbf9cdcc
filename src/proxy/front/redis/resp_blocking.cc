#include "proxy/front/redis/resp_blocking.h"

#include "proxy/front/redis/resp_connection.h"

namespace kvferry::front {

namespace {

/// Receives the backend's reply to CLIENT UNBLOCK, and then deletes itself.
class UnblockQuestion final : public call::ReplySink {
 public:
  UnblockQuestion(call::CallPool& calls, std::shared_ptr<UnblockAnswer> answer)
      : calls_(calls), answer_(std::move(answer)) {}

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override {
    if (part.is_last) {
      answer_->has_unblocked = part.bytes == ":1\r\n";
      calls_.release(call);
      delete this;  // NOLINT(cppcoreguidelines-owning-memory): it belongs to its call
    }
    return call::Flow::Continue;
  }

 private:
  ~UnblockQuestion() = default;

  call::CallPool& calls_;
  std::shared_ptr<UnblockAnswer> answer_;
};

}  // namespace

void RespBlocking::send(const redis::Request& request) {
  if (connection_.has_outstanding()) {
    connection_.put_off();
    return;
  }
  if (!connection_.can_afford(request.command)) {
    return;
  }
  call::Call& call = connection_.make_call_for(request);
  pin_ = connection_.target().pin(call, request, call::PinUse::Waiting);
  if (pin_ != nullptr) {
    call_ = &call;
    connection_.card().note_waiting(true);
    connection_.stats().clients_blocked.add(1);
    pin_->send(call, request);
    connection_.hold_later_requests();
  }
}

void RespBlocking::release() {
  if (call::Call* const call = std::exchange(call_, nullptr)) {
    call->origin.started = connection_.loop().now();  // Time spent blocked is not latency.
    connection_.card().note_waiting(false);
    connection_.stats().clients_blocked.sub(1);
    pin_.reset();
  }
}

void RespBlocking::unblock(call::Unblocking how, const std::shared_ptr<UnblockAnswer>& answer) {
  if (is_blocked()) {
    call::CallPool& calls = connection_.worker().calls;
    // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): it deletes itself after the reply
    auto* const question = new UnblockQuestion(calls, answer);
    pin_->unblock(calls.acquire_child(answer->reply->origin(), *question), how);
  }
}

}  // namespace kvferry::front
