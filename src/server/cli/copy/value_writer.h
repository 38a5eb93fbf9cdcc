// ValueWriter: rebuilds values in the selected database of a side, with ordinary commands.
//
// One pipeline is in flight while the next one is composed, so the target works while the source is
// read. A value is not written atomically.
//
// Threads: one.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "server/cli/copy/side.h"
#include "server/cli/copy/value_piece.h"

namespace kvferry::cli {

class ValueWriter {
 public:
  explicit ValueWriter(Side& side) : side_(side) {}

  /// An absent piece deletes its key.
  void write(const ValuePiece& piece);
  /// Sends the rest, and waits for all replies. It must precede any other use of the side,
  /// including connect().
  void drain();
  /// When the side last answered a write, or else when the writer was made.
  base::SteadyTime last_write() const noexcept { return last_write_; }

 private:
  void flush();
  void await_sent();

  Side& side_;
  CommandBatch open_;
  CommandBatch sent_;
  std::string commands_;
  base::SteadyTime last_write_ = std::chrono::steady_clock::now();
};

}  // namespace kvferry::cli
