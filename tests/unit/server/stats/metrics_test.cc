#include "server/stats/metrics.h"

#include <memory>
#include <set>
#include <sstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::stats::metrics_test {
namespace {

using testing::HasSubstr;

bool has_line(const std::string& text, const std::string& line) {
  return ("\n" + text).find("\n" + line + "\n") != std::string::npos;
}

class Metrics : public testing::Test {
 protected:
  admin::MetricsModel collect() {
    admin::MetricsModel model;
    add_metrics({.process = process_,
                 .registry = registry_,
                 .store = store_,
                 .near_caches = near_caches_,
                 .ejections_of = [](const auto&) { return Ejections{.count = 1022}; }},
                model);
    return model;
  }

  /// Adds one worker's counters of the listener of `pool`.
  front::ServiceStats& add_listener(const std::string& pool) {
    listeners_.push_back(std::make_shared<front::ServiceStats>());
    registry_.add(StatsRegistry::ServiceEntry{pool, "127.0.0.1:22121", listeners_.back()});
    return *listeners_.back();
  }

  backend::BackendStats& add_backend(bool is_ejecting) {
    backends_.push_back(std::make_shared<backend::BackendStats>());
    registry_.add(StatsRegistry::BackendEntry{"alpha", "one", "10.0.0.1:11211", is_ejecting,
                                              health_, backends_.back()});
    return *backends_.back();
  }

  /// Returns a model with a different number in each metric, counted by two workers.
  admin::MetricsModel sample() {
    process_ = {.version = "1.2.3",
                .io_engine = "epoll",
                .uptime_seconds = 61,
                .workers = 2,
                .usage = {.resident_bytes = 1001,
                          .open_descriptors = 1002,
                          .descriptors_max = 1003,
                          .cpu_user = base::Millis(2500),
                          .cpu_system = base::Millis(250)},
                .memory_used_bytes = 1004,
                .memory_limit_bytes = 1005,
                .config_version = 3,
                .reloads_ok = 2,
                .reloads_failed = 1,
                .last_reload_error = "line 3: no",
                .log_lines_lost = 1006,
                .admin_connections_rejected = 1007};
    constexpr auto kGet = static_cast<std::size_t>(memcache::Command::Get);
    front::ServiceStats& front = add_listener("alpha");
    front.connections.add(1000);
    front.connections_accepted.add(1009);
    front.connections_rejected.add(1010);
    front.bytes_received.add(1011);
    front.bytes_sent.add(1012);
    front.requests[kGet].add(1000);
    front.requests[static_cast<std::size_t>(memcache::Command::Set)].add(7);
    front.latencies.record(memcache::Command::Get, base::Histogram::value_of(base::Micros(100)));
    front.parse_errors.add(1014);
    front::ServiceStats& second = add_listener("alpha");
    second.connections.add(8);
    second.requests[kGet].add(13);

    health_->set_down();
    add_backend(true).links_up.add(15);
    backend::BackendStats& backend = add_backend(true);
    backend.links_up.add(1000);
    backend.inflight.add(1016);
    backend.queue_bytes.add(1017);
    backend.requests.add(1018);
    backend.bytes_received.add(1019);
    backend.bytes_sent.add(1020);
    backend.connects.add(1021);
    backend.repeats.add(1028);
    backend.late_replies.add(1029);
    backend.pins.add(1031);
    backend.waiting.add(1032);
    backend.watch_lost.add(1033);
    backend.failures[static_cast<std::size_t>(call::FailureKind::Timeout)].add(1023);
    backend.failures[static_cast<std::size_t>(call::FailureKind::Closed)].add(1024);
    backend.latency.record(base::Micros(200));

    const auto route = std::make_shared<RouteCounter>(1);
    route->of(0).add(1026);
    registry_.set_route_counters({{"front/default", route}});
    near_caches_ = {.stores = 1, .bytes = 1027};
    return collect();
  }

  ProcessState process_;
  StatsRegistry registry_;
  store::Store store_{store::StoreConfig{}};
  local::NearStores::Stats near_caches_;
  std::shared_ptr<backend::BackendHealth> health_ = std::make_shared<backend::BackendHealth>(1);
  std::vector<std::shared_ptr<front::ServiceStats>> listeners_;
  std::vector<std::shared_ptr<backend::BackendStats>> backends_;
};

TEST_F(Metrics, ShowsEveryNumberOfTheModel) {
  const std::string text = compose_metrics(sample());
  const char* const lines[] = {
      R"(kvferry_build_info{version="1.2.3",io="epoll"} 1)",
      "kvferry_uptime_seconds 61",
      "kvferry_workers 2",
      "kvferry_draining 0",
      R"(kvferry_cpu_seconds_total{mode="user"} 2.5)",
      R"(kvferry_cpu_seconds_total{mode="system"} 0.25)",
      "kvferry_resident_memory_bytes 1001",
      "kvferry_open_descriptors 1002",
      "kvferry_descriptors_limit 1003",
      "kvferry_memory_budget_used_bytes 1004",
      "kvferry_memory_budget_limit_bytes 1005",
      "kvferry_config_version 3",
      R"(kvferry_reloads_total{result="ok"} 2)",
      R"(kvferry_reloads_total{result="failed"} 1)",
      "kvferry_last_reload_failed 1",
      "kvferry_log_lines_lost_total 1006",
      "kvferry_admin_connections_rejected_total 1007",
      R"(kvferry_listener_info{listener="alpha",address="127.0.0.1:22121"} 1)",
      R"(kvferry_connections{listener="alpha"} 1008)",
      R"(kvferry_connections_total{listener="alpha"} 1009)",
      R"(kvferry_connections_rejected_total{listener="alpha"} 1010)",
      R"(kvferry_received_bytes_total{listener="alpha"} 1011)",
      R"(kvferry_sent_bytes_total{listener="alpha"} 1012)",
      R"(kvferry_requests_total{listener="alpha",command="get"} 1013)",
      R"(kvferry_requests_total{listener="alpha",command="set"} 7)",
      R"(kvferry_request_duration_seconds_count{listener="alpha",command="get"} 1)",
      R"(kvferry_request_errors_total{listener="alpha",kind="parse"} 1014)",
      R"(kvferry_backend_info{pool="alpha",backend="one",address="10.0.0.1:11211"} 1)",
      R"(kvferry_backend_state{pool="alpha",backend="one",state="up"} 0)",
      R"(kvferry_backend_state{pool="alpha",backend="one",state="down"} 0)",
      R"(kvferry_backend_state{pool="alpha",backend="one",state="ejected"} 1)",
      R"(kvferry_backend_links{pool="alpha",backend="one"} 1015)",
      R"(kvferry_backend_inflight{pool="alpha",backend="one"} 1016)",
      R"(kvferry_backend_queue_bytes{pool="alpha",backend="one"} 1017)",
      R"(kvferry_backend_requests_total{pool="alpha",backend="one"} 1018)",
      R"(kvferry_backend_received_bytes_total{pool="alpha",backend="one"} 1019)",
      R"(kvferry_backend_sent_bytes_total{pool="alpha",backend="one"} 1020)",
      R"(kvferry_backend_connects_total{pool="alpha",backend="one"} 1021)",
      R"(kvferry_backend_ejections_total{pool="alpha",backend="one"} 1022)",
      R"(kvferry_backend_repeats_total{pool="alpha",backend="one"} 1028)",
      R"(kvferry_backend_late_replies_total{pool="alpha",backend="one"} 1029)",
      R"(kvferry_backend_pins{pool="alpha",backend="one"} 1031)",
      R"(kvferry_backend_blocked_clients{pool="alpha",backend="one"} 1032)",
      R"(kvferry_backend_watch_lost_total{pool="alpha",backend="one"} 1033)",
      R"(kvferry_backend_errors_total{pool="alpha",backend="one",kind="timeout"} 1023)",
      R"(kvferry_backend_errors_total{pool="alpha",backend="one",kind="closed"} 1024)",
      R"(kvferry_backend_request_duration_seconds_sum{pool="alpha",backend="one"} 0.0002)",
      R"(kvferry_route_events_total{name="front/default"} 1026)",
      R"(kvferry_near_caches_value{name="bytes"} 1027)",
  };
  for (const char* line : lines) {
    EXPECT_TRUE(has_line(text, line)) << line;
  }
  EXPECT_EQ(text.find(R"(duration_seconds_count{listener="alpha",command="set"})"),
            std::string::npos);
}

TEST_F(Metrics, EveryFamilyIsDescribedOnce) {
  std::istringstream text(compose_metrics(sample()));
  std::set<std::string> names;
  const std::string mark = "# TYPE ";
  for (std::string line; std::getline(text, line);) {
    if (!line.starts_with(mark)) {
      continue;
    }
    const std::string name = line.substr(mark.size(), line.find(' ', mark.size()) - mark.size());
    EXPECT_TRUE(names.insert(name).second) << name << " has two heads";
  }
  EXPECT_GT(names.size(), 30U);
}

TEST_F(Metrics, EmptyModelHasTheProcessOnly) {
  const std::string text = compose_metrics(collect());
  EXPECT_TRUE(has_line(text, "kvferry_last_reload_failed 0"));
  EXPECT_EQ(text.find("kvferry_backend"), std::string::npos);
  EXPECT_EQ(text.find("kvferry_store"), std::string::npos);
}

TEST_F(Metrics, JsonEmptyModelIsExactlyThis) {
  EXPECT_EQ(
      compose_state_json(collect()),
      R"({"process":{"version":"","io":"","uptime_seconds":0,"workers":0,"draining":false,)"
      R"("cpu_user_us":0,"cpu_system_us":0,"resident_memory_bytes":0,"memory_budget_used_bytes":0,)"
      R"("memory_budget_limit_bytes":0,"open_descriptors":0,"descriptors_limit":0,)"
      R"("config_version":0,"config_digest":"",)"
      R"("reloads_ok":0,"reloads_failed":0,"last_reload_error":"",)"
      R"("log_lines_lost":0,"admin_connections_rejected":0},"listeners":[],"backends":[],)"
      R"("pubsub":[],"tls":[],"certificates":{},"store":{},"routes":{},"near_caches":{}})"
      "\n");
}

TEST_F(Metrics, JsonShowsListenersBackendsAndRoutes) {
  const std::string text = compose_state_json(sample());
  const char* const parts[] = {
      R"("listeners":[{"name":"alpha","address":"127.0.0.1:22121","connections":1008,)"
      R"("connections_total":1009,"connections_rejected":1010,"connections_aged":0,)"
      R"("received_bytes":1011,)"
      R"("sent_bytes":1012,"commands":{"get":{"requests":1013,"latency_us":{"count":1,)"
      R"("mean":100,"p50":104,"p99":104,"p99.9":104,"sum":100}},"set":{"requests":7,)"
      R"("latency_us":{"count":0,"mean":0,"p50":0,"p99":0,"p99.9":0,"sum":0}}},)"
      R"("errors":{"error":0,"client_error":0,"server_error":0,"parse":1014,"memory":0,)"
      R"("stalled_client":0,"stalled_body":0,"login":0,"late_login":0,"denied":0,)"
      R"("output_limit":0},"redis_errors":{},"redirects":0,"latency_buckets_us":{"104":1}}],)",
      R"("backends":[{"pool":"alpha","label":"one","address":"10.0.0.1:11211","state":"ejected",)"
      R"("checked":false,"circuit_open":false,"links":1015,"inflight":1016,"queue_bytes":1017,)"
      R"("requests":1018,"received_bytes":1019,)"
      R"("sent_bytes":1020,"connects":1021,"ejections":1022,"repeats":1028,)"
      R"("late_replies":1029,"stray_replies":0,"stalls":0,)"
      R"("pins":1031,"blocked_clients":1032,"watch_lost":1033,"errors":{"unresolved":0,)",
      R"("timeout":1023,"closed":1024,)",
      R"("handshake":0},"latency_us":{"count":1,"mean":200,)",
      R"("last_reload_error":"line 3: no")",
      R"("routes":{"front/default":1026},"near_caches":{"bytes":1027,)",
  };
  for (const char* part : parts) {
    EXPECT_NE(text.find(part), std::string::npos) << part << "\nin\n" << text;
  }
}

TEST_F(Metrics, JsonNamesFromOutsideAreEscaped) {
  process_.last_reload_error = "bad \"key\"\n\xff";
  EXPECT_NE(compose_state_json(collect()).find(R"("last_reload_error":"bad \"key\"\n\\xff")"),
            std::string::npos);
}

TEST_F(Metrics, ShowTheStoreOfAListener) {
  add_listener("");
  EXPECT_TRUE(has_line(compose_metrics(collect()), R"(kvferry_store_value{name="curr_items"} 0)"));
  EXPECT_THAT(compose_state_json(collect()),
              testing::ContainsRegex(R"("store":\{[^}]*"curr_items":0)"));
}

TEST_F(Metrics, NameTheStateOfABackendThatIsNotEjected) {
  add_backend(false);
  EXPECT_THAT(compose_state_json(collect()), HasSubstr(R"("state":"up")"));
  health_->set_down();
  EXPECT_THAT(compose_state_json(collect()), HasSubstr(R"("state":"down")"));
}

TEST_F(Metrics, ShowACircuitBreakerThatIsOpenOnOneWorker) {
  add_backend(false);
  add_backend(false).is_spared.set(1);
  EXPECT_TRUE(has_line(compose_metrics(collect()),
                       R"(kvferry_backend_circuit_open{pool="alpha",backend="one"} 1)"));
}

TEST_F(Metrics, ShowAFailingBackendOfAScript) {
  admin::MetricsModel model;
  add_script_backend_metrics("good", {.hits = 1}, model);
  add_script_backend_metrics("bad", {.bad_links = 2}, model);
  EXPECT_TRUE(
      has_line(compose_metrics(model), R"(kvferry_script_backend_bad_links{backend="bad"} 2)"));
  EXPECT_THAT(compose_state_json(model),
              HasSubstr(R"("failing_script_backends":[{"label":"bad","bad_links":2}])"));
}

}  // namespace
}  // namespace kvferry::stats::metrics_test
