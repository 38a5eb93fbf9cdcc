// Importer: writes the keys and libraries of a restore to the ring, as ordered updates at
// DC_QUORUM. Each key is replaced within one log entry, so a client never sees a part of a value.
//
// Lifetime: The console's route and the callbacks in flight share it.
// Threads:  the first worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/base/callback.h"
#include "ring/model/backup.h"

namespace kvferry::convergence {

class EngineRunner;

/// The parts of an import are dropped if the next one does not arrive within this time.
inline constexpr base::Millis kImportPauseMax{30'000};

class Importer : public std::enable_shared_from_this<Importer> {
 public:
  using Done = base::Callback<void(ImportReply&&)>;

  explicit Importer(bool is_redis) : is_redis_(is_redis) {}

  /// `done` runs once, possibly before this returns. Only one import can be in parts at a time.
  void take(EngineRunner& runner, const Import& part, Done done);

 private:
  void write(EngineRunner& runner, Import::Kind kind, std::string bytes, Done done) const;

  const bool is_redis_;
  std::uint64_t id_ = 0;
  std::string parts_;
};

}  // namespace kvferry::convergence
