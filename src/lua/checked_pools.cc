#include "lua/checked_pools.h"

#include <string_view>

#include "protocol/memcache/line_check.h"

namespace kvferry::lua {

call::Target* CheckedPools::checked(call::Target& pool) {
  return &by_pool_.try_emplace(&pool, pool).first->second;
}

void CheckedPools::Checked::send(call::Call& call, const memcache::Request& request) {
  const std::string_view error = memcache::find_line_error(request);
  if (error.empty()) [[likely]] {
    pool_.send(call, request);
  } else {
    call::answer(call, error, memcache::ReplyCode::ClientError);
  }
}

}  // namespace kvferry::lua
