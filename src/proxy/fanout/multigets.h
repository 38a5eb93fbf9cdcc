// MultiGets: creates the MultiGets of one worker and owns their scratch memory. Its subclasses,
// PoolGets and McpGets, choose the servers and send the parts.
//
//   begin() -> fill places() -> make() -> the parts are sent -> start_passing() -> end()
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/protocol/memcache/command.h"
#include "proxy/fanout/multiget.h"

namespace kvferry::fanout {

/// The scratch list keeps room for this many keys between gets, and frees a larger allocation.
inline constexpr std::size_t kPlacesKeptMax = 4096;
inline constexpr std::size_t kGetPartsMax = 65535;

/// memcached closes a connection when an incomplete line grows longer than this, unless it starts
/// with "get " or "gets ". The size includes the line end. The limit is 2048 from version 1.6 on.
inline constexpr std::size_t kTouchLineBytesMax = 1024;

/// Whether a retrieval of several keys may be longer than kTouchLineBytesMax.
inline bool may_line_be_long(memcache::Command command) {
  return command == memcache::Command::Get || command == memcache::Command::Gets;
}

class MultiGets {
 public:
  /// The arguments must outlive this object, which must outlive the gets that it creates.
  MultiGets(net::Loop& loop, call::CallPool& calls, base::MemoryBudget& budget);
  virtual ~MultiGets() = default;
  MultiGets(const MultiGets&) = delete;
  MultiGets& operator=(const MultiGets&) = delete;

  /// Returns the capacity of the scratch list.
  std::size_t places_kept() const { return places_.capacity(); }

 protected:
  struct Place {
    std::string_view key;
    std::uint32_t part = 0;
  };

  /// Empties places() for a get of `key_count` keys.
  void begin(std::size_t key_count);
  /// Frees places() if begin() has enlarged it beyond kPlacesKeptMax.
  void end();
  std::vector<Place>& places() { return places_; }
  /// Creates a MultiGet for the keys in places(), whose parts must be numbered. It becomes the
  /// source of `parent`.
  /// It copies the keys, whose sizes must add up to at most `text_bytes`. Each part must be below
  /// `part_count`, which must be at most kGetPartsMax.
  MultiGet& make(call::Call& parent, std::size_t text_bytes, std::size_t part_count,
                 const MergeRules& rules);
  static std::uint16_t part_count(const MultiGet& multiget) { return multiget.part_count_; }
  static call::Call& call_of(const MultiGet& multiget, std::uint16_t part) {
    return *multiget.parts_[part].call;
  }
  static std::uint32_t key_count_of(const MultiGet& multiget, std::uint16_t part) {
    return multiget.parts_[part].key_count;
  }
  /// Call this only before the part is sent.
  template <typename Visit>
  static void for_each_key(const MultiGet& multiget, std::uint16_t part, Visit visit) {
    for (std::uint32_t i = multiget.parts_[part].next_key; i != MultiGet::kNone;
         i = multiget.keys_[i].next_of_part) {
      visit(multiget.text_of(multiget.keys_[i]));
    }
  }
  /// Call this when all parts have been sent. It may destroy `multiget`.
  static void start_passing(MultiGet& multiget);

 private:
  friend class MultiGet;

  /// Reports that the last part of the reply to a get of `key_count` keys is about to be delivered.
  virtual void on_over(std::uint32_t /*key_count*/) {}
  /// These report changes in the number of buffered reply bytes.
  virtual void on_kept(std::size_t /*bytes*/) {}
  virtual void on_dropped(std::size_t /*bytes*/) {}
  void fill(MultiGet& multiget, call::Call& parent);
  void release(MultiGet& multiget);

  net::Loop& loop_;
  call::CallPool& calls_;
  base::MemoryBudget& budget_;
  std::vector<Place> places_;       // Scratch, kept to spare allocations.
  std::size_t charged_places_ = 0;  // Charged to the budget, for a line with very many keys.
};

}  // namespace kvferry::fanout
