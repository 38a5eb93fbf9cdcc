// NameGate holds a new connection back until its host name is known to lead to its address.
//
// Two containers that restart can swap their addresses, so a reconnect may reach the wrong server.
// The lookup follows the TCP handshake, because the addresses can also change while that is
// pending. Nothing is sent before the verdict, not even a password. A slow resolver must not keep a
// proxy from its servers, so the gate also opens after a short wait.
//
// Lifetime: the loop keeps it for as long as the stream.
// Threads:  that of the loop.
#pragma once

#include <cerrno>
#include <memory>

#include "core/base/clock.h"
#include "core/net/address.h"
#include "core/net/timer.h"

namespace kvferry::net {

class Loop;
class Stream;

/// The longest time for which a connection waits for a lookup.
inline constexpr base::Millis kNameWaitMax{400};
/// The error of a connection to an address that the name has lost.
inline constexpr int kAddressLost = EREMCHG;

class NameGate : public std::enable_shared_from_this<NameGate> {
 public:
  /// `address` must have a name check.
  NameGate(Loop& loop, Stream& stream, Address address, base::Millis wait_max);

  /// Starts the check. Its verdict opens or fails the stream, in a later event-loop iteration.
  void start();
  bool has_started() const { return has_started_; }

 private:
  void decide(bool has_address);
  void on_timeout() { decide(true); }

  Loop& loop_;
  Stream& stream_;
  Address address_;
  base::Millis wait_max_;
  Timer timer_;
  bool has_started_ = false;
};

}  // namespace kvferry::net
