#include "ring/service/sessions/client_sessions.h"

#include "core/protocol/redis_commands/command_ids.h"
#include "ring/dynomite/failure.h"
#include "ring/service/redis_operation.h"
#include "ring/service/sessions/replica_wait.h"
#include "ring/service/sessions/transaction_call.h"
#include "ring/service/sessions/waiting_pin.h"
#include "ring/service/sessions/watch_pin.h"

namespace kvferry::convergence {

std::string_view ClientSessions::join(const redis::Request& request, call::BlockPlace& place) {
  using redis::Id;
  const redis::CommandId id = request.command.id;
  find_distinct_keys(request, places_, keys_);
  for (const std::string_view refusal : {refusal_of(request, true), key_refusal_of(keys_)}) {
    if (!refusal.empty()) {
      return refusal;
    }
  }
  const bool flushes = is_flush(request) && context_.hub.scripts().has_servers &&
                       (id == Id::Flushdb || context_.routing.databases.count == 1);
  const bool needs_all_keys =
      id == Id::Dbsize || id == Id::Keys || id == Id::Randomkey || id == Id::Scan || flushes;
  if (needs_all_keys && context_.host.coordinator().ring().group_count() != 1) {
    return "ERR kvferry: a transaction sees the keys of one node; send this command outside it";
  }
  if (needs_all_keys) {
    context_.hub.split_samples().note_all_keys(context_.loop.now());
  }
  place.is_sole_server = needs_all_keys || id == Id::Info || runs_after_commit(request.command);
  if (keys_.empty() || runs_after_commit(request.command)) {
    return {};
  }
  RequestBatcher::Options options;
  if (const std::string_view error = context_.place(keys_, {}, false, options); !error.empty()) {
    return error;
  }
  // All keys of a transaction must be in one range. `place.slot` remembers an earlier key's
  // position on the ring instead of its range's number, because a membership change renumbers the
  // ranges.
  const ring::Ring& topology = context_.host.coordinator().ring();
  if (place.is_known && topology.group_at(place.slot) != options.range) {
    return ring::kApartRangesText;
  }
  place.is_known = true;
  place.slot = topology.place_of(keys_.front());
  return {};
}

void ClientSessions::execute(call::Call& call, const redis::Block& block,
                             const ring::LevelOverride& wanted) {
  TransactionCall::start(
      std::make_unique<TransactionCall>(context_, call, block, wanted, std::nullopt), {});
}

call::RedisPinPtr ClientSessions::pin(call::Call& call, const redis::Request& request,
                                      call::PinUse use, const ring::LevelOverride& wanted) {
  if (request.command.id == redis::Id::Wait || request.command.id == redis::Id::Waitaof) {
    return make_replica_wait(context_.hub, context_.loop, context_.routing);
  }
  call::BlockPlace place;
  if (const std::string_view error = join(request, place); !error.empty()) {
    ring::reject_redis(call, error);
    return nullptr;
  }
  return use == call::PinUse::Waiting ? make_waiting_pin(context_, blocked_, wanted)
                                      : make_watch_pin(context_, wanted);
}

}  // namespace kvferry::convergence
