#include "server/runtime/reload/move_pause.h"

namespace kvferry::runtime {
namespace {

bool moves_keys(const config::Model& model) {
  bool is_found = false;
  for (const config::RouteConfig& entry : model.process.routes) {
    route::for_each_route(
        entry.spec, [&](const route::RouteSpec& spec) { is_found = is_found || spec.fill.moves; });
  }
  return is_found;
}

}  // namespace

std::unique_ptr<WorkerPause> pause_for_move(const config::Model& running, const config::Model& next,
                                            const WorkerSet& workers, base::Log& log) {
  if (!moves_keys(running) && !moves_keys(next)) {
    return nullptr;
  }
  auto pause = std::make_unique<WorkerPause>(workers, next.process.takeover_timeout);
  if (const auto settled = pause->settle(); !settled || !*settled) {
    log.write(base::LogLevel::Warning, "app",
              "a request or a transaction has not ended within takeover_timeout; a write that is "
              "still in flight may reach the old server of a moved key");
  }
  return pause;
}

}  // namespace kvferry::runtime
