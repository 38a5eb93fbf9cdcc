// A pool of fake nodes whose roles and slots a test can change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/placement/key_hash.h"
#include "tests/unit/proxy/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::redirect_rig {

inline const std::string kAsking = "*1\r\n$6\r\nASKING\r\n";
inline const std::string kMulti = "*1\r\n$5\r\nMULTI\r\n";
inline const std::string kExec = "*1\r\n$4\r\nEXEC\r\n";
inline const std::string kTryAgain = "-TRYAGAIN Multiple keys request during rehashing of slot\r\n";
inline const std::string kClusterDown = "-CLUSTERDOWN The cluster is down\r\n";
inline const std::string kAborted =
    "-EXECABORT Transaction discarded because of previous errors.\r\n";
inline const std::string kReadOnly = "-READONLY You can't write against a read only replica.\r\n";

class LayoutEvents final : public backend::PoolEvents {
 public:
  void on_backend_down(const backend::PoolOptions&, const placement::ServerOptions&) override {}
  void on_backend_failure(const backend::PoolOptions&, const placement::ServerOptions&,
                          const backend::Failure&) override {}
  void on_layout_outdated(const backend::PoolOptions&, const placement::ServerOptions&,
                          std::string_view error) override {
    errors.emplace_back(error);
  }
  std::vector<std::string> errors;
};

/// Three fake nodes. The slot of the key "a" belongs to the last shard, and all others to the
/// first.
class RedirectRig : public RedisPoolRig {
 protected:
  using Outcome = test::Outcome;
  using TopologyKind = backend::TopologyKind;
  using Nodes = std::vector<std::size_t>;

  RedirectRig() {
    options_.topology.kind = TopologyKind::Cluster;
    options_.topology.tryagain_timeout = base::Millis(60'000);
    options_.restart_wait = base::Millis(60'000);
    start(3);
  }
  ~RedirectRig() override {
    pool_->shut();
    pool_.reset();
  }

  std::shared_ptr<const PoolSnapshot> layout(const Nodes& primaries, const Nodes& others) {
    auto made = std::make_shared<PoolSnapshot>();
    made->options = options_;
    made->options.servers.clear();
    made->redis = redis_;
    for (const Nodes* nodes : {&primaries, &others}) {
      for (const std::size_t node : *nodes) {
        made->options.servers.push_back(snapshot_->options.servers[node]);
        made->addresses.push_back(snapshot_->addresses[node]);
        made->health.push_back(snapshot_->health[node]);
      }
    }
    made->shards.resize(primaries.size(), {.name = "main", .replicas = {}});
    for (std::size_t i = 0; has_replicas_ && i < others.size(); ++i) {
      made->shards.front().replicas.push_back(static_cast<std::uint32_t>(primaries.size() + i));
    }
    const auto slot = static_cast<std::uint16_t>(placement::cluster_slot("a"));
    std::vector<std::vector<placement::SlotRange>> slots(primaries.size());
    if (!primaries.empty()) {
      slots.front() = {{0, static_cast<std::uint16_t>(slot - 1)},
                       {static_cast<std::uint16_t>(slot + 1), 16383}};
      if (!has_gap_) {
        slots.back().push_back({slot, slot});
      }
    }
    made->placement = placement::Placement::make_cluster(slots);
    return made;
  }
  void publish(const Nodes& primaries, const Nodes& others = {}) {
    if (pool_ != nullptr) {
      pool_->apply(layout(primaries, others));
      return;
    }
    pool_ = std::make_unique<RedisPool>(
        PoolContext{.loop = loop(), .calls = calls_, .budget = rig_.budget, .events = layouts_},
        layout(primaries, others));
  }

  Outcome& run(const Words& words) {
    Outcome& outcome = sink_.make(memcache::Command::Unknown, lane_);
    with_request(words, [&](const redis::Request& request) {
      outcome.call->redis_command = request.command.id;
      pool_->send(*outcome.call, request);
    });
    return outcome;
  }
  Outcome& execute(const std::vector<Words>& requests) {
    Outcome& outcome = sink_.make(memcache::Command::Unknown, lane_);
    with_block(requests, [&](const redis::Block& block) { pool_->execute(*outcome.call, block); });
    return outcome;
  }
  std::string redirect(const std::string& word, std::size_t node,
                       std::string_view key = "a") const {
    return "-" + word + " " + std::to_string(placement::cluster_slot(key)) +
           " 127.0.0.1:" + std::to_string(fakes_[node]->address().port()) + "\r\n";
  }
  /// Sends `bytes` and waits until the pool has read them.
  void answer(std::size_t node, const std::string& bytes) {
    const auto received = [this] {
      std::uint64_t sum = 0;
      for (const auto& backend : pool_->backends()) {
        sum += backend->stats().bytes_received.get();
      }
      return sum;
    };
    const std::uint64_t before = received();
    reply(node, bytes);
    run_until([&] { return received() >= before + bytes.size(); });
  }
  /// Plays a node that has handed its keys over with ASK. A slow machine makes the pool ask again.
  void ask_until_followed(std::size_t from, std::size_t to, const std::string& request) {
    run_until([&] {
      if (fakes_[from]->received() == request) {
        fakes_[from]->peers.back()->take();
        reply(from, redirect("ASK", to));
      }
      return !fakes_[to]->received().empty();
    });
    expect_received(to, kAsking + request);
  }
  void expect_silence(std::size_t node) {
    rig_.run_for(base::Millis(20));
    EXPECT_EQ(fakes_[node]->received(), "");
  }
  void expect_reply(Outcome& outcome, std::string_view bytes) {
    ASSERT_TRUE(wait_for(outcome));
    EXPECT_EQ(outcome.bytes, bytes);
  }
  void expect_failure(Outcome& outcome, std::string_view text, bool may_have_run) {
    ASSERT_TRUE(wait_for(outcome));
    EXPECT_NE(outcome.bytes.find(text), std::string::npos) << outcome.bytes;
    EXPECT_TRUE(outcome.failure);
    EXPECT_EQ(outcome.failure.may_have_run, may_have_run);
  }

  /// Node 0 is the primary, and node 1 is its replica, which serves reads.
  void publish_replica() {
    options_.topology.kind = TopologyKind::Sentinel;
    options_.reads.policy = backend::ReadPolicy::PreferReplica;
    has_replicas_ = true;
    publish({0}, {1});
  }

  LayoutEvents layouts_;
  bool has_replicas_ = false;  // The nodes without slots replicate the first shard.
  bool has_gap_ = false;       // The slot of "a" has no owner.
};

}  // namespace kvferry::pool::redirect_rig
