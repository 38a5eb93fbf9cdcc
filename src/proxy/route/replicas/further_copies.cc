#include "proxy/route/replicas/further_copies.h"

#include "core/request/key_effect.h"
#include "proxy/route/replicas/replicating_route.h"
#include "proxy/route/replicas/write_kinds.h"

namespace kvferry::route {
namespace {

/// This bit of RouteRun::mark is set during an update. The lower bits are the answering child.
constexpr std::uint64_t kIsUpdating = std::uint64_t{1} << 32;

bool is_sent_unchanged(const request::RouteRequest& request) {
  if (const request::RouteCommand* const command = request.redis()) {
    const WriteKind kind = write_kind_of(command->ask());
    return kind == WriteKind::Delete || kind == WriteKind::Expiry;
  }
  return request.command() == memcache::Command::Delete ||
         request.command() == memcache::Command::Touch ||
         (request.command() == memcache::Command::Md && !request.find_flag('C').is_found);
}

}  // namespace

bool outdates_copies(RouteRun& run, bool is_imitation) {
  const request::RouteRequest& request = run.request();
  return request::may_change(request) &&
         (request.is_redis() || (!is_imitation && !memcache::is_retrieval(request.command()) &&
                                 request.command() != memcache::Command::Mg));
}

void update_copies_and_answer(RouteRun& run, std::uint32_t child) {
  request::RouteRequest& update =
      is_sent_unchanged(run.request()) ? run.request() : run.side_request();
  if (!run.is_ok(child) ||
      (&update != &run.request() && !compose_deletion(run.request(), update))) {
    run.answer_with(child);
    return;
  }
  Context& context = run.context();
  context.reply(child).keep();  // Another child may reuse the buffer that the reply lies in.
  run.mark = kIsUpdating | child;
  run.order.clear();
  for (std::uint32_t i = 0; i < run.child_count(); ++i) {
    if (!context.is_used(i)) {
      context.enqueue(i, update);
      run.order.push_back(i);
    }
  }
  if (run.order.empty() || context.wait_until(run.child_count(), WaitMode::Any, std::nullopt)) {
    resume_update(run);
  }
}

bool resume_update(RouteRun& run) {
  if ((run.mark & kIsUpdating) == 0) {
    return false;
  }
  auto chosen = static_cast<std::uint32_t>(run.mark);
  for (const std::uint32_t child : run.order) {
    if (!run.is_ok(child)) {
      answer_with_failed_copy(run, child);
      return true;
    }
    if (run.context().request_of(child) == &run.request() &&
        severity_of(run.context().reply(child)) < severity_of(run.context().reply(chosen))) {
      chosen = child;
    }
  }
  run.answer_with(chosen);
  return true;
}

}  // namespace kvferry::route
