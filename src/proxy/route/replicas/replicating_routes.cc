#include "proxy/route/replicas/replicating_routes.h"

namespace kvferry::route {

namespace {

/// Returns how many children have replied with the outcome of `reply`.
std::uint32_t votes_for(const request::RouteReply& reply, Context& context) {
  std::uint32_t votes = 0;
  for (std::uint32_t i = 0; i < context.handle_count(); ++i) {
    const request::RouteReply& other = context.reply(i);
    if (context.is_complete(i) && other.code() == reply.code() &&
        severity_of(other) == severity_of(reply)) {
      ++votes;
    }
  }
  return votes;
}

}  // namespace

void AllFastestRoute::start_unled(RouteRun& run) {
  run.enqueue_all();
  if (run.context().wait_until(1, replication().wants_hit ? WaitMode::Good : WaitMode::Ok,
                               replication().wait)) {
    on_unled_wait_over(run);
  }
}

void AllFastestRoute::on_unled_wait_over(RouteRun& run) {
  answer_with_hit_or_final_error(run,
                                 replication().wants_hit ? final_errors_ : FinalErrors::Ignore);
}

void AllSyncRoute::start_unled(RouteRun& run) {
  run.enqueue_all();
  if (run.context().wait_until(run.child_count(), WaitMode::Any, std::nullopt)) {
    on_unled_wait_over(run);
  }
}

void AllSyncRoute::on_unled_wait_over(RouteRun& run) {
  std::uint32_t chosen = run.child_count() - 1;
  for (std::uint32_t i = 0; i < run.child_count(); ++i) {
    if (!run.is_ok(i)) {
      run.answer_with(i);
      return;
    }
    if (replication().returns_worst && severity_of(run.context().reply(i)) == Severity::Negative) {
      chosen = i;
    }
  }
  run.answer_with(chosen);
}

void AllMajorityRoute::start_unled(RouteRun& run) {
  run.enqueue_all();
  if (run.context().wait_until(run.child_count() / 2 + 1, WaitMode::Any, std::nullopt)) {
    on_unled_wait_over(run);
  }
}

void AllMajorityRoute::on_unled_wait_over(RouteRun& run) {
  Context& context = run.context();
  do {
    std::uint32_t leader = 0;
    std::pair<std::uint32_t, Severity> lead{};
    for (std::uint32_t i = 0; i < run.child_count(); ++i) {
      const std::pair rank(votes_for(context.reply(i), context), severity_of(context.reply(i)));
      if (context.is_complete(i) && rank > lead) {
        lead = rank;
        leader = i;
      }
    }
    if (lead.first > run.child_count() / 2 || context.inflight() == 0) {
      run.answer_with(leader);
      return;
    }
  } while (context.wait_until(1, WaitMode::Any, std::nullopt));
}

void AllAsyncRoute::start_unled(RouteRun& run) {
  run.enqueue_all();
  // Only a wait sends the requests. This one would end in the next event-loop iteration, so the
  // route cancels it.
  if (!run.context().wait_until(0, WaitMode::Any, std::nullopt)) {
    run.context().cancel_wait();
  }
  run.answer_null();
}

void AllAsyncRoute::on_unled_wait_over(RouteRun& run) {
  run.answer_null();
}

void SplitRoute::start_unled(RouteRun& run) {
  if (is_copied(run.request())) {
    run.enqueue_all();
  } else {
    run.enqueue(0);
  }
  if (run.context().wait_for(0, std::nullopt)) {
    run.answer_with(0);
  }
}

void SplitRoute::on_unled_wait_over(RouteRun& run) {
  run.answer_with(0);
}

}  // namespace kvferry::route
