#include "core/protocol/redis_commands/script_cache.h"

#include <openssl/sha.h>

#include "core/base/number_text.h"

namespace kvferry::redis {

ScriptDigest ScriptDigest::of(std::string_view body) noexcept {
  ScriptDigest digest;
  SHA1(reinterpret_cast<const unsigned char*>(body.data()), body.size(), digest.bytes_.data());
  return digest;
}

std::optional<ScriptDigest> ScriptDigest::parse(std::string_view text) noexcept {
  ScriptDigest digest;
  if (text.size() != 2 * digest.bytes_.size()) {
    return std::nullopt;
  }
  for (std::size_t i = 0; i < digest.bytes_.size(); ++i) {
    const int high = base::hex_value(text[2 * i]);
    const int low = base::hex_value(text[2 * i + 1]);
    if (high < 0 || low < 0) {
      return std::nullopt;
    }
    digest.bytes_.at(i) = static_cast<std::uint8_t>(high * 16 + low);
  }
  return digest;
}

std::string ScriptDigest::text() const {
  return base::to_hex(bytes_);
}

void ScriptCache::set_limit(std::uint64_t bytes_max) {
  const std::lock_guard lock(mutex_);
  bytes_max_ = bytes_max;
  shrink();
}

void ScriptCache::put(const ScriptDigest& digest, std::string_view body) {
  const std::lock_guard lock(mutex_);
  if (const auto found = places_.find(digest); found != places_.end()) {
    entries_.splice(entries_.begin(), entries_, found->second);
    return;
  }
  if (body.size() + kEntryBytes > bytes_max_) {
    return;
  }
  entries_.push_front(Entry{.digest = digest, .body = std::make_shared<const std::string>(body)});
  places_.emplace(digest, entries_.begin());
  bytes_ += body.size() + kEntryBytes;
  shrink();
}

void ScriptCache::shrink() {
  while (bytes_ > bytes_max_) {
    const Entry& oldest = entries_.back();
    bytes_ -= oldest.body->size() + kEntryBytes;
    places_.erase(oldest.digest);
    entries_.pop_back();
    losses_.fetch_add(1, std::memory_order_relaxed);
  }
}

std::shared_ptr<const std::string> ScriptCache::find(const ScriptDigest& digest) {
  const std::lock_guard lock(mutex_);
  const auto found = places_.find(digest);
  if (found == places_.end()) {
    return nullptr;
  }
  entries_.splice(entries_.begin(), entries_, found->second);
  return found->second->body;
}

void ScriptCache::clear() {
  const std::lock_guard lock(mutex_);
  places_.clear();
  entries_.clear();
  bytes_ = 0;
  losses_.fetch_add(1, std::memory_order_relaxed);
  clears_.fetch_add(1, std::memory_order_relaxed);
}

std::uint64_t ScriptCache::bytes() const {
  const std::lock_guard lock(mutex_);
  return bytes_;
}

}  // namespace kvferry::redis
