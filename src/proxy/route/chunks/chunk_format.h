// The stored form of a chunked value, which is also that of mcrouter's big values.
//
//   <key>                 client flags | kChunkedFlag    "1-<count>-<id>"
//   <key>:<number>:<id>   client flags                   chunk <number>, from 0
//
// All chunks have the same size, except that the last may be shorter.
//
// Source:  FORMATS.md. tests/data/chunks pins it.
// Threads: The functions are pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kvferry::route {

/// The bit of the client flags that marks an item as an index.
inline constexpr std::uint32_t kChunkedFlag = 0x8000;
inline constexpr std::uint32_t kChunksMax = std::uint32_t{1} << 20;
/// The largest `item_size_max`.
inline constexpr std::size_t kChunkedValueBytesMax = std::size_t{1} << 30;
/// A chunk's key that would be too long for memcached has only this much of the value's key.
inline constexpr std::size_t kShortenedKeyBytes = 160;

struct ChunkIndex {
  std::uint32_t count = 0;  // From 1 to kChunksMax.
  std::uint64_t id = 0;

  friend bool operator==(const ChunkIndex&, const ChunkIndex&) = default;
};

std::string format_chunk_index(const ChunkIndex& index);
/// Accepts exactly the texts that format_chunk_index() returns for a valid index.
std::optional<ChunkIndex> parse_chunk_index(std::string_view text);

/// Returns the key of a chunk, which is valid in the text protocol whatever bytes `key` has.
std::string chunk_key(std::string_view key, std::uint32_t number, std::uint64_t id);

}  // namespace kvferry::route
