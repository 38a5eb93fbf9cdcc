#include "server/runtime/pools/delete_keeper.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <span>
#include <utility>

#include "core/base/check.h"
#include "proxy/placement/hash_crc.h"

namespace kvferry::runtime {

base::Result<std::shared_ptr<backend::DeleteLog>> DeleteLogs::open_log(const std::string& path,
                                                                       bool is_discovered) {
  if (std::shared_ptr<backend::DeleteLog> log = logs_[path].lock()) {
    return log;
  }
  if (logs_.size() > 2 * logs_in_use_) {
    std::erase_if(logs_, [](const auto& entry) { return entry.second.expired(); });
    logs_in_use_ = logs_.size();
  }
  const auto on_pending = [this, &loop = loop_] { loop.post([this] { wake_keepers(); }); };
  base::Result<std::shared_ptr<backend::DeleteLog>> opened =
      is_discovered ? backend::DeleteLog::open_discovered(path, on_pending)
                    : backend::DeleteLog::open(path, on_pending);
  if (opened) {
    logs_[path] = *opened;
  }
  return opened;
}

base::Result<ServerLogs> DeleteLogs::open(const backend::PoolOptions& pool,
                                          const placement::ServerOptions& server,
                                          const std::string& shard) {
  KVF_CHECK(pool.delete_log.is_on() && backend::holds_cache(pool));
  const bool is_discovered = pool.topology.kind != backend::TopologyKind::Fixed;
  placement::ServerOptions owner = server;
  if (!shard.empty()) {
    owner.host = pool.name + "-" + shard;  // The log passes from one primary to the next.
    owner.port = 0;
  } else if (server.discovery == placement::Discovery::Addresses) {
    owner.host = server.label;  // The addresses of a `dns+` entry may share its name as their host.
  }
  const std::string name = backend::delete_log_path(pool, owner);
  // Whether a copy is a leftover depends on the placement, so pools do not share these logs.
  const std::string own = fmt::format("{}.{:08x}", name, placement::hash_crc32a(pool.name));
  ServerLogs logs;
  const std::array wanted = {std::pair(&logs.missed, name),
                             std::pair(&logs.leftovers.of_others, own + ".guests"),
                             std::pair(&logs.leftovers.in_stand_ins, own + ".away")};
  for (const auto& [log, log_name] : std::span(wanted).first(pool.diversion.is_on() ? 3 : 1)) {
    auto opened = open_log(log_name, is_discovered);
    if (!opened) {
      return std::move(opened).error();
    }
    *log = std::move(opened).value();
  }
  return logs;
}

void DeleteLogs::wake_keepers() const {
  for (DeleteKeeper* const keeper : keepers_) {
    keeper->wake();
  }
}

DeleteKeeper::DeleteKeeper(const Setup& setup, ServerLogs logs)
    : setup_(setup),
      log_(std::move(logs.missed)),
      leftovers_(std::move(logs.leftovers)),
      tick_timer_(net::Timer::Callback::to<&DeleteKeeper::tick>(this)),
      attempt_timer_(net::Timer::Callback::to<&DeleteKeeper::attempt>(this)),
      reported_{.replayed = log_->figures().replayed} {}

DeleteKeeper::~DeleteKeeper() {
  setup_.context.delete_logs->remove(*this);
}

void DeleteKeeper::succeed(const DeleteKeeper& other) {
  if (other.log_ != log_ && other.leftovers_.in_stand_ins != nullptr) {
    inherited_ = {.missed = other.log_, .leftovers = other.leftovers_};
  }
}

/// Workers fill the inherited logs until they have the new snapshot, so the first tick that follows
/// the start reads them again.
void DeleteKeeper::start() {
  setup_.context.delete_logs->add(*this);
  ServerLogs inherited = inherited_;
  tick();
  inherited_ = std::move(inherited);
}

void DeleteKeeper::inherit() {
  if (const ServerLogs logs = std::exchange(inherited_, {}); logs.missed != nullptr) {
    log_->inherit(*logs.missed);
    leftovers_.in_stand_ins->inherit(*logs.leftovers.in_stand_ins);
  }
}

bool DeleteKeeper::may_flush() const {
  const backend::PoolOptions& options = setup_.options;
  if (options.delete_log.overflow == backend::OnOverflow::Auto) {
    return options.protocol != backend::Protocol::Redis ||
           options.on_return == backend::OnReturn::Flush;
  }
  return options.delete_log.overflow == backend::OnOverflow::Flush;
}

void DeleteKeeper::tick() {
  inherit();
  const base::Result<void> refreshed = log_->refresh();
  if (!std::exchange(has_reported_removal_, !refreshed) && !refreshed) {
    report(base::LogLevel::Error, "delete log was removed, and will not survive a restart", "error",
           refreshed.error().text());
  }
  for (const auto& log : {leftovers_.of_others, leftovers_.in_stand_ins}) {
    if (log != nullptr) {
      static_cast<void>(log->refresh());  // They share the directory, whose removal is reported.
    }
  }
  report_loss();
  const backend::DeleteStats now = log_->figures();
  if (!std::exchange(reported_.is_pending, now.is_pending) && now.is_pending) {
    report(base::LogLevel::Warning, "backend has missed deletes, and is withheld until the replay",
           "bytes", std::to_string(now.bytes));
  }
  if (!now.is_pending && now.replayed != reported_.replayed) {
    report(base::LogLevel::Notice, "missed deletes replayed", "count",
           std::to_string(now.replayed - std::exchange(reported_.replayed, now.replayed)));
  }
  wake();
  net::Loop& loop = setup_.context.loop;
  loop.timers().arm(tick_timer_, loop.now() + kSyncInterval);
}

bool DeleteKeeper::wake() {
  const bool is_pending = log_->is_pending();
  if (is_pending && replay_ == nullptr && !attempt_timer_.is_armed()) {
    setup_.context.loop.timers().arm(attempt_timer_, setup_.context.loop.now());
  }
  return is_pending;
}

bool DeleteKeeper::start_over() {
  replay_.reset();
  return wake();
}

void DeleteKeeper::attempt() {
  net::Loop& loop = setup_.context.loop;
  std::optional<backend::Endpoint> endpoint = setup_.endpoint();
  if (!endpoint) {
    return;
  }
  if (!log_->claim()) {
    loop.timers().arm(attempt_timer_, loop.now() + kRetryInterval);
    return;
  }
  const backend::PoolOptions& options = setup_.options;
  replay_ = std::make_unique<backend::DeleteReplay>(
      loop, *log_,
      backend::DeleteReplay::Setup{
          .endpoint = *std::move(endpoint),
          .timeout = std::max(options.check_timeout, options.timeout.value_or(base::Millis(0))),
          .flush = may_flush() ? std::optional(backend::flush_question(options, setup_.server))
                               : std::nullopt,
          .on_flushed =
              [this] {
                report(base::LogLevel::Warning, "backend flushed", "reason",
                       "its delete log was lost");
              },
          .on_caught_up = [this] { setup_.on_replayed({}); },
          .on_end = [this](const base::Result<void>& outcome) { on_end(outcome); }});
  if (log_->loss()) {
    report_loss();
    const base::Result<void> restarted =
        may_flush() ? log_->restart()
                    : base::Error(base::ErrorCode::InvalidInput, "the delete log is lost");
    if (!restarted) {
      on_end(restarted);
      return;
    }
  }
  replay_->start();
}

void DeleteKeeper::on_end(const base::Result<void>& outcome) {
  replay_.reset();
  if (outcome) {
    reported_failure_.clear();
  } else {
    const std::string& reason = outcome.error().text();
    if (std::exchange(reported_failure_, reason) != reason) {
      report(base::LogLevel::Warning, "cannot replay missed deletes", "error", reason);
    }
    net::Loop& loop = setup_.context.loop;
    loop.timers().arm(attempt_timer_, loop.now() + kRetryInterval);
  }
  setup_.on_replayed(outcome);
}

void DeleteKeeper::report_loss() {
  const std::optional<std::string> reason = log_->loss();
  const std::uint64_t losses = log_->figures().losses;
  if (reason && std::exchange(reported_.losses, losses) != losses) {
    report(base::LogLevel::Error,
           may_flush()
               ? "delete log is lost; the backend will be flushed"
               : "delete log is lost; empty the backend, then remove the file to readmit it",
           "reason", *reason);
  }
}

void DeleteKeeper::report(base::LogLevel level, std::string_view what, std::string_view field,
                          std::string_view value) const {
  setup_.context.log.write(level, "pool", what,
                           {{"pool", setup_.options.name},
                            {"backend", setup_.server.label},
                            {"file", log_->path()},
                            {field, value}});
}

}  // namespace kvferry::runtime
