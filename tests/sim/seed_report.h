// SeedReport: prints and keeps the seed of a run that fails, also when a failed check or a bad
// address ends the process.
//
// Threads:   one, and one report at a time.
#pragma once

#include <cerrno>
#include <csignal>
#include <cstdint>
#include <fcntl.h>
#include <filesystem>
#include <string>
#include <tuple>
#include <unistd.h>
#include <utility>

namespace kvferry::sim {

class SeedReport {
 public:
  /// For as long as `seed` runs in the tests called `suite`. Failures are added to `file`.
  SeedReport(std::uint64_t seed, const std::string& suite, std::filesystem::path file)
      : line_(std::to_string(seed) +
              " is a failing seed; again with: KVFERRY_SIM_SEED=" + std::to_string(seed) + " " +
              program_invocation_short_name + " --gtest_filter='" + suite + ".*'\n"),
        file_(std::move(file)) {
    current() = this;
    struct sigaction action{};
    action.sa_handler = on_signal;
    sigaction(SIGABRT, &action, &on_abort_);
    sigaction(SIGSEGV, &action, &on_fault_);
  }
  SeedReport(const SeedReport&) = delete;
  SeedReport& operator=(const SeedReport&) = delete;
  ~SeedReport() { withdraw(); }

  /// Safe in a signal handler.
  void write() const noexcept {
    std::ignore = ::write(STDERR_FILENO, line_.data(), line_.size());
    const int file = open(file_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (file >= 0) {
      std::ignore = ::write(file, line_.data(), line_.size());
      close(file);
    }
  }

 private:
  static const SeedReport*& current() noexcept {
    static const SeedReport* report = nullptr;
    return report;
  }
  /// Both signals come again when this returns, and then end the process as they would have.
  static void on_signal(int /*number*/) {
    current()->write();
    current()->withdraw();
  }
  void withdraw() const noexcept {
    sigaction(SIGABRT, &on_abort_, nullptr);
    sigaction(SIGSEGV, &on_fault_, nullptr);
    current() = nullptr;
  }

  std::string line_;
  std::filesystem::path file_;
  struct sigaction on_abort_{};
  struct sigaction on_fault_{};
};

}  // namespace kvferry::sim
