#include "proxy/pool/redis/redis_pins.h"

#include <algorithm>

#include "core/base/check.h"

namespace kvferry::pool {

using call::PinUse;

RedisPins::RedisPins(net::Loop& loop)
    : loop_(loop),
      idle_timer_(net::Timer::Callback::to<&RedisPins::on_idle_timer>(this)),
      reap_task_(net::Task::Callback::to<&RedisPins::reap>(this)) {}

RedisPins::~RedisPins() {
  KVF_CHECK(is_drained());
  while (idle_.pop_front() != nullptr) {
  }
}

/// Returns whether the limit on pins is reached, and then sets `refusal_`.
bool RedisPins::is_full(const backend::RedisOptions& options, PinUse use) {
  const std::uint32_t waiting = count_of(PinUse::Waiting);
  const std::uint32_t used = waiting + count_of(PinUse::Transaction);
  const bool is_waiting_full =
      use == PinUse::Waiting && options.max_blocked != 0 && waiting >= options.max_blocked;
  if (used < options.max_pins && !is_waiting_full) {
    return false;
  }
  refusal_ =
      "no free pinned connection (" + std::to_string(is_waiting_full ? waiting : used) + " in use)";
  return true;
}

RedisPin* RedisPins::acquire(const PoolContext& context, backend::Backend& lane, PinUse use,
                             backend::Failure& why) {
  why = backend::Failure{.kind = call::FailureKind::Overload, .error = 0, .may_have_run = false};
  if (is_full(lane.options().redis, use)) {
    why.detail = refusal_;
    return nullptr;
  }
  RedisPin* pin = find_idle(lane);
  if (pin == nullptr && loop_.now() < closed_until_) {
    why.kind = call::FailureKind::Down;
    return nullptr;
  }
  if (pin == nullptr) {
    pin = &make(context, lane);
  }
  if (const auto refusal = pin->take(use)) {
    why.kind = *refusal;
    return nullptr;
  }
  ++count_of(use);
  lane.stats().pins.add(1);
  lane.stats().waiting.add(use == PinUse::Waiting ? 1 : 0);
  return pin;
}

RedisPin* RedisPins::find_idle(const backend::Backend& lane) {
  for (RedisPin* pin = idle_.front(); pin != nullptr; pin = idle_.next(*pin)) {
    if (&pin->lane() == &lane) {
      pin->unlink();
      return pin;
    }
  }
  return nullptr;
}

RedisPin& RedisPins::make(const PoolContext& context, backend::Backend& lane) {
  if (pins_.size() >= lane.options().redis.max_pins && !idle_.empty()) {
    idle_.back()->shut();  // Close an idle pin of another lane to make room.
  }
  pins_.push_back(std::make_unique<RedisPin>(*this, context, lane));
  return *pins_.back();
}

void RedisPins::on_let_go(RedisPin& pin, PinUse use) {
  --count_of(use);
  pin.stats().pins.sub(1);
  pin.stats().waiting.sub(use == PinUse::Waiting ? 1 : 0);
}

void RedisPins::keep(RedisPin& pin) {
  idle_.push_front(pin);
  if (!idle_timer_.is_armed()) {
    loop_.timers().arm(idle_timer_, loop_.now() + kPinIdleMax);
  }
}

void RedisPins::close_idle(base::SteadyTime oldest) {
  while (!idle_.empty() && idle_.back()->idle_since() <= oldest) {
    idle_.back()->shut();
  }
}

void RedisPins::on_idle_timer() {
  close_idle(loop_.now() - kPinIdleMax);
  if (!idle_.empty()) {
    loop_.timers().arm(idle_timer_, idle_.back()->idle_since() + kPinIdleMax);
  }
}

void RedisPins::on_reached() {
  backoff_.on_success();
  closed_until_ = {};
}

void RedisPins::on_unreachable(const backend::PoolOptions& options, std::uint64_t random) {
  backoff_.set_limits(options.backoff_min, options.backoff_max);
  closed_until_ = loop_.now() + backoff_.on_failure(random);
}

void RedisPins::drop_all() {
  // Visit only the present pins, because a client whose pin is dropped may request a new one at
  // once.
  const std::size_t count = pins_.size();
  for (std::size_t i = 0; i < count; ++i) {
    const RedisPin::Phase phase = pins_[i]->phase();
    if (phase == RedisPin::Phase::Held) {
      pins_[i]->drop({});
    } else if (phase == RedisPin::Phase::Idle) {
      pins_[i]->shut();
    }
  }
}

void RedisPins::shut() {
  const std::size_t count = pins_.size();
  for (std::size_t i = 0; i < count; ++i) {
    if (pins_[i]->phase() != RedisPin::Phase::Gone) {
      pins_[i]->shut();
    }
  }
}

bool RedisPins::is_drained() const {
  return std::ranges::all_of(pins_, [](const auto& pin) {
    return pin->phase() == RedisPin::Phase::Idle || pin->phase() == RedisPin::Phase::Gone;
  });
}

void RedisPins::reap() {
  std::erase_if(pins_, [](const auto& pin) { return pin->phase() == RedisPin::Phase::Gone; });
}

}  // namespace kvferry::pool
