#include "server/cli/memcached/flash_suboptions.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <limits>
#include <optional>

#include "config/keys/flash_keys.h"
#include "config/syntax/scalar.h"
#include "core/base/number_text.h"

namespace kvferry::cli {
namespace {

constexpr std::array<std::string_view, 6> kFlashBuckets = {"default", "compact",     "lowttl",
                                                           "chunked", "coldcompact", "old"};
constexpr std::uint32_t kAnyFlashNumber = std::numeric_limits<std::uint32_t>::max();

/// Reads a size such as "64m". Returns 0 if it is invalid. As in memcached, it needs a unit.
std::uint64_t read_flash_file_size(std::string_view text) {
  const config::WholeNumber size = config::parse_bytes(text, 0);
  const bool is_valid = size.state == config::WholeNumber::State::Good &&
                        size.value >= config::kMegabyte && size.value <= config::kFlashFileBytesMax;
  return is_valid ? static_cast<std::uint64_t>(size.value) : 0;
}

/// Returns the text before the next colon, and removes both from `text`.
std::string_view take_flash_field(std::string_view& text) {
  const std::string_view field = text.substr(0, text.find(':'));
  text.remove_prefix(std::min(text.size(), field.size() + 1));
  return field;
}

std::string take_flash_path(std::string_view value, MemcachedOptions& options) {
  const std::string path(take_flash_field(value));
  const std::uint64_t bytes = read_flash_file_size(take_flash_field(value));
  if (path.empty() || bytes == 0) {
    return "a file and a size of up to 1p in m, g, t or p, such as /data/flash:64g";
  }
  if (!value.empty() && std::ranges::find(kFlashBuckets, value) == kFlashBuckets.end()) {
    return "FILE:SIZE with one of the buckets default, compact, lowttl, chunked, coldcompact and "
           "old, or with none";
  }
  if (!value.empty() && value != "default") {
    options.warnings.push_back("the bucket '" + std::string(value) +
                               "' of -o ext_path has no effect: every file holds any value");
  }
  config::FlashOptions& flash = options.flash;
  if (flash.is_on()) {
    flash.more_files.push_back({.path = path, .bytes = bytes});
  } else {
    flash.path = path;
    flash.bytes = bytes;
  }
  return {};
}

struct FlashNumberOption {
  std::string_view name;
  std::uint32_t least;
  std::uint32_t most;
  void (*set)(config::FlashOptions& flash, std::uint32_t number);
};

constexpr FlashNumberOption kFlashNumberOptions[] = {
    {"ext_page_size", 1, config::kFlashPageMegabytesMax,
     [](auto& flash, std::uint32_t number) { flash.page_bytes = std::uint64_t{number} << 20; }},
    {"ext_wbuf_size", 1, config::kFlashPageMegabytesMax,
     [](auto& flash, std::uint32_t number) {
       flash.write_buffer_bytes = std::uint64_t{number} << 20;
     }},
    {"ext_threads", 1, config::kFlashThreadsMax,
     [](auto& flash, std::uint32_t number) { flash.threads = number; }},
    {"ext_item_size", 0, kAnyFlashNumber,
     [](auto& flash, std::uint32_t number) { flash.item_bytes_min = number; }},
    {"ext_item_age", 0, kAnyFlashNumber,
     [](auto& flash, std::uint32_t number) { flash.item_age = base::Seconds(number); }},
    {"ext_low_ttl", 0, kAnyFlashNumber,
     [](auto& flash, std::uint32_t number) { flash.low_ttl = base::Seconds(number); }},
    {"ext_recache_rate", 0, kAnyFlashNumber,
     [](auto& flash, std::uint32_t number) { flash.recache_rate = number; }},
    {"ext_compact_under", 0, kAnyFlashNumber,
     [](auto& flash, std::uint32_t number) { flash.compact_under = number; }},
    {"ext_drop_under", 0, kAnyFlashNumber,
     [](auto& flash, std::uint32_t number) { flash.drop_under = number; }},
    {"ext_max_sleep", 0, kAnyFlashNumber,
     [](auto& flash, std::uint32_t number) { flash.max_sleep = base::Micros(number); }},
};

}  // namespace

std::string take_flash_suboption(std::string_view name, std::string_view value,
                                 MemcachedOptions& options) {
  config::FlashOptions& flash = options.flash;
  if (name == "ext_path") {
    return take_flash_path(value, options);
  }
  if (name == "ext_drop_unread") {
    flash.drops_unread = true;
    return {};
  }
  if (name == "ext_max_frag") {
    double& fraction = flash.max_fragmentation;
    const bool is_valid = base::read_number(value, fraction) && fraction >= 0 && fraction <= 1;
    return is_valid ? "" : "a fraction from 0 to 1";
  }
  for (const FlashNumberOption& option : kFlashNumberOptions) {
    if (option.name != name) {
      continue;
    }
    std::uint32_t number = 0;
    if (!base::read_number(value, number) || number < option.least || number > option.most) {
      return "a number from " + std::to_string(option.least) + " to " + std::to_string(option.most);
    }
    option.set(flash, number);
    return {};
  }
  options.ignored.push_back("-o " + std::string(name));
  return {};
}

}  // namespace kvferry::cli
