#include "config/keys/flash_keys.h"

#include <fmt/format.h>
#include <string_view>
#include <tuple>
#include <vector>

#include "config/field.h"
#include "config/reader.h"
#include "config/syntax/scalar.h"

namespace kvferry::config {
namespace {

template <auto Member>
constexpr auto kFlashField = kField<FlashOptions, Member>;

void read_fragmentation(FlashOptions& flash, const Value& value, Reader& reader) {
  reader.read_fraction(value, flash.max_fragmentation);
}

YamlValue write_fragmentation(const FlashOptions& flash, const Writer& /*writer*/) {
  return yaml_plain(fmt::format("{}", flash.max_fragmentation));
}

constexpr Key<FlashOptions> kFlashKeys[] = {
    {{.name = "path",
      .type = ValueType::Text,
      .doc = "File for the values, or a directory for that file. Required."},
     kFlashField<&FlashOptions::path>},
    {{.name = "size",
      .type = ValueType::Bytes,
      .least = kMegabyte,
      .most = kFlashFileBytesMax,
      .doc = "Size of the file. Required."},
     kFlashField<&FlashOptions::bytes>},
    {{.name = "page_size",
      .type = ValueType::Bytes,
      .least = kMegabyte,
      .most = kFlashPageMegabytesMax * kMegabyte,
      .default_text = "64mb",
      .doc = "Unit in which the file is compacted and evicted."},
     kFlashField<&FlashOptions::page_bytes>},
    {{.name = "write_buffer_size",
      .type = ValueType::Bytes,
      .least = kMegabyte,
      .most = kFlashPageMegabytesMax * kMegabyte,
      .default_text = "4mb",
      .doc = "Unit of writing. It must divide `page_size` and hold `item_size_max`."},
     kFlashField<&FlashOptions::write_buffer_bytes>},
    {{.name = "threads",
      .type = ValueType::Int,
      .least = 1,
      .most = kFlashThreadsMax,
      .default_text = "1",
      .doc = "Threads that read the file where io_uring is not in use."},
     kFlashField<&FlashOptions::threads>},
    {{.name = "item_size_min",
      .type = ValueType::Bytes,
      .most = kGigabyte,
      .default_text = "512",
      .doc = "Smaller items stay in memory."},
     kFlashField<&FlashOptions::item_bytes_min>},
    {{.name = "item_age",
      .type = ValueType::Duration,
      .most = 365 * kDayMillis,
      .doc = "Idle time after which a value moves even if memory is free."},
     kFlashField<&FlashOptions::item_age>},
    {{.name = "low_ttl",
      .type = ValueType::Duration,
      .most = 365 * kDayMillis,
      .default_text = "0s",
      .doc = "Values that expire sooner get pages of their own."},
     kFlashField<&FlashOptions::low_ttl>},
    {{.name = "recache_rate",
      .type = ValueType::Int,
      .most = kInt32Max,
      .default_text = "2000",
      .doc = "One in this many reads returns its value to memory; 0 means none."},
     kFlashField<&FlashOptions::recache_rate>},
    {{.name = "max_fragmentation",
      .type = ValueType::Text,
      .default_text = "0.8",
      .doc = "Pages whose live fraction is lower can be compacted."},
     {read_fragmentation, write_fragmentation}},
    {{.name = "compact_under",
      .type = ValueType::Int,
      .most = kInt32Max,
      .default_text = "0",
      .doc = "Free pages at which compaction starts; 0 means 1% of all."},
     kFlashField<&FlashOptions::compact_under>},
    {{.name = "drop_unread",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Compaction evicts values that were not read."},
     kFlashField<&FlashOptions::drops_unread>},
    {{.name = "drop_under",
      .type = ValueType::Int,
      .most = kInt32Max,
      .default_text = "0",
      .doc = "Free pages at which `drop_unread` applies; 0 means 1% of all."},
     kFlashField<&FlashOptions::drop_under>},
};

}  // namespace

std::span<const Key<FlashOptions>> flash_keys() {
  return kFlashKeys;
}

void read_flash(StoreOptions& store, const Value& value, Reader& reader) {
  const std::size_t errors = reader.error_count();
  reader.read_mapping(*value.node, flash_keys(),
                      {.noun = "'flash'", .path = "store.flash.", .is_process = true}, store.flash);
  if (reader.error_count() == errors && (store.flash.path.empty() || store.flash.bytes == 0)) {
    reader.fail(*value.key_node, "E-missing", value.info->name, "'flash' needs 'path' and 'size'",
                "write, for example, flash: {path: /var/lib/kvferry, size: 20gb}");
  }
}

YamlValue write_flash(const StoreOptions& store, const Writer& writer) {
  return store.flash.is_on() ? writer.block_mapping(flash_keys(), store.flash) : YamlValue();
}

std::string find_flash_conflict(const StoreOptions& store, bool is_memcached) {
  const FlashOptions& flash = store.flash;
  if (!flash.is_on()) {
    return {};
  }
  const auto named = [is_memcached](std::string_view key, std::string_view option,
                                    std::uint64_t bytes) {
    return fmt::format("{} ({})", is_memcached ? option : key, bytes_text(bytes));
  };
  const std::string page = named("'page_size'", "-o ext_page_size", flash.page_bytes);
  const std::string buffer =
      named("'write_buffer_size'", "-o ext_wbuf_size", flash.write_buffer_bytes);
  if (store.item_bytes_max > flash.write_buffer_bytes) {
    return fmt::format("{} cannot be larger than {}; raise the second",
                       named("'item_size_max'", "-I", store.item_bytes_max), buffer);
  }
  if (flash.page_bytes % flash.write_buffer_bytes != 0) {
    return fmt::format("{} must be a multiple of {}", page, buffer);
  }
  std::vector<FlashFile> files = flash.more_files;
  files.push_back({.path = flash.path, .bytes = flash.bytes});
  for (const FlashFile& file : files) {
    if (file.path == store.snapshot) {
      return fmt::format(
          "the flash file and the snapshot are both '{}'; give each a path of its own",
          printable(file.path, 200));
    }
    if (file.bytes < flash.page_bytes) {
      return fmt::format("the flash file '{}' ({}) is smaller than {}; enlarge it",
                         printable(file.path, 200), bytes_text(file.bytes), page);
    }
  }
  return {};
}

std::string find_idle_flash_settings(const FlashOptions& flash, bool is_memcached) {
  if (!flash.is_on()) {
    return {};
  }
  std::uint64_t pages = flash.bytes / flash.page_bytes;
  for (const FlashFile& file : flash.more_files) {
    pages += file.bytes / flash.page_bytes;
  }
  const auto tuning_of = [](const FlashOptions& options) {
    return std::tie(options.low_ttl, options.max_fragmentation, options.compact_under,
                    options.drop_under, options.drops_unread);
  };
  const FlashOptions defaults;
  if (pages < kFlashCompactedPagesMin && tuning_of(flash) != tuning_of(defaults)) {
    return fmt::format(
        "the settings for compaction and for low TTLs have no effect on a flash tier of fewer "
        "than {} pages; lower {}",
        kFlashCompactedPagesMin, is_memcached ? "-o ext_page_size" : "'page_size'");
  }
  if (flash.drop_under != 0 && !flash.drops_unread) {
    return is_memcached ? "-o ext_drop_under has no effect without -o ext_drop_unread"
                        : "'drop_under' has no effect without 'drop_unread'";
  }
  return {};
}

}  // namespace kvferry::config
