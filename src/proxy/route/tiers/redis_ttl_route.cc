#include "proxy/route/tiers/redis_ttl_route.h"

#include <array>

#include "core/base/instant.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/set_options.h"
#include "core/protocol/resp/integer.h"
#include "proxy/route/replicas/write_kinds.h"

namespace kvferry::route {

namespace {

/// A server refuses a TTL near the end of its range, so the route leaves larger ones as they are.
constexpr std::int64_t kEditedTtlMax = std::int64_t{1} << 48;

/// Slot 0 has the reply to the client's request, and each key has one of the following slots.
class RedisTtlRun final : public StepRun {
 public:
  RedisTtlRun(StepRoute& route, std::int64_t ttl)
      : StepRun(route),
        command_(ttl > base::kRelativeSecondsMax ? "EXPIREAT" : "EXPIRE"),
        ttl_(std::to_string(ttl)) {}

 private:
  enum class Stage : std::uint8_t { Forward, Limit, Answer };

  bool step() override {
    switch (stage_) {
      case Stage::Forward:
        forward(0, 0);
        stage_ = Stage::Limit;
        break;
      case Stage::Limit:
        send_limits();
        stage_ = Stage::Answer;
        break;
      case Stage::Answer:
        answer_client();
        stage_ = Stage::Forward;
        break;
    }
    return stage_ != Stage::Forward;
  }

  void send_limits() {
    for (std::size_t key = 0; key < keys().size(); ++key) {
      if (keys().is_written(key)) {
        send_words(0, key + 1, {command_, keys().name(key), ttl_, "LT"});
      }
    }
  }

  void answer_client() {
    for (std::size_t key = 0; reply(0).is_ok() && key < keys().size(); ++key) {
      if (keys().is_written(key) && !reply(key + 1).is_ok()) {
        answer_error("the write has run, but its TTL could not be limited (this needs Redis 7)",
                     &reply(key + 1), call::outcome_unknown(call::FailureKind::Rejected));
        return;
      }
    }
    answer_like(reply(0));
  }

  std::string_view command_;
  std::string ttl_;
  Stage stage_ = Stage::Forward;
};

}  // namespace

std::unique_ptr<StepRun> RedisTtlRoute::make_run() {
  return std::make_unique<RedisTtlRun>(*this, ttl_);
}

void RedisTtlRoute::serve(call::Call& call, const request::RedisCommandOrBlock& ask) {
  if (!request::may_write(ask.command()) || write_kind_of(ask) == WriteKind::Delete) {
    pass(call, ask, children().front());
  } else if (ask.is_block() || !edit(*ask.request)) {
    StepRoute::serve(call, ask);
  } else {
    pass(call, edited_.ask(), children().front());
    edited_.reset();
  }
}

bool RedisTtlRoute::edit(const redis::Request& request) {
  using redis::Id;
  const redis::Command& command = request.command;
  if (ttl_ > base::kRelativeSecondsMax || !redis::has_good_count(command, request.arg_count)) {
    return false;
  }
  edited_.borrow(request::RedisCommandOrBlock(request));
  std::size_t at = 2;
  bool is_millis = command.has(redis::Trait::Milliseconds);
  if (command.id == Id::Set) {
    const redis::SetOptions options = redis::set_options_of(request.args);
    if (options.is_malformed || options.keeps_expiry || (options.form && !options.is_relative())) {
      return false;
    }
    if (!options.form) {
      return edited_.splice(request.args.size(), 0,
                            std::to_array<std::string_view>({"EX", std::to_string(ttl_)}));
    }
    at = options.expiry_at;
    is_millis = !options.form->is_in_seconds;
  } else if (command.id == Id::Expire || command.id == Id::Pexpire) {
    // NX would find the route's own limit, and a counter would then outlive its window.
    const bool is_first = request.arg_count == 4 && base::equals_any_case(request.args[3], "nx");
    if (is_first ? !edited_.splice(3, 1, std::to_array<std::string_view>({"LT"}))
                 : request.arg_count != 3) {
      return false;
    }
  } else if (!command.has(redis::Trait::SetsWithTtl)) {
    return false;
  }
  const std::int64_t limit = is_millis ? ttl_ * 1000 : ttl_;
  std::int64_t asked = 0;
  return resp::read_integer(request.args[at], asked) && asked <= kEditedTtlMax &&
         (asked <= limit ||
          edited_.splice(at, 1, std::to_array<std::string_view>({std::to_string(limit)})));
}

std::string RedisTtlRoute::blocking_refusal(const redis::Command& command) const {
  if (command.id == redis::Id::Blmove || command.id == redis::Id::Brpoplpush) {
    return refusal_text(row(), command.name,
                        "it could not limit the key that the command creates; use LMOVE");
  }
  return {};
}

}  // namespace kvferry::route
