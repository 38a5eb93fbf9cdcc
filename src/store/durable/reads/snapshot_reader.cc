#include "store/durable/reads/snapshot_reader.h"

#include <optional>
#include <string>

#include "store/durable/engine/engine.h"

namespace kvferry::durable {

SnapshotReader::SnapshotReader(Shared& shared)
    : shared_(shared),
      workspace_(overlay_, shared.options.item_bytes_max, shared.log, shared.options.budget),
      counted_(shared, workspace_.stats()) {}

ReadResult SnapshotReader::run(Job& job, Reach reach) {
  const EngineGate::Lease lease(shared_.gate);
  const Engine* const engine = lease.engine();
  if (engine == nullptr) {
    return ReadResult::Declined;
  }
  const std::uint64_t drop_count = engine->drop_count();
  const Fault fault = run_on(engine->snapshot(), job, reach);
  if (fault == Fault::Unreadable && reach == Reach::Memory) {
    return ReadResult::NeedsDisk;
  }
  // Decline a read that has met an expired item, because the executor may have extended its expiry
  // with a write that is not committed yet.
  const bool is_sound = fault == Fault::None && !workspace_.effect().has_met_expired &&
                        engine->drop_count() == drop_count;
  return is_sound ? ReadResult::Done : ReadResult::Declined;
}

Fault SnapshotReader::run_on(const std::shared_ptr<const Snapshot>& snapshot, Job& job,
                             Reach reach) {
  if (last_snapshot_.lock() != snapshot) {
    std::string bytes;
    const std::optional<State> state =
        snapshot->get(kStateKey, bytes, reach) ? parse_state(bytes) : std::nullopt;
    if (!state) {
      return Fault::Unreadable;
    }
    workspace_.reset(*state);
    overlay_.clear();
    last_snapshot_ = snapshot;
  }
  const std::int64_t now_ms = shared_.options.now_ms();
  if (workspace_.is_flush_due(now_ms)) {
    return Fault::NotWritable;
  }
  overlay_.set_engine(snapshot.get());
  overlay_.set_reach(reach);
  workspace_.begin_job(now_ms);
  job.run(workspace_);
  overlay_.set_engine(nullptr);
  return workspace_.end_job().fault;
}

}  // namespace kvferry::durable
