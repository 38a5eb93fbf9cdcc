// AddressSearch: finds a working address of a backend or a peer whose name has several.
//
// The address in use is checked first, and stays in use if it accepts a connection: the addresses
// of a name may be different servers, and a slow reply is no reason to move the keys. Otherwise the
// others are checked in turn until one is healthy.
//
// Threads: that of the loop.
// Lifetime: The loop must outlive the search. Destroying the search cancels its callbacks.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "core/net/address.h"
#include "core/net/loop.h"
#include "core/net/tls_context.h"
#include "proxy/backend/probe.h"

namespace kvferry::backend {

/// The shortest time between the starts of two searches.
inline constexpr base::Millis kAddressSearchInterval{1000};
/// The time allowed for each address where the configuration has no key for it.
inline constexpr base::Millis kAddressCheckTimeout{1000};

class AddressSearch {
 public:
  struct Setup {
    net::Loop& loop;
    base::Millis timeout;  // For each address.
    ProbeQuestion question;
    net::TlsContextPtr tls;  // Null for connections in clear.
    std::string host;
    /// Receives the address to use from now on. It may destroy the search.
    std::function<void(const net::Address&)> on_found;
    /// If set, it is called when a search ends without a new address. It may destroy the search.
    std::function<void()> on_unchanged{};
  };

  explicit AddressSearch(Setup setup);
  AddressSearch(const AddressSearch&) = delete;
  AddressSearch& operator=(const AddressSearch&) = delete;

  /// Does nothing during a search, or within kAddressSearchInterval of the start of the last one.
  /// It copies the addresses, and runs no callback before it returns.
  void start(const net::Address& in_use, std::span<const net::Address> addresses);
  bool is_searching() const { return probe_ != nullptr; }

 private:
  void on_verdict(bool is_healthy);

  Setup setup_;
  std::unique_ptr<Probe> probe_;          // Null between searches.
  std::vector<net::Address> candidates_;  // The address in use comes first.
  std::size_t checked_ = 0;               // The candidate that probe_ is checking.
  base::SteadyTime earliest_start_{};
};

}  // namespace kvferry::backend
