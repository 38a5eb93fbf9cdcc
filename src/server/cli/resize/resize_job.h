// ResizeJob leads a resize through its steps, and tells the operator about them.
//
//   Checking --there is no obstacle--> Waiting --no other client, no leftover--> Moving --> Moved
//
// A restart begins at the step that the state file names. The mover deletes and moves keys only
// while the servers have had no other client for the quiet time. A client that appears during
// Moving may have read or written a key on the wrong server, so that step then needs a confirmation
// to end. So does an eviction, which also stops the mover.
//
// Lifetime: The plan and the state must outlive it.
// Threads:  control. Each survey runs on a thread of its own.
#pragma once

#include <cstdio>
#include <future>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "proxy/route/tiers/move_control.h"
#include "server/cli/copy/eviction_guard.h"
#include "server/cli/resize/resize_plan.h"
#include "server/cli/resize/resize_state.h"
#include "server/cli/resize/server_survey.h"
#include "server/runtime/server.h"

namespace kvferry::cli {

struct ResizeTimes {
  base::Millis survey_interval{500};
  base::Millis quiet{5000};
  base::Millis progress_interval{2000};
};

/// Escapes the control characters within each line. It ignores errors, because the clients must
/// still be served after the terminal has gone.
void print_lines(std::string_view text, std::FILE* out);

class ResizeJob {
 public:
  struct Setup {
    const ResizePlan& plan;
    ResizeState& state;
    ResizeRecord record;  // The result of resume_after().
    IgnoredClients ignored;
    ResizeTimes times;
    bool only_checks = false;
    std::string confirm_command;  // What the operator runs to answer a question.
  };

  explicit ResizeJob(Setup setup);

  /// Returns the configuration of the present step.
  config::Model model() const;
  /// Call this several times a second, once `server` has started.
  void on_tick(runtime::Server& server);
  /// Call this when the server is asked to stop, while its clients are still connected.
  void on_stopping(const runtime::Server& server);
  /// Returns why the resize has not succeeded, or an empty text. Requires on_stopping().
  const std::string& failure() const { return failure_; }

 private:
  ResizeStep step() const { return record_.step; }
  bool record();
  void enter(ResizeStep step);
  void announce_step();
  void end(std::string failure);

  void follow_surveys();
  base::Result<std::vector<ProbedServer>> present_servers() const;
  void on_survey(base::Result<ServerSurvey> survey);
  void on_other_clients(const ServerSurvey& survey);

  route::MoveReport order(route::MoveTask task);
  void follow_count(const ServerSurvey& survey);
  std::string doubt_about(const route::KeyCounts& counts) const;
  void follow_obstacles(const route::KeyCounts& counts, const ServerSurvey& survey);
  /// These return a line for each obstacle that the operator must remove, or may accept.
  std::string refusals(const route::KeyCounts& counts, const ServerSurvey& survey) const;
  std::string concerns(const route::KeyCounts& counts, const ServerSurvey& survey) const;
  bool awaits_eviction_answer(const ServerSurvey& survey);
  void follow_work(const ServerSurvey& survey);
  void on_work_done(const route::MoveReport& report);
  void follow_own_clients();

  /// Prints `question` unless it is the open one, and returns true once it has been confirmed. Only
  /// the first question of a tick is asked.
  bool is_confirmed(const std::string& question);
  /// Prints a line about the present state, but not too often, and not again before the mover has
  /// gone on.
  void show_status(const std::string& text);

  Setup setup_;
  ResizeRecord record_;
  std::shared_ptr<route::MoveControl> mover_ = std::make_shared<route::MoveControl>();
  runtime::Server* server_ = nullptr;
  base::SteadyTime now_{};
  bool is_over_ = false;
  std::string failure_;

  ServerSurveyor surveyor_;
  std::future<base::Result<ServerSurvey>> pending_;  // It uses `surveyor_`, and is destroyed first.
  base::SteadyTime pending_since_{};
  std::optional<ServerSurvey> survey_;  // The latest, unless that has failed.
  base::SteadyTime cleared_at_{};       // When the latest survey without any client began.
  std::optional<base::SteadyTime> quiet_since_;
  std::optional<bool> had_others_at_start_;

  std::optional<route::KeyCounts> counts_;  // Set once the keys are counted, and look as expected.
  std::optional<std::string> concerns_;     // Set once nothing is refused, and empty once accepted.
  bool may_delete_ = setup_.plan.holds_cache();  // The keys on a server that does not own them.
  bool may_evict_ = false;
  EvictionGuard evictions_;
  std::string eviction_;  // The open question about one.
  bool is_blindness_accepted_ = false;
  route::MoveTask task_ = route::MoveTask::None;
  std::optional<base::SteadyTime> done_at_;  // When the mover's present order was first seen done.
  std::string question_;
  bool has_asked_ = false;  // In this tick.
  std::set<std::string> told_;
  std::string status_;
  base::SteadyTime status_at_{};
  base::SteadyTime served_at_{};  // When the listener last had a client.
  bool has_told_idle_ = false;
};

}  // namespace kvferry::cli
