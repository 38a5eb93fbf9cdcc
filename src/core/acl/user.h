// User is an ACL user, with its name, passwords and permissions. It accepts these rules:
//
//   on  off                                       enable or disable logins
//   nopass  >password  <password  #hash  !hash    change the passwords; resetpass removes all
//   (+get ~a*)  clearselectors                    add a selector, or remove the added ones
//   reset                                         remove all passwords and permissions
//   role=read|write|admin  pool=name              kvferry's own rules, which an empty value
//   rps=n  max_clients=n  scripts=trusted         or 0 removes
//
// Any other rule goes to the root selector (selector.h).
//
// Source:    ACL SETUSER, ACL LIST and ACL GETUSER of redis-server 7.0.
// Threads:   A published User is immutable. Its copies share one thread-safe UserMeter.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/acl/denial.h"
#include "core/acl/password.h"
#include "core/acl/rule_error.h"
#include "core/acl/rule_list.h"
#include "core/acl/selector.h"
#include "core/acl/user_meter.h"

namespace kvferry::acl {

/// A client has this user until it logs in.
inline constexpr std::string_view kDefaultName = "default";

/// A role limits what the rules allow.
enum class Role : std::uint8_t {
  Unset,  // Acts as Write, or as Admin for clients that are trusted anyway.
  Read,   // Allows no command that changes data.
  Write,
  Admin,  // Also allows commands that affect all data or other clients.
};

/// The user attributes that kvferry has and Redis lacks.
struct Additions {
  Role role = Role::Unset;
  std::string pool;                       // Pool for its requests; empty for the listener's.
  std::uint32_t requests_per_second = 0;  // 0: no limit.
  std::uint32_t clients_max = 0;          // 0: no limit.
  bool trusts_scripts = false;            // Its scripts may run unchecked on Redis servers.

  friend bool operator==(const Additions&, const Additions&) = default;
};

class User {
 public:
  /// Creates a disabled user without permissions.
  explicit User(std::string name)
      : name_(std::move(name)), meter_(std::make_shared<UserMeter>()), selectors_(1) {}
  /// Returns the unconfigured default user, which needs no password and has all permissions.
  static User open_default();

  /// Applies one rule. An error leaves the user unchanged.
  RuleError apply(std::string_view rule);

  const std::string& name() const noexcept { return name_; }
  const Additions& additions() const noexcept { return additions_; }
  bool is_on() const noexcept { return is_on_; }
  bool needs_no_password() const noexcept { return needs_no_password_; }
  /// Whether a client becomes this user without a password.
  bool is_open() const noexcept { return is_on_ && needs_no_password_; }
  /// Whether `password` authenticates this user. Every wrong password takes the same time.
  bool accepts(const PasswordHash& password) const noexcept;

  /// Whether all commands are allowed on all keys and channels, with no limiting role.
  bool has_everything() const noexcept;
  /// Whether the result of check() can depend on the selected database.
  bool has_database_rules() const noexcept;
  Denial check(const AccessRequest& ask) const noexcept;
  /// Checks an existing subscription after the rules have changed.
  bool may_use_channel(std::string_view channel, bool is_pattern) const noexcept;

  /// Returns rules that apply() accepts, such as "on #... ~a* resetchannels -@all +get".
  std::string rules_text() const;
  // These return the fields of ACL GETUSER.
  /// The flag names are constants. The other two are valid until the user changes or is destroyed.
  std::vector<std::string_view> flag_names() const;
  const RuleList<PasswordHash>& passwords() const noexcept { return passwords_; }
  /// The root selector comes first.
  std::span<const Selector> selectors() const noexcept { return selectors_; }
  /// Returns a text such as " role=read rps=5", which is empty if there are no additions.
  std::string additions_text() const;

  UserMeter& meter() const noexcept { return *meter_; }
  /// Shares the meter of `before`, an earlier version of this user, so that its counts continue.
  void take_over_meter(const User& before);

  /// The comparison ignores the meter.
  friend bool operator==(const User& left, const User& right);

 private:
  /// The rule on whether RESTORE validates its payload. It concerns servers, and is only stored.
  enum class Sanitizing : std::uint8_t { Unsaid, On, Off };

  /// Returns false if `rule` is not one of the keywords for users.
  bool apply_word(std::string_view rule);
  /// Returns nothing if `rule` is not one of kvferry's own rules.
  std::optional<RuleError> apply_addition(std::string_view rule);
  RuleError add_selector(std::string_view rules);
  RuleError change_password(char sign, std::string_view text);
  void reset();

  std::string name_;
  std::shared_ptr<UserMeter> meter_;
  std::vector<Selector> selectors_;
  RuleList<PasswordHash> passwords_;  // By the digits of each hash.
  Additions additions_;
  Sanitizing sanitizing_ = Sanitizing::Unsaid;
  bool is_on_ = false;
  bool needs_no_password_ = false;
};

using UserPtr = std::shared_ptr<const User>;

}  // namespace kvferry::acl
