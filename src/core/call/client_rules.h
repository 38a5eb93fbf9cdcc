// ClientRules: the rules that a restricted client's scripts must obey (core/acl/script_rules.h).
//
// A store learns which commands a script calls only while it runs the script. The client's session
// therefore registers its rules here, and the store finds them by the origin of a call, whichever
// routes and queues that call has passed.
//
// Threads: One worker. Each worker has its own register.
#pragma once

#include <string>
#include <string_view>

#include "core/call/call.h"

namespace kvferry::call {

/// The rules of a call that has outlived its client. They are malformed, so no script runs.
inline constexpr std::string_view kLostRules = "?";

class ClientRules {
 public:
  ClientRules() = default;
  ClientRules(const ClientRules&) = delete;
  ClientRules& operator=(const ClientRules&) = delete;
  ~ClientRules();

  /// An empty `text` allows everything. `client` must be the same in every call.
  void set(ClientId client, std::string text);
  /// Marks a call of the client, so that script_rules_of() looks for its rules.
  void attach(Origin& origin) const noexcept { origin.has_script_rules = !text_.empty(); }

 private:
  ClientId client_ = 0;
  bool is_registered_ = false;
  std::string text_;
};

/// Returns the rules for the scripts of a call. The view is valid until the client's next request.
std::string_view script_rules_of(const Origin& origin);

}  // namespace kvferry::call
