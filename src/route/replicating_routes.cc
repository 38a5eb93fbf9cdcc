#include "route/replicating_routes.h"

#include "request/key_effect.h"

namespace kvferry::route {

void AllFastestRoute::start(RouteRun& run) {
  run.enqueue_all();
  if (run.context().wait_until(1, wants_hit_ ? WaitMode::Good : WaitMode::Ok, wait_)) {
    on_wait_over(run);
  }
}

void AllFastestRoute::on_wait_over(RouteRun& run) {
  answer_with_hit_or_final_error(run, wants_hit_ ? final_errors_ : FinalErrors::Ignore);
}

void AllSyncRoute::start(RouteRun& run) {
  run.enqueue_all();
  if (run.context().wait_until(run.child_count(), WaitMode::Any, std::nullopt)) {
    on_wait_over(run);
  }
}

void AllSyncRoute::on_wait_over(RouteRun& run) {
  for (std::uint32_t i = 0; i < run.child_count(); ++i) {
    if (!run.is_ok(i)) {
      run.answer_with(i);
      return;
    }
  }
  run.answer_with(run.child_count() - 1);
}

void AllAsyncRoute::start(RouteRun& run) {
  run.enqueue_all();
  // Only waits send. This one would be over in the next turn, which nobody needs.
  if (!run.context().wait_until(0, WaitMode::Any, std::nullopt)) {
    run.context().cancel_wait();
  }
  run.answer_null();
}

void AllAsyncRoute::on_wait_over(RouteRun& run) {
  run.answer_null();
}

void SplitRoute::start(RouteRun& run) {
  if (is_copied(run.request())) {
    run.enqueue_all();
  } else {
    run.enqueue(0);
  }
  if (run.context().wait_for(0, std::nullopt)) {
    run.answer_with(0);
  }
}

bool SplitRoute::is_copied(const request::RouteRequest& request) const {
  return replication().covers(request.key()) && (!writes_only_ || request::may_change(request));
}

void SplitRoute::on_wait_over(RouteRun& run) {
  run.answer_with(0);
}

}  // namespace kvferry::route
