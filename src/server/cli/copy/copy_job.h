// Runs a copy from its first check to its verdict, and reports what it does.
//
//   without `follows`:  check --> pass --> counters prove that nothing has changed? --> equal
//                                              `--> comparing pass --> equal or different
//
//   with `follows`:     check --> pass <--> changed keys
//                                  `--(finish)--> comparing passes until one finds no difference
//
// After a temporary failure it connects again and starts a new pass. It keeps no state on disk,
// because a pass finds out what is left to do.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "server/cli/copy/side.h"
#include "server/cli/ring/terminal_text.h"

namespace kvferry::cli {

struct CopyOptions {
  SideOptions source{};
  SideOptions target{};  // Its URL names a database if and only if the source's does.
  bool may_replace = false;
  bool follows = false;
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
