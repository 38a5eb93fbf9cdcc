#include "proxy/front/redis/slow_log.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "core/base/line_end.h"
#include "core/base/shrink.h"
#include "core/protocol/memcache/token_walker.h"
#include "core/protocol/resp/integer.h"
#include "proxy/front/redis/shown_request.h"

namespace kvferry::front {
namespace {

/// Removes a line that consists of `type` and a number from the front of `bytes`. Returns false if
/// the line is incomplete or malformed.
bool cut_number(char type, std::string_view& bytes, std::int64_t& number) {
  const std::size_t end = bytes.find(base::kLineEnd);
  if (end == std::string_view::npos || bytes.front() != type ||
      !resp::read_integer(bytes.substr(1, end - 1), number) || number < 0) {
    return false;
  }
  bytes.remove_prefix(end + base::kLineEnd.size());
  return true;
}

/// A line that did not fit its MessagePrefix ends in "...".
std::vector<std::string> memcached_words(const RawSlowRequest& raw) {
  const std::string_view line = raw.message_prefix.text();
  memcache::TokenWalker walker(line.substr(0, line.find_last_not_of(base::kLineEnd) + 1));
  walker.next();
  std::vector<std::string> words{std::string(memcache::command_name(raw.memcached_command))};
  for (std::string_view word = walker.next(); !word.empty(); word = walker.next()) {
    words.emplace_back(word);
  }
  if (!line.empty() && !line.ends_with('\n')) {
    words.back() += "...";
  }
  return words;
}

void format_raw(const RawSlowRequest& raw, SlowRequest& request) {
  request.is_memcached = raw.memcached_command != memcache::Command::Unknown;
  request.words =
      request.is_memcached ? memcached_words(raw) : words_of_prefix(raw.message_prefix.text());
  if (raw.is_transaction) {
    request.words.insert(request.words.begin(), "exec");
  }
  request.address = peer_text(raw.peer);
}

}  // namespace

std::vector<std::string> slow_words(std::span<const std::string_view> args, std::size_t count,
                                    std::uint64_t missing_bytes) {
  const ShownRequest shown(args);
  // If there are too many arguments, the last word gives the number of those left out.
  const std::size_t shown_max = count > kSlowArgsMax ? kSlowArgsMax - 1 : kSlowArgsMax;
  const std::size_t shown_count = std::min(args.size(), shown_max);
  std::vector<std::string> words;
  for (std::size_t i = 0; i < shown_count; ++i) {
    const std::string_view word = shown[i];
    std::string text(word.substr(0, kSlowArgBytesMax));
    const bool is_cut = i + 1 == args.size() && missing_bytes != 0 && word != kRedacted;
    const std::uint64_t more = word.size() - text.size() + (is_cut ? missing_bytes : 0);
    if (more != 0) {
      text += fmt::format("... ({} more bytes)", more);
    }
    words.push_back(std::move(text));
  }
  if (count > shown_count) {
    words.push_back(fmt::format("... ({} more arguments)", count - shown_count));
  }
  return words;
}

std::vector<std::string> words_of_prefix(std::string_view bytes) {
  std::int64_t count = 0;
  if (!cut_number('*', bytes, count)) {
    return {};
  }
  std::vector<std::string_view> args;
  std::uint64_t missing_bytes = 0;
  std::int64_t size = 0;
  while (std::cmp_less(args.size(), count) && !bytes.empty() && cut_number('$', bytes, size)) {
    const auto wanted = static_cast<std::uint64_t>(size);
    args.push_back(bytes.substr(0, wanted));
    missing_bytes = wanted - args.back().size();
    bytes.remove_prefix(std::min<std::uint64_t>(bytes.size(), wanted + base::kLineEnd.size()));
  }
  return slow_words(args, static_cast<std::size_t>(count), missing_bytes);
}

void SlowLog::set_threshold_us(std::int64_t micros) noexcept {
  constexpr std::int64_t kNanos = 1000;
  const bool is_never = micros < 0 || micros > kNever.count() / kNanos;
  threshold_ns_.store(is_never ? kNever.count() : micros * kNanos, std::memory_order_relaxed);
}

std::int64_t SlowLog::threshold_us() const noexcept {
  return is_on() ? std::chrono::duration_cast<base::Micros>(threshold()).count() : -1;
}

void SlowLog::set_length_max(std::size_t length) {
  const std::lock_guard lock(mutex_);
  length_max_ = length;
  std::rotate(entries_.begin(), entries_.begin() + static_cast<std::ptrdiff_t>(oldest_),
              entries_.end());
  oldest_ = 0;
  if (entries_.size() > length) {
    entries_.erase(entries_.begin(), entries_.end() - static_cast<std::ptrdiff_t>(length));
    base::shrink(entries_);
  }
}

std::size_t SlowLog::length_max() const {
  const std::lock_guard lock(mutex_);
  return length_max_;
}

void SlowLog::add(SlowRequest request, const std::optional<RawSlowRequest>& raw,
                  SlowDestination destination) {
  const std::lock_guard lock(mutex_);
  request.id = next_id_++;
  if (entries_.size() < length_max_) {
    entries_.push_back({.request = std::move(request),
                        .raw = raw,
                        .pool = std::string(destination.pool),
                        .backend = std::string(destination.backend)});
  } else if (!entries_.empty()) {
    entries_[oldest_].request = std::move(request);
    entries_[oldest_].raw = raw;
    entries_[oldest_].pool = destination.pool;
    entries_[oldest_].backend = destination.backend;
    oldest_ = oldest_ + 1 == entries_.size() ? 0 : oldest_ + 1;
  }
}

std::vector<SlowRequest> SlowLog::latest(std::size_t count,
                                         std::optional<std::uint64_t> pool_id) const {
  std::vector<Entry> taken;
  {
    const std::lock_guard lock(mutex_);
    const std::size_t size = entries_.size();
    taken.reserve(std::min(count, size));
    for (std::size_t age = 1; age <= size && taken.size() < count; ++age) {
      const Entry& entry = entries_[(oldest_ + size - age) % size];
      if (!pool_id || (entry.raw && entry.raw->pool_id == *pool_id)) {
        taken.push_back(entry);
      }
    }
  }
  std::vector<SlowRequest> requests;
  requests.reserve(taken.size());
  for (Entry& entry : taken) {
    if (entry.raw) {
      format_raw(*entry.raw, entry.request);
    }
    entry.request.pool = std::move(entry.pool);
    entry.request.backend = std::move(entry.backend);
    requests.push_back(std::move(entry.request));
  }
  return requests;
}

std::vector<SlowRequest> SlowLog::latest(std::size_t count, const Reach& reach) const {
  std::vector<SlowRequest> requests = latest(reach.is_total() ? count : kSlowLogLengthMax);
  std::erase_if(requests, [&reach](const SlowRequest& one) { return !reach.has(one.pool); });
  requests.resize(std::min(requests.size(), count));
  return requests;
}

std::size_t SlowLog::length() const {
  const std::lock_guard lock(mutex_);
  return entries_.size();
}

std::uint64_t SlowLog::total() const {
  const std::lock_guard lock(mutex_);
  return next_id_;
}

void SlowLog::clear() {
  const std::lock_guard lock(mutex_);
  entries_ = std::vector<Entry>();
  oldest_ = 0;
}

}  // namespace kvferry::front
