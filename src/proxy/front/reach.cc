#include "proxy/front/reach.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"

namespace kvferry::front {
namespace {

bool would_admit(const Entrance& other, const Entrance& own, const acl::User* user,
                 const acl::User& default_user) {
  if (other.client_ca && other.client_ca != own.client_ca) {
    return false;
  }
  if (!other.passthrough_pool.empty()) {
    return other.passthrough_pool == own.passthrough_pool;
  }
  if (other.ignores_users || other == own) {
    return true;
  }
  if (user == nullptr) {
    return !other.password && default_user.is_open() && default_user.has_everything();
  }
  if (user->name() != acl::kDefaultName) {
    return true;  // A listener's password replaces only that of the default user.
  }
  if (!own.password) {
    return !other.password ||
           (!default_user.needs_no_password() && default_user.accepts(*other.password));
  }
  const auto accepts = [&](const acl::PasswordHash& hash) {
    return other.password ? hash == other.password || hash == other.previous_password
                          : default_user.accepts(hash);
  };
  // The client may have sent either password.
  return accepts(*own.password) && (!own.previous_password || accepts(*own.previous_password));
}

}  // namespace

Reach::Reach(const GuardedPools& pools, const Entrance& own, const acl::User* user,
             const acl::User& default_user) {
  KVF_DCHECK(std::ranges::is_sorted(pools, {}, &GuardedPool::name));
  const auto admits = [&](const Entrance& other) {
    return would_admit(other, own, user, default_user);
  };
  for (const GuardedPool& pool : pools) {
    if (!pool.entrances.empty() && std::ranges::none_of(pool.entrances, admits)) {
      closed_.push_back(pool.name);
    }
  }
  std::vector<std::string> closed;
  const auto is_closed = [this](const std::string& name) { return lacks(name); };
  for (const GuardedPool& pool : pools) {
    const bool is_reached = !is_closed(pool.name) && std::ranges::none_of(pool.fronts, is_closed);
    (is_reached ? open_ : closed).push_back(pool.name);
  }
  closed_ = std::move(closed);
}

bool Reach::has(std::string_view pool) const noexcept {
  // The pools that scripts create have names such as "lua:a+b".
  const std::string_view name = pool.starts_with("lua:") ? kLuaName : pool;
  return is_total() || std::binary_search(open_.begin(), open_.end(), name);
}

bool Reach::lacks(std::string_view pool) const noexcept {
  return std::binary_search(closed_.begin(), closed_.end(), pool);
}

}  // namespace kvferry::front
