// `kvferry explain` shows which backend a key belongs to, and why.
//
// It uses the same placement code as requests do. It resolves no name and opens no socket, so every
// backend counts as healthy.
//
// Threads: the main thread, before anything is started.
#pragma once

#include <cstdio>
#include <string>
#include <vector>

namespace kvferry::cli {

struct ExplainOptions {
  std::vector<std::string> paths{};  // Configuration files and directories.
  std::string pool{};                // Empty: every pool that a key can reach.
  bool tsv = false;                  // Print one tab-separated line per key.
  bool hex = false;                  // Keys are given in hexadecimal digits.
  bool keys_from_input = false;      // Also read keys from `in`, one per line.
  std::string spread_file{};         // A file of keys to count by backend.
  std::vector<std::string> keys{};
};

/// Returns the exit status: 0, or 1 after it has printed the reason to `err`.
int run_explain(const ExplainOptions& options, std::FILE* in, std::FILE* out, std::FILE* err);

/// Takes the arguments after `explain`. Returns the exit status, which is 2 for a usage error.
int run_explain(const std::vector<std::string>& arguments);

}  // namespace kvferry::cli
