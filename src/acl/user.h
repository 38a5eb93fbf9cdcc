// User: a name, its passwords, and what it may do.
//
//   on  off                                       may log in
//   nopass  >password  <password  #hash  !hash    passwords; resetpass: there is none
//   (+get ~a*)  clearselectors                    a further set of rules (selector.h)
//   reset                                         back to nothing
//   role=read|write|admin  pool=name  rps=n  max_clients=n      kvferry's own; without a value, or
//                                                 with 0, they are taken back
//
// Everything else is a rule about commands, keys and channels (selector.h).
//
// Source:    redis-server 7.0: ACL SETUSER, ACL LIST, ACL GETUSER.
// Threads:   plain values; published ones are immutable, and share their UserMeter.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "acl/denial.h"
#include "acl/password.h"
#include "acl/rule_error.h"
#include "acl/selector.h"
#include "acl/user_meter.h"

namespace kvferry::acl {

/// The user that clients are before they log in.
inline constexpr std::string_view kDefaultName = "default";

/// A cap on what rules allow.
enum class Role : std::uint8_t {
  Unset,  // Write; Admin for clients that are trusted anyhow.
  Read,   // Nothing that changes data.
  Write,
  Admin,  // Commands that concern all data or other clients, too.
};

/// What kvferry knows of a user that a server does not.
struct Additions {
  Role role = Role::Unset;
  std::string pool;                       // Where its requests go; empty: to that of the listener.
  std::uint32_t requests_per_second = 0;  // 0: no limit.
  std::uint32_t clients_max = 0;          // 0: no limit.

  friend bool operator==(const Additions&, const Additions&) = default;
};

class User {
 public:
  /// One that may not log in, nor do anything.
  explicit User(std::string name)
      : name_(std::move(name)), meter_(std::make_shared<UserMeter>()), selectors_(1) {}
  /// The default user where nothing is said about it: it needs no password and may do everything.
  static User open_default();

  /// Takes one rule. After an error nothing has changed.
  RuleError apply(std::string_view rule);

  const std::string& name() const noexcept { return name_; }
  const Additions& additions() const noexcept { return additions_; }
  bool is_on() const noexcept { return is_on_; }
  bool needs_no_password() const noexcept { return needs_no_password_; }
  /// Whether a client with `password` is this user. Takes the same time for every wrong one.
  bool accepts(const PasswordHash& password) const noexcept;

  /// All commands on all keys and channels, without a cap.
  bool has_everything() const noexcept;
  /// Whether the result of check() can depend on the selected database.
  bool has_database_rules() const noexcept;
  Denial check(const Ask& ask) const noexcept;
  /// For those who are subscribed when rules change.
  bool may_use_channel(std::string_view channel, bool is_pattern) const noexcept;

  /// "on sanitize-payload #... ~a* resetchannels -@all +get", which apply() takes rule by rule.
  std::string rules_text() const;
  // As ACL GETUSER shows them.
  std::vector<std::string_view> flag_names() const;
  std::span<const PasswordHash> passwords() const noexcept { return passwords_; }
  /// The first one is that without parentheses.
  std::span<const Selector> selectors() const noexcept { return selectors_; }
  /// " role=read rps=5", or nothing.
  std::string additions_text() const;

  UserMeter& meter() const noexcept { return *meter_; }
  /// `before` is the same user as it was: what was counted goes on.
  void take_over_meter(const User& before);

  /// Leaves the meter out.
  friend bool operator==(const User& left, const User& right);

 private:
  /// Whether RESTORE looks closely at what it is given; for servers, kept as it was written.
  enum class Sanitizing : std::uint8_t { Unsaid, On, Off };

  /// False: it is no word about a user.
  bool apply_word(std::string_view rule);
  /// Nothing: it is none of kvferry's own rules.
  std::optional<RuleError> apply_addition(std::string_view rule);
  RuleError add_selector(std::string_view rules);
  RuleError change_password(char sign, std::string_view text);
  void reset();

  std::string name_;
  std::shared_ptr<UserMeter> meter_;
  std::vector<Selector> selectors_;
  std::vector<PasswordHash> passwords_;
  Additions additions_;
  Sanitizing sanitizing_ = Sanitizing::Unsaid;
  bool is_on_ = false;
  bool needs_no_password_ = false;
};

using UserPtr = std::shared_ptr<const User>;

}  // namespace kvferry::acl
