// What the module's threads share: how they start, and how they signal a worker.
#pragma once

#include <functional>
#include <thread>

namespace kvferry::flash {

/// Starts a thread with all signals blocked. It takes none of the program's signals, and a write
/// past the file size limit fails with EFBIG instead of ending the process with SIGXFSZ.
/// The caller must join the thread.
std::thread start_thread(const char* name, std::function<void()> run);

/// Makes an eventfd readable.
void signal_descriptor(int descriptor) noexcept;

}  // namespace kvferry::flash
