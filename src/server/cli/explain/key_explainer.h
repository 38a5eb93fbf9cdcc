// A KeyExplainer handles the keys of `kvferry explain`: it shows where each belongs, or counts it.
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

  /// Prints a row of --tsv, or else the details of `key`, which the caller has already printed.
  virtual void show(std::string_view key) = 0;
  /// Adds `key` to the distribution that print_counts() shows.
  virtual void count(std::string_view key) = 0;
  /// Prints the distribution of the keys that count() has received.
  virtual void print_counts() = 0;
};

}  // namespace kvferry::cli
