#include "proxy/route/tiers/redis_ttl_route.h"

#include "core/base/instant.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "proxy/route/route_spec.h"

namespace kvferry::route {

namespace {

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

std::string RedisTtlRoute::blocking_refusal(const redis::Command& command) const {
  if (command.id == redis::Id::Blmove || command.id == redis::Id::Brpoplpush) {
    return refusal_text(row(), command.name,
                        "it could not limit the key that the command creates; use LMOVE");
  }
  return {};
}

}  // namespace kvferry::route
