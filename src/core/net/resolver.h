// Resolver looks up DNS names with c-ares. It runs on the control thread's loop, never on a worker.
//
// Each lookup uses /etc/resolv.conf as it is at that moment. Its search list does not apply to a
// name that ends with a dot.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <sys/socket.h>
#include <utility>
#include <vector>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "core/net/address.h"

namespace kvferry::net {

class Loop;

struct Resolution {
  std::vector<Address> addresses;  // IPv4 first, in the order of the answer; never empty.
  /// The smallest TTL of the answer, including its CNAME records. Numeric hosts and the hosts file
  /// have none.
  std::optional<base::Seconds> ttl{};
  /// AF_INET or AF_INET6 if resolve_all() got no answer for that family, so that its addresses are
  /// unknown.
  int failed_family = AF_UNSPEC;
};

/// TXT records, each with its strings.
using TxtRecords = std::vector<std::vector<std::string>>;

struct SrvRecord {
  std::string target;
  std::uint16_t port = 0;
  std::uint16_t priority = 0;
  std::uint16_t weight = 0;
};

struct SrvAnswer {
  std::vector<SrvRecord> records;  // Never empty.
  base::Seconds ttl{0};            // The smallest of the answer, including its CNAME records.
};

struct ResolverOptions {
  base::Millis timeout{2000};
  int tries = 3;
  /// Name servers that replace the system's, such as "127.0.0.1:5353,127.0.0.1:5354".
  std::string servers;
};

class Resolver {
 public:
  Resolver() = default;
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  using Callback = std::function<void(base::Result<Resolution>)>;
  using TxtCallback = std::function<void(base::Result<TxtRecords>)>;
  using SrvCallback = std::function<void(base::Result<SrvAnswer>)>;

  /// `loop` must outlive the resolver.
  static base::Result<std::unique_ptr<Resolver>> open(Loop& loop, const ResolverOptions& options);
  virtual ~Resolver() = default;
  /// Looks up A and AAAA records, after the hosts file. `callback` runs on the loop's thread, and
  /// for a numeric host or the hosts file before this returns. It must not destroy the resolver.
  /// Destroying the resolver drops pending lookups without a callback.
  /// Errors: NotFound, TimedOut, Refused (the servers would not answer), System.
  virtual void resolve(const std::string& host, std::uint16_t port, Callback callback) = 0;
  /// Acts like resolve() for a caller that needs every address. It never returns a part of a
  /// family's records.
  virtual void resolve_all(const std::string& host, std::uint16_t port, Callback callback) {
    resolve(host, port, std::move(callback));
  }
  /// Acts like resolve_all() for TXT records.
  virtual void resolve_txt(const std::string& name, TxtCallback callback) = 0;
  /// Acts like resolve_all() for SRV records.
  virtual void resolve_srv(const std::string& name, SrvCallback callback) = 0;
};

}  // namespace kvferry::net
