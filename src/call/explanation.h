// Explanation: where a request of Redis would go, and why; nothing is sent.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace kvferry::call {

struct Explanation {
  struct Key {
    std::string key;
    std::string hashed;  // The part of it that decides.
    std::uint64_t hash = 0;
    std::string server;
    std::string reason;
  };
  std::vector<Key> keys;
  std::string server;  // Its label, or words for several or any.
  std::string reason;
  std::string error;  // What the request would be answered with instead; empty: it would be sent.
  std::string read_from = "primary";  // The read policy that places the request.
};

}  // namespace kvferry::call
