#include "proxy/pool/leftover_sweep.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "proxy/backend/deletes/delete_log.h"
#include "proxy/pool/diversion.h"

namespace kvferry::pool {

using backend::DeleteRecord;

struct LeftoverSweep::Pass {
  std::shared_ptr<backend::DeleteLog> log;
  std::uint32_t server = 0;
  bool is_in_stand_ins = false;
  bool has_kept = false;  // The log lists a copy that is still in use.
  std::uint64_t done_bytes = 0;
  // The batch in flight.
  std::uint64_t batch_bytes = 0;
  std::size_t open = 0;
  bool has_failed = false;
};

namespace {

bool has_unsettled_server(const PoolSnapshot& pool) {
  return pool.diversion != nullptr && std::ranges::count(pool.diversion->is_unsettled, true) != 0;
}

bool is_absent_server(const PoolSnapshot& pool, std::uint32_t server) {
  return pool.diversion != nullptr && pool.diversion->is_absent[server];
}

}  // namespace

void LeftoverSweep::follow() {
  stop();
  const PoolSnapshot& pool = *deleter_.snapshot();
  if (pool.is_sweep_taken != nullptr && !pool.is_sweep_taken->exchange(true)) {
    next_log_ = 0;
    wait(base::Millis(0));
  }
}

void LeftoverSweep::stop() {
  timer_.cancel();
  if (const std::shared_ptr<Pass> pass = std::move(pass_)) {
    pass->log->release();
  }
}

void LeftoverSweep::wait(base::Millis pause) {
  net::Loop& loop = deleter_.context().loop;
  loop.timers().arm(timer_, loop.now() + pause);
}

void LeftoverSweep::step() {
  const PoolSnapshot& pool = *deleter_.snapshot();
  for (; next_log_ < 2 * pool.leftovers.size(); ++next_log_) {
    if (!sweep_log(pool)) {
      return;
    }
    stop();
  }
}

bool LeftoverSweep::sweep_log(const PoolSnapshot& pool) {
  if (pass_ == nullptr) {
    const auto server = static_cast<std::uint32_t>(next_log_ / 2);
    const bool is_in_stand_ins = next_log_ % 2 == 1;
    const PoolSnapshot::Leftovers& logs = pool.leftovers[server];
    const auto& log = is_in_stand_ins ? logs.in_stand_ins : logs.of_others;
    const bool is_in_use = is_in_stand_ins && (is_absent_server(pool, server) ||
                                               pool.delete_logs[server]->is_pending());
    if (is_in_use || !log->is_pending()) {
      return true;
    }
    if (!log->claim()) {
      wait(kSweepRetryInterval);
      return false;
    }
    pass_ = std::make_shared<Pass>(
        Pass{.log = log, .server = server, .is_in_stand_ins = is_in_stand_ins});
  }
  if (pass_->log->loss()) {
    restart_lost_log(pool);
    return true;
  }
  if (!std::exchange(pass_->has_failed, false)) {
    pass_->done_bytes += pass_->batch_bytes;
  }
  return send_batch(pool);
}

/// Only a flush can remove the leftovers that a lost log has listed. The server's own log decides
/// whether that is allowed. The items of a gutter expire by themselves.
void LeftoverSweep::restart_lost_log(const PoolSnapshot& pool) {
  if (pool.diversion != nullptr && !has_unsettled_server(pool)) {
    return;  // No key has returned yet.
  }
  if (!pass_->is_in_stand_ins) {
    pool.delete_logs[pass_->server]->lose("the log of its leftovers was lost");
  }
  if (pass_->log->restart()) {
    pass_->log->read(backend::kDeleteOverheadBytes, 0);  // This empties it.
  }
}

/// Returns true if the log has no further batch.
bool LeftoverSweep::send_batch(const PoolSnapshot& pool) {
  Pass& pass = *pass_;
  if ((pass.has_kept || has_unsettled_server(pool)) &&
      pass.done_bytes >= pass.log->figures().bytes) {
    return true;  // Another read would empty the log.
  }
  std::optional<std::string> bytes = pass.log->read(pass.done_bytes, kSweepBatchBytesMax);
  if (bytes && !bytes->empty() && backend::parse_deletes(*bytes).records.empty()) {
    bytes = pass.log->read(pass.done_bytes,
                           backend::kDeleteOverheadBytes + backend::kDeleteKeyBytesMax);
  }
  if (bytes && bytes->empty()) {
    return true;
  }
  backend::ParsedDeletes parsed = bytes ? backend::parse_deletes(*bytes) : backend::ParsedDeletes();
  if (parsed.records.empty()) {
    pass.log->lose("a record is damaged");
  }
  parsed.records.resize(
      std::min<std::size_t>(parsed.records.size(), pool.options.max_inflight / 4 + 1));
  pass.batch_bytes = 0;
  pass.open = 1;
  for (const DeleteRecord& record : parsed.records) {
    pass.batch_bytes += backend::kDeleteOverheadBytes + record.key.size();
    if (record.kind != DeleteRecord::Kind::Flush) {
      delete_copy(pool, record);
    }
  }
  if (--pass.open == 0) {
    wait(pass.has_failed ? kSweepRetryInterval : base::Millis(0));
  }
  return false;
}

void LeftoverSweep::delete_copy(const PoolSnapshot& pool, const DeleteRecord& record) {
  Pass& pass = *pass_;
  std::uint64_t unused_random_state = 1;
  if (!pass.is_in_stand_ins &&
      pool.placement->select(record.key, unused_random_state) == pass.server) {
    // A reload may also have made the substitute the key's home.
    pass.has_kept =
        pass.has_kept || (pool.diversion != nullptr && !pool.diversion->is_plain(record.key));
    return;
  }
  if (!pass.is_in_stand_ins && is_absent_server(pool, pass.server)) {
    pass.has_failed = !log_missed_delete(pool, pass.server, record) || pass.has_failed;
    return;
  }
  const std::uint32_t place = pass.is_in_stand_ins ? placement::kNoServer : pass.server;
  pass.open += deleter_.replies_from(place);
  // The pass ends before this object does.
  deleter_.send(
      place, record, {}, [this, weak = std::weak_ptr(pass_)](CopyDeleter::Outcome outcome) {
        if (const std::shared_ptr<Pass> running = weak.lock()) {
          running->has_failed = running->has_failed || outcome != CopyDeleter::Outcome::Deleted;
          if (--running->open == 0) {
            wait(running->has_failed ? kSweepRetryInterval : base::Millis(0));
          }
        }
      });
}

}  // namespace kvferry::pool
