// Scratch: a private in-memory store on which the embedded store's commands run.
//
//   load() the keys of a command --> run it on store() --> save() or discard()
//
// The store is empty between commands, and never evicts.
//
// Threads: one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/cache/store.h"
#include "store/durable/keyspace.h"

namespace kvferry::durable {

class Scratch {
 public:
  /// What a command needs of the items that it names.
  enum class Need : std::uint8_t {
    Nothing,     // It replaces each item whatever that is, so the items are not read.
    Attributes,  // It neither reads nor keeps a value, so empty values stand in for the real ones.
    Values,
    ComparedValues,  // It may change a value and keep the CAS value.
  };

  /// `keyspace` must outlive the object.
  Scratch(Keyspace& keyspace, std::size_t item_bytes_max);

  store::Store& store() noexcept { return store_; }
  /// `keys` must stay valid until save() or discard(). Returns false if the job has a fault.
  /// It copies the items of `keys` into store(). A fault means that the job will be refused.
  bool load(std::span<const std::string_view> keys, Need need, base::Instant now);
  /// Writes the items that have changed to the key space.
  void save();
  /// Empties the store without writing anything to the key space.
  void discard();

 private:
  struct Loaded {
    store::Key key{};
    std::optional<Item> item{};  // Without its value.
    std::uint64_t value_hash = 0;
  };

  bool put(const store::Key& key, const Item& item);
  void on_item(const store::ItemView& view);

  Keyspace& keyspace_;
  store::Store store_;
  base::Instant now_;
  Need need_ = Need::Values;
  std::vector<Loaded> loaded_;
  std::optional<Item> found_;  // on_item() sets it, with `value_` as its value.
  std::string value_;
};

}  // namespace kvferry::durable
