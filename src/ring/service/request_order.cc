#include "ring/service/request_order.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "core/call/relay.h"
#include "core/protocol/memcache/effect.h"
#include "core/protocol/memcache/token_walker.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/effect.h"
#include "ring/model/version.h"
#include "ring/service/memcache_operation.h"
#include "ring/service/redis_operation.h"

namespace kvferry::convergence {
namespace {

template <typename Visit>
void visit_held(const request::HeldRequest& request, Visit visit) {
  if (request.is_redis()) {
    // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): it is not a transaction
    visit(*request.redis().request);
  } else {
    visit(request.memcache());
  }
}

}  // namespace

/// One request that is being ordered.
class RequestOrder::Entry final : public call::Relay {
 public:
  explicit Entry(RequestOrder& order) : order_(order) {}

  template <typename Request>
  void run(const Request& request) {
    call::Call& child = order_.calls_.acquire_child(*parent, *this);
    child.command = parent->command;
    child.reply_kind = parent->reply_kind;
    child.redis_command = parent->redis_command;
    child.is_wide = parent->is_wide;
    child_ = &child;
    order_.target_.send_in_turn(child, request, ring::LevelOverride(wanted));
  }

  void run_kept() {
    // The reply may come, and this entry may be reused, while the request is still being read.
    const std::unique_ptr<Unsent> unsent = order_.take_unsent(*this);
    visit_held(unsent->request, [this](const auto& request) { run(request); });
  }

  call::Flow on_reply(call::Call& child, const call::ReplyPart& part) override {
    call::Call& call = *parent;
    call.answerer = child.answerer;
    call.is_half_done = child.is_half_done;
    if (!part.is_last) {
      call.source = child.source == nullptr ? nullptr : this;
      return call.sink->on_reply(call, part);
    }
    RequestOrder& order = order_;
    const call::ClientId id = call.origin.client;
    order.calls_.release(child);
    order.leave(*this);
    call.sink->on_reply(call, part);
    order.run_ready();
    order.release_held(id);
    return call::Flow::Continue;
  }
  void on_blocked(call::Call& /*child*/) override { parent->sink->on_blocked(*parent); }

  call::Call* parent = nullptr;
  ring::LevelOverride wanted;
  std::vector<std::uint64_t> queues;
  Client* client = nullptr;
  std::size_t blockers = 0;
  request::ClientQueue<Unsent>::Place place_in_unsent;
  bool awaits_earlier = false;  // One of the blockers is that it is not the first unsent entry.

 private:
  RequestOrder& order_;
};

RequestOrder::RequestOrder(call::CallPool& calls, OrderedTarget& target, RequestBatcher& batcher)
    : calls_(calls), target_(target), batcher_(batcher) {
  batcher_.on_client_idle([this](call::ClientId id) { release_held(id); });
}

RequestOrder::~RequestOrder() {
  KVF_CHECK(is_idle());
}

void RequestOrder::open() {
  is_open_ = true;
  for (const call::ClientId id : std::exchange(behind_gate_, {})) {
    release_held(id);
  }
}

void RequestOrder::send(call::Call& call, const redis::Request& request,
                        const ring::LevelOverride& wanted) {
  send_or_hold(call, request, wanted);
}

void RequestOrder::send(call::Call& call, const memcache::Request& request,
                        const ring::LevelOverride& wanted) {
  send_or_hold(call, request, wanted);
}

template <typename Request>
void RequestOrder::send_or_hold(call::Call& call, const Request& request,
                                const ring::LevelOverride& wanted) {
  const call::ClientId id = call.origin.client;
  const Client& client = client_of(id);
  const Step step =
      client.is_holding() ? Step::Hold : next_step(id, target_.log_use(request, wanted));
  if (step != Step::Hold) {
    take_step(step, call, request, wanted);
    return;
  }
  hold(std::make_unique<Held>(call, request, wanted));
}

void RequestOrder::run_logged(call::Call& call, std::size_t bytes, base::Callback<void()> add) {
  const call::ClientId id = call.origin.client;
  if (client_of(id).is_holding() || next_step(id, ring::LogUse::Always) == Step::Hold) {
    hold(std::make_unique<Held>(call, bytes, std::move(add)));
  } else {
    add();
  }
}

void RequestOrder::hold(std::unique_ptr<Held> held) {
  const call::ClientId id = held->call.origin.client;
  Client& client = client_of(id);
  if (!is_open_ && client.held.empty()) {
    behind_gate_.push_back(id);
  }
  client.held.push_back(std::move(held));
  ++held_count_;
}

RequestOrder::Step RequestOrder::next_step(call::ClientId id, ring::LogUse use) {
  using Backlog = RequestBatcher::Backlog;
  const Backlog backlog = batcher_.backlog_of(id);
  if (!is_open_ || backlog == Backlog::Stale) {
    return Step::Hold;
  }
  if (use == ring::LogUse::Always ||
      (use == ring::LogUse::Optional && backlog == Backlog::Logged)) {
    return client_of(id).has_unlogged() ? Step::Hold : Step::Batch;
  }
  if (backlog != Backlog::None) {
    return Step::Hold;
  }
  return use == ring::LogUse::Mixed ? Step::RunAlone : Step::OrderByKey;
}

template <typename Request>
void RequestOrder::take_step(Step step, call::Call& call, const Request& request,
                             const ring::LevelOverride& wanted) {
  if (step == Step::Batch) {
    target_.send_in_turn(call, request, wanted);
  } else if (step == Step::OrderByKey) {
    order_by_key(call, request, wanted);
  } else {
    admit(begin_entry(call, wanted), Mode::Exclusive, request);
  }
}

void RequestOrder::release_held(call::ClientId id) {
  if (held_count_ == 0) {
    return;
  }
  Step step = Step::Hold;
  client_of(id).held.release(
      [&](const Held& held) {
        if (held.add) {
          return next_step(id, ring::LogUse::Always) != Step::Hold;
        }
        visit_held(held.request, [&](const auto& request) {
          step = next_step(id, target_.log_use(request, held.wanted));
        });
        return step != Step::Hold;
      },
      [&](std::unique_ptr<Held> held) {
        --held_count_;
        if (held->add) {
          held->add();
          return;
        }
        visit_held(held->request, [&](const auto& request) {
          take_step(step, held->call, request, held->wanted);
        });
      });
}

/// A call can be intercepted only once, so one that a route has intercepted needs an entry.
bool RequestOrder::count_plain_read(call::Call& call) {
  Client& client = client_of(call.origin.client);
  if (client.entries != 0 || call.outer_sink != nullptr) {
    return false;
  }
  ++client.plain_reads;
  call.outer_sink = std::exchange(call.sink, static_cast<call::ReplySink*>(this));
  return true;
}

call::Flow RequestOrder::on_reply(call::Call& call, const call::ReplyPart& part) {
  if (!part.is_last) {
    return call.outer_sink->on_reply(call, part);
  }
  const call::ClientId id = call.origin.client;
  Client& client = client_of(id);
  call.sink = std::exchange(call.outer_sink, nullptr);
  if (--client.plain_reads != 0 || client.is_idle()) {
    return call.sink->on_reply(call, part);
  }
  for (Entry* const entry : std::exchange(client.behind_plain_reads, {})) {
    unblock(*entry);
  }
  call.sink->on_reply(call, part);
  run_ready();
  release_held(id);
  return call::Flow::Continue;
}

void RequestOrder::order_by_key(call::Call& call, const redis::Request& request,
                                const ring::LevelOverride& wanted) {
  const bool is_read =
      redis::is_always_read(request.command) || redis::effect_of(request) == base::Effect::Read;
  if (is_read && count_plain_read(call)) {
    target_.send_in_turn(call, request, wanted);
    return;
  }
  Entry& entry = begin_entry(call, wanted);
  if (request.command.has(redis::Trait::Publishes)) {
    admit(entry, Mode::Publish, request);
    return;
  }
  const std::size_t sole_key = request.command.sole_key;
  if (sole_key != 0 && sole_key < request.args.size()) {
    entry.queues.push_back(hash_bytes(request.args[sole_key], call.origin.client));
  } else if (redis::find_keys(request.command, request.args, places_) == redis::KeyOutcome::Found) {
    for (const redis::KeyPlace& place : places_.all()) {
      entry.queues.push_back(hash_bytes(request.args[place.index], call.origin.client));
    }
  }
  const bool is_update =
      entry.queues.size() == 1 && redis::changes_data(request) && !is_overwrite(request);
  const Mode write_mode = is_update ? Mode::Update : Mode::Exclusive;
  admit(entry, is_read ? Mode::Read : write_mode, request);
}

void RequestOrder::order_by_key(call::Call& call, const memcache::Request& request,
                                const ring::LevelOverride& wanted) {
  const bool is_read = memcache::effect_of(request) == base::Effect::Read;
  if (is_read && count_plain_read(call)) {
    target_.send_in_turn(call, request, wanted);
    return;
  }
  Entry& entry = begin_entry(call, wanted);
  if (request.base64_key) {
    entry.queues.push_back(hash_bytes(plain_key(request), call.origin.client));
  } else if (request.key_count != 0) {
    memcache::KeyWalker keys(request.keys);
    for (std::string_view key = keys.next(); !key.empty(); key = keys.next()) {
      entry.queues.push_back(hash_bytes(key, call.origin.client));
    }
  }
  const bool is_update = entry.queues.size() == 1 && !is_overwrite(request);
  const Mode write_mode = is_update ? Mode::Update : Mode::Exclusive;
  admit(entry, is_read ? Mode::Read : write_mode, request);
}

RequestOrder::Entry& RequestOrder::begin_entry(call::Call& call,
                                               const ring::LevelOverride& wanted) {
  Entry& entry = entries_.take_or_make(*this);
  entry.parent = &call;
  entry.wanted = wanted;
  entry.queues.clear();
  return entry;
}

template <typename Request>
void RequestOrder::admit(Entry& entry, Mode mode, const Request& request) {
  std::vector<std::uint64_t>& queues = entry.queues;
  std::ranges::sort(queues);
  queues.erase(std::unique(queues.begin(), queues.end()), queues.end());
  for (const std::uint64_t queue : queues) {
    join(entry, queue, mode);
  }
  // The client's own queue has its number. All requests with keys share it.
  const std::uint64_t number = entry.parent->origin.client;
  const Mode keyless_mode = mode == Mode::Publish ? mode : Mode::Exclusive;
  join(entry, number, queues.empty() ? keyless_mode : Mode::Update);
  queues.push_back(number);

  Client& client = client_of(number);
  entry.client = &client;
  entry.awaits_earlier = mode == Mode::Read && !client.unsent.empty();
  entry.blockers += entry.awaits_earlier ? 1U : 0U;
  ++client.entries;
  if (mode != Mode::Read && client.plain_reads != 0) {
    ++entry.blockers;
    client.behind_plain_reads.push_back(&entry);
  }
  if (entry.blockers == 0 && ready_.empty()) {
    entry.run(request);
    return;
  }
  entry.place_in_unsent = client.unsent.push_back(std::make_unique<Unsent>(entry, request));
  if (entry.blockers == 0) {
    ready_.push_back(&entry);  // It must not overtake an update that is about to run.
  }
}

void RequestOrder::join(Entry& entry, std::uint64_t queue, Mode mode) {
  Queue& joined = queues_[queue];
  if (joined.running == 0 ||
      (joined.mode == mode && mode != Mode::Exclusive && joined.waiting.empty())) {
    joined.mode = mode;
    ++joined.running;
  } else {
    joined.waiting.emplace_back(&entry, mode);
    ++entry.blockers;
  }
}

std::unique_ptr<RequestOrder::Unsent> RequestOrder::take_unsent(Entry& entry) {
  request::ClientQueue<Unsent>& unsent = entry.client->unsent;
  std::unique_ptr<Unsent> taken = unsent.take(entry.place_in_unsent);
  if (!unsent.empty() && std::exchange(unsent.front().entry.awaits_earlier, false)) {
    unblock(unsent.front().entry);
  }
  return taken;
}

void RequestOrder::leave(Entry& entry) {
  --entry.client->entries;
  for (const std::uint64_t number : entry.queues) {
    const auto found = queues_.find(number);
    Queue& queue = found->second;
    if (--queue.running != 0) {
      continue;
    }
    if (queue.waiting.empty()) {
      queues_.erase(found);
      continue;
    }
    queue.mode = queue.waiting.front().second;
    do {
      ++queue.running;
      unblock(*queue.waiting.front().first);
      queue.waiting.pop_front();
    } while (queue.mode != Mode::Exclusive && !queue.waiting.empty() &&
             queue.waiting.front().second == queue.mode);
  }
  entries_.put_back(entry);
}

void RequestOrder::unblock(Entry& entry) {
  if (--entry.blockers == 0) {
    ready_.push_back(&entry);
  }
}

/// Requests that fail at once release further ones, which must not nest on the stack.
void RequestOrder::run_ready() {
  if (std::exchange(is_running_ready_, true)) {
    return;
  }
  while (!ready_.empty()) {
    Entry* const entry = ready_.front();
    ready_.pop_front();
    entry->run_kept();
  }
  is_running_ready_ = false;
}

}  // namespace kvferry::convergence
