// ScriptAddresses: chooses the address of each memcached backend that a script gives by name.
//
// A worker asks whenever it connects. If the name has several addresses, the answer waits for a
// backend::AddressSearch, so all workers use the same address and leave it only when it accepts no
// connection. A name is resolved again at its TTL, for as long as a worker listens.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "core/base/log.h"
#include "core/net/address.h"
#include "core/net/dns_tracker.h"
#include "core/net/loop.h"
#include "core/net/resolver.h"
#include "core/net/tls_context.h"
#include "proxy/backend/address_search.h"

namespace kvferry::runtime {

class ScriptAddresses {
 public:
  /// Receives an unset address if the name has none.
  using Listener = std::weak_ptr<std::function<void(const net::Address&)>>;

  /// All three must outlive this object.
  ScriptAddresses(net::Loop& loop, net::Resolver& resolver, base::Log& log);
  ScriptAddresses(const ScriptAddresses&) = delete;
  ScriptAddresses& operator=(const ScriptAddresses&) = delete;

  /// Looks the name up again, and passes the address to `listener`. Each later change is reported
  /// too, until the listener's owner destroys the listener. `tls` is null for a backend without
  /// TLS.
  void find(const std::string& host, std::uint16_t port, const net::TlsContextPtr& tls,
            const Listener& listener);

 private:
  struct Name {
    std::unique_ptr<net::DnsTracker> dns;
    net::Address address;                            // The one in use.
    net::TlsContextPtr tls;                          // The context that `search` connects with.
    std::unique_ptr<backend::AddressSearch> search;  // Null until the name has several addresses.
    std::set<Listener, std::owner_less<>> listeners;
    bool is_asked = false;
  };

  void on_resolved(Name& name, const base::Result<net::Resolution>& found);
  void make_search(Name& name);
  static void answer(Name& name);
  void drop_unused();

  net::Loop& loop_;
  net::Resolver& resolver_;
  base::Log& log_;
  std::map<std::pair<std::string, std::uint16_t>, Name> names_;
  net::Task drop_task_;
};

}  // namespace kvferry::runtime
