// SetOptions: the options of SET and GETEX.
//
// Source:  redis.io, SET and GETEX.
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

namespace kvferry::redis {

/// The unit and the origin of a command's time argument.
struct ExpiryForm {
  bool is_in_seconds = true;
  bool is_relative = true;

  friend bool operator==(const ExpiryForm&, const ExpiryForm&) = default;
};

struct SetOptions {
  std::optional<ExpiryForm> form{};  // EX, PX, EXAT or PXAT
  bool if_absent = false;            // NX
  bool if_present = false;           // XX
  bool returns_old = false;          // GET
  bool keeps_expiry = false;         // KEEPTTL
  bool compares_value = false;       // IFEQ and its relatives, which Redis 7 lacks.
  bool persists = false;             // PERSIST, of GETEX
  /// A word is unknown, lacks its value or contradicts another. The other fields are still set.
  bool is_malformed = false;
  std::uint32_t expiry_at = 0;  // The index of the time among the words, if `form` is set.

  /// Whether the effect or the reply depends on whether the key exists, or on its value.
  bool reads_key() const noexcept {
    return if_absent || if_present || returns_old || compares_value;
  }
  /// Whether the command replaces its key and answers OK, given a valid time.
  bool is_plain() const noexcept { return !is_malformed && !reads_key() && !keeps_expiry; }
  bool is_relative() const noexcept { return form && form->is_relative; }
};

/// The slow part of the next two.
SetOptions read_options_from(std::span<const std::string_view> words, std::size_t first) noexcept;

/// `words` is the whole command.
inline SetOptions set_options_of(std::span<const std::string_view> words) noexcept {
  return words.size() <= 3 ? SetOptions() : read_options_from(words, 3);
}
inline SetOptions getex_options_of(std::span<const std::string_view> words) noexcept {
  return read_options_from(words, 2);
}

}  // namespace kvferry::redis
