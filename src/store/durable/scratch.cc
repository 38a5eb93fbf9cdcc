#include "store/durable/scratch.h"

#include <algorithm>

#include "core/base/shrink.h"

namespace kvferry::durable {
namespace {

constexpr std::size_t kScratchValueBytesKept = std::size_t{2} << 20;
constexpr std::size_t kScratchKeysKept = 16'384;

}  // namespace

Scratch::Scratch(Keyspace& keyspace, std::size_t item_bytes_max)
    : keyspace_(keyspace),
      store_({.limit_bytes = kJobBytesMax + kLargestItemsPerJob * item_bytes_max,
              .item_bytes_max = item_bytes_max,
              .is_evicting = false,
              .shard_count = 1}) {}

bool Scratch::put(const store::Key& key, const Item& item) {
  const base::Instant exptime =
      item.expiry_ms == 0 ? base::kNever : base::Instant::from_millis(item.expiry_ms);
  const store::StoreOptions options{.is_base64_key = item.is_base64_key,
                                    .client_flags = item.client_flags,
                                    .exptime = exptime,
                                    .new_cas = item.cas,
                                    .is_stale = item.is_stale,
                                    .was_won = item.was_won};
  return store_.store(key, options, item.value, now_).status == store::StoreStatus::Stored;
}

bool Scratch::load(std::span<const std::string_view> keys, Need need, base::Instant now) {
  now_ = now;
  need_ = need;
  store_.raise_cas(keyspace_.state().last_cas);
  loaded_.reserve(keys.size());
  for (const std::string_view key : keys) {
    loaded_.push_back({.key = store::Key(key)});
  }
  if (keys.size() > 1) {
    const auto bytes_of = [](const Loaded& loaded) { return loaded.key.bytes; };
    std::ranges::sort(loaded_, {}, bytes_of);
    loaded_.erase(std::ranges::unique(loaded_, {}, bytes_of).begin(), loaded_.end());
  }
  for (Loaded& loaded : loaded_) {
    loaded.item = need == Need::Nothing ? std::nullopt : keyspace_.find_item(loaded.key.bytes);
    if (!loaded.item) {
      continue;
    }
    Item& item = *loaded.item;
    item.value = need == Need::Attributes ? std::string_view() : item.value;
    if (!put(loaded.key, item)) {
      keyspace_.fail(Fault::TooLarge);
      break;
    }
    loaded.value_hash = need == Need::ComparedValues ? store::hash_of(item.value) : 0;
    item.value = {};
  }
  if (keyspace_.has_fault()) {
    discard();
  }
  return !keyspace_.has_fault();
}

void Scratch::on_item(const store::ItemView& view) {
  found_ = Item{.cas = view.cas,
                .expiry_ms = view.exptime == base::kNever ? 0 : view.exptime.total_millis(),
                .client_flags = view.client_flags,
                .is_base64_key = view.is_base64_key,
                .is_stale = view.is_stale,
                .was_won = view.was_won};
  value_.clear();
  if (view.is_large) {
    value_.reserve(view.value_bytes);
    // The shard is locked, so the pieces need no pin.
    for (const store::Piece* piece = view.pieces; piece != nullptr; piece = piece->next) {
      value_.append(piece->view());
    }
  }
  value_.append(view.value);
}

void Scratch::save() {
  State& state = keyspace_.state();
  const std::uint64_t last_cas = store_.last_cas();
  for (const Loaded& loaded : loaded_) {
    found_.reset();
    store_.read(loaded.key, {.is_use = false}, now_,
                store::ItemVisitor::to<&Scratch::on_item>(this));
    if (!found_) {
      if (loaded.item || need_ == Need::Nothing) {
        keyspace_.remove_item(loaded.key.bytes);
      }
    } else if (need_ == Need::Attributes && loaded.item && found_->cas == loaded.item->cas) {
      continue;  // The empty value that stands in for the real one must never be saved.
    } else if (found_ != loaded.item ||
               (need_ == Need::ComparedValues && store::hash_of(value_) != loaded.value_hash)) {
      found_->value = value_;
      state.last_cas = std::max(state.last_cas, last_cas);
      if (!keyspace_.put_own_item(loaded.key.bytes, *found_)) {
        keyspace_.fail(Fault::TooLarge);
      }
    }
  }
  if (value_.capacity() > kScratchValueBytesKept) {
    std::string().swap(value_);
  }
  discard();
}

void Scratch::discard() {
  for (const Loaded& loaded : loaded_) {
    store_.remove(loaded.key, {}, now_);
  }
  loaded_.clear();
  if (loaded_.capacity() > kScratchKeysKept) [[unlikely]] {
    base::shrink(loaded_);
  }
}

}  // namespace kvferry::durable
