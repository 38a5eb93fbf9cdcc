#include "ring/dynomite/coordinator.h"

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "core/base/check.h"
#include "core/base/prefetch.h"
#include "core/call/wide_get.h"
#include "core/protocol/memcache/base64.h"
#include "core/protocol/memcache/token_walker.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/request/redis_answers.h"
#include "core/request/route_command.h"
#include "proxy/fanout/redis_parts.h"
#include "proxy/fanout/split_get.h"
#include "ring/dynomite/failure.h"
#include "ring/dynomite/memcache_plan.h"
#include "ring/dynomite/nondeterministic.h"

namespace kvferry::ring {

using call::Call;
using redis::Request;
using redis::Routing;

namespace {

constexpr std::string_view kKeylessLine = "ERROR\r\n";
constexpr std::string_view kCasLine =
    "SERVER_ERROR kvferry: a ring does not support the meta flag C; use the cas command\r\n";
/// Listeners in front of a ring gather requests whole, so no client should ever see this.
constexpr std::string_view kStreamedError = "ERR kvferry: a ring does not accept streamed requests";

/// Whether its keys stand from argument 1 on, every `key_step`-th, and nothing else.
bool is_divisible(const Request& request) {
  return request.command.routing == Routing::SplitKeys && request.command.key_step > 0 &&
         (request.args.size() - 1) % static_cast<std::size_t>(request.command.key_step) == 0;
}

/// Without convergence, the errors stay exactly those that Dynomite's clients know.
void refuse_apart(Call& call, const Request& request, bool gives_advice) {
  const std::string_view whole = gives_advice ? kApartRangesText : request::kApartError;
  if (request.command.key_rule == redis::KeyRule::Script) {
    const std::string_view advice = whole.substr(request::kApartError.size());
    call::fail(call, redis_error(std::string(kApartScriptText).append(advice)),
               call::not_sent(call::FailureKind::Rejected));
  } else {
    request::answer_redis_error(call, whole);
  }
}

bool lacks_quorum(Quorum::Rule rule) {
  return rule == Quorum::Rule::FirstReply || rule == Quorum::Rule::FirstError ||
         rule == Quorum::Rule::NotAgreed;
}

/// Keeps the first `count` of `replicas`. A remote datacenter is kept whole or not at all, because
/// the node that receives a write there forwards it to all racks.
void limit_copies(std::size_t count, std::vector<Replica>& replicas) {
  const std::uint32_t last = replicas[count - 1].datacenter;
  while (last != replicas.front().datacenter && count < replicas.size() &&
         replicas[count].datacenter == last) {
    ++count;
  }
  replicas.erase(replicas.begin() + static_cast<std::ptrdiff_t>(count), replicas.end());
}

/// Only a range's leader runs a script, so SCRIPT KILL succeeds if it does on any node.
void send_kill(call::CallPool& calls, RingNodes& nodes, std::vector<Replica> all, Call& call,
               const Request& request) {
  const auto is_down = [](const Replica& one) { return one.failure != Failure::None; };
  all.erase(std::remove_if(all.begin() + 1, all.end(), is_down), all.end());
  fanout::RedisParts::start(calls, call, request, {.way_count = all.size()},
                            [&](std::uint32_t way, Call& child, const Request& part) {
                              nodes.target(all[way].node, false).send(child, part);
                            });
}

}  // namespace

/// Takes the single keys of one get, and keeps the coordinator alive until the last is answered.
class Coordinator::MemcachePart final : public call::Target {
 public:
  using call::Target::send;
  MemcachePart(Coordinator& home, const LevelOverride& wanted) : home_(home), wanted_(wanted) {
    ++home_.live_;
  }
  ~MemcachePart() override { --home_.live_; }
  MemcachePart(const MemcachePart&) = delete;
  MemcachePart& operator=(const MemcachePart&) = delete;

  void send(Call& call, const memcache::Request& request) override {
    home_.send(call, request, wanted_);
  }

 private:
  Coordinator& home_;
  LevelOverride wanted_;
};

Coordinator::Coordinator(call::CallPool& calls, RingView view, RingNodes& nodes,
                         const Levels& levels)
    : calls_(calls), view_(std::move(view)), nodes_(nodes), levels_(levels) {}

Coordinator::~Coordinator() {
  KVF_DCHECK(is_idle());
}

void Coordinator::send(Call& call, const Request& request, const LevelOverride& wanted) {
  if (!request.is_complete()) [[unlikely]] {
    reject_redis(call, kStreamedError);
  } else if (pop_queue_.must_hold(call)) [[unlikely]] {
    pop_queue_.hold(call, request, wanted);
  } else {
    dispatch(call, request, wanted);
  }
}

void Coordinator::dispatch(Call& call, const Request& request, const LevelOverride& wanted) {
  if ((request.command.flags & redis::kPubSub) != 0 && nodes_.take_pubsub(call, request)) {
    return;
  }
  if (versioned_ != nullptr &&
      (request.database != 0 || request.command.has(redis::Trait::AllKeys))) {
    // A scan must find what the level of the writes has promised to keep.
    const Levels levels =
        (client_levels_ == nullptr ? levels_ : client_levels_->of(request.client_id, levels_))
            .with(wanted);
    if (versioned_->take_keyspace(call, request, std::max(levels.read, levels.write))) {
      return;
    }
  }
  const std::size_t sole_key = request.command.sole_key;
  if (sole_key != 0 && sole_key < request.args.size()) [[likely]] {
    const Site site = locate(request.args[sole_key]);
    send_to_site(site, call, request, plan(request, site, wanted).terms);
    return;
  }
  if (versioned_ != nullptr && versioned_->take_refused(call, request)) {
    return;
  }
  switch (plan_request(request, levels_).reach) {
    case RequestPlan::Reach::Owners:
      send_by_keys(call, request, wanted);
      return;
    case RequestPlan::Reach::OwnStore:
      send_home(call, request);
      return;
    case RequestPlan::Reach::AllNodes:
      if (versioned_ != nullptr && versioned_->take_flush(call, request)) {
        return;
      }
      view_.list_nodes(nodes_.failures(true), replicas_);
      if (versioned_ != nullptr && request.command.merge == redis::Merge::FirstSuccess) {
        send_kill(calls_, nodes_, replicas_, call, request);
        return;
      }
      // The client's next request may reach any node by another path, and must find a write done.
      // SCRIPT commands are answered at once, as Dynomite does; clients recover from NOSCRIPT.
      // With convergence another node runs the scripts, so SCRIPT FLUSH must have reached it.
      take_ring_call().start(
          call, request,
          {.level = Consistency::DcOne,
           .is_write = true,
           .awaits_all = request.command.is_write() ||
                         (versioned_ != nullptr && request.command.id == redis::Id::ScriptFlush)},
          replicas_);
      return;
  }
}

Coordinator::Site Coordinator::locate(std::string_view key) {
  const std::uint32_t group = view_.ring().group_of(key);
  if (shadow_ != nullptr &&
      !std::ranges::equal(view_.ring().owners(group), shadow_->owners(shadow_->group_of(key)))) {
    ++counts_.shadow_disagreements;
  }
  return {.group = group, .bucket = buckets_.find(key)};
}

Levels Coordinator::levels_at(const Site& site) const {
  return site.bucket == nullptr ? levels_ : levels_.with(site.bucket->levels);
}

RequestPlan Coordinator::plan(const Request& request, const Site& site,
                              const LevelOverride& wanted) const {
  return plan_request(request, levels_of(request.client_id, site).with(wanted));
}

Levels Coordinator::levels_of(std::uint64_t client, const Site& site) const {
  return client_levels_ == nullptr ? levels_at(site) : client_levels_->of(client, levels_at(site));
}

Coordinator::Destination Coordinator::destination_of(std::string_view key, std::uint64_t client,
                                                     const LevelOverride& wanted) const {
  const Site site{.group = view_.ring().group_of(key), .bucket = buckets_.find(key)};
  return {site.group, site.bucket, levels_of(client, site).with(wanted)};
}

Path Coordinator::path_of(const Request& request, const LevelOverride& wanted) {
  if (versioned_ == nullptr || (request.command.flags & redis::kPubSub) != 0) {
    return Path::Direct;
  }
  const auto path_at = [&](std::size_t index) {
    const Site site{.bucket = buckets_.find(request.args[index])};
    return versioned_->path_of(request, plan(request, site, wanted).terms, site.bucket);
  };
  const std::size_t sole_key = request.command.sole_key;
  if (sole_key != 0 && sole_key < request.args.size()) [[likely]] {
    return path_at(sole_key);
  }
  const redis::KeyOutcome outcome =
      redis::find_keys(request.command, request.args, request.arg_count, keys_);
  if (outcome != redis::KeyOutcome::Found || keys_.is_empty()) {
    // A script without declared keys may still write, so the empty key stands in for them.
    const bool is_script =
        outcome == redis::KeyOutcome::Found && request.command.key_rule == redis::KeyRule::Script;
    return is_script && versioned_->has_log(nullptr)
               ? versioned_->path_of(request, plan(request, {}, wanted).terms, nullptr)
               : Path::Direct;
  }
  const Path path = path_at(keys_.all().front().index);
  const auto differs = [&](const redis::KeyPlace& place) { return path_at(place.index) != path; };
  return !buckets_.all().empty() && std::ranges::any_of(keys_.all(), differs) ? Path::Mixed : path;
}

Path Coordinator::path_of(const memcache::Request& request, const LevelOverride& wanted) const {
  if (versioned_ == nullptr || request.key_count == 0) {
    return Path::Direct;
  }
  const auto path_for = [&](std::string_view key) {
    const Site site{.bucket = buckets_.find(key)};
    return versioned_->path_of(request, memcache_terms(request, levels_at(site).with(wanted)),
                               site.bucket);
  };
  if (request.base64_key) {
    std::array<char, memcache::kDecodedKeyBytesMax> plain{};
    return path_for(memcache::decode_base64_key(request.key, plain).value_or(request.key));
  }
  const Path path = path_for(request.key);
  if (request.key_count > 1 && !buckets_.all().empty()) {
    memcache::KeyWalker keys(request.keys);
    for (std::string_view key = keys.next(); !key.empty(); key = keys.next()) {
      if (path_for(key) != path) {
        return Path::Mixed;
      }
    }
  }
  return path != Path::Unversioned && request.key_count > call::kGetWindowKeys ? Path::Mixed : path;
}

void Coordinator::send_home(Call& call, const Request& request) {
  const Failure failure = nodes_.failures(false)[view_.self()];
  if (failure != Failure::None) {
    call::fail(call, redis_error(text_of(failure)), call::not_sent(to_call_failure(failure).kind));
    return;
  }
  nodes_.target(view_.self(), false).send(call, request);
}

void Coordinator::send_by_keys(Call& call, const Request& request, const LevelOverride& wanted) {
  const redis::KeyOutcome outcome =
      redis::find_keys(request.command, request.args, request.arg_count, keys_);
  if (outcome != redis::KeyOutcome::Found || keys_.is_empty()) {
    if (path_of(request, wanted) == Path::Direct) {
      send_home(call, request);  // Without keys, or wrong in a way that any server tells.
    } else {
      send_to_site({.group = view_.ring().group_of("")}, call, request,
                   plan(request, {}, wanted).terms);
    }
    return;
  }
  sites_.clear();
  for (const redis::KeyPlace& place : keys_.all()) {
    sites_.push_back(locate(request.args[place.index]));
  }
  const Site first = sites_.front();
  const auto has_same_copies = [&](const Site& site) {
    return site.group == first.group && site.copies_max() == first.copies_max();
  };
  // A log runs a command atomically, even if its keys have several bucket types.
  const auto shares_log = [&] {
    return std::ranges::all_of(sites_, has_same_copies) && path_of(request, wanted) == Path::Log;
  };
  if (std::ranges::all_of(sites_, [&](const Site& site) { return site == first; })) {
    send_to_site(first, call, request, plan(request, first, wanted).terms);
  } else if (is_divisible(request) && !shares_log()) {
    send_apart(call, request, wanted);
  } else if (std::ranges::all_of(sites_, has_same_copies)) {
    send_together(call, request, wanted);
  } else {
    refuse_apart(call, request, versioned_ != nullptr);
  }
}

/// Sends a command with keys of several bucket types, in sites_, at the highest of their levels.
void Coordinator::send_together(Call& call, const Request& request, const LevelOverride& wanted) {
  Quorum::Terms terms = plan(request, sites_.front(), wanted).terms;
  Site decisive = sites_.front();
  for (const Site& site : sites_) {
    // One key that no log serves keeps the whole command out of the log.
    if (versioned_ != nullptr && !versioned_->has_log(site.bucket)) {
      decisive = site;
    }
    terms.level = std::max(terms.level, plan(request, site, wanted).terms.level);
  }
  send_to_site(decisive, call, request, terms);
}

/// Sends one part for each of the different sites in sites_.
void Coordinator::send_apart(Call& call, const Request& request, const LevelOverride& wanted) {
  // A reply may bring the next request while parts are sent, so part_sites_ is taken out meanwhile.
  std::vector<Site> sites = std::exchange(part_sites_, {});
  sites.clear();
  part_of_key_.clear();
  for (const Site& site : sites_) {
    const auto found = std::ranges::find(sites, site);
    part_of_key_.push_back(static_cast<std::uint32_t>(found - sites.begin()));
    if (found == sites.end()) {
      sites.push_back(site);
    }
  }
  using Errors = fanout::RedisParts::Errors;
  fanout::RedisParts::start(
      calls_, call, request,
      {.way_count = sites.size(),
       .way_of_key = part_of_key_,
       .errors = versioned_ != nullptr ? Errors::FirstAndOutcome : Errors::First},
      [&](std::uint32_t way, Call& child, const Request& part) {
        send_to_site(sites[way], child, part, plan(part, sites[way], wanted).terms);
      });
  part_sites_ = std::move(sites);
}

void Coordinator::send_to_site(Site site, Call& call, const Request& request,
                               const Quorum::Terms& terms) {
  const bool is_alone = choose(site, terms);
  if (is_taken(site, call, request, terms)) {
    return;
  }
  if (request.version != resp::Version::Two) [[unlikely]] {
    // Peers answer in RESP2, so the own store may use RESP3 only where nothing is compared.
    Request plain = request;
    const bool is_own = !terms.is_write && terms.level == Consistency::DcOne &&
                        replicas_.front().node == view_.self() &&
                        replicas_.front().failure == Failure::None;
    plain.version = is_own ? request.version : resp::Version::Two;
    send_to_replicas(call, plain, terms, is_alone || is_own);
  } else {
    send_to_replicas(call, request, terms, is_alone);
  }
}

void Coordinator::send_to_replicas(Call& call, const Request& request, const Quorum::Terms& terms,
                                   bool is_alone) {
  if (request.database != 0) [[unlikely]] {
    reject_redis(call,
                 "ERR kvferry: a key whose bucket type has an n_val can be only in database 0");
  } else if (terms.is_cursor && request.args.size() > kCursorWord) [[unlikely]] {
    send_scan(call, request, terms);
  } else if (is_alone) {
    nodes_.target(replicas_.front().node, false).send(call, request);
  } else if (terms.is_nondeterministic && replicas_.size() > 1) [[unlikely]] {
    send_nondeterministic(call, request, terms);
  } else {
    take_ring_call().start(call, request, terms, replicas_);
  }
}

void Coordinator::send_scan(Call& call, const Request& request, const Quorum::Terms& terms) {
  const std::string_view cursor = request.args[kCursorWord];
  if (ScanCursors::is_start(cursor)) {
    take_ring_call().start(call, request, terms, replicas_);
    return;
  }
  const std::optional<ScanCursors::Position> position = cursors_.decode(cursor, replicas_);
  if (!position) {
    fail_call(call, kForeignCursorText, call::not_sent(call::FailureKind::Rejected), true);
    return;
  }
  std::vector<std::string_view> words(request.args.begin(), request.args.end());
  words[kCursorWord] = position->store_cursor;
  request::RouteCommand page;
  page.assign(words, request::RedisAsk(request).session());
  // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): it is not a transaction
  take_ring_call().start(call, *page.ask().request, {.fails_over = false, .is_cursor = true},
                         std::span(replicas_).subspan(position->replica, 1));
}

void Coordinator::send_nondeterministic(Call& call, const Request& request,
                                        const Quorum::Terms& terms) {
  if (const std::string_view refusal = divergence_refusal(request); !refusal.empty()) {
    reject_redis(call, refusal);
  } else if (request.command.id == redis::Id::Spop) {
    pop_queue_.pop(call, request, terms, replicas_);
  } else {
    take_ring_call().start(call, request, terms, replicas_);
  }
}

void Coordinator::send(Call& call, const memcache::Request& request, const LevelOverride& wanted) {
  if (request.key_count == 0 || !request.has_complete_value) {
    if (versioned_ == nullptr || !versioned_->take_flush(call, request)) {
      call::answer(call, kKeylessLine, memcache::ReplyCode::Error);
    }
    return;
  }
  if (request.key_count > 1) {
    fanout::SplitGet::start(calls_, call, request, std::make_unique<MemcachePart>(*this, wanted));
    return;
  }
  // Both forms of a key name one item.
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): written before it is read
  std::array<char, memcache::kDecodedKeyBytesMax> plain;
  const Site site = locate(
      request.base64_key ? memcache::decode_base64_key(request.key, plain).value_or(request.key)
                         : request.key);
  const Quorum::Terms terms = memcache_terms(request, levels_at(site).with(wanted));
  const bool is_alone = choose(site, terms);
  if (is_taken(site, call, request, terms)) {
    return;
  }
  if (request.command != memcache::Command::Cas && counts_on_cas(request)) {
    call::fail(call, kCasLine, call::not_sent(call::FailureKind::Rejected));
  } else if (cas_queue_.wants(request)) [[unlikely]] {
    cas_queue_.send(call, request, terms, replicas_);
  } else if (is_alone) {
    nodes_.target(replicas_.front().node, false).send(call, request);
  } else {
    take_ring_call().start(call, request, terms, replicas_);
  }
}

bool Coordinator::choose(const Site& site, const Quorum::Terms& terms) {
  view_.list_replicas(site.group, nodes_.failures(terms.is_write), replicas_);
  if (site.copies_max() != 0 && site.copies_max() < replicas_.size()) {
    limit_copies(site.copies_max(), replicas_);
  }
  ++(terms.is_write ? counts_.writes : counts_.reads);
  // One copy that needs no stand-in: the request passes through.
  const bool is_alone = replicas_.size() == 1 ||
                        (!terms.is_write && !terms.fails_over && terms.level == Consistency::DcOne);
  return is_alone && replicas_.front().failure == Failure::None;
}

RingCall& Coordinator::take_ring_call() {
  RingCall& ring_call = ring_calls_.take_or_make(static_cast<RingCallHome&>(*this));
  if (!ring_calls_.free().empty()) {
    base::prefetch(ring_calls_.free().back(), sizeof(RingCall));  // Requests come in rows.
  }
  ++live_;
  return ring_call;
}

void Coordinator::on_over(RingCall& call, const Quorum* quorum) {
  if (quorum != nullptr) [[unlikely]] {
    // NOLINTNEXTLINE(bugprone-unchecked-optional-access): a call is over once it has its answer
    if (lacks_quorum(quorum->answer()->rule)) {
      ++(quorum->terms().is_write ? counts_.writes_not_agreed : counts_.reads_not_agreed);
    }
    counts_.missed_writes += quorum->missed().size();
    counts_.divergent_replies += quorum->divergent_count();
  }
  ring_calls_.put_back(call);
  --live_;
}

}  // namespace kvferry::ring
