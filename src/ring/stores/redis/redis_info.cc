#include "ring/stores/redis/redis_info.h"

#include <algorithm>
#include <vector>

#include "core/base/number_text.h"
#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::convergence {

std::string_view field_of(std::string_view line, std::string_view name, char separator) {
  while (!line.empty()) {
    const std::string_view field = line.substr(0, line.find(separator));
    if (field.starts_with(name)) {
      return field.substr(name.size());
    }
    line.remove_prefix(std::min(line.size(), field.size() + 1));
  }
  return {};
}

std::uint64_t flushes_in(std::string_view info) {
  std::uint64_t flushes = 0;
  for (const std::string_view name : {"cmdstat_flushall", "cmdstat_flushdb", "cmdstat_swapdb"}) {
    const std::string_view line = resp::info_field(info, name);
    flushes += base::leading_number(field_of(line, "calls=", ',')) -
               base::leading_number(field_of(line, "failed_calls=", ','));
  }
  return flushes;
}

bool evicts_by(std::string_view info) {
  return base::leading_number(resp::info_field(info, "maxmemory")) != 0 &&
         resp::info_field(info, "maxmemory_policy") != "noeviction";
}

bool syncs_writes_by(std::string_view config) {
  std::vector<std::string_view> words;
  const auto has = [&words](std::initializer_list<std::string_view> setting) {
    return !std::ranges::search(words, setting).empty();
  };
  return resp::split_words(config, words) && has({"appendfsync", "always"}) &&
         has({"no-appendfsync-on-rewrite", "no"});
}

bool expires_fields(std::string_view info) {
  const std::string_view valkey = resp::info_field(info, "valkey_version");
  const std::string_view redis = resp::info_field(info, "redis_version");
  const std::pair version(base::leading_number(redis),
                          base::leading_number(redis.substr(redis.find('.') + 1)));
  return valkey.empty() ? version >= decltype(version)(7, 4) : base::leading_number(valkey) >= 9;
}

std::string format_in(std::string_view info) {
  const std::string_view valkey = resp::info_field(info, "valkey_version");
  return valkey.empty() ? "redis " + std::string(resp::info_field(info, "redis_version"))
                        : "valkey " + std::string(valkey);
}

std::uint64_t info_number(std::string_view info, std::string_view name) {
  return base::leading_number(resp::info_field(info, name));
}

std::uint64_t keys_in(std::string_view info, const std::string& database) {
  return base::leading_number(field_of(resp::info_field(info, "db" + database), "keys=", ','));
}

std::uint64_t client_keys_in(std::string_view info, const RedisLink& link) {
  std::uint64_t keys = 0;
  for (const std::uint32_t database : link.databases) {
    keys += keys_in(info, std::to_string(link.server_database(database)));
  }
  return keys;
}

bool shows_records(std::string_view info, const RedisLink& link, unsigned state_keys) {
  const unsigned own_keys =
      state_keys + (link.slots.empty() ? 0U : 1U) + (link.databases.size() > 1 ? 1U : 0U);
  return keys_in(info, link.version_db_text) > own_keys;
}

}  // namespace kvferry::convergence
