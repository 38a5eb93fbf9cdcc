// ScriptAddresses: chooses the address of each memcached backend that a script gives by name.
//
// A worker asks whenever it connects. If the name has several addresses, the answer waits for a
// backend::AddressSearch, so all workers use the same address and leave it only when it accepts no
// connection.
//
// Threads: control.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/base/log.h"
#include "core/net/address.h"
#include "core/net/loop.h"
#include "core/net/resolver.h"
#include "core/net/tls_context.h"
#include "proxy/backend/address_search.h"

namespace kvferry::runtime {

/// Reloads may bring new names for ever. Beyond this many, the earlier choices are forgotten.
inline constexpr std::size_t kScriptNamesMax = 65'536;

class ScriptAddresses {
 public:
  /// Receives an unset address if the name has none.
  using Callback = std::function<void(const net::Address&)>;

  /// All three must outlive this object.
  ScriptAddresses(net::Loop& loop, net::Resolver& resolver, base::Log& log)
      : loop_(loop), resolver_(resolver), log_(log) {}
  ScriptAddresses(const ScriptAddresses&) = delete;
  ScriptAddresses& operator=(const ScriptAddresses&) = delete;

  /// Calls `callback` once, unless this object is destroyed first. `tls` is null for a backend
  /// without TLS.
  void find(const std::string& host, std::uint16_t port, const net::TlsContextPtr& tls,
            Callback callback);

 private:
  using HostAndPort = std::pair<std::string, std::uint16_t>;
  struct Name {
    net::Address address;                            // The one in use.
    net::TlsContextPtr tls;                          // The context that `search` connects with.
    std::unique_ptr<backend::AddressSearch> search;  // Null until the name has several addresses.
    std::vector<Callback> waiting;                   // Not empty during a search.
  };

  void choose(const HostAndPort& key, const net::TlsContextPtr& tls,
              const net::Resolution& resolution, Callback callback);
  void make_search(const std::string& host, Name& name);
  static void answer(Name& name);

  net::Loop& loop_;
  net::Resolver& resolver_;
  base::Log& log_;
  std::map<HostAndPort, Name> names_;
  // The resolver cannot cancel a lookup, so its callback holds a weak reference to this.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvferry::runtime
