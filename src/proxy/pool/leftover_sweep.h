// LeftoverSweep deletes the values that diverted writes have left on substitutes, where the next
// outage would find them again. Each new snapshot of the pool starts a pass over the logs of
// leftovers, on the first worker that receives it.
//
// A pass deletes only copies to which this proxy no longer sends requests, so it can be repeated at
// any time. A log is emptied once it lists no other copy and no server settles. That last pass also
// finds the writes that were in flight during an earlier one.
//
// A pass has one small batch in flight, so the substitute's own clients hardly wait. It runs on a
// worker because a stand-in may be the embedded store.
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "core/net/timer.h"
#include "proxy/pool/copy_deleter.h"

namespace kvferry::pool {

inline constexpr std::size_t kSweepBatchBytesMax = std::size_t{16} << 10;
/// The pause after a batch that has failed, and while another worker holds a log.
inline constexpr base::Millis kSweepRetryInterval{200};

class LeftoverSweep {
 public:
  /// `deleter` must outlive this object.
  explicit LeftoverSweep(const CopyDeleter& deleter)
      : deleter_(deleter), timer_(net::Timer::Callback::to<&LeftoverSweep::step>(this)) {}
  LeftoverSweep(const LeftoverSweep&) = delete;
  LeftoverSweep& operator=(const LeftoverSweep&) = delete;
  ~LeftoverSweep() { stop(); }

  /// Reports that the pool has a new snapshot.
  void follow();
  void stop();

 private:
  /// The progress in one log, on which it holds the claim.
  struct Pass;

  void step();
  /// Returns false while the log with the number `next_log_` has more to do.
  bool sweep_log(const PoolSnapshot& pool);
  bool send_batch(const PoolSnapshot& pool);
  void delete_copy(const PoolSnapshot& pool, const backend::DeleteRecord& record);
  void restart_lost_log(const PoolSnapshot& pool);
  void wait(base::Millis pause);

  const CopyDeleter& deleter_;
  net::Timer timer_;
  std::size_t next_log_ = 0;  // Each server has two: PoolSnapshot::Leftovers.
  std::shared_ptr<Pass> pass_;
};

}  // namespace kvferry::pool
