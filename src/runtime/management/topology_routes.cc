#include "runtime/management/topology_routes.h"

#include <chrono>
#include <optional>
#include <string>

#include "protocol/http/query.h"
#include "runtime/management/key_report.h"
#include "runtime/management/ring_report.h"
#include "runtime/management/topology_report.h"

namespace kvferry::runtime {

void add_topology_routes(admin::AdminServer& server, const config::Model& model,
                         const PoolSet& pools, const RingService& ring) {
  server.add_route(
      "GET", "/explain",
      [&model, &pools, &ring](const http::Request& request) -> http::Response {
        const std::optional<std::string> key = http::query_value(request.query, "key");
        if (!key) {
          return {.status = 400, .body = "write /explain?key=KEY, with KEY percent-encoded\n"};
        }
        return {.content_type = "application/json",
                .body = compose_key_report(*key, model, pools, ring)};
      },
      "?key=KEY: where requests for a key go now");
  server.add_route(
      "GET", "/topology.json",
      [&pools](const http::Request&) {
        return http::Response{
            .content_type = "application/json",
            .body = compose_topology_report(pools, std::chrono::steady_clock::now())};
      },
      "the shards of each pool, with their primaries and replicas");
  server.add_route(
      "GET", "/ring.json",
      [&ring](const http::Request&) {
        return http::Response{.content_type = "application/json",
                              .body = compose_ring_report(ring)};
      },
      "the nodes of the ring, and how far each is behind");
}

}  // namespace kvferry::runtime
