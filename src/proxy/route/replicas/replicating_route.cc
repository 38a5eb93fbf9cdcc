#include "proxy/route/replicas/replicating_route.h"

#include <algorithm>
#include <fmt/format.h>
#include <span>
#include <utility>

#include "core/call/server_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/request/each_request.h"
#include "core/request/key_effect.h"
#include "proxy/route/bridge/memcache_op.h"
#include "proxy/route/final_error.h"
#include "proxy/route/replicas/write_kinds.h"

namespace kvferry::route {
namespace {

/// Returns whether the first child has run the request, or has declined it while it serves reads.
bool has_first_decided(RouteRun& run) {
  const request::RouteReply& reply = run.context().reply(0);
  return run.context().is_complete(0) &&
         (reply.failure() ? is_final_error(reply) : !call::is_server_closed_error(reply.bytes()));
}

std::uint32_t count_ok(RouteRun& run) {
  std::uint32_t count = 0;
  for (std::uint32_t i = 0; i < run.child_count(); ++i) {
    count += run.is_ok(i) ? 1U : 0U;
  }
  return count;
}

/// Makes `out` the write that a successful `conditional` with a CAS value has amounted to.
bool remove_cas(const request::RouteRequest& conditional, request::RouteRequest& out) {
  if (conditional.is_meta()) {
    out.borrow(conditional);
    return out.replace_flag_token('C', {}) == request::EditError::None;
  }
  return out.assign(fmt::format("set {} {} {} {}\r\n", conditional.key(), conditional.token(3),
                                conditional.token(4), conditional.token(5)),
                    conditional.value_with_end());
}

}  // namespace

Severity severity_of(const request::RouteReply& reply) {
  using request::AnswerCode;
  if (!reply.is_ok()) {
    return Severity::Error;
  }
  const AnswerCode code = reply.code();
  const bool is_negative = code == AnswerCode::End || code == AnswerCode::NotFound ||
                           code == AnswerCode::NotStored || code == AnswerCode::Exists ||
                           reply.bytes() == ":0\r\n";
  return is_negative ? Severity::Negative : Severity::Success;
}

/// The client must not take the error for one of a command that has not run.
void answer_with_failed_copy(RouteRun& run, std::uint32_t child) {
  const std::string_view error = run.context().reply(child).bytes();
  if (!run.request().is_redis() || !error.starts_with('-')) {
    run.answer_with(child);
    return;
  }
  run.answer_text(fmt::format("-ERR kvferry: the command has run on one child of the route, but "
                              "another child answered: {}",
                              error.substr(1)),
                  memcache::ReplyCode::ServerError,
                  call::outcome_unknown(call::FailureKind::Rejected));
}

ReplicatingRoute::ReplicatingRoute(const RouteSetup& setup, Replication replication)
    : WaitingRoute(setup),
      replication_(std::move(replication)),
      has_bridge_(std::ranges::any_of(children(), &RouteChild::has_bridge)) {}

call::Explanation ReplicatingRoute::explain(const redis::Request& request) {
  call::Explanation told = NativeRoute::explain(request);
  if (told.error.empty() && request.command.has(redis::Trait::Flushes)) {
    told.error = find_refusal_below(request);
  }
  return told;
}

call::RedisPinPtr ReplicatingRoute::pin(call::Call& call, const redis::Request& request,
                                        call::PinUse use) {
  call::RedisPinPtr first = NativeRoute::pin(call, request, use);
  const bool deletes = (use == call::PinUse::Transaction || request.command.is_write()) &&
                       children().size() > 1 && !replication_.is_mirror;
  return first != nullptr && deletes ? pin_first(std::move(first), use) : std::move(first);
}

/// A run can serve many keys if its children are pools, and no item decides whose reply it returns.
BatchRule* ReplicatingRoute::batch_rule(memcache::Command command) {
  const bool has_fixed_replier =
      replication_.quorum == Quorum::First ||
      (replication_.quorum == Quorum::All && !replication_.returns_worst);
  const bool takes_batch = command == memcache::Command::Get && has_fixed_replier &&
                           replication_.share.is_whole() &&
                           std::ranges::all_of(children(), &RouteChild::takes_batches);
  return takes_batch ? &batch_rule_ : nullptr;
}

bool ReplicatingRoute::is_copied(const request::RouteRequest& request) {
  if (replication_.writes_only && !request::may_change(request)) {
    return false;
  }
  const KeyShare& share = replication_.share;
  if (share.is_whole() || !request.is_redis()) {
    return share.covers(request.key());
  }
  return request::for_each_request(request.redis()->ask(), [&](const redis::Request& each) {
    redis::find_keys(each.command, each.args, keys_);
    return std::ranges::all_of(keys_.all(), [&](const redis::KeyPlace& key) {
      return share.covers(each.args[key.index]);
    });
  });
}

void ReplicatingRoute::start(RouteRun& run) {
  if (const request::RouteCommand* const command = run.request().redis()) {
    start_redis(run, command->ask());
  } else if (setup().is_imitation) {
    start_unled(run);
  } else if (!has_bridge_ || !refuses_untranslatable(run)) {
    start_memcache(run);
  }
}

void ReplicatingRoute::on_wait_over(RouteRun& run) {
  if (spread_of(run) == Spread::Unled) {
    on_unled_wait_over(run);
  } else if (spread_of(run) == Spread::AfterFirst) {
    finish_conditional(run);
  } else {
    await_quorum(run);
  }
}

/// Returns false unless a bridge that is not in a mirror would refuse the run's memcached write.
bool ReplicatingRoute::refuses_untranslatable(RouteRun& run) {
  const request::RouteRequest& request = run.request();
  for (const RouteChild& child :
       std::span(children()).first(replication_.is_mirror ? 1 : children().size())) {
    MemcacheOp op;
    const std::string_view error = child.has_bridge && request::may_change(request)
                                       ? read_memcache_op(request, !child.drops_flags, op)
                                       : std::string_view();
    if (!error.empty()) {
      run.answer_text(error, memcache::find_reply_code(error),
                      call::not_sent(call::FailureKind::Rejected));
      return true;
    }
  }
  return false;
}

void ReplicatingRoute::start_memcache(RouteRun& run) {
  request::RouteRequest& request = run.request();
  if (traits_of(request) == 0) {
    start_unled(run);
    return;
  }
  const bool is_conditional =
      request.command() == memcache::Command::Cas ||
      (request.command() != memcache::Command::Mg && request.find_flag('C').is_found);
  run.enqueue(0);
  if (!is_copied(request)) {
    spread_out(run, Spread::Nothing, nullptr);
  } else if (!is_conditional) {
    spread_out(run, Spread::Write, &request);
  } else {
    run.hold(Followers::None);
    run.mark = std::to_underlying(Spread::AfterFirst);
    if (run.context().wait_for(0, std::nullopt)) {
      finish_conditional(run);
    }
  }
}

void ReplicatingRoute::finish_conditional(RouteRun& run) {
  request::RouteReply& reply = run.context().reply(0);
  request::RouteRequest& write = run.side_request();
  const bool is_stored =
      severity_of(reply) == Severity::Success && remove_cas(run.request(), write);
  if (is_stored) {
    write.keep();
  }
  reply.keep();  // A child may reuse the buffer that the reply lies in.
  spread_out(run, is_stored ? Spread::Write : Spread::Nothing, is_stored ? &write : nullptr);
}

void ReplicatingRoute::start_redis(RouteRun& run, const request::RedisCommandOrBlock& ask) {
  if (ask.command().has(redis::Trait::Flushes)) {
    if (const std::string error = find_refusal_below(*ask.request); !error.empty()) {
      run.refuse(error);
      return;
    }
    run.hold_until_settled();
  }
  Spread spread = choose_spread(run, ask);
  request::RouteRequest* others = &run.request();
  if (spread == Spread::Deletion) {
    others = &run.side_request();
    spread = compose_deletion(run.request(), *others) ? spread : Spread::Nothing;
  }
  run.enqueue(0);
  spread_out(run, spread, spread == Spread::Nothing ? nullptr : others);
}

ReplicatingRoute::Spread ReplicatingRoute::choose_spread(RouteRun& run,
                                                         const request::RedisCommandOrBlock& ask) {
  const redis::Command& command = ask.command();
  if (replication_.is_mirror) {
    return (traits_of(ask) & first_only()) == 0 && is_copied(run.request()) ? Spread::Write
                                                                            : Spread::Nothing;
  }
  if (!request::may_write(command)) {
    const bool may_race =
        replication_.quorum == Quorum::Any || replication_.quorum == Quorum::Majority;
    return may_race && (command.id == redis::Id::Get || command.id == redis::Id::Mget)
               ? Spread::Race
               : Spread::Nothing;
  }
  const bool is_repeatable = write_kind_of(ask) != WriteKind::Other &&
                             (!has_bridge_ || find_refusal_below(*ask.request).empty());
  return is_repeatable || command.has(redis::Trait::Flushes) ? Spread::Write : Spread::Deletion;
}

std::string ReplicatingRoute::find_refusal_below(const redis::Request& request) const {
  std::string error;
  for (const RouteChild& child :
       std::span(children()).first(replication_.is_mirror ? 1 : children().size())) {
    if (error.empty() && child.serves_redis()) {
      error = child.target->explain(request).error;
    }
  }
  return error;
}

void ReplicatingRoute::spread_out(RouteRun& run, Spread spread, request::RouteRequest* others) {
  run.mark = std::to_underlying(spread);
  run.begun = loop().now();
  for (std::uint32_t i = 1; others != nullptr && i < run.child_count(); ++i) {
    run.context().enqueue(i, *others);
  }
  const Quorum quorum = quorum_of(run);
  run.context().send_now(quorum == Quorum::All || (quorum == Quorum::First && others == nullptr));
  run.end_hold();
  await_quorum(run);
}

/// Answers once the quorum is reached or can no longer be.
void ReplicatingRoute::await_quorum(RouteRun& run) {
  Context& context = run.context();
  while (context.inflight() != 0 && !is_confirmed(run)) {
    std::optional<base::Micros> left = run.is_blocking() ? std::nullopt : replication_.wait;
    if (left) {
      *left -= std::chrono::ceil<base::Micros>(loop().now() - run.begun);
      if (left->count() <= 0) {
        break;
      }
    }
    if (!context.wait_until(1, WaitMode::Any, left)) {
      return;
    }
  }
  if (replication_.quorum == Quorum::None) {
    run.answer_null();
  } else if (const std::uint32_t child = choose_reply(run); child != 0 && !run.is_ok(child)) {
    answer_with_failed_copy(run, child);
  } else {
    run.answer_with(child);
  }
}

/// An element that a blocking command has popped must reach the client, whatever other children do.
Quorum ReplicatingRoute::quorum_of(RouteRun& run) const {
  const Spread spread = spread_of(run);
  const bool is_for_first = spread == Spread::Nothing || run.is_blocking() ||
                            (spread == Spread::Deletion && replication_.quorum == Quorum::Any);
  if (is_for_first && replication_.quorum != Quorum::None) {
    return Quorum::First;
  }
  return spread == Spread::Race ? Quorum::Any : replication_.quorum;
}

bool ReplicatingRoute::is_confirmed(RouteRun& run) const {
  const bool has_first = run.context().is_complete(0);
  if (spread_of(run) == Spread::Race) {
    return find_winning_hit(run) ||
           (has_first && !replication_.wants_hit &&
            (count_ok(run) != 0 || is_final_error(run.context().reply(0))));
  }
  switch (quorum_of(run)) {
    case Quorum::None:
      return true;
    case Quorum::First:
      return has_first;
    case Quorum::Any:
      return has_first_decided(run) || (has_first && count_ok(run) != 0);
    case Quorum::Majority:
      return (has_first_decided(run) && !run.is_ok(0)) ||
             (has_first && count_ok(run) > run.child_count() / 2);
    case Quorum::All:
      break;
  }
  return false;
}

/// A further child lacks the keys that only the first has written, so only its hit can win a race.
std::optional<std::uint32_t> ReplicatingRoute::find_winning_hit(RouteRun& run) const {
  const std::uint32_t racers = replication_.quorum == Quorum::Any ? run.child_count() : 1;
  for (std::uint32_t i = 0; i < racers; ++i) {
    if (run.is_ok(i) && !may_lack_key(run.context().reply(i))) {
      return i;
    }
  }
  return std::nullopt;
}

std::uint32_t ReplicatingRoute::choose_reply(RouteRun& run) const {
  const Spread spread = spread_of(run);
  if (const auto hit = spread == Spread::Race ? find_winning_hit(run) : std::nullopt) {
    return *hit;
  }
  const bool is_reached = is_confirmed(run);
  const bool may_stand_in = spread == Spread::Race
                                ? !is_final_error(run.context().reply(0))
                                : spread == Spread::Write && is_reached && !has_first_decided(run);
  std::uint32_t chosen = 0;
  for (std::uint32_t i = 1; i < run.child_count() && quorum_of(run) != Quorum::First; ++i) {
    if (!run.is_ok(0)) {
      if (may_stand_in && run.is_ok(i)) {
        return i;
      }
    } else if (spread != Spread::Race && !is_reached && run.context().is_complete(i)) {
      if (!run.is_ok(i)) {
        return i;
      }
      if (replication_.returns_worst && severity_of(run.context().reply(i)) == Severity::Negative) {
        chosen = i;
      }
    }
  }
  return chosen;
}

}  // namespace kvferry::route
