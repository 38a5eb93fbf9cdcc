// RedirectedClient: tracks calls, resends them in rounds and releases held requests.
#include "proxy/pool/redis/redirects/redirected_client.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "core/base/check.h"
#include "proxy/backend/redirect.h"
#include "proxy/placement/key_hash.h"
#include "proxy/pool/redis/redirects/redirect_policy.h"
#include "proxy/pool/redis/redirects/redirector.h"
#include "proxy/pool/redis/redis_split.h"

namespace kvferry::pool {

using backend::Redirect;
using call::Call;

namespace {

constexpr std::string_view kAskingRequest = "*1\r\n$6\r\nASKING\r\n";

std::size_t flush_hash(const TrackedCall& tracked) {
  return std::hash<const void*>()(tracked.node);
}

bool follows_ask(const TrackedCall& tracked) {
  return tracked.destination == TrackedCall::Destination::Named &&
         backend::parse_redirect(tracked.error).kind == Redirect::Kind::Ask;
}

}  // namespace

RedirectedClient::RedirectedClient(Redirector& home) : home_(home), held_(home.held_bytes_) {}

void RedirectedClient::wake() {
  has_news_ = true;
  home_.wake();
}

void RedirectedClient::request_scan() {
  needs_scan_ = true;
  wake();
}

bool RedirectedClient::tracks(const Call& call) const {
  const auto found = by_call_.find(&call);
  return found != by_call_.end() && found->second->request.is_known();
}

TrackedCall& RedirectedClient::track(Call& call, backend::UnansweredRequests& requests,
                                     const LanePlace& place) {
  TrackedCall*& entry = by_call_[&call];
  if (entry == nullptr) {
    if (auto* const split = dynamic_cast<RedisSplit*>(call.sink)) {
      split->separate(call, requests);
    }
    if (calls_.size() == 1) {
      resume_link(calls_.begin()->second);  // Only a lone call may pause its link.
    }
    entry = &calls_[++last_number_];
    entry->number = last_number_;
    entry->call = &call;
    entry->sink = std::exchange(call.sink, static_cast<call::ReplySink*>(this));
    entry->is_script = redis::command(call.redis_command).key_rule == redis::KeyRule::Script;
    entry->node = &place.node;
    entry->version = place.version;
    entry->database = place.database;
    entry->replies_left = entry->replies_unseen = call.reply_count;
    ++in_flight_;
    if (requests.is_paused()) {
      entry->spool.is_sink_paused = true;
      entry->spool.link = std::exchange(call.source, static_cast<call::ReplySource*>(this));
      entry->spool.link->resume(call);
    }
  }
  if (!entry->request.is_known()) {  // A streamed request may have become complete since.
    entry->request = KeptRequest::parse(requests.copy(), home_.keys_);
    entry->is_replica_read = entry->request.is_read && home_.routes_.is_replica(place.node);
  }
  // Note a retry now, because the link of a replaced primary overwrites the count.
  note_repeats(*entry);
  return *entry;
}

void RedirectedClient::hold(std::unique_ptr<UnroutedCall> request) {
  if (!is_busy()) {
    request_scan();
  }
  held_.push_back(std::move(request));
}

void RedirectedClient::advance(bool is_tick) {
  if (!std::exchange(has_news_, false) && !is_tick) {
    return;
  }
  for_each_call([this](TrackedCall& tracked) { check(tracked); });
  if (in_flight_ == 0 && !needs_scan_) {
    send_round();
  }
  release_held();
  const base::SteadyTime expired = home_.now() - hold_time_max(home_.options());
  held_.release(
      [&](const UnroutedCall& next) { return !calls_.empty() && next.since() <= expired; },
      [this](std::unique_ptr<UnroutedCall> next) {
        home_.count(RedisEvent::RedirectFailed);
        fail_held(
            *next,
            {.kind = call::FailureKind::Draining,
             .detail = "earlier commands were not redirected in time; the command did not run"});
      });
}

/// Sends probes and enforces deadlines, neither of which waits for a round.
void RedirectedClient::check(TrackedCall& tracked) {
  const base::SteadyTime now = home_.now();
  if (tracked.state == TrackedCall::State::Unverified) {
    if (tracked.cut_at || !home_.routes_.is_listed(*tracked.node)) {
      verify_by_slot_map(tracked);
      return;
    }
    tracked.state = TrackedCall::State::Probing;
    write(tracked, tracked.request.script_probe(), 1);
  } else if (tracked.state == TrackedCall::State::Waiting) {
    if (now - tracked.first_waited_at.value_or(now) >= hold_time_max(home_.options())) {
      give_up(tracked, "no known node took the command in time; it did not run");
    }
  } else if (tracked.cut_at && now >= *tracked.cut_at) {
    call::ReplySource* const source = tracked.call->source;
    auto& link = dynamic_cast<backend::Link&>(source == this ? *tracked.spool.link : *source);
    link.shut(call::FailureKind::Draining);
  }
}

void RedirectedClient::send_round() {
  std::unordered_map<std::uint32_t, Turn> turns;
  for_each_call([&](TrackedCall& tracked) {
    if (tracked.state != TrackedCall::State::Waiting) {
      return;
    }
    if (is_overtaken(tracked)) {
      give_up(tracked,
              "a later command on the same key ran first while the key moved; "
              "the command did not run");
      return;
    }
    // Order is kept per slot in a cluster, and per shard elsewhere.
    std::uint32_t slot = placement::kSlotCount + tracked.shard;
    if (const auto& key = tracked.request.first_key) {
      slot = home_.routes_.is_cluster() ? placement::cluster_slot(*key)
                                        : placement::kSlotCount + home_.routes_.shard_of(*key);
    }
    take_turn(tracked, turns[slot]);
  });
}

void RedirectedClient::take_turn(TrackedCall& tracked, Turn& turn) {
  RedisBackend* const node = turn.is_closed ? nullptr : next_node(tracked);
  const bool is_asking = follows_ask(tracked);
  const bool fits = turn.node == nullptr || (turn.node == node && turn.is_asking == is_asking);
  if (node == nullptr || !fits) {
    turn.is_closed = true;
    return;
  }
  turn = {.node = node,
          .is_asking = is_asking,
          .is_closed = home_.routes_.is_cluster() && tracked.request.key_hashes.size() > 1};
  resend(tracked, *node, is_asking);
}

RedisBackend* RedirectedClient::owner_of(const TrackedCall& tracked) const {
  const auto& key = tracked.request.first_key;
  return home_.routes_.primary_of(key ? home_.routes_.shard_of(*key) : tracked.shard);
}

RedisBackend* RedirectedClient::next_node(TrackedCall& tracked) const {
  RedisBackend* const owner = owner_of(tracked);
  const base::SteadyTime now = home_.now();
  if (owner != tracked.owner || (follows_ask(tracked) && now - tracked.declined_at > kAskAgeMax)) {
    tracked.destination = TrackedCall::Destination::Owner;
    tracked.redirects = 0;
    return owner;
  }
  if (now < tracked.due_at) {
    return nullptr;
  }
  return tracked.destination == TrackedCall::Destination::Named
             ? home_.routes_.node_named(backend::parse_redirect(tracked.error), *tracked.node)
             : owner;
}

bool RedirectedClient::is_overtaken(const TrackedCall& tracked) const {
  const auto has_later_run = [&](std::size_t hash) {
    const auto found = runs_.find(hash);
    return found != runs_.end() &&
           (tracked.request.is_read ? found->second.write : found->second.any) > tracked.number;
  };
  return !tracked.is_replica_read &&
         (has_later_run(flush_hash(tracked)) ||
          std::ranges::any_of(tracked.request.key_hashes, has_later_run));
}

/// A replica's reads have no order relative to the calls of its primary.
void RedirectedClient::note_run(const TrackedCall& tracked) {
  if (tracked.is_replica_read || calls_.begin()->first == tracked.number) {
    return;
  }
  const auto note = [&](std::size_t hash) {
    Runs& runs = runs_[hash];
    runs.any = std::max(runs.any, tracked.number);
    runs.write = tracked.request.is_read ? runs.write : std::max(runs.write, tracked.number);
  };
  std::ranges::for_each(tracked.request.key_hashes, note);
  if (tracked.request.writes_all_keys) {
    note(flush_hash(tracked));
  }
}

std::string RedirectedClient::spelled_script(const TrackedCall& tracked) const {
  std::string eval;
  parse_requests(tracked.request.last(), tracked.version, tracked.database,
                 [&](const redis::Request& request) { eval = home_.scripts_.spell_out(request); });
  return eval;
}

void RedirectedClient::resend(TrackedCall& tracked, RedisBackend& node, bool is_asking) {
  // Resend a script as EVAL, because the next node may lack it, and ASKING covers only one command.
  if (tracked.is_script && tracked.replies_unseen == 1) {
    std::string eval = spelled_script(tracked);
    tracked.request.replace(eval.empty() ? std::string(tracked.request.last()) : std::move(eval));
  }
  tracked.state = TrackedCall::State::Sent;
  tracked.node = &node;
  tracked.is_asking = is_asking;
  tracked.is_replica_read = false;
  tracked.cut_at.reset();
  ++in_flight_;
  write(tracked, tracked.request.bytes, tracked.request.reply_count);
}

/// The call may have ended when this returns.
void RedirectedClient::write(TrackedCall& tracked, std::string_view request,
                             std::uint32_t reply_count) {
  Call& call = *tracked.call;
  call.reply_count = tracked.replies_left = reply_count + (tracked.is_asking ? 1 : 0);
  call.repeats = 0;
  tracked.is_declined = tracked.is_aborted = tracked.is_asking_refused = false;
  backend::Backend& lane = tracked.node->lane(tracked.version, tracked.database);
  if (tracked.is_asking) {
    lane.forward(call, std::string(kAskingRequest).append(request));
  } else {
    lane.forward(call, request);
  }
}

void RedirectedClient::release_held() {
  std::string gap;
  const auto may_go = [&](const UnroutedCall& next) {
    if (!calls_.empty() || needs_scan_ ||
        next.visit([&](const auto& held) { return home_.awaits_refresh(held, next.since()); })) {
      return false;
    }
    gap = next.visit([&](const auto& held) { return home_.find_gap(held, next.pending_call()); });
    return gap.empty() || home_.now() - next.since() >= home_.options().restart_wait;
  };
  held_.release(may_go, [&](std::unique_ptr<UnroutedCall> next) {
    if (!gap.empty() && !home_.has_gutter_for_gaps()) {
      fail_held(*next, {.kind = call::FailureKind::Draining, .detail = gap});
    } else if (!next->is_abandoned()) {
      if (next->visit([&](const auto& held) { return home_.may_be_declined_alone(held); })) {
        request_scan();
      }
      next->dispatch(home_.dispatcher_);
    }
  });
}

void RedirectedClient::fail_held(UnroutedCall& held, const backend::Failure& failure) {
  if (!held.is_abandoned()) {
    held.fail(backend::failure_line(home_.options(), {}, failure), failure.summary());
  }
}

void RedirectedClient::shut() {
  for_each_call([this](TrackedCall& tracked) {
    if (tracked.state == TrackedCall::State::Unverified) {
      end_unverified(tracked);
    } else if (tracked.state == TrackedCall::State::Waiting) {
      give_up(tracked, "the pool was removed; the command did not run");
    }
  });
  while (!held_.empty()) {
    fail_held(*held_.take(held_.begin()), {.kind = call::FailureKind::Draining});
  }
  needs_scan_ = false;
}

}  // namespace kvferry::pool
