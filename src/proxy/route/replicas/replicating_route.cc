#include "proxy/route/replicas/replicating_route.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <map>
#include <span>

#include "core/base/check.h"
#include "core/call/server_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_names.h"
#include "core/request/each_request.h"
#include "core/request/key_effect.h"
#include "proxy/route/bridge/memcache_op.h"
#include "proxy/route/final_error.h"
#include "proxy/route/replicas/late_removal.h"
#include "proxy/route/replicas/script_calls.h"
#include "proxy/route/replicas/stream_order.h"

namespace kvferry::route {
namespace {

using request::RedisCommandOrBlock;

/// The values of RouteRun::tries.
enum Stage : std::uint8_t { kUnled, kAwaitsOthers, kAwaitsFirst, kAwaitsQuorum };
/// The bits of RouteRun::mark.
constexpr std::uint64_t kRecorded = 1;     // The request has a recorded script.
constexpr std::uint64_t kSkipsMirror = 2;  // See find_obstacle().

/// Returns whether the first child has run the request, or has declined it while it serves reads.
bool has_first_decided(RouteRun& run) {
  const request::RouteReply& reply = run.context().reply(0);
  return run.context().is_complete(0) &&
         (reply.failure() ? is_final_error(reply) : !call::is_server_closed_error(reply.bytes()));
}

/// Returns whether the write `ask` counts as a push. All writes of lists and sorted sets do,
/// because a pop that went to all children at once could take an element that only the others have
/// yet.
bool may_wake_pop(const RedisCommandOrBlock& ask) {
  constexpr std::uint32_t kPopped =
      redis::category_bit("list") | redis::category_bit("sortedset") | redis::category_bit("geo");
  bool may_wake = false;
  request::for_each_request(ask, [&may_wake](const redis::Request& request) {
    const redis::Command& command = request.command;
    const bool moves_key = command.id == redis::Id::Rename || command.id == redis::Id::Renamenx ||
                           command.id == redis::Id::Copy || command.id == redis::Id::Restore;
    may_wake = moves_key || command.key_rule == redis::KeyRule::Script ||
               (command.is_write() && (command.categories & kPopped) != 0);
    return !may_wake;
  });
  return may_wake;
}

/// join() is the cheaper question, but knows nothing of effects, and is stricter than needed for a
/// command that is outside a transaction and does not name all its keys.
std::string find_child_error(const RouteChild& child, const RedisCommandOrBlock& ask,
                             RequestTraits traits) {
  const bool needs_explain = child.takes_holds || ask.command().key_rule == redis::KeyRule::None ||
                             (traits & bit_of(RequestTrait::HiddenKeys)) != 0;
  if (!child.serves_redis() || (ask.request != nullptr && needs_explain)) {
    return child.serves_redis() ? child.target->explain(*ask.request).error : std::string();
  }
  std::map<const void*, call::BlockPlace> replicas;
  call::BlockPlace place{.replicas = &replicas};
  std::string error;
  request::for_each_request(ask, [&](const redis::Request& request) {
    error = child.target->join(request, place);
    if (error.empty() && child.takes_holds && traits_of(request) != 0) {
      error = child.target->explain(request).error;
    }
    return error.empty();
  });
  return error;
}

/// Returns whether a child's `reply` to a Redis write says only that its data differs from the
/// first child's, as the reply of a child that has been added later may.
bool is_about_data(const request::RouteReply& reply) {
  constexpr auto kDataErrors = std::to_array<std::string_view>(
      {"WRONGTYPE", "NOGROUP", "BUSYGROUP", "BUSYKEY", "ERR no such key", "ERR index out of range",
       "ERR value is not", "ERR hash value is not", "ERR increment ", "ERR resulting score",
       "ERR The ID specified in X", "ERR The XGROUP subcommand requires", "ERR user_script",
       "ERR Error running script"});
  return reply.is_redis() && !reply.failure() && !reply.is_ok() &&
         call::has_error_code(reply.bytes(), kDataErrors);
}

/// Returns whether `child` counts towards a quorum.
bool has_confirmed(RouteRun& run, std::uint32_t child) {
  return run.is_ok(child) || (run.is_ok(0) && run.context().is_complete(child) &&
                              is_about_data(run.context().reply(child)));
}

std::uint32_t count_confirmed(RouteRun& run) {
  std::uint32_t count = 0;
  for (std::uint32_t i = 0; i < run.child_count(); ++i) {
    count += has_confirmed(run, i) ? 1U : 0U;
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

ReplicatingRoute::ReplicatingRoute(const RouteSetup& setup, Replication replication)
    : WaitingRoute(setup),
      replication_(std::move(replication)),
      has_bridge_(std::ranges::any_of(children(), &RouteChild::has_bridge)) {}

call::Explanation ReplicatingRoute::explain(const redis::Request& request) {
  call::Explanation told = NativeRoute::explain(request);
  if (told.error.empty() && request::may_write(request.command)) {
    bool skips_mirror = false;
    told.error = find_obstacle(RedisCommandOrBlock(request), traits_of(request), skips_mirror);
  }
  return told;
}

/// A mirror that cannot run a transaction deletes its keys, so it has no say.
std::string_view ReplicatingRoute::join(const redis::Request& request, call::BlockPlace& place) {
  std::string_view error = NativeRoute::join(request, place);
  if (place.replicas == nullptr || replication_.is_mirror) {
    return error;
  }
  for (const RouteChild& child : std::span(children()).subspan(1)) {
    if (error.empty() && child.serves_redis()) {
      call::BlockPlace& own = (*place.replicas)[&child];
      own.replicas = place.replicas;
      error = child.target->join(request, own);
    }
  }
  return error;
}

call::RedisPinPtr ReplicatingRoute::pin(call::Call& call, const redis::Request& request,
                                        call::PinUse use) {
  call::RedisPinPtr first = NativeRoute::pin(call, request, use);
  const bool has_effect = use == call::PinUse::Transaction || request.command.is_write();
  return first != nullptr && has_effect && children().size() > 1 ? pin_first(std::move(first), use)
                                                                 : std::move(first);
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

bool ReplicatingRoute::is_copied(const request::RouteRequest& request) const {
  return replication_.share.covers(request.key()) &&
         (!replication_.writes_only || request::may_change(request));
}

void ReplicatingRoute::start(RouteRun& run) {
  request::RouteCommand* const command = run.request().redis();
  if (command == nullptr && setup().is_imitation) {
    start_unled(run);
    return;
  }
  if (command == nullptr && has_bridge_ && serve_untranslatable(run)) [[unlikely]] {
    return;
  }
  const RequestTraits traits = traits_of(run.request());
  const bool is_race =
      replication_.quorum == Quorum::Any || replication_.quorum == Quorum::Majority;
  if (command == nullptr ? traits == 0
                         : is_race && !request::may_write(command->command()) &&
                               (traits & (first_only() | bit_of(RequestTrait::Script))) == 0) {
    start_unled(run);
  } else if (command == nullptr) {
    start_memcache(run);
  } else {
    start_redis(run, *command, traits);
  }
}

void ReplicatingRoute::on_wait_over(RouteRun& run) {
  if (run.tries == kUnled) {
    on_unled_wait_over(run);
  } else if (run.tries == kAwaitsOthers) {
    send_to_first(run);
  } else if (run.tries == kAwaitsFirst) {
    send_effect(run);
  } else {
    confirm(run);
  }
}

/// Returns false unless a bridge below the route would refuse the run's memcached write.
bool ReplicatingRoute::serve_untranslatable(RouteRun& run) {
  const request::RouteRequest& request = run.request();
  for (std::size_t i = 0; i < children().size() && request::may_change(request); ++i) {
    MemcacheOp op;
    const RouteChild& child = children()[i];
    const std::string_view error =
        child.has_bridge ? read_memcache_op(request, !child.drops_flags, op) : std::string_view();
    if (error.empty()) {
      continue;
    }
    if (i == 0 || !replication_.is_mirror) {
      run.answer_text(error, memcache::find_reply_code(error),
                      call::not_sent(call::FailureKind::Rejected));
      return true;
    }
    request::RouteRequest& deletion = run.side_request();
    if (deletion.assign(
            fmt::format("md {}{}\r\n", request.key(), request.shown().base64_key ? " b" : ""),
            {})) {
      enqueue_others(run, deletion);
    }
    run.enqueue(0);
    confirm(run);
    return true;
  }
  return false;
}

void ReplicatingRoute::start_memcache(RouteRun& run) {
  const request::RouteRequest& request = run.request();
  const bool is_conditional =
      request.command() == memcache::Command::Cas ||
      (request.command() != memcache::Command::Mg && request.find_flag('C').is_found);
  if (is_conditional && is_copied(request)) {
    run.hold(Followers::None);
    send_special(run);
  } else {
    send_plain(run);
  }
}

void ReplicatingRoute::start_redis(RouteRun& run, request::RouteCommand& command,
                                   RequestTraits traits) {
  const bool may_write = request::may_write(command.command());
  if (children().size() == 1 || (!may_write && (traits & first_only()) != 0)) {
    run.enqueue(0);
    confirm(run);
    return;
  }
  if ((traits & bit_of(RequestTrait::Script)) != 0 && setup().scripts != nullptr) {
    if (const redis::Request* const request = command.ask().request;
        request != nullptr && request->command.id == redis::Id::ScriptExists) {
      run.answer_text(list_known_scripts(*request, *setup().scripts), memcache::ReplyCode::Value);
      return;
    }
    run.mark = prepare_scripts(command, *setup().scripts) ? kRecorded : 0;
  }
  const bool is_recorded = run.mark == kRecorded;
  bool skips_mirror = false;
  std::string error = may_write ? find_obstacle(command.ask(), traits, skips_mirror) : "";
  run.mark |= skips_mirror ? kSkipsMirror : 0;
  if (is_recorded && children().front().renames_keys) {
    error = refusal_text(row(), command.name(),
                         "the script uses chance or the clock, and the first child renames its "
                         "keys; put the rename route above this one");
  }
  if (!error.empty()) {
    run.refuse(error);
    return;
  }
  send_redis(run, command, traits);
}

void ReplicatingRoute::send_redis(RouteRun& run, const request::RouteCommand& command,
                                  RequestTraits traits) {
  const bool is_special =
      run.is_pinned() || run.mark != 0 || (traits & bit_of(RequestTrait::Chance)) != 0;
  const bool is_push = !is_special && replication_.quorum == Quorum::All &&
                       request::may_write(command.command()) && may_wake_pop(command.ask());
  if ((traits & kCrossingTraits) != 0) {
    run.hold_until_settled();
  } else if (is_special || is_push) {
    // Each of a pipeline's stream entries would poll for the one before it.
    const bool polls = replication_.quorum == Quorum::All && adds_stream_entry(command.ask());
    const bool is_alike = !command.is_block() && run.mark == 0 && !has_later_holders() && !polls &&
                          !(is_push && children().front().takes_holds);
    run.hold(is_alike ? Followers::Alike : Followers::None);
  }
  if (is_push) {
    send_push(run);
  } else if (is_special) {
    send_special(run);
  } else {
    send_plain(run);
  }
}

std::string ReplicatingRoute::find_obstacle(const RedisCommandOrBlock& ask, RequestTraits traits,
                                            bool& skips_mirror) const {
  std::string error;
  const auto has_effect = [&](const redis::Request& request) {
    if (const std::string_view reason = find_effect_obstacle(request); !reason.empty()) {
      error = refusal_text(row(), request.command.name, reason);
    }
    return error.empty();
  };
  if ((traits & bit_of(RequestTrait::Chance)) != 0) {
    request::for_each_request(ask, has_effect);
  }
  const redis::Routing routing = ask.command().routing;
  if (traits == 0 && !has_bridge_ &&
      (routing == redis::Routing::SingleKey || routing == redis::Routing::SplitKeys)) [[likely]] {
    return error;
  }
  // The other children get a blocking pop as its effect, which has only one of its keys.
  const bool is_pop =
      routing == redis::Routing::Blocked && (traits & bit_of(RequestTrait::NamesKeys)) != 0;
  std::size_t asked = 0;
  while (error.empty() && asked < (is_pop ? 1 : children().size())) {
    error = find_child_error(children()[asked++], ask, traits);
  }
  skips_mirror =
      replication_.is_mirror && !error.empty() && asked > 1 && (traits & kCrossingTraits) == 0;
  return skips_mirror ? std::string() : error;
}

void ReplicatingRoute::enqueue_others(RouteRun& run, request::RouteRequest& request) const {
  for (std::uint32_t i = 1; i < children().size(); ++i) {
    run.context().enqueue(i, request);
  }
}

void ReplicatingRoute::send_plain(RouteRun& run) {
  run.enqueue(0);
  const request::RouteCommand* const command = run.request().redis();
  if (command == nullptr || replication_.share.is_whole() || command->command().sole_key != 0) {
    if (is_copied(run.request())) {
      enqueue_others(run, run.request());
    }
  } else if (!replication_.writes_only || request::may_write(command->command())) {
    request::RouteRequest& copy = run.side_request();
    copy_.add(command->ask());
    if (copy_.move_to(copy.begin_command(), command->ask())) {
      enqueue_others(run, copy);
    }
  }
  confirm(run);
}

void ReplicatingRoute::send_push(RouteRun& run) {
  KVF_DCHECK(replication_.share.is_whole());
  run.tries = kAwaitsOthers;
  enqueue_others(run, run.request());
  if (run.context().wait_until(run.child_count() - 1, WaitMode::Any, std::nullopt)) {
    send_to_first(run);
  }
}

void ReplicatingRoute::send_to_first(RouteRun& run) {
  for (std::uint32_t i = 1; i < run.child_count(); ++i) {
    request::RouteReply& reply = run.context().reply(i);
    // A pool refuses at once, so this push could overtake the client's earlier ones.
    if (reply.failure() && !reply.failure().may_have_run) {
      run.answer_with(i);
      return;
    }
    reply.keep();  // A child may reuse the buffer that the reply lies in.
  }
  run.enqueue(0);
  confirm(run);
}

void ReplicatingRoute::send_special(RouteRun& run) {
  run.tries = kAwaitsFirst;
  run.enqueue(0);
  if (run.context().wait_for(0, std::nullopt)) {
    send_effect(run);
  }
}

void ReplicatingRoute::send_effect(RouteRun& run) {
  const request::RouteReply& reply = run.context().reply(0);
  request::RouteRequest& effect = run.side_request();
  bool has_effect = false;
  if (const request::RouteCommand* const command = run.request().redis()) {
    if ((run.mark & kSkipsMirror) != 0) {
      copy_.add_deletion(command->ask());
    } else if (reply.is_ok()) {
      copy_.add_effect(command->ask(), reply.bytes());
    }
    has_effect = copy_.move_to(effect.begin_command(), command->ask());
  } else {
    has_effect = severity_of(reply) == Severity::Success && remove_cas(run.request(), effect);
  }
  if (has_effect) {
    effect.keep();
    enqueue_others(run, effect);
  }
  run.context().reply(0).keep();  // A child may reuse the buffer that the reply lies in.
  if (has_effect && replication_.quorum == Quorum::All && effect.is_redis() &&
      adds_stream_entry(effect.redis()->ask())) {
    // Only a route that waits for all children lets an entry wait, because the client's later
    // requests must wait too.
    run.hold_until_settled();
    send_through<StreamOrder>(run, stream_orders_);
  } else if (has_effect && run.is_blocking()) {
    send_through<LateRemoval>(run, late_removals_);
  }
  confirm(run);
}

/// Sends the queued effect.
template <typename Route>
void ReplicatingRoute::send_through(RouteRun& run, EffectRoutes& routes) {
  for (std::uint32_t i = 1; i < run.child_count(); ++i) {
    if (routes.size() < i) {
      routes.push_back(std::make_unique<Route>(setup(), children()[i]));
    }
    run.context().set_target(i, *routes[i - 1]);
  }
  run.context().send_now(false);
  for (std::uint32_t i = 1; i < run.child_count(); ++i) {
    run.context().set_target(i, *children()[i].target);
  }
}

/// An element that a blocking command has popped must reach the client, whatever other children do.
Quorum ReplicatingRoute::quorum_of(RouteRun& run) const {
  return run.is_blocking() ? Quorum::First : replication_.quorum;
}

/// Sends what is queued, and answers once the quorum is reached or can no longer be.
void ReplicatingRoute::confirm(RouteRun& run) {
  Context& context = run.context();
  if (std::exchange(run.tries, kAwaitsQuorum) != kAwaitsQuorum) {
    run.begun = loop().now();
    const bool is_alone =
        quorum_of(run) == Quorum::First && !context.is_used(run.child_count() - 1);
    context.send_now(quorum_of(run) == Quorum::All || is_alone);
    run.end_hold();
  }
  while (context.inflight() != 0 && !is_confirmed(run)) {
    std::optional<base::Micros> left = replication_.wait;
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
  answer(run);
}

bool ReplicatingRoute::is_confirmed(RouteRun& run) const {
  const bool has_first = run.context().is_complete(0);
  switch (quorum_of(run)) {
    case Quorum::None:
      return true;
    case Quorum::First:
      return has_first;
    case Quorum::Any:
      return has_first_decided(run) || (has_first && count_confirmed(run) != 0);
    case Quorum::Majority:
      return (has_first_decided(run) && !run.is_ok(0)) ||
             (has_first && count_confirmed(run) > run.child_count() / 2);
    case Quorum::All:
      break;
  }
  return false;
}

std::uint32_t ReplicatingRoute::choose_reply(RouteRun& run) const {
  Context& context = run.context();
  const bool is_reached = is_confirmed(run);
  // Only the first child has the subscribers.
  const bool is_worst_wanted =
      replication_.returns_worst && (traits_of(run.request()) & bit_of(RequestTrait::Channel)) == 0;
  std::uint32_t chosen = 0;
  for (std::uint32_t i = 1; i < run.child_count() && quorum_of(run) != Quorum::First; ++i) {
    if (!run.is_ok(0)) {
      if (is_reached && !has_first_decided(run) && run.is_ok(i)) {
        return i;
      }
    } else if (!is_reached && context.is_complete(i)) {
      if (!has_confirmed(run, i)) {
        return i;
      }
      if (is_worst_wanted && severity_of(context.reply(i)) == Severity::Negative) {
        chosen = i;
      }
    }
  }
  return chosen;
}

void ReplicatingRoute::answer(RouteRun& run) const {
  if (replication_.quorum == Quorum::None) {
    run.answer_null();
    return;
  }
  const std::uint32_t child = choose_reply(run);
  const request::RouteReply& reply = run.context().reply(child);
  const request::RouteCommand* const command = run.request().redis();
  if (command != nullptr && child != 0 && !reply.failure() && reply.bytes().starts_with('-')) {
    // The client must not take the error for one of a command that has not run.
    run.answer_text(fmt::format("-ERR kvferry: the command has run on the route's first child, but "
                                "another child answered: {}",
                                reply.bytes().substr(1)),
                    memcache::ReplyCode::ServerError,
                    call::outcome_unknown(call::FailureKind::Rejected));
  } else if (command != nullptr && child == 0 && (run.mark & kRecorded) != 0 && run.is_ok(0)) {
    const std::string text = without_recordings(command->ask(), reply.bytes());
    run.answer_text(text, call::redis_reply_code(text[0], text[1]));
  } else {
    run.answer_with(child);
  }
}

}  // namespace kvferry::route
