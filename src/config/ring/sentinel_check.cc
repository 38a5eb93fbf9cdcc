#include "config/ring/sentinel_check.h"

#include <string>
#include <string_view>

#include "config/advice/idle_keys.h"

namespace kvferry::config {

void check_sentinel(const NodeDraft& draft, Reader& reader) {
  constexpr std::string_view kKey = "sentinel_listen";
  const ring::NodeConfig& node = draft.file.node;
  if (!node.sentinel_listen.is_set()) {
    if (!node.sentinel_name.empty()) {
      reader.note(Severity::Warning, place_of(draft, "sentinel_name"), kIdleCode, "sentinel_name",
                  "'sentinel_name' has no effect without 'sentinel_listen'");
    }
    return;
  }
  const auto is_reachable = [&node](const ring::NodeAddress& address) {
    return address.path.empty() && (address.names_host() || node.peer_address().names_host());
  };
  if (!node.convergence.is_on || node.protocol != ring::StoreProtocol::Redis) {
    reader.fail(place_of(draft, kKey), "E-unsupported", kKey,
                "'sentinel_listen' needs a ring for Redis clients with 'convergence: on'",
                "remove the key, or use Redis's protocol and turn convergence on");
  } else if (!is_reachable(node.listen) || !is_reachable(node.sentinel_listen)) {
    reader.fail(place_of(draft, kKey), "E-addr", kKey,
                "'sentinel_listen' needs a host and port that it can give to clients",
                "write this machine's address in listen and sentinel_listen, or in advertise");
  }
  if (const std::string& name = node.sentinel_name.empty() ? node.name : node.sentinel_name;
      name.find_first_of(" \t\r\n") != std::string::npos) {
    reader.fail(place_of(draft, "sentinel_name"), "E-range", "sentinel_name",
                "the name that Sentinel's clients ask for cannot contain a space",
                "write one word in sentinel_name");
  }
}

}  // namespace kvferry::config
