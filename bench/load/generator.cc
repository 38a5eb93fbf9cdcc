#include "load/generator.h"

#include <algorithm>
#include <cstddef>
#include <cstdio>
#include <sys/resource.h>

namespace kvferry::load {
namespace {

// A closed loop looks for stalls and closed connections at least this often.
constexpr std::uint64_t kCheckIntervalNs = kNanosPerSecond / 50;
// An open loop that has fallen behind reads replies again after this many requests.
constexpr std::size_t kBurstMax = 256;
// At this limit an open loop postpones requests. Their latency still counts from the schedule.
constexpr std::uint64_t kInFlightMax = 1'000'000;

double own_cpu_seconds() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto seconds = [](const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  };
  return seconds(usage.ru_utime) + seconds(usage.ru_stime);
}

}  // namespace

void Generator::on_answer(const Pending& pending, bool is_good, std::uint64_t now_ns) {
  const bool is_measuring = phase_ == Phase::Measure;
  if (is_measuring) {
    ++report_.answered;
    report_.hits += pending.hits;
    if (is_good && !pending.is_set) {
      report_.misses += pending.keys.size() - pending.hits;
    }
  }
  // An open loop selects by the scheduled time, so that a slow reply cannot escape the percentiles.
  if (arrivals_ ? arrivals_->is_measured(pending.sent_ns) : is_measuring) {
    report_.latencies.record(now_ns - pending.sent_ns);
  }
  // The timeline covers the whole run, with its warm-up and its drain.
  if (options_.timeline_seconds > 0) {
    const auto index = static_cast<std::size_t>((now_ns - clients_.start_ns()) /
                                                nanos_of(options_.timeline_seconds));
    if (index >= report_.timeline.size()) {
      report_.timeline.resize(index + 1);
    }
    ++(is_good ? report_.timeline[index].good : report_.timeline[index].bad);
  }
}

// A closed loop refills the whole window with one write, which keeps the generator cheap.
void Generator::on_ready(Connection& connection, std::uint64_t now_ns) {
  if (arrivals_ || phase_ == Phase::Drain || connection.socket.is_blocked()) {
    return;
  }
  while (has_more_ && connection.window.size() < options_.depth) {
    has_more_ = clients_.enqueue(connection, now_ns) && ++made_ != options_.requests_max;
  }
  connection.socket.flush();
}

void Generator::iterate_closed_loop() {
  if (now_ns_ >= next_check_ns_) {
    next_check_ns_ = now_ns_ + kCheckIntervalNs;
  }
  clients_.poll(next_check_ns_);
  now_ns_ = now_nanos();
  if (phase_ == Phase::Drain) {
    return;
  }
  if (options_.reconnect) {
    clients_.reopen_closed(now_ns_);
  }
  if (now_ns_ - clients_.last_byte_ns() > nanos_of(options_.stall_seconds)) {
    static_cast<void>(
        std::fprintf(stderr, "kvferry-load: nothing came for %.1f s\n", options_.stall_seconds));
    has_stalled_ = true;
  }
}

void Generator::iterate_open_loop(Arrivals& arrivals) {
  const std::uint64_t due_ns = clients_.in_flight() < kInFlightMax ? arrivals.due_ns() : kNever;
  clients_.poll(std::min(due_ns, phase_end_ns()));
  now_ns_ = now_nanos();
  if (!clients_.has_failed()) {
    send_due(arrivals);
  }
  has_more_ = arrivals.has_next() || options_.requests_max == 0 || made_ < options_.requests_max;
}

void Generator::send_due(Arrivals& arrivals) {
  for (std::size_t count = 0;
       count < kBurstMax && arrivals.due_ns() <= now_ns_ && clients_.in_flight() < kInFlightMax;
       ++count) {
    Connection& connection = clients_.connections()[arrivals.connection()];
    if (connection.socket.unsent_bytes() == 0) {
      to_flush_.push_back(&connection);
    }
    clients_.enqueue(connection, arrivals.due_ns());
    ++made_;
    if (arrivals.is_measured(arrivals.due_ns())) {
      ++report_.offered;
      report_.lateness.record(now_ns_ - arrivals.due_ns());
    }
    arrivals.advance();
  }
  for (Connection* const connection : to_flush_) {
    connection->socket.flush();
  }
  to_flush_.clear();
}

// A request without a reply enters the percentiles with the time that it has waited so far.
void Generator::record_unanswered(Arrivals& arrivals) {
  for (Connection& connection : clients_.connections()) {
    for (Window& window = connection.window; window.size() > 0; window.pop()) {
      if (arrivals.is_measured(window.oldest().sent_ns)) {
        report_.latencies.record(now_ns_ - window.oldest().sent_ns);
      }
    }
  }
  for (; arrivals.due_ns() <= now_ns_; arrivals.advance()) {
    ++report_.unanswered;
    if (arrivals.is_measured(arrivals.due_ns())) {
      ++report_.offered;
      report_.latencies.record(now_ns_ - arrivals.due_ns());
      report_.lateness.record(now_ns_ - arrivals.due_ns());
    }
  }
}

void Generator::print_mark(const char* name) const {
  if (options_.marks) {
    static_cast<void>(std::printf("{\"mark\":\"%s\"}\n", name));
    static_cast<void>(std::fflush(stdout));
  }
}

std::uint64_t Generator::phase_end_ns() const {
  if (phase_ == Phase::Drain) {
    return measure_end_ns_ + nanos_of(options_.drain_seconds);
  }
  return phase_ == Phase::WarmUp ? measure_start_ns_ : measure_end_ns_;
}

void Generator::advance_phase() {
  if (phase_ == Phase::WarmUp && now_ns_ >= phase_end_ns()) {
    phase_ = Phase::Measure;
    measure_start_ns_ = now_ns_;
    cpu_start_s_ = own_cpu_seconds();
    print_mark("start");
  }
  const bool is_exhausted = !has_more_ && clients_.in_flight() == 0;
  if (phase_ == Phase::Measure && (now_ns_ >= phase_end_ns() || is_exhausted)) {
    phase_ = Phase::Drain;
    measure_end_ns_ = now_ns_;
    report_.seconds = seconds_of(now_ns_ - measure_start_ns_);
    report_.cpu_s = own_cpu_seconds() - cpu_start_s_;
    print_mark("stop");
  }
}

bool Generator::is_done() const {
  const bool is_idle = clients_.in_flight() == 0 && !(arrivals_ && arrivals_->has_next());
  return clients_.has_failed() || has_stalled_ ||
         (phase_ == Phase::Drain && (is_idle || now_ns_ >= phase_end_ns()));
}

int Generator::run() {
  if (!clients_.connect_all()) {
    return 2;
  }
  const bool is_fill = options_.operation == Operation::Fill;
  now_ns_ = clients_.start_ns();
  measure_start_ns_ = now_ns_ + (is_fill ? 0 : nanos_of(options_.warmup_seconds));
  measure_end_ns_ = is_fill ? kNever : measure_start_ns_ + nanos_of(options_.seconds);
  if (options_.rate > 0) {
    arrivals_.emplace(options_, now_ns_);
  }
  advance_phase();
  for (Connection& connection : clients_.connections()) {
    if (connection.socket.is_open()) {
      on_ready(connection, now_ns_);
    }
  }
  while (!is_done()) {
    if (arrivals_) {
      iterate_open_loop(*arrivals_);
    } else {
      iterate_closed_loop();
    }
    advance_phase();
  }
  report_.unanswered = clients_.in_flight();
  if (arrivals_) {
    record_unanswered(*arrivals_);
  }
  static_cast<void>(std::puts(report_.to_json().c_str()));
  if (has_stalled_) {
    return 4;
  }
  return clients_.has_failed() ? 3 : 0;
}

}  // namespace kvferry::load
