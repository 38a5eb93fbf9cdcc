#include "convergence/service/engine_port.h"

#include <string>
#include <utility>

#include "base/check.h"
#include "call/target.h"
#include "call/tracer.h"
#include "convergence/service/engine_runner.h"
#include "convergence/service/hello.h"
#include "ring/replication/failure.h"

namespace kvferry::convergence {
namespace {

using Outcome = OperationResult::Outcome;

constexpr std::string_view kUnknownOutcomeText =
    "Dynomite: Failed to achieve Quorum; the write may or may not take effect";
constexpr std::string_view kFlushRefusedText =
    "kvferry: a flush needs every node of the ring; `kvferry ring status` shows which one is down";

/// The engine keeps a request as its coordinator, and again as its leader or replica.
constexpr std::size_t kCopiesPerJob = 2;
/// An estimate of the engine's state for one job.
constexpr std::size_t kJobOverheadBytes = 1024;
/// The budget is charged in steps, so that workers rarely touch its shared counter.
constexpr std::size_t kChargeStepBytes = std::size_t{64} << 10;

}  // namespace

/// Runs a port's jobs on the first worker, and takes their results back.
class EnginePort::Return : public std::enable_shared_from_this<Return> {
 public:
  Return(EnginePort& port, std::shared_ptr<net::Mailbox> mailbox)
      : port_(&port), mailbox_(std::move(mailbox)) {}

  /// For the port's thread.
  void detach() noexcept { port_ = nullptr; }

  /// For the first worker.
  void run(EngineRunner* runner, std::vector<Job>& jobs) {
    for (Job& job : jobs) {
      const std::uint32_t slot = job.slot;
      if (runner == nullptr) {
        results_.push_back({slot, {}});
      } else if (job.message) {
        runner->engine().on_request(
            *job.message, job.operation.command,
            [self = shared_from_this(), runner, slot](std::string_view reply) {
              self->add(*runner, slot, {Outcome::Done, std::string(reply)});
            });
      } else {
        runner->engine().execute(std::move(job.operation), [self = shared_from_this(), runner,
                                                            slot](OperationResult&& result) {
          self->add(*runner, slot, std::move(result));
        });
      }
    }
    if (runner == nullptr) {
      send_back();
    }
  }

 private:
  using Results = std::vector<std::pair<std::uint32_t, OperationResult>>;

  void add(EngineRunner& runner, std::uint32_t slot, OperationResult result) {
    if (results_.empty()) {
      runner.environment().after(base::Millis(0),
                                 [self = shared_from_this()] { self->send_back(); });
    }
    results_.emplace_back(slot, std::move(result));
  }

  void send_back() {
    mailbox_->post([self = shared_from_this(), results = std::exchange(results_, {})] {
      for (const auto& [slot, result] : results) {
        if (self->port_ != nullptr) {
          self->port_->finish(slot, result.outcome, result.reply);
        }
      }
    });
  }

  EnginePort* port_;
  std::shared_ptr<net::Mailbox> mailbox_;
  Results results_;
};

EnginePort::EnginePort(Hub& hub, net::Loop& loop, bool is_redis)
    : hub_(hub),
      loop_(loop),
      return_(std::make_shared<Return>(*this, loop.mailbox())),
      is_redis_(is_redis) {}

EnginePort::~EnginePort() {
  KVF_CHECK(is_idle());
  return_->detach();
}

std::uint32_t EnginePort::admit(call::Call& call, std::optional<Operation::Kind> kind,
                                std::size_t request_bytes) {
  const std::size_t bytes = (kCopiesPerJob * request_bytes) + kJobOverheadBytes;
  set_held_bytes(held_bytes_ + bytes);
  return waiting_.put({.call = &call, .kind = kind, .bytes = bytes});
}

void EnginePort::set_held_bytes(std::size_t bytes) {
  const std::size_t before = std::exchange(held_bytes_, bytes) / kChargeStepBytes;
  const std::size_t after = bytes / kChargeStepBytes;
  if (after > before) {
    loop_.blocks().budget().charge((after - before) * kChargeStepBytes);
  } else if (after < before) {
    loop_.blocks().budget().release((before - after) * kChargeStepBytes);
  }
}

void EnginePort::execute(call::Call& call, Operation operation) {
  if (call.origin.trace != 0) [[unlikely]] {
    call::trace_call(call, call::Callee::ConvergenceEngine, {});
  }
  const std::uint32_t slot = admit(call, operation.kind, operation.command.size());
  if (engine_ == nullptr) {
    enqueue({.slot = slot, .operation = std::move(operation)});
    return;
  }
  engine_->execute(std::move(operation), [this, slot](OperationResult&& result) {
    finish(slot, result.outcome, result.reply);
  });
}

void EnginePort::send(call::Call& call, dnode::FrameType type, std::string_view payload) {
  const std::uint32_t slot = admit(call, std::nullopt, payload.size());
  const auto message = static_cast<MessageType>(type);
  if (engine_ == nullptr) {
    enqueue({.slot = slot, .message = message, .operation = {.command = std::string(payload)}});
    return;
  }
  engine_->on_request(message, payload,
                      [this, slot](std::string_view reply) { finish(slot, Outcome::Done, reply); });
}

void EnginePort::enqueue(Job job) {
  if (is_shut_) {
    finish(job.slot, Outcome::NotExecuted, {});
    return;
  }
  outbox_.push_back(std::move(job));
  loop_.defer(flush_task_);
}

void EnginePort::flush() {
  const auto jobs = std::make_shared<std::vector<Job>>(std::exchange(outbox_, {}));
  outbox_.reserve(jobs->size());
  if (!hub_.post([back = return_, jobs](EngineRunner* runner) { back->run(runner, *jobs); })) {
    for (const Job& job : *jobs) {
      finish(job.slot, Outcome::NotExecuted, {});
    }
  }
}

void EnginePort::finish(std::uint32_t slot, Outcome outcome, std::string_view reply) {
  const Waiting waiting = waiting_.take(slot);
  set_held_bytes(held_bytes_ - waiting.bytes);
  if (waiting.kind) {
    answer_client(*waiting.call, *waiting.kind, outcome, reply);
  } else {
    call::answer(*waiting.call, reply.empty() ? kRefusalPayload : reply,
                 memcache::ReplyCode::Value);
  }
}

void EnginePort::answer_client(call::Call& call, Operation::Kind kind, Outcome outcome,
                               std::string_view reply) const {
  const bool is_flush = kind == Operation::Kind::Flush;
  if (outcome == Outcome::Done && is_flush && reply.empty()) {
    call::answer(call, is_redis_ ? "+OK\r\n" : "OK\r\n", memcache::ReplyCode::Ok);
  } else if (outcome == Outcome::Done && reply.size() >= 2) {
    call::answer(
        call, reply,
        is_redis_ ? call::redis_reply_code(reply[0], reply[1]) : memcache::find_reply_code(reply));
  } else if (outcome == Outcome::NotExecuted || kind == Operation::Kind::Read) {
    ring::fail_call(call, is_flush ? kFlushRefusedText : ring::kNoQuorumText,
                    call::not_sent(call::FailureKind::Down), is_redis_);
  } else {
    ring::fail_call(call, kUnknownOutcomeText, call::outcome_unknown(call::FailureKind::Timeout),
                    is_redis_);
  }
}

void EnginePort::shut() {
  is_shut_ = true;
  engine_ = nullptr;
  return_->detach();
  flush_task_.cancel();
  outbox_.clear();
  for (std::uint32_t slot = 0; slot < waiting_.end(); ++slot) {
    if (waiting_[slot].call != nullptr) {
      finish(slot, Outcome::Unknown, {});
    }
  }
}

}  // namespace kvferry::convergence
