#include "tests/sim/convergence/run.h"

#include <chrono>
#include <cstdlib>
#include <fmt/format.h>
#include <iostream>

namespace kvferry::convergence::sim {

Run::Run(std::uint64_t seed, Statistics& statistics)
    : world_(seed),
      start_(world_.now()),
      statistics_(statistics),
      // NOLINTNEXTLINE(concurrency-mt-unsafe): the program has one thread.
      is_traced_(std::getenv("KVFERRY_SIM_TRACE") != nullptr) {}

std::int64_t Run::unix_ms() const noexcept {
  return kStartUnixMs + std::chrono::duration_cast<base::Millis>(now() - start_).count();
}

void Run::fail(const std::string& violation) {
  if (violation_.empty()) {
    violation_ = violation;
    trace("VIOLATION: " + violation);
  }
}

void Run::trace(std::string_view line) const {
  if (is_traced_) {
    const std::chrono::duration<double, std::milli> elapsed = now() - start_;
    std::cerr << fmt::format("{:9.3f} {}\n", elapsed.count(), line);
  }
}

}  // namespace kvferry::convergence::sim
