#include "server/runtime/scripts/script_addresses.h"

#include "core/net/dns_tracker.h"

namespace kvferry::runtime {

void ScriptAddresses::find(const std::string& host, std::uint16_t port,
                           const net::TlsContextPtr& tls, Callback callback) {
  resolver_.resolve(host, port,
                    [this, alive = std::weak_ptr(alive_), key = HostAndPort(host, port), tls,
                     callback = std::move(callback)](const base::Result<net::Resolution>& found) {
                      if (alive.expired()) {
                        return;
                      }
                      if (found) {
                        choose(key, tls, *found, callback);
                      } else {
                        callback({});
                      }
                    });
}

void ScriptAddresses::choose(const HostAndPort& key, const net::TlsContextPtr& tls,
                             const net::Resolution& resolution, Callback callback) {
  if (names_.size() > kScriptNamesMax) {
    std::erase_if(names_, [](const auto& entry) { return entry.second.waiting.empty(); });
  }
  Name& name = names_[key];
  name.waiting.push_back(std::move(callback));
  if (name.search != nullptr && name.search->is_searching()) {
    return;
  }
  static_cast<void>(net::update_address(name.address, resolution));
  if (resolution.addresses.size() > 1) {
    if (name.search == nullptr || name.tls != tls) {
      name.tls = tls;
      make_search(key.first, name);
    }
    name.search->start(name.address, resolution.addresses);
    if (name.search->is_searching()) {
      return;
    }
  }
  answer(name);
}

void ScriptAddresses::make_search(const std::string& host, Name& name) {
  const auto on_found = [this, host, &name](const net::Address& address) {
    log_.write(base::LogLevel::Notice, "lua", "using another address of a backend",
               {{"backend", host},
                {"unreachable", name.address.to_string()},
                {"address", address.to_string()}});
    name.address = address;
    answer(name);
  };
  name.search = std::make_unique<backend::AddressSearch>(
      backend::AddressSearch::Setup{.loop = loop_,
                                    .timeout = backend::kAddressCheckTimeout,
                                    .question = {},
                                    .tls = name.tls,
                                    .host = host,
                                    .on_found = on_found,
                                    .on_unchanged = [&name] { answer(name); }});
}

void ScriptAddresses::answer(Name& name) {
  for (const Callback& callback : std::exchange(name.waiting, {})) {
    callback(name.address);
  }
}

}  // namespace kvferry::runtime
