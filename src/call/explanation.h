// Explanation: the server to which a Redis request would go, and why. Nothing is sent for it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace kvferry::call {

struct Explanation {
  struct Key {
    std::string key;
    std::string hashed;  // The part of the key that is hashed.
    std::uint64_t hash = 0;
    std::string server;
    std::string reason;
  };
  std::vector<Key> keys;
  std::string server;  // Its label, or a phrase for several servers or any server.
  std::string reason;
  std::string error;  // The error that the request would get; empty if it would be sent.
  std::string read_from = "primary";  // The read policy that places the request.
};

}  // namespace kvferry::call
