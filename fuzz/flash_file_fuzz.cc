// Flash files: an accepted header is the same when it is written again, a scan stays within its
// bytes, and an entry is found behind any damage.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "fuzz/fuzz_support.h"
#include "store/flash/format.h"

namespace kvferry::flash {
namespace {

using fuzz::require;

constexpr Location kStart{.page = 0, .generation = 1, .offset = kPageStartBytes};
constexpr std::size_t kEntryBytesMax = 16'384;

/// Returns the last entry.
std::optional<Entry> scan(std::string_view bytes) {
  EntryScanner scanner(bytes, kStart, kEntryBytesMax);
  std::optional<Entry> last;
  std::size_t end = 0;
  while (const std::optional<Entry> entry = scanner.next()) {
    const std::size_t at = entry->location.offset - kStart.offset;
    require(at >= end && entry->key_bytes > 0 && stored_bytes(*entry) <= kEntryBytesMax);
    end = at + stored_bytes(*entry);
    require(end <= bytes.size() && end == scanner.scanned_bytes());
    const std::string_view stored = bytes.substr(at, end - at);
    require(is_intact(*entry, stored) ==
            (checksum_of(stored.substr(kEntryHeadBytes)) == entry->checksum));
    last = entry;
  }
  require(scanner.scanned_bytes() <= bytes.size());
  return last;
}

void run(std::string_view input) {
  if (const std::optional<FileHeader> header = parse_file_header(input); header.has_value()) {
    require(input.starts_with({compose_file_header(*header).data(), kFileHeaderBytes}));
  }
  scan(input);

  // The gap is as long as any entry that the input may begin.
  std::string bytes = std::string(input) + std::string(kEntryBytesMax + kEntryHeadBytes, '\0');
  Entry entry{.checksum = checksum_of("kv"), .location = kStart, .value_bytes = 1, .key_bytes = 1};
  entry.location.offset += static_cast<std::uint32_t>(bytes.size());
  std::string head(kEntryHeadBytes, '\0');
  put_entry_head(head.data(), entry);
  bytes += head + "kv";
  require(scan(bytes) == entry);
}

}  // namespace
}  // namespace kvferry::flash

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  kvferry::flash::run(std::string_view(reinterpret_cast<const char*>(data), size));
  return 0;
}
