#include "proxy/route/keys/regions_route.h"

#include "core/request/key_effect.h"
#include "proxy/placement/mcrouter_hash.h"

namespace kvferry::route {

const RouteChild* RegionsRoute::select(memcache::Command /*command*/, std::string_view key) const {
  if (!key.starts_with('/')) [[likely]] {
    return &children()[table_.local()];
  }
  const auto child = table_.find(placement::routing_prefix_of(key));
  return child ? &children()[*child] : nullptr;
}

void RegionsRoute::locate(const SoughtKey& key, KeyLocations& locations) const {
  if (const RouteChild* const child =
          key.is_base64 ? nullptr : select(memcache::Command::Get, key.name)) {
    locations.add(*child, key);
  } else {
    WaitingRoute::locate(key, locations);
  }
}

void RegionsRoute::send(call::Call& call, const memcache::Request& request) {
  if (const RouteChild* const child =
          request.base64_key ? nullptr : select(request.command, request.key)) [[likely]] {
    pass(call, request, *child);
  } else {
    WaitingRoute::send(call, request);
  }
}

void RegionsRoute::start(RouteRun& run) {
  request::KeyBuffer buffer;
  table_.match(request::plain_key(run.request().shown(), buffer), run.order);
  if (run.order.empty()) {
    run.answer_text("SERVER_ERROR no route for this routing prefix\r\n",
                    memcache::ReplyCode::ServerError, call::not_sent(call::FailureKind::Rejected));
    return;
  }
  for (const std::uint32_t child : run.order) {
    run.enqueue(child);
  }
  if (run.context().wait_for(run.order.front(), std::nullopt)) {
    on_wait_over(run);
  }
}

}  // namespace kvferry::route
