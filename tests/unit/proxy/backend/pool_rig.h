// What the tests of links, backends and pools share: a loop, calls, recorded events, and a host for
// one link.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "proxy/backend/backend.h"
#include "proxy/backend/failure_text.h"
#include "proxy/backend/link/link.h"
#include "tests/support/fake_backend.h"
#include "tests/support/loop_rig.h"
#include "tests/support/recording_sink.h"

namespace kvferry::backend {

class RecordedEvents final : public PoolEvents {
 public:
  void on_backend_down(const PoolOptions& /*pool*/,
                       const placement::ServerOptions& server) override {
    downs.push_back(server.label);
  }
  void on_backend_failure(const PoolOptions& /*pool*/, const placement::ServerOptions& /*server*/,
                          const Failure& failure) override {
    failures.push_back(failure.kind);
  }
  std::vector<std::string> downs;
  std::vector<FailureKind> failures;
};

inline PoolOptions quick_options() {
  PoolOptions options;
  options.name = "p";
  options.backoff_min = base::Millis(20);
  options.backoff_max = base::Millis(200);
  return options;
}

/// Answers a link's questions, and records what becomes of it.
class LinkHostRecorder final : public LinkHost {
 public:
  Dialer::Destination destination() const override { return {backend_address, tls, {}}; }
  const PoolOptions& options() const override { return pool; }
  BackendStats& stats() override { return counters; }
  std::string failure_line(const Failure& failure) const override {
    return backend::failure_line(pool, "b", failure);
  }
  std::uint64_t random() override { return 1'000'000; }
  bool wants_reconnect() const override { return reconnects; }
  bool awaits_return() const override { return awaits; }
  bool may_repeat() override { return repeats_left-- > 0; }
  void on_link_lost() override { ++lost; }
  const Greeting& greeting() const override { return first_words; }
  void on_link_proven() override { ++proven; }
  void on_link_failed(const Failure& failure) override { failures.push_back(failure.kind); }
  void on_link_stalled(Link& /*link*/) override { ++stalled; }
  void ask_again(call::Call& call, std::string_view request) override {
    asked_again.emplace_back(request);
    call::answer(call, "AGAIN\r\n", memcache::ReplyCode::Ok);
  }
  void on_link_empty(Link& /*link*/) override { ++emptied; }

  net::Address backend_address;
  net::TlsContextPtr tls;
  PoolOptions pool = quick_options();
  BackendStats counters;
  Greeting first_words;
  bool reconnects = true;
  bool awaits = false;
  int repeats_left = 0;
  int proven = 0;
  int lost = 0;
  int stalled = 0;
  int emptied = 0;
  std::vector<FailureKind> failures;
  std::vector<std::string> asked_again;  // Answered with "AGAIN".
};

class PoolRig : public testing::TestWithParam<test::Engine> {
 protected:
  PoolRig() : rig_(GetParam()), calls_(rig_.budget), sink_(calls_, *rig_.loop) {}
  ~PoolRig() override { EXPECT_EQ(calls_.live(), 0U) << "calls were not answered"; }

  net::Loop& loop() const { return *rig_.loop; }
  template <typename Done>
  bool run_until(Done done) {
    return rig_.run_until(done);
  }

  test::LoopRig rig_;
  call::CallPool calls_;
  test::RecordingSink sink_;
};

}  // namespace kvferry::backend
