// The keys of `store.flash`, and the rules that they share with memcached's `-o ext_*` options.
// The flash tier moves values from memory to a file, as memcached's extstore does.
//
// Threads: constant data and pure functions.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "config/keys/key_table.h"
#include "config/model.h"
#include "config/syntax/yaml_text.h"

namespace kvferry::config {

inline constexpr std::uint32_t kFlashPageMegabytesMax = 1024;
inline constexpr std::uint32_t kFlashThreadsMax = 256;
/// A flash tier with fewer pages neither compacts them nor separates values with a low TTL.
inline constexpr std::uint64_t kFlashCompactedPagesMin = 8;
inline constexpr std::int64_t kFlashFileBytesMax = std::int64_t{1} << 50;

std::span<const Key<FlashOptions>> flash_keys();

/// Reads the mapping `value` into `store.flash`, and reports errors to `reader`.
void read_flash(StoreOptions& store, const Value& value, Reader& reader);
/// Returns `store.flash` as a mapping, or an empty value if the flash tier is off.
YamlValue write_flash(const StoreOptions& store, const Writer& writer);

/// Returns what is wrong with the sizes of the store's flash tier and how to correct it, or an
/// empty text. `is_memcached` selects the names of memcached's options instead of the keys.
/// This function and the next require page and write buffer sizes that are not zero.
std::string find_flash_conflict(const StoreOptions& store, bool is_memcached);

/// Returns a sentence about the settings that the others make ineffective, or an empty text.
std::string find_idle_flash_settings(const FlashOptions& flash, bool is_memcached);

}  // namespace kvferry::config
