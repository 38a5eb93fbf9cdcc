#include "store/flash/page_table.h"

#include <algorithm>

#include "core/base/check.h"
#include "store/flash/format.h"

namespace kvferry::flash {

namespace {

constexpr std::size_t kPagesPerDefaultThreshold = 100;

/// Generations wrap around.
bool is_later_generation(std::uint32_t generation, std::uint32_t other) noexcept {
  return other == 0 || static_cast<std::int32_t>(generation - other) > 0;
}

}  // namespace

PageTable::PageTable(std::size_t pages, std::uint32_t page_bytes, std::uint32_t entry_bytes_max)
    : page_bytes_(page_bytes), entry_bytes_max_(entry_bytes_max), pages_(pages) {
  KVF_CHECK(pages > 0 && entry_bytes_max <= page_bytes - kPageStartBytes);
  counts_.limit_maxbytes = pages * std::uint64_t{page_bytes};
  counts_.pages_free = pages;
}

std::size_t PageTable::spare_pages() const noexcept {
  return counts_.pages_free - (is_compacted() && counts_.pages_free > 0 ? 1 : 0);
}

std::uint32_t PageTable::age_of(const Page& page) const noexcept {
  return last_generation_ - page.generation.load(std::memory_order_relaxed);
}

bool PageTable::has_room(const Page* page, std::size_t bytes) const noexcept {
  return page != nullptr && bytes <= page_bytes_ - page->end_bytes;
}

bool PageTable::fits(Stream stream, std::size_t bytes) const {
  const std::scoped_lock lock(mutex_);
  return has_room(open_[slot_of(stream)], bytes);
}

Location PageTable::allocate(Stream stream, std::size_t bytes) {
  KVF_CHECK(bytes <= entry_bytes_max_);
  const std::scoped_lock lock(mutex_);
  Page*& open = open_[slot_of(stream)];
  if (!has_room(open, bytes)) {
    close_page(open);
    open = &open_page(stream);
  }
  const Location location{.page = static_cast<std::uint32_t>(open - pages_.data()),
                          .generation = open->generation.load(std::memory_order_relaxed),
                          .offset = open->end_bytes};
  open->end_bytes += static_cast<std::uint32_t>(bytes);
  add_live(*open, bytes);
  return location;
}

PageTable::Page& PageTable::open_page(Stream stream) {
  if ((stream == Stream::Compacted ? counts_.pages_free : spare_pages()) == 0) {
    Page* const oldest = find_oldest(true);
    KVF_CHECK(oldest != nullptr);
    ++counts_.page_evictions;
    counts_.objects_evicted += oldest->live_objects;
    counts_.bytes_evicted += oldest->live_bytes;
    free_page(*oldest);
  }
  while (pages_[next_page_].generation.load(std::memory_order_relaxed) != 0) {
    next_page_ = (next_page_ + 1) % pages_.size();
  }
  Page& page = pages_[next_page_];
  next_page_ = (next_page_ + 1) % pages_.size();
  last_generation_ = std::max<std::uint32_t>(last_generation_ + 1, 1);
  page.generation.store(last_generation_, std::memory_order_release);
  page.end_bytes = kPageStartBytes;
  page.stream = stream;
  page.is_open = true;
  has_new_page_ = has_new_page_ || stream != Stream::Compacted;
  --counts_.pages_free;
  ++counts_.page_allocs;
  return page;
}

void PageTable::close(Stream stream) {
  const std::scoped_lock lock(mutex_);
  close_page(open_[slot_of(stream)]);
}

void PageTable::close_page(Page*& open) noexcept {
  if (open == nullptr) {
    return;
  }
  Page& page = *open;
  open = nullptr;
  page.is_open = false;
  if (page.live_objects == 0) {
    ++counts_.page_reclaims;
    free_page(page);
  }
}

void PageTable::add_live(Page& page, std::size_t bytes) noexcept {
  page.live_bytes += static_cast<std::uint32_t>(bytes);
  ++page.live_objects;
  counts_.bytes_used += bytes;
  ++counts_.objects_used;
}

void PageTable::free_page(Page& page) noexcept {
  std::ranges::replace(open_, &page, static_cast<Page*>(nullptr));
  page.generation.store(0, std::memory_order_release);
  if (page.live_objects != 0) {
    drop_count_.fetch_add(1, std::memory_order_release);
  }
  counts_.bytes_used -= page.live_bytes;
  counts_.objects_used -= page.live_objects;
  ++counts_.pages_free;
  page.end_bytes = page.live_bytes = page.live_objects = 0;
  page.stream = Stream::Default;
  page.is_open = false;
}

void PageTable::release(const Entry& entry) noexcept {
  const std::scoped_lock lock(mutex_);
  if (!is_current(entry.location)) {
    return;
  }
  Page& page = pages_[entry.location.page];
  const std::size_t bytes = stored_bytes(entry);
  KVF_CHECK(page.live_objects > 0 && page.live_bytes >= bytes);
  page.live_bytes -= static_cast<std::uint32_t>(bytes);
  --page.live_objects;
  counts_.bytes_used -= bytes;
  --counts_.objects_used;
  if (page.live_objects == 0 && !page.is_open) {
    ++counts_.page_reclaims;
    free_page(page);
  }
}

bool PageTable::adopt(const Entry& entry) {
  const Location& location = entry.location;
  const std::size_t bytes = stored_bytes(entry);
  if (location.page >= pages_.size() || location.generation == 0 || bytes > entry_bytes_max_ ||
      location.offset < kPageStartBytes || location.offset + bytes > page_bytes_) {
    return false;
  }
  const std::scoped_lock lock(mutex_);
  Page& page = pages_[location.page];
  if (page.generation.load(std::memory_order_relaxed) == 0) {
    page.generation.store(location.generation, std::memory_order_release);
    --counts_.pages_free;
  }
  if (!is_current(location) || page.live_bytes + bytes > page_bytes_) {
    return false;
  }
  if (is_later_generation(location.generation, last_generation_)) {
    last_generation_ = location.generation;
  }
  page.end_bytes = std::max(page.end_bytes, static_cast<std::uint32_t>(location.offset + bytes));
  add_live(page, bytes);
  return true;
}

PageTable::Page* PageTable::find_oldest(bool may_be_open) noexcept {
  Page* oldest = nullptr;
  for (Page& page : pages_) {
    const bool is_eligible = page.end_bytes != 0 && (may_be_open || !page.is_open);
    if (is_eligible && (oldest == nullptr || age_of(page) > age_of(*oldest))) {
      oldest = &page;
    }
  }
  return oldest;
}

PageTable::Page* PageTable::find_emptiest(double live_share_max) noexcept {
  Page* emptiest = nullptr;
  for (Page& page : pages_) {
    if (page.end_bytes == 0 || page.is_open) {
      continue;
    }
    // Do not count a page's unused tail as reclaimable if an entry might not fit there, or
    // compaction would never stop.
    const std::uint32_t room =
        std::max(page.end_bytes, page_bytes_ - entry_bytes_max_) - kPageStartBytes;
    if (page.live_bytes < std::min(live_share_max, 1.0) * room &&
        (emptiest == nullptr || page.live_bytes < emptiest->live_bytes)) {
      emptiest = &page;
    }
  }
  return emptiest;
}

std::optional<Compaction> PageTable::select_compaction(const Tuning& tuning) {
  const std::scoped_lock lock(mutex_);
  const auto is_under = [this](std::size_t threshold) {
    const std::size_t usual = std::max<std::size_t>(pages_.size() / kPagesPerDefaultThreshold, 1);
    return is_compacted() && spare_pages() <= (threshold == 0 ? usual : threshold);
  };
  const bool drops_unread = tuning.drops_unread && is_under(tuning.drop_under);
  const Page* page =
      is_under(tuning.compact_under) ? find_emptiest(tuning.max_fragmentation) : nullptr;
  // Drop unread items only after new values have taken a page, because a page whose items were all
  // read frees nothing.
  if (page == nullptr && drops_unread && has_new_page_) {
    page = find_oldest(false);
  }
  if (page == nullptr) {
    return std::nullopt;
  }
  has_new_page_ = false;
  return Compaction{.next = {.page = static_cast<std::uint32_t>(page - pages_.data()),
                             .generation = page->generation.load(std::memory_order_relaxed),
                             .offset = kPageStartBytes},
                    .end_bytes = page->end_bytes,
                    .drops_unread = drops_unread};
}

void PageTable::finish_compaction(const Location& location) {
  const std::scoped_lock lock(mutex_);
  if (is_current(location)) {
    Page& page = pages_[location.page];
    counts_.compact_lost += page.live_objects;
    ++counts_.page_reclaims;
    free_page(page);
  }
}

bool PageTable::is_exhausted() const {
  const std::scoped_lock lock(mutex_);
  return spare_pages() == 0;
}

std::optional<std::uint32_t> PageTable::next_to_drop() {
  const std::scoped_lock lock(mutex_);
  const Page* const oldest = spare_pages() == 0 ? find_oldest(true) : nullptr;
  if (oldest == nullptr) {
    return std::nullopt;
  }
  return static_cast<std::uint32_t>(oldest - pages_.data());
}

LogStats PageTable::stats() const {
  const std::scoped_lock lock(mutex_);
  LogStats stats = counts_;
  stats.pages_used = pages_.size() - stats.pages_free;
  for (const Page& page : pages_) {
    stats.bytes_fragmented +=
        page.end_bytes != 0 && !page.is_open ? page_bytes_ - page.live_bytes : 0;
  }
  return stats;
}

std::vector<PageStats> PageTable::page_stats() const {
  std::vector<PageStats> rows;
  rows.reserve(pages_.size());
  const std::scoped_lock lock(mutex_);
  for (const Page& page : pages_) {
    rows.push_back({page.generation.load(std::memory_order_relaxed), page.live_bytes, page.stream});
  }
  return rows;
}

}  // namespace kvferry::flash
