#include "proxy/backend/deletes/delete_format.h"

#include <array>

#include "core/protocol/memcache/request.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/placement/hash_crc.h"
#include "proxy/placement/little_endian.h"

namespace kvferry::backend {
namespace {

// This offset is in the header, and the others in a record.
constexpr std::size_t kFormatOffset = 8;
constexpr std::size_t kLengthOffset = 4;
constexpr std::size_t kDatabaseOffset = 8;
constexpr std::size_t kKindOffset = 12;

void store_little32(std::uint32_t number, char* bytes) noexcept {
  for (std::size_t i = 0; i < sizeof(number); ++i) {
    bytes[i] = static_cast<char>(number >> (8 * i));
  }
}

std::uint32_t word_at(std::string_view bytes, std::size_t offset) noexcept {
  return placement::load_little32(&bytes[offset]);
}

}  // namespace

bool DeleteRecord::is_valid() const noexcept {
  constexpr std::string_view kSeparators{" \n\0", 3};
  switch (kind) {
    case Kind::Flush:
      return key.empty() && database == 0;
    case Kind::MemcachedKey:
    case Kind::Base64Key:
      return !key.empty() && key.size() <= memcache::kKeyBytesMax && database == 0 &&
             key.find_first_of(kSeparators) == std::string_view::npos;
    case Kind::RedisKey:
      return key.size() <= kDeleteKeyBytesMax;
  }
  return false;
}

bool is_later_delete_format(std::string_view file) noexcept {
  return file.size() >= kDeleteLogHeader.size() &&
         file.starts_with(kDeleteLogHeader.substr(0, kFormatOffset)) &&
         word_at(file, kFormatOffset) > word_at(kDeleteLogHeader, kFormatOffset);
}

void pack_delete(const DeleteRecord& record, std::string& out) {
  if (!record.is_valid()) {
    return;
  }
  const std::size_t begin = out.size();
  out.append(kDeleteOverheadBytes, '\0').append(record.key);
  store_little32(static_cast<std::uint32_t>(record.key.size()), &out[begin + kLengthOffset]);
  store_little32(record.database, &out[begin + kDatabaseOffset]);
  out[begin + kKindOffset] = static_cast<char>(record.kind);
  store_little32(placement::hash_crc32a(std::string_view(out).substr(begin + kLengthOffset)),
                 &out[begin]);
}

void append_delete_command(const DeleteRecord& record, std::string& out) {
  if (record.kind == DeleteRecord::Kind::RedisKey) {
    resp::append_request(std::array<std::string_view, 2>{"DEL", record.key}, out);
  } else if (record.kind == DeleteRecord::Kind::Base64Key) {
    out.append("md ").append(record.key).append(" b\r\n");
  } else if (record.key == "noreply") {
    out.append(memcache::kDeleteOfNoreply);
  } else {
    out.append("delete ").append(record.key).append("\r\n");
  }
}

std::size_t first_packed_size(std::string_view records) noexcept {
  return kDeleteOverheadBytes + word_at(records, kLengthOffset);
}

ParsedDeletes parse_deletes(std::string_view bytes) {
  ParsedDeletes parsed;
  while (bytes.size() >= kDeleteOverheadBytes) {
    const std::size_t length = word_at(bytes, kLengthOffset);
    if (length > bytes.size() - kDeleteOverheadBytes) {
      break;
    }
    const std::string_view whole = bytes.substr(0, kDeleteOverheadBytes + length);
    const DeleteRecord record{.kind = static_cast<DeleteRecord::Kind>(whole[kKindOffset]),
                              .database = word_at(whole, kDatabaseOffset),
                              .key = whole.substr(kDeleteOverheadBytes)};
    if (word_at(whole, 0) != placement::hash_crc32a(whole.substr(kLengthOffset)) ||
        !record.is_valid()) {
      break;
    }
    parsed.records.push_back(record);
    parsed.size_bytes += whole.size();
    bytes.remove_prefix(whole.size());
  }
  return parsed;
}

}  // namespace kvferry::backend
