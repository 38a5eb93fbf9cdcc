#include "runtime/shared_store.h"

#include <chrono>
#include <string>
#include <utility>

#include "local/snapshot_file.h"

namespace kvferry::runtime {
namespace {

local::AskSnapshotStop stop_after(base::Millis timeout,
                                  const std::function<bool()>& is_interrupted) {
  return [end = std::chrono::steady_clock::now() + timeout, is_interrupted] {
    return is_interrupted()                          ? local::SnapshotStop::IsUnwanted
           : std::chrono::steady_clock::now() >= end ? local::SnapshotStop::TimeIsOver
                                                     : local::SnapshotStop::GoOn;
  };
}

std::string millis_since(base::SteadyTime begin) {
  const auto taken = std::chrono::steady_clock::now() - begin;
  return std::to_string(std::chrono::duration_cast<base::Millis>(taken).count());
}

}  // namespace

SharedStore::SharedStore(const Setup& setup)
    : options_(setup.options),
      watch_(setup.watch),
      log_(setup.log),
      is_interrupted_(setup.is_interrupted),
      eviction_report_(setup.watch),
      prefixes_(options_.prefix_delimiter, options_.counts_prefixes),
      items_(store::StoreConfig{.limit_bytes = options_.memory_bytes,
                                .item_bytes_max = options_.item_bytes_max,
                                .is_evicting = options_.is_evicting,
                                .has_cas = options_.has_cas,
                                .observer = &eviction_report_}),
      near_stores_(items_.config().item_bytes_max),
      exchange_(setup.workers, setup.budget) {}

void SharedStore::configure(const config::StoreOptions& options) {
  options_ = options;
  items_.set_memory_limit(options.memory_bytes);
}

base::Result<void> SharedStore::load_snapshot() {
  if (options_.snapshot.empty()) {
    return {};
  }
  const base::SteadyTime begin = std::chrono::steady_clock::now();
  auto read = local::read_snapshot(options_.snapshot, items_, clock_.now(),
                                   stop_after(options_.snapshot_timeout, is_interrupted_));
  const base::Result<void> place = local::check_snapshot_place(options_.snapshot);
  const bool is_bad = !read || !place;
  if (is_bad) {
    const base::Error& error = read ? place.error() : read.error();
    if (options_.on_bad_snapshot == config::OnBadSnapshot::Refuse || is_interrupted_()) {
      return error;
    }
    items_.flush(store::kNever, clock_.now());
    log_.write(base::LogLevel::Error, "store", "starts without its snapshot",
               {{"error", error.text()}});
    return {};
  }
  const std::optional<local::SnapshotRead>& found = *read;
  if (!found) {
    log_.write(base::LogLevel::Notice, "store", "there is no snapshot to read",
               {{"file", options_.snapshot}});
    return {};
  }
  const local::SnapshotRead& done = *found;
  log_.write(done.is_whole ? base::LogLevel::Notice : base::LogLevel::Warning, "store",
             done.is_whole ? "snapshot read" : "snapshot read in part: snapshot_timeout was over",
             {{"file", options_.snapshot},
              {"items", std::to_string(done.counts.stored)},
              {"expired", std::to_string(done.counts.expired)},
              {"too_large", std::to_string(done.counts.too_large)},
              {"no_memory", std::to_string(done.counts.no_memory)},
              {"written_at", std::to_string(done.written_at.get())},
              {"ms", millis_since(begin)}});
  return {};
}

base::Result<void> SharedStore::save_snapshot() {
  if (options_.snapshot.empty()) {
    return {};
  }
  const base::SteadyTime begin = std::chrono::steady_clock::now();
  auto written = local::write_snapshot(options_.snapshot, items_, clock_.now(),
                                       stop_after(options_.snapshot_timeout, is_interrupted_));
  if (!written) {
    log_.write(base::LogLevel::Error, "store", "no snapshot was written",
               {{"error", written.error().text()}});
    return std::move(written).error();
  }
  log_.write(base::LogLevel::Notice, "store", "snapshot written",
             {{"file", options_.snapshot},
              {"items", std::to_string(written->items)},
              {"bytes", std::to_string(written->bytes)},
              {"ms", millis_since(begin)}});
  return {};
}

void SharedStore::maintain() {
  items_.maintain(clock_.now());
  near_stores_.maintain(clock_.now());
}

local::StoreTargetOptions SharedStore::target_options() {
  return local::StoreTargetOptions{.is_flush_enabled = options_.allows_flush,
                                   .is_dump_enabled = options_.allows_dump,
                                   .watch = &watch_,
                                   .prefixes = &prefixes_,
                                   .near_stores = &near_stores_};
}

std::vector<admin::NamedCount> SharedStore::near_cache_counts() {
  const local::NearStores::Figures figures = near_stores_.figures();
  if (figures.stores == 0) {
    return {};
  }
  return {{"bytes", figures.bytes},
          {"limit_bytes", figures.limit_bytes},
          {"items", figures.items},
          {"evictions", figures.evictions}};
}

}  // namespace kvferry::runtime
