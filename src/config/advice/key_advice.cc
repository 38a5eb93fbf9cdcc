#include "config/advice/key_advice.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <utility>
#include <vector>

#include "config/pools/pool_reader.h"
#include "config/syntax/scalar.h"
#include "config/syntax/suggest.h"
#include "core/base/text.h"

namespace kvferry::config {
namespace {

/// A message lists the keys of a mapping only if there are at most this many.
constexpr std::size_t kListedKeysMax = 12;
constexpr std::size_t kListedPlacesMax = 2;

constexpr std::string_view kPasswordNames =
    "password passwd pass auth requirepass masterauth redis_password redis_auth redis_requirepass";
constexpr std::string_view kUsersExample =
    R"(kvferry: {users: ["user default on >PASSWORD ~* &* +@all"]})";

/// Other programs' names, and our keys for the same setting in order of preference.
struct KeySynonyms {
  std::string_view foreign;
  std::string_view ours;
};
constexpr KeySynonyms kKeySynonyms[] = {
    {"maxmemory max_memory memory_size cache_size", "memory"},
    {"port bind host address addr", "listen address"},
    {"backends hosts nodes upstreams", "servers"},
    {"threads worker_threads", "workers"},
    {"maxclients max_clients max_connections", "client_connections max_clients"},
    {"user username masteruser", "redis_user run_as"},
    {"db database", "redis_db"},
    {"dir data_dir", "durable"},
    {"appendfsync fsync", "durable_fsync"},
    {"logfile log_file", "file"},
    {"loglevel log_level", "level"},
    {"metrics prometheus", "admin stats_listen"},
    {"ssl", "tls"},
    {"seeds peers", "dyn_seeds"},
    {"dc", "datacenter"},
};

bool has_word(std::string_view words, std::string_view word) {
  return std::ranges::count(base::split_words(words), base::lower_case(word)) != 0;
}

bool looks_like_pool(const Node& node) {
  return node.find("servers") != nullptr || node.find("protocol") != nullptr ||
         node.find("sentinels") != nullptr || node.find("groups") != nullptr ||
         choose_dialect(node).dialect == Dialect::Dynomite;
}

KeyAdvice advise_on_pool_password(const Node& pool) {
  const Node::Entry* const protocol = pool.find("protocol");
  const Node::Entry* const redis = pool.find("redis");
  const std::string_view word =
      protocol == nullptr ? std::string_view() : std::string_view(protocol->value->text);
  if (word == "store") {
    return {"a store takes its password in 'redis_auth'",
            "only Redis clients can log in, so also write listen: {address: ..., protocol: redis}"};
  }
  if (word.starts_with("redis") || (redis != nullptr && parse_bool(redis->value->text) == true)) {
    return {
        "a Redis pool takes the password of its servers in 'redis_auth', and asks clients for it",
        fmt::format("if the servers have no password, write instead {}", kUsersExample)};
  }
  return {"a memcached pool has no password, and a Redis pool takes one in 'redis_auth'",
          "a listener's 'tls' can require client certificates, and kvferry memcached -Y FILE "
          "serves a store with passwords"};
}

KeyAdvice advise_on_password(KeyHome home, const Node& mapping) {
  switch (home) {
    case KeyHome::Pool:
      return advise_on_pool_password(mapping);
    case KeyHome::RingNode:
      return {"a ring node takes the password of its Redis server in 'redis_requirepass'",
              fmt::format("to make its clients log in, add at the top level {}", kUsersExample)};
    case KeyHome::RouteEntry:
      return {"an entry with 'protocol: redis' takes its clients' password in 'redis_auth'"};
    case KeyHome::Admin:
      return {"the admin server takes its password in 'token'"};
    case KeyHome::Other:
      break;
  }
  return {"a password belongs in 'redis_auth' of a Redis pool or a store",
          fmt::format("for one password on all Redis listeners, write {}", kUsersExample)};
}

/// Returns advice if `name` is a key of another mapping, or another program's name for a key.
std::optional<KeyAdvice> advise_on_known_name(std::string_view name,
                                              std::span<const std::string_view> known) {
  const auto* const synonyms = std::ranges::find_if(
      kKeySynonyms, [name](const KeySynonyms& row) { return has_word(row.foreign, name); });
  const std::vector<std::string_view> ours =
      base::split_words(synonyms == std::end(kKeySynonyms) ? "" : synonyms->ours);
  if (const auto here = std::ranges::find_first_of(ours, known); here != ours.end()) {
    return KeyAdvice{fmt::format("did you mean '{}'?", *here)};
  }
  if (const std::string places = places_of_key(name); !places.empty()) {
    return KeyAdvice{"it belongs " + places};
  }
  if (ours.empty()) {
    return std::nullopt;
  }
  return KeyAdvice{fmt::format("did you mean '{}', which belongs {}?", ours.front(),
                               places_of_key(ours.front()))};
}

}  // namespace

std::string places_of_key(std::string_view name, std::optional<KeyHome> ignored) {
  std::vector<std::string_view> places;
  for (const KeySection& section : key_sections()) {
    // The arguments of routes have common names, so they count only if nothing else has the key.
    const bool is_wanted = places.size() < (section.is_route ? 1 : kListedPlacesMax);
    if (is_wanted && section.home != ignored &&
        std::ranges::count(section.keys, name, &KeyInfo::name) != 0) {
      places.emplace_back(section.place);
    }
  }
  std::string text = fmt::format("{}", fmt::join(places, " or "));
  std::ranges::replace(text, '`', '\'');
  return text;
}

KeyAdvice advise_on_key(const Node::Entry& entry, const Node& mapping,
                        std::span<const KeyInfo* const> known, std::string_view noun) {
  const std::string& name = entry.key->text;
  const KeySection* const section = known.empty() ? nullptr : find_key_section(*known.front());
  const KeyHome home = section == nullptr ? KeyHome::Other : section->home;
  std::vector<std::string_view> names(known.size());
  std::ranges::transform(known, names.begin(), &KeyInfo::name);
  if (has_word(kPasswordNames, name)) {
    return std::ranges::count(names, std::string_view("password_file")) != 0
               ? KeyAdvice{"put the password into a file, and name that in 'password_file'"}
               : advise_on_password(home, mapping);
  }
  if (name == "move" && section != nullptr && section->title == "warmup") {
    return {"a file cannot move keys, because it cannot know how many proxies read it",
            "remove the key, and change the servers with `kvferry pool resize`"};
  }
  if (const std::string_view near = suggest(name, names); !near.empty()) {
    return {fmt::format("did you mean '{}'?", near)};
  }
  if (std::optional<KeyAdvice> advice = advise_on_known_name(name, names)) {
    const Node* const mark = choose_dialect(mapping).key;
    if (home == KeyHome::RingNode && mark != nullptr && has_key(pool_keys(), name)) {
      advice->hint = fmt::format("the key '{}' makes this a ring node", mark->text);
    }
    return *std::move(advice);
  }
  if (looks_like_pool(*entry.value)) {
    return {"a pool belongs at the top level", "remove the indentation before its name"};
  }
  if (names.empty() || names.size() > kListedKeysMax) {
    return {names.empty() ? fmt::format("{} has no keys", noun)
                          : fmt::format("`kvferry config keys` lists the keys of {}", noun)};
  }
  std::ranges::sort(names);
  return {fmt::format("the keys of {} are {}", noun, fmt::join(names, ", "))};
}

std::optional<KeyAdvice> advise_on_top_level(const Node::Entry& entry) {
  const std::string& name = entry.key->text;
  const Node& node = *entry.value;
  if (looks_like_pool(node)) {
    return std::nullopt;
  }
  if (!node.is_mapping() && has_word(kPasswordNames, name)) {
    return advise_on_password(KeyHome::Other, node);
  }
  // The first key below the name must fit the section too, because `redis` and `store` are
  // plausible names for a pool.
  const auto is_its_section = [&](const KeySection& section) {
    const std::string_view first = node.entries.front().key->text;
    return section.place.ends_with(fmt::format(" {}:`", name)) &&
           std::ranges::count(section.keys, first, &KeyInfo::name) != 0;
  };
  if (std::optional<KeyAdvice> advice = advise_on_known_name(name, {});
      advice && (node.entries.empty() || std::ranges::any_of(key_sections(), is_its_section))) {
    advice->hint = "a pool of this name would need 'servers' or 'protocol' indented below it";
    return advice;
  }
  const auto is_setting = [](const Node::Entry& below) {
    return has_key(process_keys(), below.key->text);
  };
  if (!node.entries.empty() && std::ranges::all_of(node.entries, is_setting)) {
    return KeyAdvice{"its keys belong under 'kvferry:'"};
  }
  const auto is_pool = [](const Node::Entry& below) { return looks_like_pool(*below.value); };
  if (!node.entries.empty() && node.find("listen") == nullptr &&
      std::ranges::all_of(node.entries, is_pool)) {
    return KeyAdvice{"pools belong at the top level", "remove this line and their indentation"};
  }
  return std::nullopt;
}

}  // namespace kvferry::config
