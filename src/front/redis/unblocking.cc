#include "front/redis/unblocking.h"

namespace kvferry::front {

namespace {

/// Waits for the server's answer, and goes with it.
class UnblockQuestion final : public call::ReplySink {
 public:
  UnblockQuestion(call::CallPool& calls, std::shared_ptr<UnblockAnswer> answer)
      : calls_(calls), answer_(std::move(answer)) {}

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override {
    if (part.is_last) {
      if (part.bytes == ":1\r\n") {
        answer_->set_done();
      }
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

void ask_pin(call::CallPool& calls, call::RedisPin& pin, call::Unblocking how,
             std::shared_ptr<UnblockAnswer> answer) {
  const call::Origin origin = answer->origin();
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): it goes with the answer
  auto* const question = new UnblockQuestion(calls, std::move(answer));
  pin.unblock(calls.acquire_child(origin, *question), how);
}

}  // namespace kvferry::front
