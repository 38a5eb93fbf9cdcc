#include "proxy/pool/redis/fleet/fleet_pins.h"

#include <algorithm>
#include <utility>

#include "proxy/backend/failure_text.h"
#include "proxy/pool/redis/fleet/following_wait.h"
#include "proxy/pool/redis/fleet/following_watch.h"

namespace kvferry::pool {

using call::Call;
using call::PinUse;
using redis::Request;

call::RedisPinPtr FleetPins::make(std::uint32_t shard, Call& call, const Request& request,
                                  PinUse use) {
  std::vector<std::string> keys;
  if (is_on() && kept_.snapshot().placement->is_stable()) {
    copy_keys(request, keys);
  }
  const bool can_follow = !keys.empty();
  FleetPin* made = nullptr;
  if (can_follow && use == PinUse::Waiting) {
    // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): RedisPinPtr owns it
    made = new FollowingWait(*this, std::move(keys));
  } else if (shard == placement::kNoServer) {
    backend::answer_no_backend(call, kept_.options());
    return nullptr;
  } else {
    RedisBackend& backend = *kept_.list()[shard];
    pool::RedisPin* const pin = acquire(backend, call, request, use);
    if (pin == nullptr || !can_follow) {
      return call::RedisPinPtr(pin);
    }
    // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): RedisPinPtr owns it
    made = new FollowingWatch(*this, *pin, backend, shard, std::move(keys));
  }
  pins_.push_back(*made);
  return call::RedisPinPtr(made);
}

void FleetPins::follow() {
  for (FleetPin* pin = pins_.front(); pin != nullptr; pin = pins_.next(*pin)) {
    pin->follow();
  }
}

void FleetPins::retire() {
  is_retired_ = true;
  follow();
}

void FleetPins::copy_keys(const Request& request, std::vector<std::string>& keys) {
  redis::find_keys(request.command, request.args, places_);
  for (const redis::KeyPlace& place : places_.all()) {
    // NOLINTNEXTLINE(performance-inefficient-vector-operation): callers append repeatedly
    keys.emplace_back(request.args[place.index]);
  }
}

std::uint32_t FleetPins::shard_of(std::span<const std::string> keys) {
  const auto place = [this](const std::string& key) {
    return kept_.snapshot().placement->select(key, kept_.random_state());
  };
  const std::uint32_t shard = place(keys.front());
  const bool is_together = std::ranges::all_of(
      keys.subspan(1), [&](const std::string& key) { return place(key) == shard; });
  return is_together ? shard : kApart;
}

bool FleetPins::is_home(std::span<const std::string> keys, const net::Address& address) {
  const std::uint32_t shard = shard_of(keys);
  return shard < kept_.list().size() && kept_.list()[shard]->address() == address;
}

RedisPin* FleetPins::acquire(RedisBackend& backend, Call& call, const Request& like, PinUse use) {
  backend::Backend& lane = backend.lane(like.version, like.database);
  backend::Failure why;
  pool::RedisPin* const pin = backend.pins().acquire(context_, lane, use, why);
  if (pin == nullptr) {
    lane.refuse(call, why);
  } else {
    pin->set_scripts(scripts_);
  }
  return pin;
}

Call& FleetPins::make_unheeded_call() {
  return context_.calls.acquire_child(call::Origin{.started = context_.loop.now()}, *this);
}

call::Flow FleetPins::on_reply(Call& call, const call::ReplyPart& part) {
  if (part.is_last) {
    context_.calls.release(call);
  }
  return call::Flow::Continue;
}

}  // namespace kvferry::pool
