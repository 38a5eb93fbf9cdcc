#include "server/cli/copy/copy_job.h"

#include <chrono>
#include <fmt/format.h>
#include <optional>
#include <thread>
#include <utility>

#include "server/cli/backup/transfer_text.h"
#include "server/cli/copy/mirror.h"

namespace kvferry::cli {
namespace {

/// The first of the last passes copies what tracking has missed, and the second confirms it.
constexpr unsigned kLastPassesMax = 4;
/// The pause when no changed key waits. It also joins the changes of a busy key into one copy.
constexpr base::Millis kFollowPause{20};
/// The pause between two passes over a source without tracking.
constexpr base::Millis kPassPause{200};
constexpr base::Millis kReconnectPause{250};
/// A copy that is meant to end gives up after one outage of this length, or this many outages. A
/// following copy never does.
constexpr base::Seconds kOutageTimeMax{30};
constexpr unsigned kOutagesMax = 10;

class CopyJob {
 public:
  CopyJob(const CopyOptions& options, ProgressLine& line)
      : options_(options),
        line_(line),
        mirror_(options.source, options.target, options.may_replace) {}

  CopyVerdict run() {
    FirstChecks checks{.refusal = mirror_.connect()};
    if (checks.refusal.empty() && mirror_.is_sound()) {
      checks = mirror_.check();
    }
    if (!checks.refusal.empty() || !mirror_.is_sound()) {
      return {.text =
                  (mirror_.is_sound() ? checks.refusal : failure_text()) + ". Nothing was copied."};
    }
    for (const std::string& warning : mirror_.warnings()) {
      line_.print(warning);
    }
    if (options_.only_checks) {
      return {CopyVerdict::Kind::Equal, plan_text(checks)};
    }
    for (;;) {
      CopyVerdict verdict = options_.follows ? follow() : copy_once();
      if (mirror_.is_sound()) {
        warn_of_blocked_clients();
        return verdict;
      }
      if (const std::string cause = reconnect(); !cause.empty()) {
        constexpr const char* kAdvice =
            ". The target is incomplete; remove the cause, and run the command again with "
            "--replace.";
        return {.text = cause + (mirror_.has_source_lost_keys() ? "." : kAdvice)};
      }
    }
  }

 private:
  using Changes = Mirror::Changes;
  using Clock = std::chrono::steady_clock;

  // The verdicts of the next three functions count only if both sides are still sound.

  CopyVerdict copy_once() {
    run_pass("copy", Changes::Copy, [](const PassProgress&) { return true; });
    mirror_.await_quiet(options_.quiet_time);
    const bool is_unwritten = mirror_.is_source_unwritten();
    // A write whose reply was lost in an outage may have taken effect after its repetition.
    const bool is_undisturbed = outages_ == 0 && !mirror_.needs_pass();
    if (!mirror_.is_sound() || (is_unwritten && is_undisturbed && mirror_.have_equal_counts())) {
      return success("copied ");
    }
    line_.print("copy: comparing both sides, because one of them may have changed meanwhile");
    if (mirror_.has_copied_dumps()) {
      mirror_.feed().open();  // A comparison of their payloads cannot show which keys change.
    }
    const PassProgress check = run_pass("compare", Changes::Compare, [](const PassProgress& pass) {
      return pass.differences.count == 0;
    });
    if (is_clean(check)) {
      return success("copied ");
    }
    const std::string subject = difference_text(check);
    if (is_unwritten && mirror_.is_source_unwritten()) {
      return {CopyVerdict::Kind::Different,
              "the target has changed during the copy: " + subject +
                  ". Check that it has enough memory and no other writer, and run the command "
                  "again with --replace."};
    }
    return {CopyVerdict::Kind::Different,
            fmt::format("copied {}, but the source has changed meanwhile: {}. Stop its writers and "
                        "run the command again with --replace, or with --replace --follow.",
                        contents(), subject)};
  }

  CopyVerdict follow() {
    const std::string refusal = mirror_.follow();
    if (!refusal.empty() && !std::exchange(has_explained_passes_, true)) {
      line_.print(
          fmt::format("copy: the source does not report changed keys ({}), so the command repeats "
                      "comparing passes",
                      refusal));
    }
    bool has_caught_up = false;
    while (mirror_.is_sound() && !options_.should_finish() && foreign_key_.empty()) {
      if (mirror_.needs_pass() || !mirror_.feed().is_open()) {
        follow_by_pass();
      } else {
        follow_changes();
      }
      if (mirror_.is_sound() && !mirror_.needs_pass() && !std::exchange(has_caught_up, true)) {
        line_.print(
            fmt::format("copy: the target has {}, and follows the source. To finish, stop the "
                        "writers and press Ctrl-C.",
                        contents()));
      }
    }
    if (!foreign_key_.empty()) {
      return foreign_verdict();
    }
    return mirror_.is_sound() ? finish() : CopyVerdict();
  }

  CopyVerdict finish() {
    line_.print("copy: finishing; a second Ctrl-C aborts");
    PassProgress pass;
    mirror_.finish_changes(Changes::Copy, pass.differences);
    for (unsigned count = 0; count < kLastPassesMax && mirror_.is_sound(); ++count) {
      mirror_.await_quiet(options_.quiet_time);
      pass = run_pass("compare", Changes::Compare, [](const PassProgress&) { return true; });
      if (!foreign_key_.empty()) {
        return foreign_verdict();
      }
      if (is_clean(pass)) {
        return success("both sides are equal, with ");
      }
      if (pass.is_complete && pass.differences.count != 0) {
        line_.print("copy: corrected " +
                    counted_text(pass.differences.count, "difference", "differences"));
      }
    }
    return {CopyVerdict::Kind::Different,
            fmt::format("the two sides are not equal after {} passes: {}. Stop all writers of both "
                        "sides, and run the command again with --replace.",
                        kLastPassesMax, difference_text(pass))};
  }

  void follow_by_pass() {
    const auto began = Clock::now();
    // The first pass goes on after a request to finish, because it is faster than a comparing one.
    const bool is_first = !std::exchange(has_begun_, true);
    const std::string step = synced_at_ ? "" : "copy";
    const PassProgress pass = run_pass(step, Changes::Copy, [&](const PassProgress&) {
      return is_first || !options_.should_finish();
    });
    if (pass.is_complete) {
      synced_at_ = began;
    }
    if (pass.is_complete && !mirror_.feed().is_open()) {
      std::this_thread::sleep_for(kPassPause);
    }
  }

  void follow_changes() {
    const auto began = Clock::now();
    mirror_.copy_changes();
    const ChangedKeys& waiting = mirror_.feed().keys();
    if (mirror_.is_sound() && !mirror_.needs_pass()) {
      synced_at_ = waiting.oldest().value_or(began);
    }
    line_.update(
        fmt::format("follow: {}, {} waiting", lag_text(), contents_text(waiting.size(), 0)),
        Clock::now());
    if (waiting.size() == 0) {
      std::this_thread::sleep_for(kFollowPause);
    }
  }

  /// An empty `step` shows how far the target is behind.
  PassProgress run_pass(const std::string& step, Changes changes, const Mirror::OnPage& goes_on) {
    const auto show = [&](const PassProgress& pass) {
      show_transfer(line_, step.empty() ? "follow: " + lag_text() + ", comparing" : step, pass.keys,
                    pass.expected_keys, pass.keys);
    };
    PassProgress pass = mirror_.run_pass(changes, [&](const PassProgress& progress) {
      show(progress);
      return goes_on(progress);
    });
    if (pass.is_complete) {
      show(pass);
    }
    foreign_key_ = mirror_.is_sound() ? pass.differences.foreign_key : "";
    return pass;
  }

  /// Returns why the copy cannot go on, or an empty text once both sides are back.
  std::string reconnect() {
    const bool must_end = !options_.follows || options_.should_finish();
    outages_ += must_end ? 1U : 0U;
    std::string shown;
    for (auto deadline = Clock::now() + kOutageTimeMax; !mirror_.is_sound();) {
      if (options_.follows && !options_.should_finish()) {
        deadline = Clock::now() + kOutageTimeMax;
      }
      if (failed_side().failure() == SideFailure::Permanent || outages_ > kOutagesMax ||
          Clock::now() > deadline) {
        return failure_text();
      }
      if (std::string text = failure_text(); text != shown) {
        line_.print("warning: " + text + "; trying again");
        shown = std::move(text);
      }
      std::this_thread::sleep_for(kReconnectPause);
      if (std::string refusal = mirror_.connect(); !refusal.empty()) {
        return refusal;
      }
    }
    line_.print("copy: both sides answer again, so a new pass begins");
    return {};
  }

  /// An idle worker of a job queue writes nothing, so no comparison can reveal it.
  void warn_of_blocked_clients() {
    if (const std::uint64_t count = mirror_.blocked_on_source(); count != 0) {
      line_.print(fmt::format(
          "warning: the source still has {}, such as idle workers of a job queue. Stop them before "
          "you use the target, or scheduled jobs will run on both sides.",
          counted_text(count, "blocked client", "blocked clients")));
    }
  }

  CopyVerdict foreign_verdict() const {
    return {CopyVerdict::Kind::Different,
            fmt::format("another client has written {} on the target, so the command has stopped "
                        "and kept it. If the application already uses the target, do not copy "
                        "again; the target may lack the source's last writes. Otherwise stop that "
                        "client, and run the command again with --replace.",
                        foreign_key_)};
  }

  std::string plan_text(const FirstChecks& checks) const {
    std::string types;
    for (const auto& [type, count] : checks.sampled_types) {
      types += fmt::format("{} {} of type {}", types.empty() ? "; a sample has" : ",", count, type);
    }
    return fmt::format("the target accepts the source's {}{}. Nothing was written.",
                       contents_text(mirror_.source_keys(), checks.libraries), types);
  }

  bool is_clean(const PassProgress& pass) const {
    return pass.is_complete && pass.differences.count == 0 && !mirror_.needs_pass();
  }

  static std::string difference_text(const PassProgress& pass) {
    return pass.differences.count == 0
               ? "a flush, a restart, a new database or moving slots disturbed the comparison"
               : pass.differences.example + " differed";
  }

  const Side& failed_side() const {
    const bool is_source = mirror_.target().failure() <= mirror_.source().failure();
    return is_source ? mirror_.source() : mirror_.target();
  }

  std::string failure_text() const {
    const Side& side = failed_side();
    return fmt::format("cannot {} at {}: {}",
                       &side == &mirror_.source() ? "read the source" : "write to the target",
                       host_and_port(side.url()), side.error());
  }

  std::string lag_text() const {
    const auto now = Clock::now();
    const std::chrono::duration<double> lag = now - synced_at_.value_or(now);
    return duration_text(lag.count()) + " behind";
  }

  std::string contents() const { return contents_text(mirror_.target_keys(), mirror_.libraries()); }

  CopyVerdict success(const std::string& opening) const {
    std::string text = opening + contents();
    if (!options_.follows && mirror_.deleted_keys() != 0) {
      text += fmt::format("; deleted {} that only the target had",
                          contents_text(mirror_.deleted_keys(), 0));
    }
    return {CopyVerdict::Kind::Equal, std::move(text)};
  }

  const CopyOptions& options_;
  ProgressLine& line_;
  Mirror mirror_;
  /// The target has every change that the source had at this time.
  std::optional<base::SteadyTime> synced_at_;
  std::string foreign_key_;  // From the last pass.
  unsigned outages_ = 0;     // Only those while the copy is meant to end.
  bool has_begun_ = false;
  bool has_explained_passes_ = false;
};

}  // namespace

CopyVerdict run_copy_job(const CopyOptions& options, ProgressLine& line) {
  return CopyJob(options, line).run();
}

}  // namespace kvferry::cli
