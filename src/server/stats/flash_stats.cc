#include "server/stats/flash_stats.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <fmt/format.h>
#include <limits>

#include "core/base/number_text.h"
#include "core/protocol/memcache/number.h"
#include "core/protocol/memcache/token_walker.h"
#include "server/stats/stat_line.h"

namespace kvferry::stats {
namespace {

/// memcached's `ext_item_age` when it has no limit.
constexpr std::uint32_t kUnlimitedItemAge = std::numeric_limits<std::uint32_t>::max();

/// Returns the number of memcached's page bucket with the same purpose.
std::uint64_t bucket_of(flash::Stream stream) {
  switch (stream) {
    case flash::Stream::Compacted:
      return 1;
    case flash::Stream::LowTtl:
      return 3;
    case flash::Stream::Default:
      break;
  }
  return 0;
}

bool read_flash_fraction(std::string_view text, double& fraction) {
  return base::read_number(text, fraction) && fraction >= 0 && fraction <= 1;
}

}  // namespace

std::vector<local::StatLine> flash_stat_lines(const flash::Log& log,
                                              const local::StoreCommandTotals& totals,
                                              const store::StoreStats& store) {
  const flash::LogStats stats = log.stats();
  const auto total = [&](local::StoreCount what) { return totals[static_cast<std::size_t>(what)]; };
  return {{"get_extstore", total(local::StoreCount::FlashReads)},
          {"get_aborted_extstore", total(local::StoreCount::FlashAborted)},
          {"get_oom_extstore", total(local::StoreCount::FlashNoMemory)},
          {"recache_from_extstore", store.moves_from_flash},
          {"miss_from_extstore", store.flash_misses},
          {"badcrc_from_extstore", stats.bad_checksums},
          {"extstore_compact_lost", stats.compact_lost},
          {"extstore_compact_rescues", stats.compact_rescues},
          {"extstore_compact_resc_cold", 0},
          {"extstore_compact_resc_old", 0},
          {"extstore_compact_skipped", stats.compact_skipped},
          {"extstore_page_allocs", stats.page_allocs},
          {"extstore_page_evictions", stats.page_evictions},
          {"extstore_page_reclaims", stats.page_reclaims + stats.page_evictions},
          {"extstore_pages_free", stats.pages_free},
          {"extstore_pages_used", stats.pages_used},
          {"extstore_objects_evicted", stats.objects_evicted},
          {"extstore_objects_read", stats.objects_read},
          {"extstore_objects_written", stats.objects_written},
          {"extstore_objects_used", stats.objects_used},
          {"extstore_bytes_evicted", stats.bytes_evicted},
          {"extstore_bytes_written", stats.bytes_written},
          {"extstore_bytes_read", stats.bytes_read},
          {"extstore_bytes_used", stats.bytes_used},
          {"extstore_bytes_fragmented", stats.bytes_fragmented},
          {"extstore_limit_maxbytes", stats.limit_maxbytes},
          {"extstore_io_queue", stats.io_queue},
          {"extstore_read_errors", stats.read_errors},
          {"extstore_write_errors", stats.write_errors},
          {"extstore_failing", stats.is_failing ? 1U : 0U},
          {"extstore_stalled", stats.is_stalled ? 1U : 0U}};
}

void append_memory_pressure(const store::StoreStats& store, std::string& out) {
  const std::uint64_t fixed =
      store.allocated_bytes - std::min(store.allocated_bytes, store.movable_bytes);
  const double percent =
      100 * static_cast<double>(fixed) / static_cast<double>(store.limit_maxbytes);
  stat_line(out, "extstore_memory_pressure", fmt::format("{:.2f}", std::min(percent, 100.0)));
}

void append_flash_pages(const flash::Log& log, std::string& out) {
  std::size_t number = 0;
  for (const flash::PageStats& page : log.page_stats()) {
    const std::string prefix = std::to_string(number++) + ":";
    stat_line(out, prefix + "version", page.generation);
    stat_line(out, prefix + "bytes", page.live_bytes);
    stat_line(out, prefix + "bucket", bucket_of(page.stream));
    stat_line(out, prefix + "free_bucket", 0);
  }
}

void append_flash_settings(const flash::Tuning& tuning, std::uint64_t write_buffer_bytes,
                           std::string& out) {
  const auto count_of = [](auto time) { return static_cast<std::uint64_t>(time.count()); };
  stat_line(out, "ext_item_size", tuning.value_bytes_min);
  stat_line(out, "ext_item_age", tuning.item_age ? count_of(*tuning.item_age) : kUnlimitedItemAge);
  stat_line(out, "ext_low_ttl", count_of(tuning.low_ttl));
  stat_line(out, "ext_recache_rate", tuning.recache_rate);
  stat_line(out, "ext_wbuf_size", write_buffer_bytes);
  stat_line(out, "ext_compact_under", tuning.compact_under);
  stat_line(out, "ext_drop_under", tuning.drop_under);
  stat_line(out, "ext_max_sleep", count_of(tuning.max_sleep));
  stat_line(out, "ext_max_frag", fmt::format("{:.2f}", tuning.max_fragmentation));
  stat_line(out, "ext_drop_unread", std::string_view(tuning.drops_unread ? "yes" : "no"));
}

bool change_flash_tuning(std::string_view line, flash::Tuning& tuning) {
  const std::string_view name = memcache::token_at(line, 1);
  const std::string_view value = memcache::token_at(line, 2);
  std::uint32_t number = 0;
  if (name == "max_frag") {
    return read_flash_fraction(value, tuning.max_fragmentation);
  }
  if (!memcache::read_number(value, number)) {
    return false;
  }
  if (name == "item_size") {
    tuning.value_bytes_min = number;
  } else if (name == "item_age") {
    tuning.item_age = std::chrono::seconds(number);
  } else if (name == "low_ttl") {
    tuning.low_ttl = std::chrono::seconds(number);
  } else if (name == "recache_rate") {
    tuning.recache_rate = number;
  } else if (name == "compact_under") {
    tuning.compact_under = number;
  } else if (name == "drop_under") {
    tuning.drop_under = number;
  } else if (name == "max_sleep") {
    tuning.max_sleep = std::chrono::microseconds(number);
  } else if (name == "drop_unread") {
    tuning.drops_unread = number != 0;
  } else {
    // memcached itself accepts and ignores this setting.
    return name == "free_memchunks" && memcache::read_number(memcache::token_at(line, 3), number);
  }
  return true;
}

}  // namespace kvferry::stats
