// Reads tests/data/dnode/frames.tsv, whose head tells what it holds.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <fstream>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/check.h"
#include "core/protocol/dnode/frame.h"
#include "core/protocol/dnode/session_key.h"

namespace kvferry::dnode::test {

struct Recording {
  std::string kind{};
  std::string scenario{};
  std::size_t buffer_bytes = 0;
  std::string connection{};
  std::string sender{};
  FrameHeader header{};       // Without its data, which is in `data`.
  std::string data{};         // "*": a session key.
  std::string header_text{};  // Of kinds without a header: all bytes.
  std::string payload{};      // Of sealed ones: what was encrypted.
  SessionKey session_key{};
  std::string digest{};  // SHA-256 of sealed ones, in hexadecimal digits.
};

inline std::uint64_t number_of(std::string_view text, int base = 10) {
  std::uint64_t number = 0;
  const auto result = std::from_chars(text.data(), text.data() + text.size(), number, base);
  KVF_CHECK(result.ec == std::errc() && result.ptr == text.data() + text.size());
  return number;
}

inline std::vector<std::string_view> cut_at(std::string_view text, char mark) {
  std::vector<std::string_view> parts;
  for (;;) {
    const std::size_t end = text.find(mark);
    parts.push_back(text.substr(0, end));
    if (end == std::string_view::npos) {
      return parts;
    }
    text.remove_prefix(end + 1);
  }
}

inline std::string generated_bytes(std::uint64_t seed, std::size_t size) {
  std::string bytes(size, '\0');
  for (char& byte : bytes) {
    seed = (seed * 1103515245 + 12345) & 0x7FFFFFFF;
    byte = static_cast<char>('a' + (seed >> 16) % 26);
  }
  return bytes;
}

inline std::string bytes_of(std::string_view text) {
  std::string bytes;
  while (!text.empty()) {
    const char first = text.front();
    text.remove_prefix(1);
    if (first != '\\') {
      bytes += first;
      continue;
    }
    const char kind = text.front();
    text.remove_prefix(1);
    if (kind == 'x') {
      bytes += static_cast<char>(number_of(text.substr(0, 2), 16));
      text.remove_prefix(2);
    } else if (kind == 'g') {
      const std::size_t end = text.find(';');
      const auto numbers = cut_at(text.substr(0, end), ':');
      bytes += generated_bytes(number_of(numbers[0]), number_of(numbers[1]));
      text.remove_prefix(end + 1);
    } else {
      bytes += kind == 'r' ? '\r' : kind == 'n' ? '\n' : kind == 't' ? '\t' : kind;
    }
  }
  return bytes;
}

inline Recording recording_of(const std::vector<std::string_view>& columns) {
  Recording made{.kind = std::string(columns[0]),
                 .connection = std::string(columns[1]),
                 .sender = std::string(columns[2])};
  if (columns.size() == 4) {
    made.header_text = bytes_of(columns[3]);
    return made;
  }
  made.header = {.id = number_of(columns[3]),
                 .type = static_cast<FrameType>(number_of(columns[4])),
                 .is_encrypted = columns[5] == "1",
                 .is_same_dc = columns[7] != "0",
                 .version = static_cast<std::uint32_t>(number_of(columns[6])),
                 .payload_bytes = number_of(columns[9])};
  made.data = columns[8];
  made.header_text = bytes_of(columns[10]);
  const bool is_sealed = made.kind == "sealed";
  if (is_sealed) {
    for (std::size_t at = 0; at < made.session_key.size(); ++at) {
      made.session_key[at] =
          static_cast<std::uint8_t>(number_of(columns[11].substr(2 * at, 2), 16));
    }
    made.digest = columns[13];
  }
  if (made.kind != "header") {
    made.payload = bytes_of(columns[is_sealed ? 12 : 11]);
  }
  return made;
}

/// Those of one kind ("plain"), or all when it is empty.
inline std::vector<Recording> read_recordings(const std::string& path, std::string_view kind) {
  std::vector<Recording> recordings;
  std::string scenario;
  std::size_t buffer_bytes = 0;
  std::ifstream file(path);
  KVF_CHECK(file.good());
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) {
      continue;
    }
    const std::vector<std::string_view> columns = cut_at(line, '\t');
    if (columns[0] == "scenario") {
      scenario = columns[1];
      buffer_bytes = number_of(columns[2]);
    } else if (columns[0] != "case" && (kind.empty() || columns[0] == kind)) {
      recordings.push_back(recording_of(columns));
      recordings.back().scenario = scenario;
      recordings.back().buffer_bytes = buffer_bytes;
    }
  }
  KVF_CHECK(!recordings.empty());
  return recordings;
}

}  // namespace kvferry::dnode::test
