#include "ring/model/store.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace kvferry::convergence {

void Store::erase_tombstones(std::span<const std::string> keys, Done<StoreOutcome> done) {
  struct Erasure {
    std::size_t open;
    Done<StoreOutcome> done;
    StoreOutcome outcome = StoreOutcome::Done;
  };
  const auto erasure = std::make_shared<Erasure>(Erasure{keys.size(), std::move(done)});
  for (const std::string& key : keys) {
    erase(key, [erasure](StoreOutcome outcome) {
      erasure->outcome = std::max(erasure->outcome, outcome);
      --erasure->open;
      if (erasure->open == 0) {
        erasure->done(StoreOutcome{erasure->outcome});
      }
    });
  }
}

}  // namespace kvferry::convergence
