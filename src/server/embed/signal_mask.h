// SignalMask: blocks signals in the calling thread, and so in the threads that it starts meanwhile.
//
// The library changes masks only, because the handlers belong to the embedding program. Lua scripts
// count their instructions instead of using SIGVTALRM on a thread that blocks it.
//
// Threads: Destroy it on the thread that created it.
#pragma once

#include <csignal>

namespace kvferry::embed {

class SignalMask {
 public:
  enum class Scope : unsigned char {
    Own,  // The signals that the server itself can cause: SIGPIPE and SIGVTALRM.
    All,  // All signals except those that report a fault of the thread.
  };

  explicit SignalMask(Scope scope);
  /// Discards a SIGPIPE that has become pending, and restores the mask.
  ~SignalMask();
  SignalMask(const SignalMask&) = delete;
  SignalMask& operator=(const SignalMask&) = delete;

 private:
  sigset_t before_{};
};

}  // namespace kvferry::embed
