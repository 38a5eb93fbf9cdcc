// ReplyText: the fixed buffer in which a worker composes the embedded store's memcached replies.
// The caller must not add more than room_bytes().
//
// Threads: One worker.
#pragma once

#include <array>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "core/base/check.h"

namespace kvferry::local {

// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): text is read as far as it was written
class ReplyText {
 public:
  static constexpr std::size_t kCapacityBytes = std::size_t{32} * 1024;

  // Most calls have a constant length, but g++ would stop inlining them in a large unit.
  [[gnu::always_inline]] void add(std::string_view bytes) noexcept {
    KVF_CHECK(bytes.size() <= room_bytes());
    if (!bytes.empty()) {
      std::memcpy(text_.data() + size_, bytes.data(), bytes.size());
    }
    size_ += bytes.size();
  }
  [[gnu::always_inline]] void add(char byte) noexcept { add(std::string_view(&byte, 1)); }
  [[gnu::always_inline]] void add_number(std::uint64_t number) noexcept {
    const auto [end, error] =
        std::to_chars(text_.data() + size_, text_.data() + text_.size(), number);
    KVF_CHECK(error == std::errc{});
    size_ = static_cast<std::size_t>(end - text_.data());
  }
  /// Adds a meta flag: a space, its letter and a number.
  void add_flag(char letter, std::uint64_t number) noexcept {
    add(' ');
    add(letter);
    add_number(number);
  }

  bool empty() const noexcept { return size_ == 0; }
  std::size_t room_bytes() const noexcept { return text_.size() - size_; }
  /// Returns the text and empties the buffer. The view is valid until the next add().
  std::string_view take() noexcept {
    const std::string_view text(text_.data(), size_);
    size_ = 0;
    return text;
  }

 private:
  std::array<char, kCapacityBytes> text_;
  std::size_t size_ = 0;
};

}  // namespace kvferry::local
