#include "proxy/route/order/client_order.h"

#include <algorithm>

#include "core/base/check.h"
#include "core/protocol/memcache/effect.h"
#include "core/protocol/memcache/token_walker.h"
#include "core/protocol/redis_commands/block_requests.h"
#include "core/request/key_effect.h"
#include "proxy/placement/mcrouter_hash.h"
#include "proxy/route/order/pin_target.h"
#include "proxy/route/traits/request_traits.h"
#include "store/cache/key.h"

namespace kvferry::route {
namespace {

using request::RedisCommandOrBlock;

/// Spreads client ids over all bits. It is 2^64 divided by the golden ratio.
constexpr std::uint64_t kClientSpread = 0x9e3779b97f4a7c15;

/// A client's lagging writes stand in the line of a key with this hash.
constexpr std::uint64_t kLaggingHash = 1;

void deliver(call::Call& call, const memcache::Request& request, call::Target& target) {
  target.send(call, request);
}

void deliver(call::Call& call, const RedisCommandOrBlock& ask, call::Target& target) {
  ask.send(call, target);
}

/// All spellings of a memcached key, in base64 or with a routing prefix, have the same hash.
std::uint64_t hash_of_plain(std::string_view plain) {
  return store::hash_of(plain.substr(placement::routing_prefix_of(plain).size()));
}

}  // namespace

class ClientOrder::ReplyWatch final : public call::ReplySink {
 public:
  void begin(call::Call& call, Hold hold) {
    hold_ = std::move(hold);
    sink_ = std::exchange(call.sink, this);
  }

 private:
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override {
    call::ReplySink& sink = *sink_;
    if (part.is_last) {
      call.sink = &sink;
      hold_->order.watches_.put_back(*this);
      hold_.reset();
    }
    return sink.on_reply(call, part);
  }
  void on_blocked(call::Call& call) override { sink_->on_blocked(call); }

  Hold hold_;
  call::ReplySink* sink_ = nullptr;
};

class ClientOrder::Pin final : public call::RedisPin {
 public:
  Pin(ClientOrder& order, call::RedisPinPtr pin)
      : order_(order), target_(std::make_shared<PinTarget>(std::move(pin))) {}

  bool is_lost() const override { return target_ == nullptr || target_->is_lost(); }
  // The reply may release this pin at once, so admit() gets a pointer of its own.
  void send(call::Call& call, const redis::Request& request) override {
    order_.admit(call, RedisCommandOrBlock(request), Next(target_), true);
  }
  void execute(call::Call& call, const redis::Block& block) override {
    order_.admit(call, RedisCommandOrBlock(block), Next(target_), true);
  }
  void unblock(call::Call& asker, call::Unblocking how) override { target_->unblock(asker, how); }

 private:
  ~Pin() override { target_.reset(); }

  ClientOrder& order_;
  std::shared_ptr<PinTarget> target_;
};

ClientOrder::ClientOrder(net::Loop& loop, base::MemoryBudget& budget)
    : loop_(loop),
      budget_(budget),
      ends_(kBuckets),
      due_task_(net::Task::Callback::to<&ClientOrder::send_due>(this)) {}

ClientOrder::~ClientOrder() = default;

template <typename Request>
[[gnu::always_inline]] inline void ClientOrder::pass_on(call::Call& call, const Request& request,
                                                        call::Target& next, Turn* turn,
                                                        bool is_pinned) {
  Passing passing{.client = call.origin.client, .turn = turn};
  Passing* const outer = std::exchange(passing_, &passing);
  deliver(call, request, next);
  passing_ = outer;
  if (passing.turn != nullptr) [[unlikely]] {
    // The keys are hashed only now, because a near cache often answers at once.
    if (passing.turn->holds != 0 && passing.turn->places.empty()) {
      join_lines(*passing.turn, passing.client, request, is_pinned);
    }
    on_sent(*passing.turn);
  }
}

template <typename Request>
void ClientOrder::admit(call::Call& call, const Request& request, const Next& next,
                        bool is_pinned) {
  const call::ClientId client = call.origin.client;
  const bool awaits_lagging = may_overtake_lagging(client, request);
  if (!awaits_lagging && end_of(client * kClientSpread) == nullptr) {
    pass_on(call, request, *next, nullptr, is_pinned);
    return;
  }
  Turn& turn = turns_.take_or_make(*this);
  turn.awaits_lagging = awaits_lagging;
  join_lines(turn, client, request, is_pinned || awaits_lagging);
  if (may_go(turn)) {
    pass_on(call, request, *next, &turn, is_pinned);
    return;
  }
  turn.call = &call;
  turn.next = next;
  turn.request.borrow(request);
  turn.request.keep();
  turn.charged_bytes = sizeof(Turn) + turn.request.copied_bytes();
  budget_.charge(turn.charged_bytes);
}

void ClientOrder::send(call::Call& call, const memcache::Request& request, const Next& next) {
  if (lined_up_ == 0) [[likely]] {
    pass_on(call, request, *next, nullptr, false);
  } else {
    admit(call, request, next, false);
  }
}

void ClientOrder::send(call::Call& call, const RedisCommandOrBlock& ask, const Next& next) {
  if (lined_up_ == 0) [[likely]] {
    pass_on(call, ask, *next, nullptr, false);
  } else {
    admit(call, ask, next, false);
  }
}

call::RedisPinPtr ClientOrder::order_pin(call::RedisPinPtr pin) {
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): the pointer owns it
  return pin == nullptr ? nullptr : call::RedisPinPtr(new Pin(*this, std::move(pin)));
}

ClientOrder::Hold ClientOrder::hold(call::ClientId client, Followers followers) {
  if (passing_ == nullptr || passing_->client != client) {
    return nullptr;
  }
  if (passing_->turn == nullptr) {
    passing_->turn = &turns_.take_or_make(*this);
  }
  Turn& turn = *passing_->turn;
  turn.followers = std::max(turn.followers, followers);
  ++turn.holds;
  return Hold(&turn);
}

void ClientOrder::hold_until_reply(call::Call& call, Followers followers) {
  if (Hold held = hold(call.origin.client, followers)) {
    watches_.take_or_make().begin(call, std::move(held));
  }
}

ClientOrder::Hold ClientOrder::hold_lagging(call::ClientId client, resp::Version version) {
  const std::uint64_t line = (client * kClientSpread) ^ kLaggingHash;
  const Place* const known = end_of(line);
  Turn& turn = known != nullptr ? *known->turn : turns_.take_or_make(*this);
  if (known == nullptr) {
    turn.places.push_back({.line = line, .turn = &turn});
    replace_end(line, nullptr, turn.places.data());
    turn.is_sent = true;
    turn.lagging = version;
    ++lined_up_;
  }
  ++turn.holds;
  return Hold(&turn);
}

bool ClientOrder::may_overtake_lagging(call::ClientId client, const RedisCommandOrBlock& ask) {
  const Place* const lagging = end_of((client * kClientSpread) ^ kLaggingHash);
  return (traits_of(ask) & kCrossingTraits) != 0 ||
         (lagging != nullptr && lagging->turn->lagging != ask.version());
}

void ClientOrder::Releaser::operator()(Turn* turn) const {
  if (--turn->holds == 0 && turn->is_sent) {
    turn->order.end(*turn);
  }
}

bool ClientOrder::add_keys(Turn& turn, const memcache::Request& request) {
  turn.command = static_cast<std::uint32_t>(request.command);
  const bool is_written = memcache::effect_of(request) != base::Effect::Read;
  if (request.key_count == 1) [[likely]] {
    request::KeyBuffer buffer;
    turn.places.push_back(
        {.line = hash_of_plain(request::plain_key(request, buffer)), .is_written = is_written});
    return true;
  }
  if (request.key_count > kOrderedKeysMax) {
    return false;
  }
  memcache::KeyWalker keys(request.keys);
  for (std::uint32_t i = 0; i < request.key_count; ++i) {
    turn.places.push_back({.line = hash_of_plain(keys.next()), .is_written = is_written});
  }
  return true;
}

bool ClientOrder::add_keys(Turn& turn, const redis::Request& request) {
  using enum RequestTrait;
  constexpr RequestTraits kKeyless = kCrossingTraits | bit_of(HiddenKeys) | bit_of(Listing) |
                                     bit_of(Census) | bit_of(Channel) | bit_of(NoKey);
  redis::find_keys(request.command, request.args, keys_);
  if ((traits_of(request) & kKeyless) != 0 || turn.places.size() + keys_.size() > kOrderedKeysMax) {
    return false;
  }
  const bool may_write = request::may_write(request.command);
  for (const redis::KeyPlace& key : keys_.all()) {
    turn.places.push_back(
        {.line = store::hash_of(request.args[key.index]), .is_written = may_write});
  }
  return true;
}

bool ClientOrder::add_keys(Turn& turn, const RedisCommandOrBlock& ask) {
  turn.command = ask.command().id;
  return ask.request != nullptr
             ? add_keys(turn, *ask.request)
             : redis::for_each_request(
                   *ask.block, [&](const redis::Request& each) { return add_keys(turn, each); });
}

template <typename Request>
void ClientOrder::join_lines(Turn& turn, call::ClientId client, const Request& request,
                             bool is_pinned) {
  turn.places.emplace_back();
  if (is_pinned || !add_keys(turn, request)) {
    turn.places.resize(1);
  }
  std::size_t count = 0;
  for (const Place wanted : turn.places) {
    const std::uint64_t line = wanted.line ^ (client * kClientSpread);
    Place* const last = end_of(line);
    if (last != nullptr && last->turn == &turn) {  // The request names this key twice.
      last->is_written = last->is_written || wanted.is_written;
      continue;
    }
    Place& place = turn.places[count++];
    place = {.line = line, .is_written = wanted.is_written, .turn = &turn, .before = last};
    replace_end(line, last, &place);
    if (last != nullptr) {
      last->after = &place;
    }
  }
  turn.places.resize(count);
  const Place* const before = turn.places.front().before;
  turn.is_behind_keyless =
      before != nullptr && (before->turn->is_keyless() || before->turn->is_behind_keyless);
  ++lined_up_;
}

ClientOrder::Place* ClientOrder::end_of(std::uint64_t line) {
  const std::vector<Place*>& bucket = bucket_of(line);
  const auto found = std::ranges::find(bucket, line, &Place::line);
  return found == bucket.end() ? nullptr : *found;
}

/// Either end is null for an empty line.
void ClientOrder::replace_end(std::uint64_t line, Place* old_end, Place* new_end) {
  std::vector<Place*>& bucket = bucket_of(line);
  if (old_end == nullptr) {
    bucket.push_back(new_end);
  } else if (new_end == nullptr) {
    std::erase(bucket, old_end);
  } else {
    std::ranges::replace(bucket, old_end, new_end);
  }
}

bool ClientOrder::may_go(const Turn& turn) {
  if (turn.is_keyless()) {
    const Place& own = turn.places.front();
    return own.before == nullptr &&
           (!turn.awaits_lagging || end_of(own.line ^ kLaggingHash) == nullptr);
  }
  const auto is_clear = [&turn](const Place& place) {
    if (place.before == nullptr) {
      return true;
    }
    const Turn& earlier = *place.before->turn;
    return earlier.is_sent && earlier.followers == Followers::Alike &&
           place.before->is_written == place.is_written &&
           (!place.is_written || earlier.command == turn.command);
  };
  return !turn.is_behind_keyless &&
         std::all_of(turn.places.begin() + 1, turn.places.end(), is_clear);
}

void ClientOrder::on_sent(Turn& turn) {
  turn.is_sent = true;
  if (turn.holds == 0) {
    end(turn);
    return;
  }
  for (const Place& place : std::span(turn.places).subspan(1)) {
    recheck(place.after);
  }
}

void ClientOrder::end(Turn& turn) {
  KVF_CHECK(turn.holds == 0 && !turn.is_due && turn.next == nullptr);
  for (const Place* place = turn.is_keyless() ? turn.places.front().after : nullptr;
       place != nullptr; place = place->turn->is_keyless() ? nullptr : place->after) {
    place->turn->is_behind_keyless = false;
    recheck(place);
  }
  for (Place& place : turn.places) {
    if (place.before != nullptr) {
      place.before->after = place.after;
    }
    if (place.after != nullptr) {
      place.after->before = place.before;
    } else {
      replace_end(place.line, &place, place.before);
    }
    recheck(place.after);
  }
  if (std::exchange(turn.lagging, std::nullopt)) {
    const Place* first = end_of(turn.places.front().line ^ kLaggingHash);
    while (first != nullptr && first->before != nullptr) {
      first = first->before;
    }
    recheck(first);
  }
  turn.awaits_lagging = false;
  lined_up_ -= turn.places.empty() ? 0U : 1U;
  turn.places.clear();
  turn.followers = Followers::Alike;
  turn.is_sent = false;
  turns_.put_back(turn);
}

/// A hold ends deep inside a route, so the requests behind it are sent from the event loop.
void ClientOrder::recheck(const Place* place) {
  if (place != nullptr && place->turn->call != nullptr &&
      !std::exchange(place->turn->is_due, true)) {
    due_.push_back(place->turn);
    if (!due_task_.is_queued()) {
      loop_.defer(due_task_);
    }
  }
}

void ClientOrder::send_due() {
  // NOLINTNEXTLINE(modernize-loop-convert): sending a request may append others
  for (std::size_t i = 0; i < due_.size(); ++i) {
    Turn& turn = *due_[i];
    turn.is_due = false;
    if (!may_go(turn)) {
      continue;
    }
    call::Call& call = *std::exchange(turn.call, nullptr);
    const Next next = std::move(turn.next);
    call.origin.is_routed = true;
    ++turn.holds;  // The turn owns the request's bytes.
    const Hold held(&turn);
    if (turn.request.is_redis()) {
      pass_on(call, turn.request.redis(), *next, &turn, false);
    } else {
      pass_on(call, turn.request.memcache(), *next, &turn, false);
    }
    turn.request.reset();
    budget_.release(turn.charged_bytes);
  }
  due_.clear();
}

}  // namespace kvferry::route
