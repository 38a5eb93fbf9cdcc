// The part of ServerGroup that divides a batch of a range's log (a LogWork) among several servers.
//
// Every server receives every step of the batch, but only the requests or replicated writes for its
// own keys. Every server also stores the hard state (the log's position and vote).
#include <algorithm>
#include <type_traits>
#include <utility>

#include "core/base/check.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/request_writer.h"
#include "ring/model/audit.h"
#include "ring/model/batch.h"
#include "ring/model/key_name.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/ring_time.h"
#include "ring/stores/server_group.h"
#include "ring/stores/strings/peer_limit.h"
#include "ring/stores/strings/refusals.h"

namespace kvferry::convergence {
namespace {

/// A transaction must stay on one server. Otherwise one server could refuse its commands for lack
/// of memory, while another server runs the rest.
constexpr std::string_view kApartTransactionError =
    "-CROSSSLOT the keys are on different servers of the node's store; give them one hash tag, "
    "and set `hash_tag` in the store's pool\r\n";

template <typename PartResult>
struct DividedWork {
  using Result = PartResult;
  struct Share {
    std::vector<std::string> batches;
    std::vector<LogStep> steps;
    bool has_writes = false;
    bool is_empty = true;
    Result result{StoreOutcome::Done};
  };

  DividedWork(const KeyLayout& key_layout, const LogWork& whole)
      : layout(key_layout), work(whole), shares(key_layout.server_count()) {
    for (Share& share : shares) {
      share.batches.resize(work.steps.size());
    }
  }

  template <typename Element>
  void add(std::size_t server, std::size_t step, const Element& element, bool is_write) {
    Share& share = shares[server];
    Encoder(share.batches[step]).put(element);
    share.is_empty = false;
    share.has_writes = share.has_writes || is_write;
  }

  /// Returns the part of the batch that goes to `server`. The part has LogWork::is_forced set,
  /// which keeps a full server from rejecting it as a whole. Otherwise a server that has just
  /// become full would skip its part while the other servers run theirs.
  LogWork work_of(std::size_t server) {
    Share& share = shares[server];
    // A server that received its part of the batch twice would repeat the writes.
    KVF_CHECK(share.steps.empty());
    for (std::size_t i = 0; i < work.steps.size(); ++i) {
      share.steps.push_back({share.batches[i], work.steps[i].version});
    }
    return {.slot = work.slot,
            .hard_state = work.hard_state,
            .steps = share.steps,
            .is_forced = true,
            .has_other_ranges = work.has_other_ranges,
            .restated_life = work.restated_life,
            .restates_dumps = work.restates_dumps,
            .peer_item_bytes_max = work.peer_item_bytes_max,
            .extra_time = work.extra_time,
            .on_wide_result = work.on_wide_result};
  }

  const KeyLayout& layout;
  LogWork work;
  std::vector<Share> shares;
  StoreOutcome outcome = StoreOutcome::Done;
  std::size_t rejections = 0;
};

class DividedRequests : public DividedWork<LogExecuted> {
 public:
  /// If `ban` (the error of a read-only server) is not empty, every write gets that error as its
  /// reply.
  DividedRequests(const KeyLayout& key_layout, const LogWork& whole, std::string_view ban)
      : DividedWork(key_layout, whole) {
    std::optional<std::size_t> previous;
    std::string error;
    refusals_ =
        find_refusals(work.steps, [&](const StepCursor<LogRequest>& at) -> std::string_view {
          const LogRequest& part = at.element();
          const std::optional<std::size_t> server = server_of_all(layout, part.keys);
          const bool is_apart = std::exchange(previous, server) != server || !server;
          if (part.is_joined && is_apart) {
            return kApartTransactionError;
          }
          // A write whose keys are on several servers is checked here against the largest value
          // that the other nodes can store. Otherwise only the server with the oversized value
          // would refuse its part, and the other parts would run.
          error = server ? "" : peer_limit_error(part, work.peer_item_bytes_max, /*is_redis=*/true);
          if (!error.empty()) {
            return error;
          }
          return part.kind == LogRequest::Kind::Read ? std::string_view() : ban;
        });
    LogRequest request;
    for (std::size_t step = 0; step < work.steps.size(); ++step) {
      for_each_in(work.steps[step].bytes, request, [&] { divide(step, request); });
    }
  }

  bool needs(std::size_t server) const noexcept {
    return !work.hard_state.empty() || !shares[server].is_empty;
  }
  static constexpr auto kRun = execute_in_ring_time;

  LogExecuted join() {
    LogExecuted whole{.outcome = outcome, .is_full = outcome == StoreOutcome::Rejected};
    if (outcome == StoreOutcome::Failed || (outcome == StoreOutcome::Rejected && !work.is_forced)) {
      return whole;
    }
    whole.steps.resize(work.steps.size());
    std::vector<Decoder> replies;
    auto route = routes_.begin();
    for (std::size_t step = 0; step < work.steps.size(); ++step) {
      replies.clear();
      for (Share& share : shares) {
        share.result.steps.resize(work.steps.size());
        replies.emplace_back(share.result.steps[step].replies);
        whole.steps[step].effects += share.result.steps[step].effects;
        whole.is_full = whole.is_full || share.result.is_full;
      }
      for (; route != routes_.end() && route->step == step; ++route) {
        Encoder(whole.steps[step].replies).put(join_reply(*route, replies));
      }
    }
    KVF_CHECK(route == routes_.end());  // Every request must have received its reply.
    return whole;
  }

 private:
  /// Records which servers have received the parts of one request. If the request was sent to no
  /// server, its reply is `error`.
  struct Route {
    std::size_t step = 0;
    std::size_t begin = 0;  // The index in `servers_` of the request's first server.
    std::size_t count = 0;
    redis::Merge merge = redis::Merge::One;
    std::string_view error{};
  };

  void add_part(std::size_t server, const LogRequest& request) {
    // A later command of a transaction must go to a server that already has the earlier commands,
    // because a transaction is atomic only on one server.
    KVF_AUDIT(!request.is_joined || !shares[server].is_empty);
    add(server, routes_.back().step, request, request.kind != LogRequest::Kind::Read);
    servers_.push_back(server);
    ++routes_.back().count;
  }

  void divide(std::size_t step, LogRequest& request) {
    Route& route = routes_.emplace_back(Route{.step = step, .begin = servers_.size()});
    if (const auto refusal = refusals_.find(routes_.size() - 1); refusal != refusals_.end()) {
      route.error = refusal->second;
      return;
    }
    if (has_command_name(request.command, "dbsize")) {
      route.merge = redis::Merge::Sum;
      const bool is_joined = request.is_joined;
      for (std::size_t server = 0; server < shares.size(); ++server) {
        request.is_joined = is_joined && server == layout.server_of(request.keys.front());
        add_part(server, request);
      }
      return;
    }
    if (const std::optional<std::size_t> server = server_of_all(layout, request.keys)) {
      add_part(*server, request);
      return;
    }
    const bool is_redis = resp::split_words(request.command, words_) && !words_.empty();
    const redis::Command& command =
        is_redis ? *redis::resolve(words_).command : redis::unknown_command();
    const auto stride = static_cast<std::size_t>(command.key_step);
    if (command.routing != redis::Routing::SplitKeys || words_.size() < 2 ||
        (words_.size() - 1) % stride != 0) {
      route.error = keys_apart_error(is_redis);
      return;
    }
    route.merge = command.merge;
    const std::uint32_t database = database_of(request.keys.front());
    for (std::size_t at = 1; at < words_.size(); at += stride) {
      words_[at - 1] = words_[0];
      text_.clear();
      resp::append_request(std::span(words_).subspan(at - 1, stride + 1), text_);
      name_.clear();
      append_key_name(name_, database, words_[at]);
      request.keys = {name_};
      request.command = text_;
      add_part(layout.server_of(words_[at]), request);
    }
  }

  std::string_view join_reply(const Route& route, std::span<Decoder> replies) {
    std::string_view error = route.error;
    std::string_view part;
    std::int64_t sum = 0;
    text_.clear();
    append_array_header(text_, route.count);
    for (const std::size_t server : std::span(servers_).subspan(route.begin, route.count)) {
      replies[server].get(part);
      error = error.empty() && is_redis_error(part) ? part : error;
      if (route.merge == redis::Merge::Sum) {
        sum += resp::integer_of(part).value_or(0);
      } else if (route.merge == redis::Merge::KeyedArray) {
        text_ += part.substr(part.find('\n') + 1);
      }
    }
    if (!error.empty()) {
      return error;
    }
    if (route.merge == redis::Merge::Sum) {
      return text_.assign(1, ':').append(Decimal(sum).text()).append("\r\n");
    }
    return route.merge == redis::Merge::KeyedArray ? text_ : part;
  }

  Refusals refusals_;
  std::string name_;
  std::vector<Route> routes_;
  std::vector<std::size_t> servers_;
  std::vector<std::string_view> words_;
  std::string text_;
};

class DividedEffects : public DividedWork<LogApplied> {
 public:
  DividedEffects(const KeyLayout& key_layout, const LogWork& whole)
      : DividedWork(key_layout, whole), numbers_(shares.size()) {
    Effect effect;
    std::size_t number = 0;
    for (std::size_t step = 0; step < work.steps.size(); ++step) {
      for_each_in(work.steps[step].bytes, effect, [&] { divide(step, number++, effect); });
    }
  }

  static bool needs(std::size_t /*server*/) noexcept { return true; }
  static constexpr auto kRun = apply_in_ring_time;

  LogApplied join() {
    if (outcome != StoreOutcome::Done) {
      return {outcome};
    }
    LogApplied whole{.outcome = outcome, .missed = std::move(apart_)};
    std::vector<std::size_t> taken(shares.size());
    for (const std::size_t server : written_on_) {
      // Each server reports for every written key whether the key already had a version. Without
      // that, the anti-entropy digests would count a key twice.
      KVF_AUDIT(taken[server] < shares[server].result.had_record.size());
      whole.had_record.push_back(shares[server].result.had_record[taken[server]++]);
    }
    for (std::size_t server = 0; server < shares.size(); ++server) {
      for (const std::size_t own_number : shares[server].result.missed) {
        whole.missed.push_back(numbers_[server][own_number]);
      }
    }
    std::ranges::sort(whole.missed);
    whole.missed.erase(std::ranges::unique(whole.missed).begin(), whole.missed.end());
    return whole;
  }

 private:
  void divide(std::size_t step, std::size_t number, const Effect& effect) {
    if (const std::optional<std::size_t> server =
            server_of_all(layout, effect.keys, &EffectKey::name)) {
      add(*server, step, effect, true);
      numbers_[*server].push_back(number);
      const auto written = std::ranges::count_if(effect.keys, &EffectKey::is_written);
      written_on_.insert(written_on_.end(), static_cast<std::size_t>(written), *server);
      return;
    }
    // The keys of this replicated write share a server on the leader, but not in this node's pool,
    // so the command cannot run here. Only the versions are set, and the write is listed in
    // LogApplied::missed, as having had another result than on the leader.
    if (!effect.command.empty()) {
      apart_.push_back(number);
    }
    for (const EffectKey& key : effect.keys) {
      divide(step, number, {.kind = effect.kind, .keys = {key}});
    }
  }

  // For each server, the positions in the whole batch of the effects (replicated writes) that the
  // server has received.
  std::vector<std::vector<std::size_t>> numbers_;
  std::vector<std::size_t> written_on_;  // The server of each written key.
  std::vector<std::size_t> apart_;
};

}  // namespace

std::string_view ServerGroup::write_ban() const noexcept {
  const auto banned = std::ranges::find_if(
      servers_, [](const auto& server) { return !server->write_ban().empty(); });
  return banned == servers_.end() ? std::string_view() : (*banned)->write_ban();
}

template <typename Divided>
void ServerGroup::run_divided(const std::shared_ptr<Divided>& divided,
                              Done<typename Divided::Result> done) {
  using Result = typename Divided::Result;
  auto operation = std::make_shared<CallbackOrder::Operation>();
  operation->finish = [divided, finish = std::move(done)]() mutable { finish(divided->join()); };
  std::vector<std::size_t> targets;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (!divided->work.is_forced && divided->shares[index].has_writes &&
        servers_[index]->is_full()) {
      divided->outcome = StoreOutcome::Rejected;
    }
    if (divided->needs(index)) {
      targets.push_back(index);
    }
  }
  const bool serves_reads = std::is_same_v<Result, LogExecuted> && divided->work.is_forced;
  if (targets.empty() || (divided->outcome == StoreOutcome::Rejected && !serves_reads)) {
    // There is nothing to send. An empty execute() still makes the callback run after this call has
    // returned, and shows whether the store is still open.
    servers_.front()->execute({}, [this, divided, operation](const LogExecuted& part) {
      divided->outcome = std::max(divided->outcome, part.outcome);
      order_.on_arrival(0, operation);
    });
    return;
  }
  operation->server_count = targets.size();
  for (const std::size_t index : targets) {
    Divided::kRun(*servers_[index], divided->work_of(index),
                  [this, index, divided, operation](Result&& part) {
                    divided->outcome = std::max(divided->outcome, part.outcome);
                    divided->rejections += part.outcome == StoreOutcome::Rejected ? 1U : 0U;
                    divided->shares[index].result = std::move(part);
                    if (operation->arrivals + 1 == operation->server_count &&
                        divided->rejections % operation->server_count != 0) {
                      divided->outcome = StoreOutcome::Failed;
                      servers_[index]->close(
                          "only some servers of the pool have taken a write; see whether one is "
                          "full or read-only");
                    }
                    order_.on_arrival(index, operation);
                  });
  }
}

void ServerGroup::execute(const LogWork& work, Done<LogExecuted> done) {
  if (servers_.size() == 1) {
    execute_in_ring_time(*servers_.front(), work, std::move(done));
    return;
  }
  const auto divided = std::make_shared<DividedRequests>(layout_, work, write_ban());
  if (!work.hard_state.empty() && !write_ban().empty()) {
    divided->outcome = StoreOutcome::Rejected;
    divided->work.hard_state = {};
  }
  run_divided(divided, std::move(done));
}

void ServerGroup::apply(const LogWork& work, Done<LogApplied> done) {
  if (servers_.size() == 1) {
    apply_in_ring_time(*servers_.front(), work, std::move(done));
    return;
  }
  const auto divided = std::make_shared<DividedEffects>(layout_, work);
  divided->outcome = write_ban().empty() ? StoreOutcome::Done : StoreOutcome::Rejected;
  run_divided(divided, std::move(done));
}

}  // namespace kvferry::convergence
