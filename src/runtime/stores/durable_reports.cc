#include "runtime/stores/durable_reports.h"

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "durable/database.h"
#include "protocol/http/query.h"

namespace kvferry::runtime {
namespace {

struct DurableMetric {
  std::string_view name;
  std::string_view help;
  std::variant<std::uint64_t, double> (*read)(const durable::Figures&);
};

template <auto Member>
std::variant<std::uint64_t, double> durable_figure(const durable::Figures& figures) {
  return std::uint64_t{figures.*Member};
}

std::variant<std::uint64_t, double> fsync_seconds(const durable::Figures& figures) {
  return static_cast<double>(figures.fsync_micros) / 1e6;
}

constexpr std::array<DurableMetric, 12> kDurableMetrics = {{
    {"kvferry_durable_writable", "1 while the store accepts writes.",
     durable_figure<&durable::Figures::is_writable>},
    {"kvferry_durable_items", "Items in the store.", durable_figure<&durable::Figures::items>},
    {"kvferry_durable_item_bytes", "Size of their keys and values.",
     durable_figure<&durable::Figures::item_bytes>},
    {"kvferry_durable_disk_bytes", "Size of the store's files, without backups.",
     durable_figure<&durable::Figures::disk_bytes>},
    {"kvferry_durable_commits_total", "Groups of writes that were committed.",
     durable_figure<&durable::Figures::commits>},
    {"kvferry_durable_committed_bytes_total", "Size of those groups.",
     durable_figure<&durable::Figures::committed_bytes>},
    {"kvferry_durable_fsyncs_total", "Calls of fsync for commits.",
     durable_figure<&durable::Figures::fsyncs>},
    {"kvferry_durable_fsync_seconds_total", "Time of the commits that called fsync.",
     fsync_seconds},
    {"kvferry_durable_expired_items_total", "Expired items that were removed from disk.",
     durable_figure<&durable::Figures::expired_items>},
    {"kvferry_durable_write_errors_total", "Commits and attempts to resume that failed.",
     durable_figure<&durable::Figures::write_errors>},
    {"kvferry_durable_read_errors_total", "Requests that met damaged or unreadable data.",
     durable_figure<&durable::Figures::read_errors>},
    {"kvferry_durable_refused_requests_total", "Requests that failed in the store.",
     durable_figure<&durable::Figures::refused_jobs>},
}};

http::Response make_backup(const DurablePlans& databases, const http::Request& request) {
  const std::optional<std::string> pool = http::query_value(request.query, "pool");
  if (!pool) {
    return {.status = 400, .body = "write /backup?pool=NAME\n"};
  }
  const auto found = databases.find(*pool);
  if (found == databases.end()) {
    return {.status = 404, .body = "no pool of this name has a durable store\n"};
  }
  const base::Result<std::string> path = found->second->back_up();
  if (!path) {
    return {.status = 409, .body = "no backup was made: " + path.error().text() + "\n"};
  }
  return {.body = *path + "\n"};
}

}  // namespace

std::vector<admin::MetricFamily> durable_metrics(const DurableStores& stores) {
  std::vector<admin::MetricFamily> families;
  if (stores.by_pool().empty()) {
    return families;
  }
  families.reserve(kDurableMetrics.size());
  for (const DurableMetric& metric : kDurableMetrics) {
    families.push_back({.name = std::string(metric.name), .help = std::string(metric.help)});
  }
  for (const auto& [pool, database] : stores.by_pool()) {
    const durable::Figures figures = database->figures();
    for (std::size_t i = 0; i < families.size(); ++i) {
      families[i].samples.push_back(
          {.labels = {{"pool", pool}}, .value = kDurableMetrics.at(i).read(figures)});
    }
  }
  return families;
}

void add_backup_route(admin::AdminServer& server, const DurableStores& stores) {
  server.add_route(
      "POST", "/backup",
      [&stores](const http::Request& request) { return make_backup(stores.by_pool(), request); },
      "?pool=NAME: copy a durable store into its backups/ directory");
}

}  // namespace kvferry::runtime
