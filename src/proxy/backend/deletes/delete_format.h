// Delete log format 1.
//
//   file   = "KVFDELET", format (u32), record...
//   record = CRC-32 (u32) of the rest of the record, key length (u32), database (u32), kind (u8),
//   key
//
// Integers are little-endian. A file without a whole header has lost its records.
//
// Lifetime: views point into the bytes that were passed in.
// Threads:  pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kvferry::backend {

inline constexpr std::string_view kDeleteLogHeader{"KVFDELET\1\0\0\0", 12};
/// The bytes of a record besides its key.
inline constexpr std::size_t kDeleteOverheadBytes = 13;
inline constexpr std::size_t kDeleteKeyBytesMax = std::size_t{64} << 10;

struct DeleteRecord {
  enum class Kind : std::uint8_t {
    Flush = 1,  // It stands for lost records, and has no key.
    MemcachedKey,
    Base64Key,  // A memcached key, still encoded as for the meta flag b.
    RedisKey,
  };

  Kind kind = Kind::Flush;
  std::uint32_t database = 0;  // The number on the server.
  std::string_view key{};

  /// Whether the key is short enough, and cannot break the framing of its protocol.
  bool is_valid() const noexcept;
  friend bool operator==(const DeleteRecord&, const DeleteRecord&) = default;
};

/// Whether `file` begins with the header of a later format.
bool is_later_delete_format(std::string_view file) noexcept;

/// Appends `record` to `out`, unless it is invalid.
void pack_delete(const DeleteRecord& record, std::string& out);

/// Appends the request that deletes the key of `record`, in the protocol of its kind.
void append_delete_command(const DeleteRecord& record, std::string& out);

/// Returns the size of the first of `records`, which pack_delete() has written.
std::size_t first_packed_size(std::string_view records) noexcept;

template <typename Use>
void for_each_packed(std::string_view records, Use use) {
  while (!records.empty()) {
    const std::size_t size = first_packed_size(records);
    use(records.substr(0, size));
    records.remove_prefix(size);
  }
}

struct ParsedDeletes {
  std::vector<DeleteRecord> records{};
  std::size_t size_bytes = 0;
};

/// Returns the records before the first incomplete, damaged or invalid one.
ParsedDeletes parse_deletes(std::string_view bytes);

}  // namespace kvferry::backend
