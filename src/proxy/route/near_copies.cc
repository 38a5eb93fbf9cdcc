#include "proxy/route/near_copies.h"

#include <array>
#include <cstring>

namespace kvferry::route {

namespace {

/// The header that precedes a cached value.
struct CopyHead {
  /// A time of the steady clock. Near caches can share a store, so each reader applies its own
  /// `ttl`.
  std::int64_t read_at_us;
  std::uint64_t cas;
  std::uint32_t client_flags;
  std::uint32_t known;  // Bits of Known.
};
enum Known : std::uint32_t { kKnowsFlags = 1, kKnowsCas = 2 };

std::int64_t micros_of(base::SteadyTime time) {
  return std::chrono::duration_cast<base::Micros>(time.time_since_epoch()).count();
}

/// Returns whether `bytes` hold a value that was read after `cutoff`.
bool is_fresh(std::string_view bytes, base::SteadyTime cutoff) {
  CopyHead head{};
  if (bytes.size() < sizeof(head)) {
    return false;  // The entry is only a reservation.
  }
  std::memcpy(&head, bytes.data(), sizeof(head));
  return head.read_at_us > micros_of(cutoff);
}

/// Returns false if the entry is not fresh.
bool parse(std::string_view bytes, base::SteadyTime cutoff, NearItem& item) {
  if (!is_fresh(bytes, cutoff)) {
    return false;
  }
  CopyHead head{};
  std::memcpy(&head, bytes.data(), sizeof(head));
  item.value = bytes.substr(sizeof(head));
  if ((head.known & kKnowsFlags) != 0) {
    item.client_flags = head.client_flags;
  }
  if ((head.known & kKnowsCas) != 0) {
    item.cas = head.cas;
  }
  return true;
}

void trim(std::string& buffer) {
  if (buffer.capacity() > kNearBufferBytesKept) {
    std::string().swap(buffer);
  }
}

}  // namespace

NearCopies::NearCopies(local::NearStore store, const local::StoreTarget& clock,
                       const NearOptions& options)
    : store_(std::move(store)), clock_(clock), options_(options) {
  if (store_->config().flash != nullptr) {
    flash_ = std::make_unique<NearFlash>(*clock.flash_reads(), *store_);
  }
}

/// Copies a small item while it is locked, and pins a large one.
struct NearCopies::Visit {
  std::string& bytes;
  std::string& rest;  // The bytes that follow the pinned pieces.
  base::SteadyTime cutoff;
  Token token = kNoToken;
  store::ItemRef pieces{};

  void on_item(const store::ItemView& item) {
    token = item.cas;
    if (item.is_large) {
      pieces = item.pin();
      rest.assign(item.value);
    } else if (is_fresh(item.value, cutoff)) {
      bytes.assign(item.value);
    }
  }
};

NearCopies::Found NearCopies::look_up(std::string_view key, base::SteadyTime now) {
  trim(found_);
  found_.clear();
  const base::SteadyTime cutoff = now - options_.ttl;
  Visit visit{.bytes = found_, .rest = rest_, .cutoff = cutoff};
  const base::Instant store_now = clock_.now();
  const store::ReadOptions options{.vivify = base::Instant{store_now.get() + kReservationSeconds}};
  const auto visitor = store::ItemVisitor::to<&Visit::on_item>(&visit);
  if (flash_ == nullptr) [[likely]] {
    store_->read(store::Key(key), options, store_now, visitor);
  } else if (flash_->read(key, options, store_now, visitor).is_on_flash) {
    return {.is_on_flash = true};
  }
  if (visit.pieces) {
    while (visit.pieces.has_more()) {
      found_.append(visit.pieces.take());
      if (!is_fresh(found_, cutoff)) {
        break;
      }
    }
    found_.append(rest_);
  }
  Found found{.token = visit.token};
  NearItem item;
  if (parse(found_, cutoff, item)) {
    found.item = item;
  }
  return found;
}

void NearCopies::fill(std::string_view key, Token token, const NearItem& item,
                      base::SteadyTime read_at) {
  const CopyHead head{
      .read_at_us = micros_of(read_at),
      .cas = item.cas.value_or(0),
      .client_flags = item.client_flags.value_or(0),
      .known = (item.client_flags ? kKnowsFlags : 0U) | (item.cas ? kKnowsCas : 0U),
  };
  std::array<char, sizeof(head)> head_bytes{};
  std::memcpy(head_bytes.data(), &head, sizeof(head));
  written_.assign(head_bytes.data(), head_bytes.size());
  written_.append(item.value);
  const base::Instant now = clock_.now();
  const auto seconds = std::chrono::ceil<base::Seconds>(options_.ttl).count();
  // The store's clock differs from ours and counts whole seconds, so the item gets one second more.
  // The time in its header decides whether it is fresh.
  const store::StoreOptions options{
      .mode = store::StoreMode::Cas,
      .has_compare_cas = true,
      .exptime = base::Instant{now.get() + static_cast<std::uint32_t>(seconds) + 1},
      .compare_cas = token};
  store_->store(store::Key(key), options, written_, now);
  trim(written_);
}

void NearCopies::give_up(std::string_view key, Token token) {
  store_->remove(store::Key(key),
                 store::DeleteOptions{.has_compare_cas = true, .compare_cas = token}, clock_.now());
}

void NearCopies::forget(std::string_view key) {
  if (can_keep(key)) {
    store_->remove(store::Key(key), store::DeleteOptions{}, clock_.now());
  }
}

}  // namespace kvferry::route
