#include "server/cli/resize/resize_job.h"

#include <chrono>
#include <cstdio>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>
#include <utility>

#include "core/base/check.h"
#include "core/base/printable.h"
#include "core/base/text.h"
#include "proxy/backend/server_credentials.h"
#include "server/cli/backup/transfer_text.h"
#include "server/cli/resize/obstacles.h"

namespace kvferry::cli {
namespace {

using route::MoveTask;

/// The first step gives up after this many counts have failed. A busy crawler fails a few.
constexpr std::uint32_t kFailedCountsMax = 6;
/// More keys at their new place than this many times those still to move are no mere leftovers.
constexpr std::uint64_t kArrivedRatioMax = 2;
/// This many status lines are remembered, so that none of them is repeated.
constexpr std::size_t kToldLinesMax = 1000;

std::string unowned_keys_text(std::uint64_t count) {
  return fmt::format(
      "the servers have {} that they do not own, which the resize would delete. An earlier list of "
      "servers may have left them. But if scripts have formed their names, they are in use, and "
      "the "
      "resize would also part other such keys from their scripts; give those keys a hash tag "
      "first\n",
      contents_text(count, 0));
}

void say(const std::string& text) {
  print_lines(text, stdout);
}

std::size_t own_client_count(const runtime::Server& server) {
  return server.listeners().empty() ? 0 : server.listeners().front().clients->count();
}

}  // namespace

void print_lines(std::string_view text, std::FILE* out) {
  while (!text.empty()) {
    const std::string line = base::terminal_safe(base::take_until(text, "\n")) + "\n";
    static_cast<void>(std::fputs(line.c_str(), out));
  }
  static_cast<void>(std::fflush(out));
}

ResizeJob::ResizeJob(Setup setup)
    : setup_(std::move(setup)), record_(setup_.record), surveyor_(setup_.ignored) {}

config::Model ResizeJob::model() const {
  // The address is taken before the operator is asked about anything that follows.
  const bool takes_address = step() == ResizeStep::Checking && concerns_.has_value();
  return setup_.plan.model_of(takes_address ? ResizeStep::Waiting : step(), mover_);
}

void ResizeJob::on_tick(runtime::Server& server) {
  now_ = std::chrono::steady_clock::now();
  has_asked_ = false;
  if (std::exchange(server_, &server) == nullptr && step() != ResizeStep::Checking) {
    say(fmt::format("continuing from {}", setup_.state.path()));
    announce_step();
  }
  if (is_over_) {
    return;
  }
  if (step() == ResizeStep::Moved && !setup_.only_checks) {
    follow_own_clients();
    return;
  }
  follow_surveys();
  if (!record_.intruder.empty() && !setup_.only_checks &&
      is_confirmed(fmt::format("another client has used the servers during the move: {}\nIt may "
                               "have missed keys, and its writes may be lost. To accept that",
                               record_.intruder))) {
    record_.intruder.clear();
    record();
  }
  if (is_over_ || !survey_) {
    order(MoveTask::None);
  } else if (!counts_) {
    follow_count(*survey_);
  } else if (concerns_ != "") {
    follow_obstacles(*counts_, *survey_);
  } else {
    follow_work(*survey_);
  }
}

void ResizeJob::on_stopping(const runtime::Server& server) {
  order(MoveTask::None);
  if (std::exchange(is_over_, true)) {
    return;
  }
  if (step() == ResizeStep::Checking || setup_.only_checks) {
    failure_ = "stopped before anything was changed";
  } else if (step() != ResizeStep::Moved) {
    failure_ =
        "stopped before the end; run the same command to continue, or exchange the files to "
        "go back";
  } else if (const std::size_t clients = own_client_count(server); clients != 0) {
    failure_ = fmt::format("stopped with {} clients left; give every proxy {}", clients,
                           setup_.plan.files().new_path);
  } else {
    setup_.state.remove();
  }
}

void ResizeJob::end(std::string failure) {
  failure_ = std::move(failure);
  is_over_ = true;
  server_->request_drain();
}

bool ResizeJob::record() {
  const auto written = setup_.state.write(record_);
  if (!written) {
    end(written.error().text());
  }
  return written.has_value();
}

void ResizeJob::enter(ResizeStep next) {
  KVF_CHECK(!setup_.only_checks && next > step());
  KVF_CHECK(next != ResizeStep::Moved || record_.intruder.empty());
  order(MoveTask::None);
  record_.step = next;
  if (!record()) {
    return;
  }
  if (const auto applied = server_->reload_now(std::nullopt); !applied) {
    end(applied.error().text());
    return;
  }
  announce_step();
}

void ResizeJob::announce_step() {
  const ResizeFiles& files = setup_.plan.files();
  if (setup_.only_checks) {
    return;
  }
  const config::Endpoint entrance =
      setup_.plan.entrance(server_->listeners().front().address.port());
  if (step() == ResizeStep::Waiting) {
    say(fmt::format("serving pool '{}' as in {}, and recording the progress in {}", files.pool,
                    files.old_path, setup_.state.path()));
    say(fmt::format(
        "In every proxy, keep the pool's other settings, and replace {} by:",
        setup_.plan.has_fixed_servers() ? "its servers" : "its servers, groups or Sentinels"));
    say(fmt::format("  servers: [\"{}:1\"]", entrance.to_string()));
    if (setup_.plan.flushes_returning_servers()) {
      say("The resize refuses flushes, so also set:\n  on_return: serve");
    }
  } else if (step() == ResizeStep::Moving) {
    say(fmt::format("moving keys, and serving them from both placements at {}",
                    entrance.to_string()));
  } else {
    say(fmt::format("all keys are moved; now give every proxy {}", files.new_path));
    served_at_ = now_;
  }
}

void ResizeJob::follow_surveys() {
  if (pending_.valid()) {
    if (pending_.wait_for(base::Millis(0)) == std::future_status::ready) {
      on_survey(pending_.get());
    }
    return;
  }
  if (now_ - pending_since_ < setup_.times.survey_interval || server_->pools().is_resolving()) {
    return;
  }
  pending_since_ = now_;
  auto servers = present_servers();
  if (!servers) {
    on_survey(servers.error());
    return;
  }
  pending_ = std::async(std::launch::async,
                        [this, all = std::move(servers).value()] { return surveyor_.survey(all); });
}

base::Result<std::vector<ProbedServer>> ResizeJob::present_servers() const {
  std::vector<ProbedServer> servers;
  for (const std::string_view name : {kOldPoolName, kNewPoolName}) {
    const pool::PoolSnapshot& pool = *server_->pools().keeper_of(std::string(name))->snapshot();
    if (pool.shard_count() == 0) {
      return base::Error(base::ErrorCode::NotFound,
                         fmt::format("the servers of pool '{}' are not known", name));
    }
    for (std::size_t i = 0; i < pool.shard_count(); ++i) {
      const placement::ServerOptions& server = pool.options.servers[i];
      if (!pool.addresses[i].is_set()) {
        return base::Error(base::ErrorCode::NotFound, "server " + server.label + " has no address");
      }
      const net::TlsContextPtr tls = pool.tls_of(i);
      const bool has_sni = tls != nullptr && !tls->options().sni.empty();
      servers.push_back({.label = server.label,
                         .address = pool.addresses[i],
                         .is_redis = pool.options.protocol == backend::Protocol::Redis,
                         .is_old = name == kOldPoolName,
                         .login = backend::greeting_of(pool.options, server),
                         .socket = {.timeout = kProbeTimeout,
                                    .tls = tls,
                                    .tls_name = has_sni ? tls->options().sni : server.host}});
    }
  }
  return servers;
}

void ResizeJob::on_survey(base::Result<ServerSurvey> survey) {
  if (!survey) {
    survey_.reset();
    quiet_since_.reset();
    if (step() == ResizeStep::Checking || setup_.only_checks) {
      end(survey.error().text());
    } else {
      show_status("paused: " + survey.error().text());
    }
    return;
  }
  had_others_at_start_ = had_others_at_start_.value_or(!survey->is_clear);
  if (survey->is_clear) {
    cleared_at_ = pending_since_;
    quiet_since_ = quiet_since_.value_or(now_);
  } else if (!survey->others.empty()) {
    quiet_since_.reset();
    on_other_clients(*survey);
  }
  survey_ = std::move(survey).value();
}

void ResizeJob::on_other_clients(const ServerSurvey& survey) {
  if (step() == ResizeStep::Checking || setup_.only_checks) {
    return;
  }
  show_status(fmt::format(
      "{}, because the servers have other clients:\n  {}\nSend them here, or excuse those that use "
      "no key with --ignore {}",
      step() == ResizeStep::Moving ? "paused" : "waiting", fmt::join(survey.others, "\n  "),
      survey.has_short_lived ? "short-lived" : "ADDRESS"));
  if (step() == ResizeStep::Moving && survey.is_certain && record_.intruder.empty()) {
    record_.intruder = survey.others.front();
    record();
  }
}

route::MoveReport ResizeJob::order(MoveTask task) {
  if (std::exchange(task_, task) == MoveTask::None && task != MoveTask::None) {
    told_.clear();
  }
  mover_->give({.task = task,
                .identities = survey_ ? survey_->identities : route::ServerIdentities(),
                .first_database = setup_.plan.first_database(),
                .keeps_two_values = !record_.intruder.empty()});
  route::MoveReport report = mover_->report();
  done_at_ = report.is_done ? std::optional(done_at_.value_or(now_)) : std::nullopt;
  // Every reload fails the round that it interrupts.
  if (report.failed_rounds > 1) {
    show_status("cannot go on yet: " + report.error);
  }
  return report;
}

void ResizeJob::follow_count(const ServerSurvey& survey) {
  const route::MoveReport report = order(MoveTask::Count);
  const bool is_first_step = step() == ResizeStep::Checking;
  if (report.failed_rounds >= kFailedCountsMax && (is_first_step || setup_.only_checks)) {
    end(report.error);
  }
  if (!report.is_done) {
    return;
  }
  const route::KeyCounts& counts = report.counts;
  const std::string doubt = step() < ResizeStep::Moving ? doubt_about(counts) : "";
  if (!doubt.empty() && !setup_.only_checks &&
      !is_confirmed(doubt + "\nIf they are leftovers that may be deleted")) {
    return;
  }
  counts_ = counts;
  may_delete_ = may_delete_ || !doubt.empty();
  const double share = static_cast<double>(counts.to_move) /
                       static_cast<double>(std::max<std::uint64_t>(counts.placed, 1));
  say(step() >= ResizeStep::Moving ? fmt::format("{} keys have yet to move", counts.to_move)
                                   : fmt::format("{:.1f} % of the keys will move: {} of {}",
                                                 100 * share, counts.to_move, counts.placed));
  if (setup_.only_checks) {
    for (const std::string& server : survey.blind) {
      say(fmt::format("server {} does not list its clients, so the move will need --confirm",
                      server));
    }
    const std::string obstacles = refusals(counts, survey) + concerns(counts, survey);
    if (doubt.empty() && obstacles.empty()) {
      say("the check has found no obstacle");
    }
    end(doubt.empty() ? obstacles : doubt);
  }
}

/// A later step has clients, which a refusal must not leave without their pool.
void ResizeJob::follow_obstacles(const route::KeyCounts& counts, const ServerSurvey& survey) {
  order(MoveTask::None);
  const bool is_first_step = step() == ResizeStep::Checking;
  if (!concerns_) {
    if (const std::string refused = refusals(counts, survey); !refused.empty()) {
      is_first_step ? end(refused) : show_status("paused: " + refused);
      return;
    }
    concerns_ = concerns(counts, survey);
    may_evict_ = !find_lack_of_room(counts, survey).empty();
    may_delete_ = may_delete_ || counts.unowned != 0;
    if (const auto applied = is_first_step && !concerns_->empty()
                                 ? server_->reload_now(std::nullopt)
                                 : base::Result<void>();
        !applied) {
      end(applied.error().text());
      return;
    }
  }
  if (concerns_->empty() || is_confirmed(*concerns_ + "To accept that")) {
    concerns_ = "";
    if (is_first_step) {
      enter(ResizeStep::Waiting);
    }
  }
}

std::string ResizeJob::refusals(const route::KeyCounts& counts, const ServerSurvey& survey) const {
  // A large key can be deleted at any time, so in later steps the mover reports it.
  return (setup_.plan.holds_cache() ? "" : find_lack_of_room(counts, survey)) +
         (step() == ResizeStep::Checking ? find_oversized_keys(counts, survey) : "") +
         (step() < ResizeStep::Moving
              ? find_unreadable_dumps(counts, survey, MoveDirection::Forward)
              : "");
}

std::string ResizeJob::concerns(const route::KeyCounts& counts, const ServerSurvey& survey) const {
  const bool has_unowned = step() < ResizeStep::Moving && !may_delete_ && counts.unowned != 0;
  return (setup_.plan.holds_cache() ? find_lack_of_room(counts, survey) : "") +
         (step() == ResizeStep::Checking
              ? find_unreadable_dumps(counts, survey, MoveDirection::Back)
              : "") +
         (has_unowned ? unowned_keys_text(counts.unowned) : "");
}

bool ResizeJob::awaits_eviction_answer(const ServerSurvey& survey) {
  for (const auto& [identity, server] : survey.servers) {
    const std::uint64_t evicted = evictions_.count_evicted(server.facts).value_or(0);
    if (evicted != 0 && eviction_.empty() && !may_evict_) {
      eviction_ = fmt::format(
          "the move has failed, because server {} has evicted {}. The pool is still served. Raise "
          "that server's memory limit, or go back\nTo accept the loss and go on",
          server.label, contents_text(evicted, 0));
    }
  }
  if (!eviction_.empty() && is_confirmed(eviction_)) {
    eviction_.clear();
    evictions_ = {};
  }
  return !eviction_.empty();
}

/// The resize would delete these keys as leftovers, so it must be plausible that they are.
std::string ResizeJob::doubt_about(const route::KeyCounts& counts) const {
  const ResizeFiles& files = setup_.plan.files();
  const std::string advice = fmt::format(
      "Check that the proxies run with {}. If a resize was interrupted, name its state file "
      "with --state, because {} does not record it.",
      files.old_path, setup_.state.path());
  if (counts.on_added != 0) {
    return fmt::format(
        "the servers that {} adds are not empty: their count of keys is {}. Empty them if nothing "
        "needs those keys. {}",
        files.new_path, counts.on_added, advice);
  }
  // An interrupted resize has left the servers without other clients.
  const std::uint64_t plausible =
      had_others_at_start_.value_or(false) ? kArrivedRatioMax * counts.to_move : 0;
  if (step() == ResizeStep::Checking && counts.arrived > plausible) {
    return fmt::format("{} keys lie where {} places them, and not where {} does. {}",
                       counts.arrived, files.new_path, files.old_path, advice);
  }
  return {};
}

void ResizeJob::follow_work(const ServerSurvey& survey) {
  const bool is_moving = step() == ResizeStep::Moving;
  if (!is_moving && !survey.blind.empty() && !is_blindness_accepted_) {
    is_blindness_accepted_ = is_confirmed(
        fmt::format("these servers do not list their clients: {}\nOnce no proxy uses them directly",
                    fmt::join(survey.blind, ", ")));
    order(MoveTask::None);
    return;
  }
  if ((is_moving && awaits_eviction_answer(survey)) || !quiet_since_ ||
      now_ - *quiet_since_ < setup_.times.quiet) {
    order(MoveTask::None);
    return;
  }
  const MoveTask cleaning = may_delete_ ? MoveTask::RemoveLeftovers : MoveTask::CountLeftovers;
  const route::MoveReport report = order(is_moving ? MoveTask::Move : cleaning);
  if (!is_moving && told_.insert("leftovers").second) {
    say("the servers have no other clients; looking for leftovers");
  }
  if (task_ == MoveTask::CountLeftovers && report.is_done && report.counts.unowned != 0) {
    may_delete_ = is_confirmed(unowned_keys_text(report.counts.unowned) + "To accept that");
  } else if (done_at_ && cleared_at_ > *done_at_) {
    on_work_done(report);
  } else if (is_moving && report.failed_rounds == 0) {
    show_status(fmt::format("moved {} of about {} keys", report.moved, report.counts.to_move));
  }
}

void ResizeJob::on_work_done(const route::MoveReport& report) {
  if (step() == ResizeStep::Waiting) {
    say(fmt::format("removed {} leftovers", report.removed));
    enter(ResizeStep::Moving);
  } else if (record_.intruder.empty()) {
    say(fmt::format("moved {} keys in the background", report.moved));
    enter(ResizeStep::Moved);
  } else {
    show_status("no key is left to move, but the resize ends only after --confirm");
  }
}

void ResizeJob::follow_own_clients() {
  if (own_client_count(*server_) != 0) {
    served_at_ = now_;
    has_told_idle_ = false;
  } else if (now_ - served_at_ >= setup_.times.progress_interval &&
             !std::exchange(has_told_idle_, true)) {
    say("the last client has left; Ctrl-C ends the resize");
  }
}

bool ResizeJob::is_confirmed(const std::string& question) {
  if (std::exchange(has_asked_, true)) {
    return false;
  }
  const bool has_answer = unlink(confirmation_path(setup_.state.path()).c_str()) == 0;
  if (question != question_) {
    question_ = question;  // An answer that came before it does not count.
    say(fmt::format("{}, run:\n  {}", question, setup_.confirm_command));
    return false;
  }
  if (has_answer) {
    question_.clear();
    say("confirmed");
  }
  return has_answer;
}

void ResizeJob::show_status(const std::string& text) {
  // Only the numbers and addresses after the first word change often.
  const auto first_word = [](std::string_view line) { return line.substr(0, line.find(' ')); };
  if (!told_.contains(text) && (first_word(text) != first_word(status_) ||
                                now_ - status_at_ >= setup_.times.progress_interval)) {
    if (told_.size() >= kToldLinesMax) {
      told_.clear();
    }
    told_.insert(text);
    status_ = text;
    status_at_ = now_;
    say(text);
  }
}

}  // namespace kvferry::cli
