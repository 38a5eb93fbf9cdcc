#include "convergence/service/request_batcher.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "call/tracer.h"

namespace kvferry::convergence {
namespace {

/// One copy of a request is in its lane or its log entry, and one in its batch.
constexpr std::size_t kCopiesPerRequest = 2;
/// A free lane keeps a buffer of up to this size.
constexpr std::size_t kLaneBytesKept = std::size_t{32} << 10;
/// A smaller reply lowers a client's expected reply size by one of this many parts.
constexpr std::size_t kReadBytesDecay = 16;

}  // namespace

bool RequestBatcher::Run::is_full() const noexcept {
  return size >= kBatchRequestsMax || bytes >= kBatchRequestBytesMax ||
         reply_bytes >= kBatchReplyBytesExpectedMax;
}

/// A write keeps its level, because a higher one could leave its outcome unknown.
bool RequestBatcher::Run::takes(const Item& item, bool has_large_reads) const noexcept {
  if (is_full() || (has_large_reads && item.is_read() == has_writes())) {
    return false;
  }
  return item.level == level || (item.level < level ? item.is_read() : !has_writes());
}

void RequestBatcher::Run::add(const Run& other) noexcept {
  level = std::max(level, other.level);
  needs_log = needs_log || other.needs_log;
  size += other.size;
  reads += other.reads;
  updates += other.updates;
  bytes += other.bytes;
  reply_bytes += other.reply_bytes;
}

RequestBatcher::RequestBatcher(net::Loop& loop, BatchTarget& target, bool is_redis)
    : loop_(loop), target_(target), charge_(loop.blocks().budget()), is_redis_(is_redis) {}

RequestBatcher::~RequestBatcher() {
  KVF_CHECK(is_idle());
}

RequestBatcher::Backlog RequestBatcher::backlog_of(call::ClientId id) {
  if (is_idle()) {
    return Backlog::None;
  }
  const Client& client = clients_.of(id, id);
  if (client.is_idle()) {
    return Backlog::None;
  }
  if (client.ring != ring_) {
    return Backlog::Stale;
  }
  return client.logged != 0 ? Backlog::Logged : Backlog::Following;
}

void RequestBatcher::add(call::Call& call, const LogRequest& request, const Terms& terms) {
  if (call.origin.trace != 0) [[unlikely]] {
    call::trace_call(call, call::Callee::ConvergenceEngine, {});
  }
  Client& client = clients_.of(call.origin.client, call.origin.client);
  Lane& lane = lane_of(client, terms.range);
  const std::size_t before = lane.requests.size();
  Encoder(lane.requests).put(request);
  const std::size_t bytes = lane.requests.size() - before;
  lane.items.push_back({.call = &call,
                        .bytes = bytes,
                        .kind = request.kind,
                        .level = terms.level,
                        .needs_log = terms.needs_log});
  client.logged += terms.needs_log ? 1 : 0;
  charge_.add(kCopiesPerRequest * bytes);
}

RequestBatcher::Lane& RequestBatcher::lane_of(Client& client, std::uint32_t range) {
  for (Lane* lane = client.lanes; lane != nullptr; lane = lane->next_of_client) {
    if (lane->range == range) {
      return *lane;
    }
  }
  if (client.is_idle()) {
    client.ring = ring_;
  }
  Lane& lane = lanes_.take_or_make();
  lane.client = &client;
  lane.range = range;
  lane.next_of_client = std::exchange(client.lanes, &lane);
  ++busy_lanes_;
  schedule(lane);
  return lane;
}

void RequestBatcher::schedule(Lane& lane) {
  ready_.push_back(&lane);
  loop_.defer(flush_task_);
}

RequestBatcher::Run RequestBatcher::next_run(const Lane& lane) {
  const std::size_t read_bytes = lane.client->read_bytes;
  const Item& first = lane.items.front();
  Run run;
  for (const Item& item : lane.items) {
    const bool is_apart =
        first.is_repeated && (item.level != first.level || item.needs_log != first.needs_log);
    if (run.size != 0 && (is_apart || !run.takes(item, read_bytes > kReplicatedReadBytesMax))) {
      break;
    }
    run.add({.level = item.level,
             .needs_log = item.needs_log,
             .size = 1,
             .reads = item.is_read() ? 1U : 0U,
             .updates = item.kind == LogRequest::Kind::Update ? 1U : 0U,
             .bytes = item.bytes,
             .reply_bytes = item.is_read() ? read_bytes : 0});
  }
  return run;
}

void RequestBatcher::flush() {
  KVF_CHECK(flushing_.empty());
  flushing_.swap(ready_);
  for (Lane* const lane : flushing_) {
    lane->run = next_run(*lane);
  }
  const auto batch_key = [](const Lane* lane) {
    return std::tuple(lane->range, lane->run.level, lane->run.needs_log, lane->run.has_writes());
  };
  if (!std::ranges::is_sorted(flushing_, {}, batch_key)) {
    std::ranges::sort(flushing_, {}, batch_key);
  }
  for (std::span<Lane* const> rest = flushing_; !rest.empty();) {
    const auto end = std::ranges::upper_bound(rest, batch_key(rest.front()), {}, batch_key);
    rest = rest.subspan(submit_first({rest.begin(), end}));
  }
  flushing_.clear();
  target_.flush();
}

std::size_t RequestBatcher::submit_first(std::span<Lane* const> lanes) {
  Lane& first = *lanes.front();
  Run sum = first.run;
  std::size_t count = 1;
  for (; count < lanes.size(); ++count) {
    Run larger = sum;
    larger.add(lanes[count]->run);
    if (larger.is_full()) {
      break;
    }
    sum = larger;
    lanes[count - 1]->next_in_batch = lanes[count];
  }
  RequestBatch batch{.level = sum.level,
                     .reads = sum.reads,
                     .overwrites = sum.size - sum.reads - sum.updates,
                     .updates = sum.updates};
  // A request that is alone in its batch is never repeated, so a large one need not be copied.
  if (sum.size == 1 && sum.bytes > kLaneBytesKept && sum.bytes == first.requests.size()) {
    batch.requests = std::exchange(first.requests, {});
    first.run.bytes = 0;
  } else {
    batch.requests.reserve(sum.bytes);
    for (const Lane* const lane : lanes.first(count)) {
      batch.requests.append(lane->requests, lane->begin, lane->run.bytes);
    }
  }
  target_.submit(std::move(batch), [this, &first, size = sum.size](BatchResult&& result) {
    finish(&first, size, result);
  });
  return count;
}

void RequestBatcher::finish(Lane* lanes, std::size_t size, const BatchResult& result) {
  KVF_CHECK(result.outcomes.empty() || result.outcomes.size() == size);
  Decoder replies(result.replies);
  std::size_t position = 0;
  while (lanes != nullptr) {
    Lane& lane = *lanes;
    lanes = std::exchange(lane.next_in_batch, nullptr);
    if (result.outcomes.empty()) [[likely]] {
      finish_run(lane, replies);
      continue;
    }
    const auto outcomes = std::span(result.outcomes).subspan(position, lane.run.size);
    position += outcomes.size();
    finish_failed_run(lane, replies, outcomes, result.outcomes.front() == Outcome::Done);
  }
}

/// An answer may add requests to the lane. A missing reply stays empty, which fails its call.
void RequestBatcher::finish_run(Lane& lane, Decoder& replies) {
  for (std::size_t i = 0; i < lane.run.size; ++i) {
    std::string_view reply;
    replies.get(reply);
    answer(*lane.client, lane.items[i], Outcome::Done, reply);
  }
  advance(lane, lane.run.size, lane.run.bytes);
}

void RequestBatcher::finish_failed_run(Lane& lane, Decoder& replies,
                                       std::span<const Outcome> outcomes, bool is_cut) {
  const Run run = lane.run;
  const auto has_no_effect = [&](std::size_t i) {
    return outcomes[i] == Outcome::NotExecuted ||
           (outcomes[i] == Outcome::Unknown && lane.items[i].is_read());
  };
  std::size_t first_repeatable = run.size;
  while (first_repeatable != 0 && has_no_effect(first_repeatable - 1)) {
    --first_repeatable;
  }
  std::vector<Item> items;
  std::string requests;
  for (std::size_t i = 0, at = lane.begin; i < run.size; at += lane.items[i++].bytes) {
    const Item item = lane.items[i];
    std::string_view reply;
    replies.get(reply);
    const bool demands_less = item.level != run.level || item.needs_log != run.needs_log;
    if (i >= first_repeatable && (demands_less || (is_cut && item.is_read()))) {
      items.emplace_back(item).is_repeated = true;
      requests.append(lane.requests, at, item.bytes);
    } else {
      answer(*lane.client, item, outcomes[i], reply);
    }
  }
  // The requests to repeat take the place of the run's last ones.
  const std::size_t count = run.size - items.size();
  const std::size_t bytes = run.bytes - requests.size();
  std::ranges::copy(items, lane.items.data() + count);
  lane.requests.replace(lane.begin + bytes, requests.size(), requests);
  advance(lane, count, bytes);
}

void RequestBatcher::answer(Client& client, Item item, Outcome outcome, std::string_view reply) {
  if (item.is_read() && outcome == Outcome::Done) {
    client.read_bytes =
        std::max(reply.size(), client.read_bytes - (client.read_bytes / kReadBytesDecay));
  }
  client.logged -= item.needs_log ? 1 : 0;
  charge_.remove(kCopiesPerRequest * item.bytes);
  answer_client(*item.call, item.is_read() ? Operation::Kind::Read : Operation::Kind::Update,
                outcome, reply, is_redis_);
}

void RequestBatcher::advance(Lane& lane, std::size_t count, std::size_t bytes) {
  lane.items.erase(lane.items.begin(), lane.items.begin() + static_cast<std::ptrdiff_t>(count));
  lane.begin += bytes;
  if (2 * lane.begin >= lane.requests.size()) {
    lane.requests.erase(0, std::exchange(lane.begin, 0));
    if (lane.requests.capacity() > std::max(kLaneBytesKept, 4 * lane.requests.size())) {
      lane.requests.shrink_to_fit();
    }
  }
  if (!lane.items.empty()) {
    schedule(lane);
    return;
  }
  KVF_CHECK(lane.requests.empty());
  Client& client = *lane.client;
  Lane** link = &client.lanes;
  while (*link != &lane) {
    link = &(*link)->next_of_client;
  }
  *link = lane.next_of_client;
  lanes_.put_back(lane);
  --busy_lanes_;
  if (client.is_idle()) {
    on_client_idle_(client.id);
  }
}

}  // namespace kvferry::convergence
