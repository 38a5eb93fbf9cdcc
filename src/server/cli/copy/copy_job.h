// Runs a copy from its first check to its verdict, and reports what it does.
//
//   without `follows`:  check --> pass --> wait --> do counters prove no change? --> equal
//                                                       `--> comparing pass --> equal or different
//
//   with `follows`:     check --> pass <--> changed keys
//                                  `--(finish)--> wait and compare, until there is no difference
//
// After a temporary failure it connects again and starts a new pass. It keeps no state on disk,
// because a pass finds out what is left to do.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "core/base/clock.h"
#include "server/cli/copy/side.h"
#include "server/cli/ring/terminal_text.h"

namespace kvferry::cli {

struct CopyOptions {
  SideOptions source{};
  SideOptions target{};  // Its URL names a database if and only if the source's does.
  bool may_replace = false;
  bool follows = false;
  bool only_checks = false;
  /// Success needs a source that has not changed for this long, which reveals a forgotten writer.
  base::Millis quiet_time{3'000};
  /// Returns true once the operator has asked a following copy to finish.
  std::function<bool()> should_finish{};
};

struct CopyVerdict {
  enum class Kind : std::uint8_t { Equal, Failed, Different };

  Kind kind = Kind::Failed;
  std::string text{};
};

CopyVerdict run_copy_job(const CopyOptions& options, ProgressLine& line);

}  // namespace kvferry::cli
