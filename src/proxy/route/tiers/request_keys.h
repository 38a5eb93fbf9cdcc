// RequestKeys lists the keys of a memcached request, a Redis command or a Redis transaction.
//
// Threads: It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/request/route_request.h"

namespace kvferry::route {

class RequestKeys {
 public:
  /// Copies the keys of `request`. A key that is named twice is listed twice.
  void assign(const request::RouteRequest& request);

  std::size_t size() const { return keys_.size(); }
  /// Returns the key as it is on the wire.
  std::string_view name(std::size_t key) const {
    return std::string_view(names_).substr(keys_[key].at, keys_[key].bytes);
  }
  /// All spellings of a memcached key, in base64 or with a routing prefix, have the same hash.
  std::uint64_t hash(std::size_t key) const { return keys_[key].hash; }
  bool is_written(std::size_t key) const { return keys_[key].is_written; }
  bool has_written() const;

 private:
  struct Key {
    std::size_t at = 0;
    std::size_t bytes = 0;
    std::uint64_t hash = 0;
    bool is_written = false;
  };

  void add(std::string_view name, std::string_view hashed, bool is_written);
  void add_keys_of(const request::RouteCommand& command);

  std::string names_;
  std::vector<Key> keys_;
  redis::KeyPlaces places_;
};

}  // namespace kvferry::route
