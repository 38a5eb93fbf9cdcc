#include "ring/hints/hint_format.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <fmt/format.h>

#include "core/base/check.h"
#include "core/base/number_text.h"
#include "proxy/placement/hash_crc.h"

namespace kvferry::convergence {
namespace {

static_assert(std::endian::native == std::endian::little);

constexpr std::string_view kHintMagic = "KVFHINTS";
constexpr std::size_t kHintPreambleBytes = kHintMagic.size() + sizeof(kHintFileFormat);
constexpr std::string_view kHintFileSuffix = ".hints";
constexpr std::size_t kPeerBytesInFileName = 100;

struct FrameHead {
  std::uint32_t crc = 0;
  std::uint32_t payload_bytes = 0;
};

struct EntryHead {
  FrameHead frame{};
  std::int64_t unix_ms = 0;
  std::array<char, kVersionBytes> version{};
};
static_assert(sizeof(EntryHead) == kHintOverheadBytes);

template <typename T>
T read_raw(std::string_view bytes) noexcept {
  KVF_CHECK(bytes.size() >= sizeof(T));
  std::array<char, sizeof(T)> raw{};
  bytes.copy(raw.data(), raw.size());
  return std::bit_cast<T>(raw);
}

template <typename T>
void append_raw(const T& value, std::string& out) {
  out.append(reinterpret_cast<const char*>(&value), sizeof(T));
}

std::uint32_t crc_of_frame(std::string_view frame) noexcept {
  return placement::hash_crc32a(frame.substr(sizeof(FrameHead::crc)));
}

/// Returns the frame at the start of `bytes`, or an empty view if it is incomplete or damaged.
std::string_view verified_frame(std::string_view bytes) noexcept {
  if (bytes.size() < sizeof(FrameHead)) {
    return {};
  }
  const auto head = read_raw<FrameHead>(bytes);
  if (head.payload_bytes > bytes.size() - sizeof(FrameHead)) {
    return {};
  }
  const std::string_view frame = bytes.substr(0, sizeof(FrameHead) + head.payload_bytes);
  return crc_of_frame(frame) == head.crc ? frame : std::string_view();
}

bool is_file_name_byte(char byte) noexcept {
  return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
         (byte >= '0' && byte <= '9') || byte == '_';
}

}  // namespace

void pack_hint(const HintView& hint, std::string& out) {
  KVF_CHECK(hint.key.size() <= kHintKeyBytesMax);
  const auto payload_bytes = static_cast<std::uint32_t>(hint.packed_bytes() - sizeof(FrameHead));
  append_raw(EntryHead{.frame = {.payload_bytes = payload_bytes},
                       .unix_ms = hint.unix_ms,
                       .version = pack_version(hint.version)},
             out);
  out += hint.key;
}

HintView first_hint(std::string_view entries) noexcept {
  const auto head = read_raw<EntryHead>(entries);
  const std::size_t bytes = sizeof(FrameHead) + head.frame.payload_bytes;
  KVF_CHECK(bytes >= kHintOverheadBytes && bytes <= entries.size());
  return {.key = entries.substr(kHintOverheadBytes, bytes - kHintOverheadBytes),
          .version = unpack_version({head.version.data(), kVersionBytes}).value_or(Version{}),
          .unix_ms = head.unix_ms};
}

void seal_hints(std::string& entries) noexcept {
  for (std::size_t offset = 0; offset < entries.size();) {
    const std::string_view rest = std::string_view(entries).substr(offset);
    const std::size_t bytes = sizeof(FrameHead) + read_raw<FrameHead>(rest).payload_bytes;
    KVF_CHECK(bytes <= rest.size());
    const std::uint32_t crc = crc_of_frame(rest.substr(0, bytes));
    std::memcpy(&entries[offset], &crc, sizeof(crc));
    offset += bytes;
  }
}

std::string hint_file_header(std::string_view peer) {
  std::string frame;
  append_raw(FrameHead{.payload_bytes = static_cast<std::uint32_t>(peer.size())}, frame);
  frame += peer;
  seal_hints(frame);
  std::string header(kHintMagic);
  append_raw(kHintFileFormat, header);
  return header + frame;
}

HintFile parse_hint_file(std::string_view bytes) noexcept {
  if (bytes.size() < kHintPreambleBytes || !bytes.starts_with(kHintMagic)) {
    return {};
  }
  const auto format = read_raw<std::uint32_t>(bytes.substr(kHintMagic.size()));
  if (format > kHintFileFormat) {
    return {.state = HintFile::State::LaterFormat};
  }
  const std::string_view name = verified_frame(bytes.substr(kHintPreambleBytes));
  if (format != kHintFileFormat || name.empty()) {
    return {};
  }
  const std::size_t begin = kHintPreambleBytes + name.size();
  std::size_t end = begin;
  while (end < bytes.size()) {
    const std::size_t size = verified_frame(bytes.substr(end)).size();
    if (size < kHintOverheadBytes || size - kHintOverheadBytes > kHintKeyBytesMax) {
      break;
    }
    end += size;
  }
  return {.state = end == bytes.size() ? HintFile::State::Sound : HintFile::State::Damaged,
          .peer = name.substr(sizeof(FrameHead)),
          .entries = bytes.substr(begin, end - begin),
          .sound_bytes = end};
}

std::string hint_file_name(std::string_view peer, std::uint64_t number) {
  std::string label(peer.empty() ? "_" : peer.substr(0, kPeerBytesInFileName));
  std::ranges::replace_if(label, [](char byte) { return !is_file_name_byte(byte); }, '_');
  return fmt::format("{}.{:08}{}", label, number, kHintFileSuffix);
}

std::optional<std::uint64_t> hint_file_number(std::string_view name) noexcept {
  if (!name.ends_with(kHintFileSuffix)) {
    return std::nullopt;
  }
  name.remove_suffix(kHintFileSuffix.size());
  const std::size_t dot = name.find('.');
  if (dot == 0 || dot == std::string_view::npos ||
      !std::ranges::all_of(name.substr(0, dot), is_file_name_byte)) {
    return std::nullopt;
  }
  return base::to_number(name.substr(dot + 1));
}

}  // namespace kvferry::convergence
