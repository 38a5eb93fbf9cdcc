// KeyPath: the prefix selections and renamings that lie between a client and one pool. It
// translates key names in both directions.
//
// Threads: a value.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kvferry::call {

class KeyPath {
 public:
  /// Adds a step that only passes keys with `prefix` and with none of the prefixes in `excluded`.
  void add_selection(std::string prefix, std::vector<std::string> excluded);
  /// Adds a step that replaces the prefix `from` with `to`, and passes other keys unchanged.
  void add_renaming(std::string from, std::string to);

  /// Sets `name` to the servers' name for a client's `key`. Returns false if the key does not take
  /// this path.
  bool to_server(std::string_view key, std::string& name) const;
  /// Sets `keys` to all keys of clients that to_server() translates to `name`.
  void to_clients(std::string_view name, std::vector<std::string>& keys) const;

  friend bool operator==(const KeyPath&, const KeyPath&) = default;

 private:
  struct Step {
    bool is_renaming = false;
    std::string prefix;
    std::string replacement{};
    std::vector<std::string> excluded{};

    bool selects(std::string_view key) const;
    friend bool operator==(const Step&, const Step&) = default;
  };

  std::vector<Step> steps_;  // From the client to the pool.
};

}  // namespace kvferry::call
