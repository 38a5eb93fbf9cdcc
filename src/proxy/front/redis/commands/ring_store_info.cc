#include "proxy/front/redis/commands/ring_store_info.h"

#include <algorithm>
#include <cstdint>

#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::front {
namespace {

/// Returns the lines of the section whose first line is `title`.
std::string_view info_section(std::string_view info, std::string_view title) {
  const std::size_t at = info.find(std::string(title) + "\r\n");
  info.remove_prefix(at == std::string_view::npos ? info.size() : at + title.size() + 2);
  return info.starts_with("\r\n")
             ? ""
             : info.substr(0, std::min(info.find("\r\n\r\n"), info.size()) + 2);
}

/// Each store is a primary without replicas, so only the node knows the role that clients must see.
bool is_about_node(std::string_view title) {
  return title == "# Clients" || title == "# Commandstats" || title == "# Errorstats" ||
         title == "# Latencystats" || title == "# Replication";
}

/// Appends a line such as "db3:keys=1" under the clients' number, unless they cannot select it.
void append_database_line(std::string_view line, const RespOptions& options, std::string& out) {
  const std::uint64_t number = base::leading_number(line.substr(2));
  const std::uint64_t base = options.store_db_base.value_or(0);
  if (number != options.store_version_db && number >= base && number - base < options.databases) {
    line.remove_prefix(std::min(line.size(), line.find_first_not_of("0123456789", 2)));
    out.append("db").append(std::to_string(number - base)).append(line).append("\r\n");
  }
}

}  // namespace

std::string merge_ring_info(std::string_view store, std::string_view own,
                            const RespOptions& options, std::string_view port) {
  std::string out;
  std::string_view title;
  while (!store.empty()) {
    const std::string_view line = base::trim(base::take_until(store, "\n"), "\r");
    const std::string_view name = line.substr(0, line.find(':'));
    const bool is_own = title == "# Stats" || name == "process_id" || name == "cluster_enabled" ||
                        name.starts_with("uptime_in_");
    const std::string_view value = name == "tcp_port"        ? port
                                   : is_own && !name.empty() ? resp::info_field(own, name)
                                                             : "";
    if (line.starts_with('#')) {
      title = line;
      out.append(line).append("\r\n").append(is_about_node(title) ? info_section(own, title) : "");
    } else if (line.starts_with("db") && line.find_first_of("0123456789") == 2) {
      append_database_line(line, options, out);
    } else if (options.is_cluster_port && (name == "redis_mode" || name == "server_mode")) {
      out.append(name).append(":cluster\r\n");
    } else if (!value.empty()) {
      out.append(name).append(":").append(value).append("\r\n");
    } else if (line.empty() || !is_about_node(title) || name == "master_replid") {
      // By the store's replication id, `kvferry copy` recognizes a replica of it.
      out.append(line).append("\r\n");
    }
  }
  return out;
}

void count_lookups(redis::CommandId command, std::string_view reply, RespStats& stats) {
  using redis::Id;
  if (command == Id::Get || command == Id::Hget || command == Id::Getex || command == Id::Getdel) {
    const bool is_miss = reply.starts_with("$-") || reply.starts_with('_');
    (is_miss ? stats.misses : stats.hits).add(is_miss || reply.starts_with('$') ? 1 : 0);
  } else if (command == Id::Mget || command == Id::Hmget) {
    resp::ReplyCursor values(reply);
    std::int64_t count = 0;
    for (values.array(count); count > 0; --count) {
      if (values.null()) {
        stats.misses.add(1);
      } else {
        stats.hits.add(values.skip() ? 1 : 0);
      }
    }
  }
}

}  // namespace kvferry::front
