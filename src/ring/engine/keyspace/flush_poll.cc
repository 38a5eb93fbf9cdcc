#include "ring/engine/keyspace/flush_poll.h"

#include <memory>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/ranges/coordinator/routes.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

struct FlushPoll {
  std::function<bool(const FlushReplies&)> suffice;
  base::Callback<void(const FlushReplies&)> done;
  std::size_t open_calls = 0;
  bool is_overdue = false;
  FlushReplies replies{};

  void review() {
    if (done && (open_calls == 0 || (is_overdue && suffice(replies)))) {
      std::exchange(done, {})(replies);
    }
  }
};

}  // namespace

void poll_members(NodeContext& node, std::span<const NodeId> members, const Flush& request,
                  std::function<bool(const FlushReplies&)> suffice,
                  base::Callback<void(const FlushReplies&)> done) {
  const auto poll = std::make_shared<FlushPoll>(
      FlushPoll{std::move(suffice), std::move(done), members.size() + 1});
  for (const NodeId member : members) {
    node.messenger.call(member, request, [poll, member](FlushReply* reply) {
      if (reply != nullptr && poll->done) {
        poll->replies[member] = std::move(*reply);
      }
      --poll->open_calls;
      poll->review();
    });
  }
  node.environment.after(node.settings.log.election_timeout, [poll] {
    poll->is_overdue = true;
    poll->review();
  });
  // `open_calls` began one too high, so that `done` could not run during the loop above, where it
  // might have changed `members` under the loop. Remove that extra count now.
  KVF_CHECK(poll->open_calls != 0);
  --poll->open_calls;
  poll->review();
}

FlushCheck::FlushCheck(const FlushReplies& replies, bool is_flushall) {
  for (const auto& [member, reply] : replies) {
    const FlushRefusals found = reply.refusals.value_or(FlushRefusals());
    const FlushHealth health = reply.health.value_or(FlushHealth());
    if (is_flushall && !found.flushall.empty()) {
      refusal = found.flushall;
    } else if (!found.any.empty()) {
      (health.is_failing ? failure : refusal) = found.any;
    } else {
      consenting.push_back(member);
      indexed.insert(indexed.end(), health.is_indexed ? 1 : 0, member);
    }
    if (reply.databases) {
      databases.insert(reply.databases->begin(), reply.databases->end());
    }
  }
}

void serve_flush(NodeContext& node, Routes& routes, NodeId sender, const Flush& request,
                 Respond<FlushReply> respond) {
  if (request.is_cold_start.value_or(false)) {
    // This flush is a cold start: a ring of caches empties itself instead of waiting to recover
    // keys from an absent member. The sender has already checked that the stores allow a flush, so
    // apply it at once. If this node first saw the flush's stamp in a peer's status message, it
    // would take it for an ordinary FLUSHALL, and would keep waiting for its recovery before it
    // votes.
    node.state.start_cold(request.epoch, sender);
    FlushReply reply;
    respond(&reply);
    return;
  }
  if (request.holds_requests.value_or(false)) {
    routes.hold([finish = std::move(respond)]() mutable {
      FlushReply reply;
      finish(&reply);
    });
    return;
  }
  auto proceed = [&node, sender, epoch = request.epoch,
                  respond = std::move(respond)](FlushRefusals&& refusals) mutable {
    if (epoch.is_zero()) {
      const bool is_known = refusals.outcome == StoreOutcome::Done;
      FlushReply reply{.databases = std::exchange(refusals.databases, {}),
                       .health = FlushHealth{.is_failing = refusals.is_failing,
                                             .is_indexed = node.records.is_valid()}};
      reply.refusals = std::move(refusals);
      respond(is_known ? &reply : nullptr);
    } else if (!refusals.any.empty()) {
      // This store forbids flushes, so refuse. A sender normally finds that out with a trial Flush
      // message, but it sends no trial when it repeats a flush that this node has missed.
      respond(nullptr);
    } else {
      node.state.flush(epoch, sender, [finish = std::move(respond)](bool is_done) mutable {
        FlushReply reply{.is_done = is_done};
        finish(&reply);
      });
    }
  };
  if (node.state.is_unknown() || node.state.is_closed()) {
    proceed({});
  } else {
    node.store.check_wipe(std::move(proceed));
  }
}

}  // namespace kvferry::convergence
