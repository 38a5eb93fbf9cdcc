#include "server/runtime/scripts/script_addresses.h"

#include <algorithm>

namespace kvferry::runtime {

ScriptAddresses::ScriptAddresses(net::Loop& loop, net::Resolver& resolver, base::Log& log)
    : loop_(loop),
      resolver_(resolver),
      log_(log),
      drop_task_(net::Task::Callback::to<&ScriptAddresses::drop_unused>(this)) {}

void ScriptAddresses::find(const std::string& host, std::uint16_t port,
                           const net::TlsContextPtr& tls, const Listener& listener) {
  Name& name = names_[{host, port}];
  name.listeners.insert(listener);
  name.is_asked = true;
  if (std::exchange(name.tls, tls) != tls) {
    name.search.reset();
  }
  if (name.dns == nullptr) {
    name.dns = std::make_unique<net::DnsTracker>(
        loop_, resolver_, host, port,
        [this, &name](const auto& found) { on_resolved(name, found); });
  }
  name.dns->refresh_soon();
}

void ScriptAddresses::on_resolved(Name& name, const base::Result<net::Resolution>& found) {
  std::erase_if(name.listeners, [](const Listener& listener) { return listener.expired(); });
  if (name.listeners.empty()) {
    loop_.defer(drop_task_);
  }
  const bool has_moved = found && net::update_address(name.address, *found);
  if (!has_moved && !name.is_asked) {
    return;
  }
  if (found && found->addresses.size() > 1) {
    if (name.search == nullptr) {
      make_search(name);
    }
    name.search->start(name.address, found->addresses);
  }
  if (name.search == nullptr || !name.search->is_searching()) {
    answer(name);
  }
}

void ScriptAddresses::make_search(Name& name) {
  const auto on_found = [this, &name](const net::Address& address) {
    // The name may have lost the address during the search.
    if (std::ranges::count(name.dns->addresses(), address) != 0) {
      log_.write(base::LogLevel::Notice, "lua", "using another address of a backend",
                 {{"backend", name.dns->host()},
                  {"unreachable", name.address.to_string()},
                  {"address", address.to_string()}});
      name.address = address;
    }
    answer(name);
  };
  name.search = std::make_unique<backend::AddressSearch>(
      backend::AddressSearch::Setup{.loop = loop_,
                                    .timeout = backend::kAddressCheckTimeout,
                                    .question = {},
                                    .tls = name.tls,
                                    .host = name.dns->host(),
                                    .on_found = on_found,
                                    .on_unchanged = [&name] { answer(name); }});
}

void ScriptAddresses::answer(Name& name) {
  name.is_asked = false;
  for (const Listener& listener : name.listeners) {
    if (const auto callback = listener.lock()) {
      (*callback)(name.address);
    }
  }
}

void ScriptAddresses::drop_unused() {
  std::erase_if(names_, [](const auto& entry) { return entry.second.listeners.empty(); });
}

}  // namespace kvferry::runtime
