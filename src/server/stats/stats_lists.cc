#include "server/stats/stats_lists.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <dirent.h>
#include <limits>
#include <memory>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unordered_map>

#include "core/base/printable.h"
#include "core/net/address.h"
#include "core/protocol/memcache/number.h"
#include "core/protocol/memcache/token_walker.h"
#include "proxy/front/connection_list.h"
#include "server/stats/flash_stats.h"
#include "server/stats/stat_line.h"
#include "server/stats/tls_settings.h"
#include "store/cache/record.h"
#include "store/local/prefix_stats.h"
#include "store/local/store_events.h"

namespace kvferry::stats {
namespace {

/// The lists are in the order in which memcached matches an abbreviated name.
constexpr std::array<std::string_view, 12> kLists = {
    "reset", "detail",     "settings", "cachedump", "conns", "extstore",
    "proxy", "proxyfuncs", "proxybe",  "items",     "slabs", "sizes"};

/// memcached limits `stats cachedump` to the same size.
constexpr std::size_t kCachedumpBytesMax = std::size_t{2} << 20;
/// The highest slab class that memcached can have.
constexpr std::uint32_t kClassMax = 63;

void flag(std::string& out, std::string_view name, bool value) {
  stat_line(out, name, std::string_view(value ? "yes" : "no"));
}

/// Returns an address in the form "tcp:127.0.0.1:5", "tcp6:[::1]:5" or "unix:/path".
std::string name_of(const sockaddr_storage& storage, socklen_t size) {
  const net::Address address(reinterpret_cast<const sockaddr*>(&storage), size);
  const char* const kind = address.is_unix()              ? "unix:"
                           : address.family() == AF_INET6 ? "tcp6:"
                                                          : "tcp:";
  return kind + (address.is_unix() && size <= sizeof(sa_family_t) ? "" : address.to_string());
}

/// Returns the open descriptors of this process. Reading the list touches no disk.
std::vector<int> open_descriptors() {
  std::vector<int> found;
  const std::unique_ptr<DIR, int (*)(DIR*)> folder(opendir("/proc/self/fd"), closedir);
  if (folder == nullptr) {
    return found;
  }
  while (const dirent* entry = readdir(folder.get())) {  // NOLINT(concurrency-mt-unsafe): own DIR
    const std::string_view name = entry->d_name;
    int fd = -1;
    if (std::from_chars(name.data(), name.data() + name.size(), fd).ec == std::errc{}) {
      found.push_back(fd);
    }
  }
  std::sort(found.begin(), found.end());
  return found;
}

struct ItemList {
  std::string& out;
  std::size_t left = 0;
  base::WallOffset offset;

  void on_item(const store::ItemView& item) {
    if (left == 0 || !base::is_short_name(item.key)) {
      return;
    }
    --left;
    out.append("ITEM ").append(base::printable(item.key, " "));
    out.append(" [").append(std::to_string(item.value_bytes));
    out.append(" b; ").append(std::to_string(offset.to_wall(item.exptime).get())).append(" s]\r\n");
  }
};

/// Returns memcached's name for the value of -B.
std::string_view protocol_name(config::ClientProtocol protocol) {
  switch (protocol) {
    case config::ClientProtocol::Ascii:
      return "ascii";
    case config::ClientProtocol::Binary:
      return "binary";
    case config::ClientProtocol::Auto:
      break;
  }
  return "auto-negotiate";
}

std::string_view text_or_null(std::string_view text) {
  return text.empty() ? "NULL" : text;
}

void append_listen_settings(const std::vector<config::ListenerOptions>& listeners,
                            const config::MemcachedCompat& options, std::string& out) {
  constexpr std::uint32_t kUsualUnixMode = 0700;
  config::Endpoint tcp;
  config::Endpoint local;
  for (const config::ListenerOptions& listener : listeners) {
    config::Endpoint& first = listener.endpoint.is_unix() ? local : tcp;
    if (first == config::Endpoint{}) {
      first = listener.endpoint;
    }
  }
  std::array<char, std::numeric_limits<std::uint32_t>::digits> mode{};
  const char* const mode_end =
      std::to_chars(mode.begin(), mode.end(), local.mode.value_or(kUsualUnixMode), 8).ptr;
  stat_line(out, "tcpport", tcp.port);
  stat_line(out, "udpport", 0);
  stat_line(out, "inter", text_or_null(options.interfaces));
  stat_line(out, "domain_socket", text_or_null(local.path));
  stat_line(out, "umask", std::string_view(mode.data(), mode_end));
}

/// Returns memcached's name for `state`.
std::string_view connection_state_name(front::ConnectionState state) {
  switch (state) {
    case front::ConnectionState::ReadingRequest:
      return "conn_nread";
    case front::ConnectionState::RunningStats:
      return "conn_parse_cmd";
    case front::ConnectionState::Writing:
      return "conn_mwrite";
    case front::ConnectionState::Watching:
      return "conn_watch";
    case front::ConnectionState::AwaitingRequest:
      break;
  }
  return "conn_read";
}

/// Counts the ticks of a clock of whole seconds since `then`, as memcached does.
std::uint64_t whole_seconds_since(base::SteadyTime then) {
  const auto ticks = std::chrono::floor<base::Seconds>(std::chrono::steady_clock::now()) -
                     std::chrono::floor<base::Seconds>(then);
  return static_cast<std::uint64_t>(std::max<std::int64_t>(ticks.count(), 0));
}

std::unordered_map<int, front::ConnectionSnapshot> clients_by_descriptor(StatsRegistry& registry) {
  std::unordered_map<int, front::ConnectionSnapshot> clients;
  for (const auto& service : registry.services()) {
    for (const front::ConnectionSnapshot& client : service.stats->open_connections.snapshot()) {
      clients.emplace(client.fd, client);
    }
  }
  return clients;
}

}  // namespace

std::string_view find_stats_list(std::string_view word) noexcept {
  const auto* const exact = std::find(kLists.begin(), kLists.end(), word);
  if (exact != kLists.end()) {
    return *exact;
  }
  const auto* const found = std::find_if(
      kLists.begin(), kLists.end(), [&](std::string_view name) { return name.starts_with(word); });
  return word.empty() || found == kLists.end() ? std::string_view{} : *found;
}

void append_settings(const StatsSources& sources, std::string& out) {
  // Rows that describe memcached's command line show its defaults if the server has none.
  const config::ProcessOptions& process = sources.settings.process;
  const bool is_memcached = process.memcached.has_value();
  const config::MemcachedCompat options = process.memcached.value_or(config::MemcachedCompat{});
  const config::PoolConfig no_pool;
  const config::PoolConfig& pool = is_memcached ? sources.settings.pools.at(0) : no_pool;
  const store::StoreConfig& store = sources.store.config();
  stat_line(out, "maxbytes", sources.store.limit_bytes());
  stat_line(out, "maxconns", sources.clients.max());
  append_listen_settings(pool.listeners, options, out);
  stat_line(out, "verbosity", options.verbosity);
  stat_line(out, "oldest", 0);
  stat_line(out, "evictions", std::string_view(store.is_evicting ? "on" : "off"));
  stat_line(out, "chunk_size", store::Record::kHeadBytes);
  stat_line(out, "growth_factor", std::string_view("1.00"));
  stat_line(out, "num_threads", sources.threads);
  stat_line(out, "num_threads_per_udp", 0);
  stat_line(out, "stat_key_prefix", std::string_view(&process.store.prefix_delimiter, 1));
  flag(out, "detail_enabled", sources.prefixes.is_on());
  stat_line(out, "reqs_per_event", options.requests_per_event);
  flag(out, "cas_enabled", store.has_cas);
  stat_line(out, "tcp_backlog", pool.listeners.empty() ? 0U : pool.listeners.front().backlog);
  stat_line(out, "binding_protocol", protocol_name(options.protocol));
  flag(out, "auth_enabled_sasl", options.has_sasl);
  flag(out, "auth_enabled_ascii", !options.auth_file.empty() && !options.has_sasl);
  stat_line(out, "item_size_max", store.item_bytes_max);
  flag(out, "maxconns_fast", true);
  stat_line(out, "hashpower_init", 0);
  flag(out, "slab_reassign", false);
  stat_line(out, "slab_automove", 0);
  stat_line(out, "slab_chunk_max", store::kInlineBytesMax);
  flag(out, "lru_crawler", true);
  stat_line(out, "lru_crawler_sleep", 0);
  stat_line(out, "lru_crawler_tocrawl", 0);
  stat_line(out, "tail_repair_time", 0);
  flag(out, "flush_enabled", process.store.allows_flush);
  flag(out, "dump_enabled", process.store.allows_dump);
  stat_line(out, "hash_algorithm", std::string_view("xxh3"));
  flag(out, "lru_maintainer_thread", false);
  flag(out, "lru_segmented", true);
  stat_line(out, "hot_lru_pct", 10);
  stat_line(out, "idle_timeout",
            static_cast<std::uint64_t>(pool.client_idle_timeout / base::Seconds(1)));
  flag(out, "track_sizes", false);
  flag(out, "inline_ascii_response", false);
  flag(out, "shutdown_command", process.allows_shutdown);
  flag(out, "watch_enabled", options.allows_watch);
  stat_line(out, "memory_file",
            text_or_null(is_memcached ? process.store.snapshot : std::string_view()));
  if (store.flash != nullptr) {
    append_flash_settings(store.flash->tuning(), process.store.flash.write_buffer_bytes, out);
  }
  append_tls_settings(options, out);
  flag(out, "proxy_enabled", is_memcached && process.lua);
  flag(out, "proxy_uring_enabled", is_memcached && process.io == config::IoEngine::Uring);
}

void append_items(const StatsSources& sources, std::string& out) {
  const store::StoreStats stats = sources.store.snapshot();
  if (stats.curr_items == 0) {
    return;
  }
  const auto add = [&](std::string_view name, std::uint64_t value) {
    stat_line(out, "items:" + std::to_string(local::kOnlyClass) + ":" + std::string(name), value);
  };
  add("number", stats.curr_items - std::min(stats.curr_items, stats.movable_items));
  for (const char* name :
       {"number_hot", "number_warm", "number_cold", "age_hot", "age_warm", "age"}) {
    add(name, 0);
  }
  add("mem_requested", stats.bytes);
  add("evicted", stats.evictions);
  add("evicted_nonzero", stats.evicted_expiring);
  add("evicted_time", 0);
  add("outofmemory",
      sources.registry.store_totals()[static_cast<std::size_t>(local::StoreCount::NoMemory)]);
  add("tailrepairs", 0);
  add("reclaimed", stats.reclaimed);
  add("expired_unfetched", stats.expired_unfetched);
  add("evicted_unfetched", stats.evicted_unfetched);
  add("evicted_active", stats.evicted_active);
  add("crawler_reclaimed", stats.crawler_reclaimed);
  add("crawler_items_checked", stats.crawler_items_checked);
  add("lrutail_reflocked", 0);
  add("moves_to_cold", 0);
  add("moves_to_warm", stats.moves_to_main);
  add("moves_within_lru", stats.moves_within_main);
  for (const char* name :
       {"direct_reclaims", "hits_to_hot", "hits_to_warm", "hits_to_cold", "hits_to_temp"}) {
    add(name, 0);
  }
  // Items that may still move to flash are reported as class 3, because memcached's clients wait
  // for that move until the classes above 2 are empty.
  if (stats.movable_items != 0) {
    stat_line(out, "items:3:number", stats.movable_items);
  }
}

void append_slabs(const StatsSources& sources, std::string& out) {
  using local::StoreCount;
  const store::StoreStats stats = sources.store.snapshot();
  const local::StoreCommandTotals totals = sources.registry.store_totals();
  const auto total = [&](StoreCount what) { return totals[static_cast<std::size_t>(what)]; };
  const bool has_items = stats.curr_items != 0;
  if (has_items) {
    const auto add = [&](std::string_view name, std::uint64_t value) {
      stat_line(out, std::to_string(local::kOnlyClass) + ":" + std::string(name), value);
    };
    const std::uint64_t frames = stats.allocated_bytes / store::kFrameBytes;
    add("chunk_size", store::kFrameBytes);
    add("chunks_per_page", 1);
    add("total_pages", frames);
    add("total_chunks", frames);
    add("used_chunks", frames);
    add("free_chunks", 0);
    add("free_chunks_end", 0);
    add("get_hits", total(StoreCount::GetHits));
    add("cmd_set", total(StoreCount::CmdSet));
    add("delete_hits", total(StoreCount::DeleteHits));
    add("incr_hits", total(StoreCount::IncrHits));
    add("decr_hits", total(StoreCount::DecrHits));
    add("cas_hits", total(StoreCount::CasHits));
    add("cas_badval", total(StoreCount::CasBadval));
    add("touch_hits", total(StoreCount::TouchHits));
  }
  stat_line(out, "active_slabs", has_items ? 1U : 0U);
  stat_line(out, "total_malloced", stats.allocated_bytes);
}

void append_connections(const StatsSources& sources, std::string& out) {
  const auto clients = clients_by_descriptor(sources.registry);
  for (const int fd : open_descriptors()) {
    sockaddr_storage own{};
    sockaddr_storage peer{};
    socklen_t own_size = sizeof(own);
    socklen_t peer_size = sizeof(peer);
    if (getsockname(fd, reinterpret_cast<sockaddr*>(&own), &own_size) != 0 ||
        own.ss_family == AF_UNSPEC) {
      continue;
    }
    const std::string local = name_of(own, own_size);
    const std::string number = std::to_string(fd);
    if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &peer_size) == 0) {
      if (const auto client = clients.find(fd); client != clients.end()) {
        stat_line(out, number + ":addr", std::string_view(name_of(peer, peer_size)));
        stat_line(out, number + ":listen_addr", std::string_view(local));
        stat_line(out, number + ":state", connection_state_name(client->second.state));
        stat_line(out, number + ":secs_since_last_cmd",
                  whole_seconds_since(client->second.last_active));
      }
    } else {
      stat_line(out, number + ":addr", std::string_view(local));
      stat_line(out, number + ":state", std::string_view("conn_listening"));
    }
  }
}

void answer_detail(const StatsSources& sources, std::string_view words, std::string& out) {
  const std::string_view word = memcache::token_at(words, 1);
  if (!sources.settings.process.store.allows_dump) {
    out += "CLIENT_ERROR stats detail not allowed\r\n";
  } else if (word == "on" || word == "off") {
    sources.prefixes.turn(word == "on");
    out += "OK\r\n";
  } else if (word == "dump") {
    sources.prefixes.dump(out);
    out += "END\r\n";
  } else {
    out += "CLIENT_ERROR usage: stats detail on|off|dump\r\n";
  }
}

void answer_cachedump(const StatsSources& sources, std::string_view words, std::string& out) {
  std::uint32_t number = 0;
  std::uint32_t limit = 0;
  if (!sources.settings.process.store.allows_dump) {
    out += "CLIENT_ERROR stats cachedump not allowed\r\n";
    return;
  }
  if (memcache::token_at(words, 2).empty()) {
    out += "CLIENT_ERROR bad command line\r\n";
    return;
  }
  if (!memcache::read_number(memcache::token_at(words, 1), number) ||
      !memcache::read_number(memcache::token_at(words, 2), limit)) {
    out += "CLIENT_ERROR bad command line format\r\n";
    return;
  }
  if (number > kClassMax) {
    out += "CLIENT_ERROR Illegal slab id\r\n";
    return;
  }
  if (number == local::kOnlyClass) {
    ItemList list{out, limit == 0 ? kCachedumpBytesMax : limit, sources.store.wall_offset()};
    store::WalkPlace place{.database = 0};
    while (
        list.left > 0 && out.size() < kCachedumpBytesMax &&
        sources.store.walk(place, sources.now, store::ItemVisitor::to<&ItemList::on_item>(&list))) {
    }
  }
  out += "END\r\n";
}

}  // namespace kvferry::stats
