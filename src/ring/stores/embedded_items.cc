#include "ring/stores/embedded_items.h"

namespace kvferry::convergence {
namespace {

static_assert(kLookaheadKeys <= store::kPrefetchKeysMax);

struct ProbeVisit {
  std::string* value = nullptr;  // Receives the bytes behind `pieces`, unless it is null.
  base::Instant exptime{};
  store::ItemRef pieces{};

  void on_item(const store::ItemView& item) {
    exptime = item.exptime;
    if (value != nullptr) {
      value->assign(item.value);
      if (item.is_large) {
        pieces = item.pin();
      }
    }
  }
};

}  // namespace

void EmbeddedItems::begin() {
  now_ms_ = target_.now_ms();
  recycle(reply_);
  recycle(value_);
}

Probed EmbeddedItems::probe(std::string_view key, bool with_value, Expiry /*expected*/) {
  store::Store& items = target_.store();
  ProbeVisit visit{.value = with_value ? &value_ : nullptr};
  const store::ReadResult result =
      items.read(store::Key(key), {.is_use = false}, base::Instant::from_millis(now_ms_),
                 store::ItemVisitor::to<&ProbeVisit::on_item>(&visit));
  if (result.status != store::ReadStatus::Hit) {
    return {};
  }
  for (const std::size_t rest_bytes = value_.size(); visit.pieces.has_more();) {
    value_.insert(value_.size() - rest_bytes, visit.pieces.take());
  }
  return {.expiry = visit.exptime == base::kNever
                        ? kPersistent
                        : local::milliseconds_of(visit.exptime, items.wall_offset()),
          .bytes = with_value ? value_ : std::string_view()};
}

void EmbeddedItems::set_isolated(bool is_isolated) {
  if (!is_isolated) {
    hold_.reset();
  } else if (!hold_) {
    hold_.emplace(target_.store());
  }
}

void EmbeddedItems::prefetch(std::span<const std::string_view> keys, bool with_records) {
  if (with_records) {
    table_.prefetch(keys);
  }
  target_.store().prefetch(keys);
}

}  // namespace kvferry::convergence
