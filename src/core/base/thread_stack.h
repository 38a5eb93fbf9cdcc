// The stack size of the threads that the server starts.
//
// glibc takes the default from `ulimit -s`, and gives a thread only 2 MiB if that is unlimited. A
// script's deepest recursion needs more.
#pragma once

#include <cstddef>

#include "core/base/result.h"

namespace kvferry::base {

inline constexpr std::size_t kThreadStackBytes = std::size_t{8} << 20;
/// A stack frame must not step over the guard, and those of Lua's libraries exceed a page.
inline constexpr std::size_t kStackGuardBytes = std::size_t{1} << 20;

/// Gives at least these sizes to every thread that the process starts from now on.
Result<void> secure_thread_stacks();

}  // namespace kvferry::base
