#include "pool/redis/redirects/held_request.h"

#include <functional>
#include <memory>
#include <utility>

#include "base/check.h"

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

HeldRequest::HeldRequest(Call& call, const redis::Request& request, base::SteadyTime now)
    : call_(&call),
      command_(&request.command),
      bytes_(request.bytes),
      request_bytes_(request.bytes.size()),
      arg_count_(request.arg_count),
      database_(request.database),
      client_id_(request.client_id),
      version_(request.version),
      since_(now) {
  // Arguments usually view the request's bytes, but those of an inline or rewritten one do not.
  const char* const begin = request.bytes.data();
  std::vector<std::size_t> offsets;
  offsets.reserve(request.args.size());
  for (const std::string_view arg : request.args) {
    const std::less_equal<> is_ordered;
    const bool is_inside = is_ordered(begin, arg.data()) &&
                           is_ordered(arg.data() + arg.size(), begin + request_bytes_);
    offsets.push_back(is_inside ? static_cast<std::size_t>(arg.data() - begin) : bytes_.size());
    bytes_ += is_inside ? std::string_view() : arg;
  }
  args_.reserve(offsets.size());
  for (std::size_t i = 0; i < offsets.size(); ++i) {
    args_.emplace_back(bytes_.data() + offsets[i], request.args[i].size());
  }
  if (is_streamed()) {
    call.body_sink = this;
    call.body_waits = true;
  }
}

HeldRequest::HeldRequest(Call& call, const redis::Block& block, base::SteadyTime now)
    : call_(&call),
      bytes_(block.bytes),
      request_bytes_(block.bytes.size()),
      commands_(block.commands.begin(), block.commands.end()),
      database_(block.database),
      client_id_(block.client_id),
      version_(block.version),
      since_(now) {}

redis::Request HeldRequest::request() const {
  return {.command = *command_,
          .args = args_,
          .arg_count = arg_count_,
          .bytes = std::string_view(bytes_).substr(0, request_bytes_),
          .version = version_,
          .database = database_,
          .client_id = client_id_};
}

redis::Block HeldRequest::block() const {
  return {.commands = commands_,
          .bytes = bytes_,
          .version = version_,
          .database = database_,
          .client_id = client_id_};
}

void HeldRequest::dispatch(Dispatcher& dispatcher) {
  Call& call = *call_;
  if (!is_streamed()) {
    visit([&](const auto& held) { dispatcher.dispatch(call, held); });
    return;
  }
  call.body_sink = nullptr;
  call.body_waits = false;
  const auto is_answered = std::make_shared<bool>(false);
  AnswerFlag::attach(call, is_answered);
  dispatcher.dispatch(call, request());
  if (!*is_answered && !call.body_waits) {
    call.body_source->resume_body(call);
  }
}

void HeldRequest::fail(std::string_view error, call::Failure failure) {
  Call& call = *std::exchange(call_, nullptr);
  call.body_sink = nullptr;
  call.body_waits = false;
  call::fail(call, error, failure);
}

call::Flow HeldRequest::on_body(Call& /*call*/, std::string_view /*bytes*/, bool /*is_last*/) {
  KVF_CHECK(false);  // Nothing may be passed while body_waits is set.
  return call::Flow::Pause;
}

void HeldRequest::on_body_lost(Call& /*call*/) {
  fail("-UNAVAIL kvferry: the rest of the request did not arrive\r\n",
       call::not_sent(call::FailureKind::Draining));
}

}  // namespace kvferry::pool
