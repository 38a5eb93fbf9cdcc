// One run of the load generator: its phases, when it sends requests, and which of them it measures.
//
// In a closed loop, each connection keeps `depth` requests in flight. In an open loop, requests
// follow a schedule whatever the server does, and a latency counts from the scheduled time.
// Threads:   One.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "load/arrivals.h"
#include "load/clients.h"
#include "load/options.h"
#include "load/report.h"

namespace kvferry::load {

class Generator final : private Clients::Listener {
 public:
  explicit Generator(const Options& options)
      : options_(options), clients_(options, *this, report_) {}

  /// Prints the report and returns the exit status.
  int run();

 private:
  // WarmUp -> Measure -> Drain
  enum class Phase : std::uint8_t { WarmUp, Measure, Drain };

  void on_answer(const Pending& pending, bool is_good, std::uint64_t now_ns) override;
  void on_ready(Connection& connection, std::uint64_t now_ns) override;

  void iterate_closed_loop();
  void iterate_open_loop(Arrivals& arrivals);
  void send_due(Arrivals& arrivals);
  void record_unanswered(Arrivals& arrivals);
  void advance_phase();
  void print_mark(const char* name) const;
  std::uint64_t phase_end_ns() const;
  bool is_done() const;

  const Options& options_;
  Report report_;
  Clients clients_;
  std::optional<Arrivals> arrivals_;  // Only an open loop has a schedule.
  std::vector<Connection*> to_flush_;
  Phase phase_ = Phase::WarmUp;
  bool has_more_ = true;
  bool has_stalled_ = false;
  std::uint64_t made_ = 0;
  std::uint64_t now_ns_ = 0;
  std::uint64_t next_check_ns_ = 0;
  // These two hold the planned time until it has come, and then the actual time.
  std::uint64_t measure_start_ns_ = 0;
  std::uint64_t measure_end_ns_ = 0;
  double cpu_start_s_ = 0;
};

}  // namespace kvferry::load
