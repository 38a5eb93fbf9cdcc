#include "store/flash/format.h"

#include <cstring>

// NOLINTNEXTLINE(readability-identifier-naming): the name is the library's
#define XXH_INLINE_ALL
#include <xxhash.h>

namespace kvferry::flash {

namespace {

constexpr std::size_t kHeaderChecksumAt = 32;
constexpr std::size_t kKeyBytesAt = 4;
constexpr std::size_t kHeadCheckAt = 5;
constexpr std::size_t kHeadCheckBytes = 3;
constexpr std::size_t kEntryChecksumAt = 8;

void put_field(char* to, std::uint64_t number, std::size_t bytes) noexcept {
  for (std::size_t i = 0; i < bytes; ++i) {
    to[i] = static_cast<char>(static_cast<unsigned char>(number >> (8 * i)));
  }
}

template <typename Number>
Number get_field(std::string_view from, std::size_t at) noexcept {
  std::uint64_t number = 0;
  for (std::size_t i = 0; i < sizeof(Number); ++i) {
    number |= std::uint64_t{static_cast<unsigned char>(from[at + i])} << (8 * i);
  }
  return static_cast<Number>(number);
}

bool has_head_of(const Entry& entry, std::string_view bytes) noexcept {
  std::array<char, kEntryHeadBytes> head{};
  put_entry_head(head.data(), entry);
  return bytes.starts_with(std::string_view(head.data(), head.size()));
}

}  // namespace

std::array<char, kFileHeaderBytes> compose_file_header(const FileHeader& header) noexcept {
  std::array<char, kFileHeaderBytes> bytes{};
  kMagic.copy(bytes.data(), kMagic.size());
  put_field(bytes.data() + 8, kFormatVersion, 4);
  put_field(bytes.data() + 12, header.page_bytes, 4);
  put_field(bytes.data() + 16, header.pages, 4);
  put_field(bytes.data() + 20, header.file_number, 4);
  put_field(bytes.data() + 24, header.identity, 8);
  put_field(bytes.data() + kHeaderChecksumAt, checksum_of({bytes.data(), kHeaderChecksumAt}), 8);
  return bytes;
}

std::optional<FileHeader> parse_file_header(std::string_view bytes) noexcept {
  if (bytes.size() < kFileHeaderBytes) {
    return std::nullopt;
  }
  const FileHeader header{.page_bytes = get_field<std::uint32_t>(bytes, 12),
                          .pages = get_field<std::uint32_t>(bytes, 16),
                          .file_number = get_field<std::uint32_t>(bytes, 20),
                          .identity = get_field<std::uint64_t>(bytes, 24)};
  const std::array<char, kFileHeaderBytes> expected = compose_file_header(header);
  if (!bytes.starts_with(std::string_view(expected.data(), expected.size()))) {
    return std::nullopt;
  }
  return header;
}

std::uint64_t checksum_of(std::string_view key_and_value) noexcept {
  return XXH3_64bits(key_and_value.data(), key_and_value.size());
}

void put_entry_head(char* to, const Entry& entry) noexcept {
  // The head check is computed with its own field set to zero.
  std::array<char, kEntryHeadBytes + 12> bound{};
  put_field(bound.data(), entry.value_bytes, 4);
  put_field(bound.data() + kKeyBytesAt, entry.key_bytes, 1);
  put_field(bound.data() + kEntryChecksumAt, entry.checksum, 8);
  put_field(bound.data() + kEntryHeadBytes, entry.location.page, 4);
  put_field(bound.data() + kEntryHeadBytes + 4, entry.location.generation, 4);
  put_field(bound.data() + kEntryHeadBytes + 8, entry.location.offset, 4);
  std::memcpy(to, bound.data(), kEntryHeadBytes);
  put_field(to + kHeadCheckAt, checksum_of({bound.data(), bound.size()}), kHeadCheckBytes);
}

bool is_intact(const Entry& entry, std::string_view bytes) noexcept {
  return bytes.size() == stored_bytes(entry) && has_head_of(entry, bytes) &&
         checksum_of(bytes.substr(kEntryHeadBytes)) == entry.checksum;
}

std::optional<Entry> EntryScanner::next() noexcept {
  for (; at_ + kEntryHeadBytes <= bytes_.size(); ++at_) {
    Entry entry{.location = start_,
                .value_bytes = get_field<std::uint32_t>(bytes_, at_),
                .key_bytes = get_field<std::uint8_t>(bytes_, at_ + kKeyBytesAt)};
    if (entry.key_bytes == 0 || stored_bytes(entry) > entry_bytes_max_) {
      continue;
    }
    entry.checksum = get_field<std::uint64_t>(bytes_, at_ + kEntryChecksumAt);
    entry.location.offset += static_cast<std::uint32_t>(at_);
    if (!has_head_of(entry, bytes_.substr(at_))) {
      continue;
    }
    if (stored_bytes(entry) > bytes_.size() - at_) {
      break;
    }
    at_ += stored_bytes(entry);
    return entry;
  }
  return std::nullopt;
}

}  // namespace kvferry::flash
