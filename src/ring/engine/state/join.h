// Join: waits for several asynchronous steps, and reports whether all of them succeeded.
//
//   const auto join = Join::start(done);
//   for (...) { begin_step(join->branch()); }
//   join->close();
//
// Threads: Only the engine's thread uses this code.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>

#include "core/base/callback.h"
#include "core/base/check.h"

namespace kvferry::convergence {

/// A callback that receives true if an asynchronous step has succeeded, and false otherwise.
using StepDone = base::Callback<void(bool)>;

class Join : public std::enable_shared_from_this<Join> {
 public:
  explicit Join(StepDone done) : done_(std::move(done)) {}
  static std::shared_ptr<Join> start(StepDone done) {
    return std::make_shared<Join>(std::move(done));
  }

  /// Adds a step, and returns the function that the step must call exactly once with its success.
  auto branch() {
    KVF_CHECK(open_ != 0);
    ++open_;
    return [join = shared_from_this()](bool has_succeeded) { join->close(has_succeeded); };
  }
  /// Declares that no more steps follow. The creator of the Join must call it exactly once, after
  /// the last branch(). `done` runs once all steps have ended too, which may be before close()
  /// returns.
  void close(bool has_succeeded = true) {
    KVF_CHECK(open_ != 0);
    has_succeeded_ = has_succeeded_ && has_succeeded;
    if (--open_ == 0) {
      std::exchange(done_, {})(has_succeeded_);
    }
  }

 private:
  StepDone done_;
  std::size_t open_ = 1;
  bool has_succeeded_ = true;
};

}  // namespace kvferry::convergence
