#include "server/embed/local_sessions.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <sys/socket.h>
#include <utility>

#include "server/embed/errors.h"
#include "server/runtime/worker/worker_listeners.h"

namespace kvferry::embed {
namespace {

bool serves_in_clear(const front::ServiceOptions& service, Protocol protocol) {
  return service.tls == nullptr &&
         (protocol == Protocol::Redis ? service.resp.is_served : service.serves_text);
}

}  // namespace

std::vector<Listener> describe_listeners(const runtime::Server& server) {
  // A plan does not name a pool of the embedded store. The pools' listeners come first, in order.
  std::vector<Listener> listeners;
  for (const config::PoolConfig& pool : server.config().pools) {
    listeners.insert(listeners.end(), pool.listeners.size(), {.name = pool.name});
  }
  const std::vector<runtime::ListenerPlan>& plans = server.listeners();
  listeners.resize(plans.size());
  for (std::size_t i = 0; i < plans.size(); ++i) {
    listeners[i].address = plans[i].address.to_string();
    if (!plans[i].routes.empty()) {
      listeners[i].name = plans[i].routes;
    }
  }
  return listeners;
}

Result<net::Fd> LocalSessions::open(const runtime::Server& server, const std::string& name,
                                    Protocol protocol) {
  const std::vector<Listener> listeners = describe_listeners(server);
  for (std::size_t i = 0; i < listeners.size(); ++i) {
    const runtime::ListenerPlan& plan = server.listeners()[i];
    // The hooks of a script decide which protocols its listeners serve, which only the
    // workers know.
    const bool is_scripted = plan.has_scripts && plan.service.tls == nullptr;
    if (listeners[i].name != name || !(is_scripted || serves_in_clear(plan.service, protocol))) {
      continue;
    }
    std::array<int, 2> ends{};
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
      return public_error(base::Error::from_errno("cannot open a session", errno));
    }
    waiting_.push_back({plan.address, protocol, std::make_shared<net::Fd>(ends[0])});
    hand_over(server);
    return net::Fd(ends[1]);
  }
  return Error{ErrorCode::InvalidInput,
               "'" + name + "' has no listener that serves this protocol without TLS"};
}

void LocalSessions::hand_over(const runtime::Server& server) {
  if (!server.has_published_listeners()) {
    return;
  }
  const auto& workers = server.workers().all();
  for (const Waiting& session : std::exchange(waiting_, {})) {
    workers[next_worker_++ % workers.size()]->visit([session](const runtime::Worker::Parts& parts) {
      const auto slots = parts.listeners.open();
      const auto slot = std::ranges::find(slots, session.listener, &runtime::ServiceSlot::address);
      if (slot != slots.end() && serves_in_clear(slot->service->options(), session.protocol)) {
        parts.loop.adopt(session.socket->release(), *slot->service);
      }
    });
  }
}

}  // namespace kvferry::embed
