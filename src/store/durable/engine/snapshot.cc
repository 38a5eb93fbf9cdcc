#include "store/durable/engine/snapshot.h"

#include <algorithm>

namespace kvferry::durable {
namespace {

/// A cursor starts to load the entry that lies this far ahead into the CPU cache.
constexpr std::size_t kCursorLookAhead = 8;

class NoTables final : public Source {
 public:
  base::Result<bool> get(std::string_view /*key*/, std::string& /*value*/,
                         Reach /*reach*/) const override {
    return false;
  }
  base::Result<void> scan(const KeyRange& /*range*/, const PairVisitor& /*visit*/) const override {
    return {};
  }
};

}  // namespace

const Entry* Layers::find(std::string_view key) const {
  const Entry* const entry = active->find(key, sequence);
  return entry != nullptr || frozen == nullptr ? entry : frozen->find(key, sequence);
}

BufferCursor::BufferCursor(const Layers& layers, std::string_view from) : layers_(layers) {
  for (const WriteBuffer* const buffer : {layers.active.get(), layers.frozen.get()}) {
    if (buffer == nullptr) {
      continue;
    }
    for (const WriteBuffer::Run& run : buffer->sorted_keys()) {
      const auto first = std::ranges::lower_bound(*run, from, {}, &WriteBuffer::SortedKey::key);
      if (first != run->end()) {
        places_.push_back({run, static_cast<std::size_t>(first - run->begin())});
      }
    }
  }
}

const Entry* BufferCursor::next() {
  const Entry* entry = nullptr;
  while (entry == nullptr && !places_.empty()) {
    const std::string_view key = std::ranges::min_element(places_, {}, &Place::key)->key();
    for (Place& place : places_) {
      if (place.key() == key && ++place.at + kCursorLookAhead < place.run->size()) {
        prefetch_content(*(*place.run)[place.at + kCursorLookAhead].entry);
      }
    }
    std::erase_if(places_, [](const Place& place) { return place.at == place.run->size(); });
    entry = layers_.find(key);
  }
  return entry;
}

Snapshot Snapshot::buffers() const {
  Layers layers = layers_;
  layers.tables = std::make_shared<const NoTables>();
  return Snapshot(std::move(layers));
}

base::Result<bool> Snapshot::get(std::string_view key, std::string& value, Reach reach) const {
  const Entry* const entry = layers_.find(key);
  if (entry == nullptr) {
    return layers_.tables->get(key, value, reach);
  }
  if (entry->kind == Entry::Kind::Present) {
    value.assign(entry->value());
  }
  return entry->kind == Entry::Kind::Present;
}

base::Result<void> Snapshot::scan(const KeyRange& range, const PairVisitor& visit) const {
  BufferCursor cursor(layers_, range.begin);
  return scan_changed(*layers_.tables, range, [&cursor] { return cursor.next(); }, visit);
}

base::Result<void> scan_changed(const Source& source, const KeyRange& range,
                                const std::function<const Entry*()>& next_change,
                                const PairVisitor& visit) {
  const Entry* next = next_change();
  bool goes_on = true;
  const auto visit_changes_below = [&](std::string_view end) {
    for (; goes_on && next != nullptr && next->key() < end; next = next_change()) {
      goes_on = next->kind != Entry::Kind::Present || visit(next->key(), next->value());
    }
  };
  auto scanned = source.scan(range, [&](std::string_view key, std::string_view value) {
    visit_changes_below(key);
    if (goes_on && (next == nullptr || next->key() != key)) {
      goes_on = visit(key, value);
    }
    return goes_on;
  });
  if (scanned) {
    visit_changes_below(range.end);
  }
  return scanned;
}

}  // namespace kvferry::durable
