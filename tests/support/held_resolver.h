// A resolver that holds each query until the test answers it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/net/address.h"
#include "core/net/resolver.h"

namespace kvferry::test {

class HeldResolver final : public net::Resolver {
 public:
  void resolve(const std::string& host, std::uint16_t port, Callback callback) override {
    hosts.push_back(host + ":" + std::to_string(port));
    ports_.push_back(port);
    callbacks.push_back(std::move(callback));
  }
  void resolve_txt(const std::string& /*name*/, TxtCallback /*callback*/) override {}
  void resolve_srv(const std::string& /*name*/, SrvCallback callback) override {
    srv_callbacks.push_back(std::move(callback));
  }

  /// Answers query number `index` with `addresses`, each at the port of that query.
  void answer(std::size_t index, const std::vector<std::string>& addresses,
              std::optional<base::Seconds> ttl = std::nullopt) {
    net::Resolution resolution;
    resolution.ttl = ttl;
    for (const std::string& address : addresses) {
      resolution.addresses.push_back(net::Address::from_ip(address, ports_.at(index)).value());
    }
    callbacks.at(index)(std::move(resolution));
  }

  std::vector<std::string> hosts;  // "host:port" of each query.
  std::vector<Callback> callbacks;
  std::vector<SrvCallback> srv_callbacks;

 private:
  std::vector<std::uint16_t> ports_;
};

}  // namespace kvferry::test
