#include "runtime/management/stats_command.h"

#include <algorithm>
#include <chrono>

#include "runtime/management/script_stats_text.h"
#include "stats/counter_sums.h"
#include "stats/metrics.h"
#include "stats/stat_line.h"
#include "stats/stats_text.h"

namespace kvferry::runtime {
namespace {

constexpr std::string_view kStatsEnd = "END\r\n";

std::int64_t unix_time_now() {
  return std::chrono::system_clock::to_time_t(std::chrono::system_clock::now());
}

}  // namespace

bool StatsCommand::run(std::string_view words, std::string& out) const {
  if (setup_.scripts != nullptr && compose_script_stats(*setup_.scripts, words, out)) {
    return true;
  }
  // memcached has no list of this name.
  if (words == "routes" && !setup_.settings.process.memcached) {
    append_routes(out);
    return true;
  }
  const std::size_t begin = out.size();
  const bool is_known =
      stats::compose_stats(stats::StatsSources{.registry = setup_.registry,
                                               .store = setup_.store.items(),
                                               .budget = *setup_.control.budget,
                                               .threads = setup_.workers,
                                               .clients = setup_.clients,
                                               .settings = setup_.settings,
                                               .prefixes = setup_.store.prefixes(),
                                               .watch = setup_.watch,
                                               .now = setup_.store.clock().now()},
                           words, out);
  if (words.empty() && std::string_view(out).substr(begin).ends_with(kStatsEnd)) {
    out.insert(out.size() - kStatsEnd.size(), script_rows() + tls_rows());
  }
  return is_known;
}

void StatsCommand::on_certificates_loaded() {
  certificates_loaded_at_.store(unix_time_now(), std::memory_order_relaxed);
}

void StatsCommand::append_routes(std::string& out) const {
  for (const auto& [name, count] : setup_.registry.route_counts()) {
    stats::stat_line(out, name, count);
  }
  for (const auto& [name, total] : stats::near_cache_totals(setup_.store.near_stores().figures())) {
    stats::stat_line(out, "nearcache_" + name, std::get<std::uint64_t>(total));
  }
  out += kStatsEnd;
}

std::string StatsCommand::script_rows() const {
  if (setup_.scripts == nullptr) {
    return {};
  }
  const std::uint64_t errors =
      stats::sum_counter(setup_.registry.services(), &front::ServiceStats::parse_errors);
  return compose_script_rows(*setup_.scripts, errors);
}

std::string StatsCommand::tls_rows() const {
  const auto& memcached = setup_.settings.process.memcached;
  if (!memcached || !memcached->has_tls) {
    return {};
  }
  std::uint64_t failures = 0;
  for (const std::uint64_t count : setup_.control.tls->figures(net::TlsRole::Server).failures) {
    failures += count;
  }
  const std::int64_t age =
      unix_time_now() - certificates_loaded_at_.load(std::memory_order_relaxed);
  std::string rows;
  stats::stat_line(rows, "ssl_handshake_errors", failures);
  stats::stat_line(rows, "time_since_server_cert_refresh",
                   static_cast<std::uint64_t>(std::max<std::int64_t>(age, 0)));
  return rows;
}

}  // namespace kvferry::runtime
