// Disk: the data, versions and marks of one simulated store.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "convergence/log/ports.h"
#include "tests/history/keyspace.h"

namespace kvferry::convergence::log::sim {

using history::Command;

class Disk {
 public:
  struct Item {
    Version version{};
    std::vector<std::string> value{};  // Empty if the key is absent.

    static auto fields(auto& self) { return std::tie(self.version, self.value); }
  };

  /// `requests` is empty, or an encoded list of commands.
  StorageResult execute(std::string_view requests, const Version& version);
  void apply(const Entry& entry);

  Item find(const std::string& key) const;
  void install(const std::string& key, const Item& item);
  const std::map<std::string, Version>& versions() const noexcept { return versions_; }
  /// A hash of all keys, values and versions.
  std::uint64_t digest() const noexcept { return digest_; }

  Marks marks{};

 private:
  std::uint64_t digest_of(const std::string& key) const;
  /// Returns the reply, and in `changed` the keys to which it has given `version`.
  std::string run(const Command& command, const Version& version,
                  std::vector<std::string>& changed);

  history::Keyspace data_;
  std::map<std::string, Version> versions_;
  std::uint64_t digest_ = 0;
};

}  // namespace kvferry::convergence::log::sim
