// These tables list the options of memcached 1.6, and the suboptions of its -o.
//
// Threads: The tables are constant and static, so any thread may keep pointers to their rows.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace kvferry::cli {

struct MemcachedOption {
  char letter;  // Several rows with the same letter are names of one option.
  std::string_view name;
  bool takes_value;
};

struct MemcachedSuboption {
  enum class Value : std::uint8_t { None, Needed, MayBeEmpty, Optional };
  std::string_view name;  // May have "no_" in front when the value is optional.
  Value value;
};

std::span<const MemcachedOption> memcached_options() noexcept;
/// Returns null for an unknown option.
const MemcachedOption* find_memcached_option(char letter) noexcept;
/// Returns null for an unknown suboption. `name` may have the prefix "no_".
const MemcachedSuboption* find_memcached_suboption(std::string_view name) noexcept;
/// These return a sentence that lists the valid names, for error messages.
std::string memcached_options_allowed();
std::string memcached_suboptions_allowed();

}  // namespace kvferry::cli
