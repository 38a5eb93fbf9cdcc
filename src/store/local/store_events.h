// StoreEvents: formats the events of items as lines for clients of memcached's `watch` command.
//
// Source:  The lines follow memcached's `watch` streams.
// Threads: Any thread may report events, as with watch::Hub.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/watch/hub.h"
#include "store/cache/operations.h"

namespace kvferry::local {

/// The store has no slab classes, so it reports this one for every item.
inline constexpr unsigned kOnlyClass = 1;

class StoreEvents {
 public:
  /// `hub` must outlive this object. A null hub disables all events.
  explicit StoreEvents(watch::Hub* hub) noexcept : hub_(hub) {}

  bool wants(watch::Stream stream) const noexcept { return hub_ != nullptr && hub_->wants(stream); }

  // The caller must first check wants() for the stream that each comment names.

  /// Fetchers. `value_bytes` of a miss is 0.
  void write_fetch(std::string_view key, const store::ReadResult& result, std::uint32_t value_bytes,
                   int client_fd) const;

  struct Stored {
    std::string_view key;
    store::StoreMode mode{};
    base::Instant exptime{};
    store::StoreStatus status{};
    std::uint64_t value_bytes = 0;
  };
  /// Mutations.
  void write_store(const Stored& stored, base::Instant now, int client_fd) const;
  /// Deletions; `command` is "delete" or "md".
  void write_delete(std::string_view key, std::string_view command,
                    std::uint32_t value_bytes) const;

 private:
  watch::Hub* hub_;
};

/// Receives evictions from the store, and writes them to the stream of evictions.
class EvictionReport final : public store::EvictionObserver {
 public:
  /// `hub` must outlive this object.
  explicit EvictionReport(watch::Hub& hub) noexcept : hub_(hub) {}
  bool wants() const noexcept override { return hub_.wants(watch::Stream::Evictions); }
  void on_evicted(const store::EvictedItem& item, base::Instant now) noexcept override;

 private:
  watch::Hub& hub_;
};

}  // namespace kvferry::local
