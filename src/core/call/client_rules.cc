#include "core/call/client_rules.h"

#include <unordered_map>
#include <utility>

namespace kvferry::call {
namespace {

std::unordered_map<ClientId, const std::string*>& rules_by_client() {
  thread_local std::unordered_map<ClientId, const std::string*> rules;
  return rules;
}

}  // namespace

ClientRules::~ClientRules() {
  if (is_registered_) {
    rules_by_client().erase(client_);
  }
}

void ClientRules::set(ClientId client, std::string text) {
  client_ = client;
  text_ = std::move(text);
  if (!text_.empty() && !std::exchange(is_registered_, true)) {
    rules_by_client()[client] = &text_;
  }
}

std::string_view script_rules_of(const Origin& origin) {
  if (!origin.has_script_rules) {
    return {};
  }
  const auto found = rules_by_client().find(origin.client);
  return found == rules_by_client().end() ? kLostRules : std::string_view(*found->second);
}

}  // namespace kvferry::call
