#include "proxy/route/failover_writes.h"

#include "proxy/route/keys/key_locations.h"

namespace kvferry::route {

namespace {

backend::KeyUses key_uses_of(const request::RouteRequest& request) {
  if (!request.is_redis()) {
    return backend::KeyUses::of(request.shown());
  }
  const request::RedisCommandOrBlock ask = request.redis()->ask();
  return ask.is_block() ? backend::KeyUses::of(*ask.block) : backend::KeyUses::of(*ask.request);
}

KeyLocations locate_below(std::span<const RouteChild> children,
                          std::span<const std::uint32_t> indexes,
                          const backend::DeleteRecord& key) {
  KeyLocations locations;
  locations.keep_names();
  for (const std::uint32_t index : indexes) {
    locations.add(children[index], {.name = key.key,
                                    .is_base64 = key.kind == backend::DeleteRecord::Kind::Base64Key,
                                    .database = key.database});
  }
  return locations;
}

}  // namespace

pool::FailedOverKeys failed_over_keys(const request::RouteRequest& request,
                                      std::span<const RouteChild> children,
                                      std::span<const std::uint32_t> failed,
                                      std::span<const std::uint32_t> later) {
  pool::FailedOverKeys keys;
  for (const backend::KeyUse& use : key_uses_of(request).keys) {
    if (!backend::replaces_value(use.access)) {
      continue;
    }
    const KeyLocations owners = locate_below(children, failed, use.record);
    const KeyLocations stand_ins = locate_below(children, later, use.record);
    for (std::size_t i = 0; i < owners.all().size() && !stand_ins.all().empty(); ++i) {
      if (const KeyLocation& owner = owners.all()[i]; owner.pool != nullptr) {
        keys.add(*owner.pool, use, owners.names()[i], stand_ins.names());
      }
    }
  }
  return keys;
}

}  // namespace kvferry::route
