// Hint file format 1, whose entries are also the packed form of hints in memory.
// A hint names the key and version of a write that a peer has not confirmed.
//
//   file  = "KVFHINTS", format (u32), frame(peer name), frame(hint)...
//   frame = CRC-32 (u32) of the rest of the frame, length (u32) of the payload, payload
//   hint  = Unix milliseconds (i64), version (pack_version), key
//
// Integers are little-endian. In memory the CRC is 0, so that the worker does not compute it.
//
// Lifetime: views point into the bytes that were passed in.
// Threads:  pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "ring/model/version.h"

namespace kvferry::convergence {

inline constexpr std::uint32_t kHintFileFormat = 1;
/// The bytes of an entry besides its key.
inline constexpr std::size_t kHintOverheadBytes = 32;
/// A longer key gets no hint.
inline constexpr std::size_t kHintKeyBytesMax = std::size_t{64} << 10;

struct HintView {
  std::string_view key{};
  Version version{};
  std::int64_t unix_ms = 0;

  std::size_t packed_bytes() const noexcept { return kHintOverheadBytes + key.size(); }
};

/// Appends an entry without its CRC. The key must not exceed kHintKeyBytesMax.
void pack_hint(const HintView& hint, std::string& out);
/// `entries` must begin with a whole entry.
HintView first_hint(std::string_view entries) noexcept;
/// Fills in the CRC of each entry. `entries` must consist of whole entries.
void seal_hints(std::string& entries) noexcept;

std::string hint_file_header(std::string_view peer);

struct HintFile {
  enum class State : std::uint8_t { Sound, Damaged, LaterFormat };

  State state = State::Damaged;
  std::string_view peer{};
  std::string_view entries{};   // The whole, verified entries before any damage.
  std::size_t sound_bytes = 0;  // The offset of the damage, or the size of a sound file.
};

/// Verifies the content of a whole file. It accepts any bytes, and reports faults in `state`.
HintFile parse_hint_file(std::string_view bytes) noexcept;

/// Returns "PEER.NUMBER.hints". PEER is only for people: it is shortened, and has '_' for each byte
/// that is not an ASCII letter or digit. The number alone makes the name unique.
std::string hint_file_name(std::string_view peer, std::uint64_t number);
/// Returns nothing unless `name` has the form of hint_file_name().
std::optional<std::uint64_t> hint_file_number(std::string_view name) noexcept;

}  // namespace kvferry::convergence
