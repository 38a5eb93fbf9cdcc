#include "server/cli/copy/changed_keys.h"

#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::cli {

void ChangedKeys::add_push(std::string_view push, base::SteadyTime now) {
  constexpr std::string_view kInvalidation = ">2\r\n$10\r\ninvalidate\r\n";
  std::vector<std::string_view> keys;
  if (!push.starts_with(kInvalidation) ||
      !resp::split_words(push.substr(kInvalidation.size()), keys)) {
    add_gap();
    return;
  }
  for (const std::string_view key : keys) {
    add(key, now);
  }
}

void ChangedKeys::add_gap() {
  names_.clear();
  queue_.clear();
  bytes_ = 0;
  has_gap_ = true;
}

void ChangedKeys::add(std::string_view key, base::SteadyTime now) {
  if (names_.contains(key)) {
    return;
  }
  bytes_ += key.size() + kKeyOverheadBytes;
  if (bytes_ > kBytesMax) {
    add_gap();
    return;
  }
  queue_.push_back({std::string(key), now});
  names_.insert(queue_.back().key);
}

std::vector<std::string> ChangedKeys::take(std::size_t count) {
  std::vector<std::string> keys;
  for (; keys.size() < count && !queue_.empty(); queue_.pop_front()) {
    std::string& key = queue_.front().key;
    names_.erase(key);
    bytes_ -= key.size() + kKeyOverheadBytes;
    keys.push_back(std::move(key));
  }
  return keys;
}

std::optional<base::SteadyTime> ChangedKeys::oldest() const {
  return queue_.empty() ? std::nullopt : std::optional(queue_.front().time);
}

}  // namespace kvferry::cli
