// KVF_AUDIT asserts an invariant that is too costly for KVF_CHECK, or that must not end a user's
// server because only the validation of a peer's message or a store's reply upholds it.
//
// Debug builds evaluate it like KVF_DCHECK. Release builds contain it too, but evaluate it only
// after a test has set `are_audits_on`. The simulation can thus audit the code that users run.
//
// Threads: Set `are_audits_on` only while no other thread runs the ring's code.
#pragma once

#include "core/base/check.h"

namespace kvferry::convergence {

#ifdef NDEBUG
inline bool are_audits_on = false;
#else
inline bool are_audits_on = true;
#endif

}  // namespace kvferry::convergence

#define KVF_AUDIT(condition)                                                  \
  do {                                                                        \
    if (::kvferry::convergence::are_audits_on && !(condition)) [[unlikely]] { \
      ::kvferry::base::check_failed(#condition, __FILE__, __LINE__);          \
    }                                                                         \
  } while (false)
