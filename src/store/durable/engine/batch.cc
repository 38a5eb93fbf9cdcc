#include "store/durable/engine/batch.h"

#include <bit>
#include <cstring>
#include <endian.h>

// NOLINTNEXTLINE(readability-identifier-naming): the name is the library's
#define XXH_INLINE_ALL
#include <xxhash.h>

namespace kvferry::durable {
namespace {

using ChangeSizes = std::array<std::uint32_t, 2>;
constexpr std::size_t kChangeHeadBytes = 1 + sizeof(ChangeSizes);

}  // namespace

void Batch::add(const Change& change) {
  const ChangeSizes sizes{htobe32(static_cast<std::uint32_t>(change.key.size())),
                          htobe32(static_cast<std::uint32_t>(change.value.size()))};
  std::array<char, kChangeHeadBytes> head{static_cast<char>(change.kind)};
  std::memcpy(head.data() + 1, sizes.data(), sizeof(sizes));
  changes_.append(head.data(), head.size()).append(change.key).append(change.value);
}

RecordHead record_head(std::uint64_t sequence, std::string_view changes) noexcept {
  return std::bit_cast<RecordHead>(std::array<std::uint64_t, 2>{
      htobe64(XXH3_64bits_withSeed(changes.data(), changes.size(), sequence)),
      htobe64(changes.size())});
}

std::optional<Change> take_change(std::string_view& bytes) noexcept {
  if (bytes.size() < kChangeHeadBytes) {
    return std::nullopt;
  }
  const auto kind = static_cast<Change::Kind>(bytes.front());
  ChangeSizes sizes{};
  std::memcpy(sizes.data(), bytes.data() + 1, sizeof(sizes));
  const std::size_t key_bytes = be32toh(sizes[0]);
  const std::size_t value_bytes = be32toh(sizes[1]);
  const std::string_view rest = bytes.substr(kChangeHeadBytes);
  const bool is_known = kind == Change::Kind::Put || kind == Change::Kind::Remove ||
                        kind == Change::Kind::RemoveRange || kind == Change::Kind::MarkBlind;
  if (!is_known || key_bytes > rest.size() || value_bytes > rest.size() - key_bytes) {
    return std::nullopt;
  }
  bytes = rest.substr(key_bytes + value_bytes);
  return Change{kind, rest.substr(0, key_bytes), rest.substr(key_bytes, value_bytes)};
}

std::uint64_t record_bytes(std::string_view bytes) noexcept {
  RecordHead head{};
  bytes.copy(head.data(), head.size());
  const auto words = std::bit_cast<std::array<std::uint64_t, 2>>(head);
  return head.size() + be64toh(words[1]);
}

std::optional<std::string_view> take_record(std::string_view& bytes,
                                            std::uint64_t sequence) noexcept {
  RecordHead head{};
  if (bytes.copy(head.data(), head.size()) != head.size()) {
    return std::nullopt;
  }
  const auto words = std::bit_cast<std::array<std::uint64_t, 2>>(head);
  const std::string_view changes = bytes.substr(head.size(), be64toh(words[1]));
  if (head != record_head(sequence, changes)) {
    return std::nullopt;
  }
  for (std::string_view rest = changes; !rest.empty();) {
    if (!take_change(rest)) {
      return std::nullopt;
    }
  }
  bytes.remove_prefix(head.size() + changes.size());
  return changes;
}

}  // namespace kvferry::durable
