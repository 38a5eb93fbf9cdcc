// ConnectTally counts the connections that the event loops of this process begin, for each address.
// A server's own count of accepted connections then shows whether anybody else has connected.
//
// It counts nothing before start(), so an ordinary server neither locks nor keeps addresses.
//
// Threads: any.
#pragma once

#include <cstdint>

#include "core/net/address.h"

namespace kvferry::net {

class ConnectTally {
 public:
  static void start();
  /// Call this before connect(), so that the tally is never behind the server's count.
  static void add(const Address& address);
  /// The result includes the attempts that have failed.
  static std::uint64_t count(const Address& address);
};

}  // namespace kvferry::net
