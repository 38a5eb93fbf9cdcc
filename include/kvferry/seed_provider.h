// SeedProvider: a source of a ring's members that the embedding program implements.
#pragma once

#include <kvferry/result.h>
#include <string>
#include <vector>

namespace kvferry {

class SeedProvider {
 public:
  virtual ~SeedProvider() = default;

  /// Returns all nodes of the ring, each written like an entry of `dyn_seeds`:
  /// "host:port:rack:datacenter:tokens". The list must not be empty, and may include this node.
  /// After an error the ring stays as it is, and the provider is asked again.
  ///
  /// This runs on a thread of its own, so it may block, but Server::stop() waits for it. It must
  /// not throw.
  virtual Result<std::vector<std::string>> fetch() = 0;
};

}  // namespace kvferry
