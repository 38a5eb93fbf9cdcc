#include "proxy/backend/deletes/failed_writes.h"

#include <utility>

#include "core/call/reply_callbacks.h"

namespace kvferry::backend {

FailedWrites::FailedWrites(const PoolOptions& pool, std::shared_ptr<BackendHealth> health,
                           std::shared_ptr<DeleteLog> log, const KeyUses& uses)
    : health_(std::move(health)),
      log_(pool.diversion.by_ejection ? std::move(log) : nullptr),
      limit_(log_limit_of(pool)) {
  for (const KeyUse& use : uses.keys) {
    if (replaces_value(use.access)) {
      has_writes_ = true;
      pack_delete(use.record, records_);
    }
  }
}

void FailedWrites::note(call::Failure failure) const {
  using Kind = call::FailureKind;
  if (!has_writes_ || !failure || failure.kind == Kind::Overload ||
      failure.kind == Kind::Rejected || failure.kind == Kind::Draining) {
    return;
  }
  health_->set_missed_write(true);
  if (log_ != nullptr) {
    log_->append(records_, limit_);  // If the log is full, the client has its error anyway.
  }
}

void FailedWrites::watch(call::Call& call) const {
  if (has_writes_) {
    call::watch_reply(call, [*this](const call::ReplyPart& part) { note(part.failure); });
  }
}

}  // namespace kvferry::backend
