// KeyExplainer: what `kvferry explain` does with each key: shows where it belongs, or counts it.
//
// Threads: one.
#pragma once

#include <string>
#include <string_view>

namespace kvferry::cli {

class KeyExplainer {
 public:
  KeyExplainer() = default;
  KeyExplainer(const KeyExplainer&) = delete;
  KeyExplainer& operator=(const KeyExplainer&) = delete;
  virtual ~KeyExplainer() = default;

  /// Prints a row of --tsv, or else the lines that follow the key's own.
  virtual void show(std::string_view key) = 0;
  virtual void count(std::string_view key) = 0;
  /// How the keys that were counted spread.
  virtual void print_counts() = 0;
};

/// `bytes` in hexadecimal digits.
std::string to_hex(std::string_view bytes);
/// `bytes` in quotes, escaped where a terminal would not show them.
std::string shown(std::string_view bytes);

}  // namespace kvferry::cli
