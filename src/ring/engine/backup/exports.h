// Exports: the backups that are reading ranges from this node.
//
// Lifetime: The Node owns it.
// Threads:  one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "ring/engine/state/join.h"
#include "ring/engine/state/messenger.h"
#include "ring/log/ports.h"

namespace kvferry::convergence {

class RangeExport;

inline constexpr std::size_t kExportsMax = 8;
/// An export ends if its next page is not requested within this time.
inline constexpr base::Millis kExportIdleMax{30'000};

class Exports {
 public:
  explicit Exports(Node& node) : node_(node) {}

  void serve(const Export& request, Respond<ExportReply> respond);
  bool empty() const noexcept { return open_.empty(); }
  /// A replica calls these two inside the turnstile, around each work that saves marks. The work
  /// must wait for `done`, which may run before the call returns.
  void before_work(const Stamp& ballot, const log::Work& work, StepDone done);
  void after_work(const Stamp& ballot, const log::Work& work);
  void tick();

 private:
  Node& node_;
  std::map<std::uint64_t, std::shared_ptr<RangeExport>> open_;  // By Export::id.
};

}  // namespace kvferry::convergence
