#include "server/runtime/takeover/arrivals.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "server/runtime/worker/client_spreader.h"
#include "server/runtime/worker/worker_listeners.h"
#include "server/runtime/worker/worker_node.h"

namespace kvferry::runtime {
namespace {

/// Two listening sockets at one address, which are paused and closed together.
class ListenerPair final : public net::Listener {
 public:
  ListenerPair(std::unique_ptr<net::Listener> first, std::unique_ptr<net::Listener> second)
      : first_(std::move(first)), second_(std::move(second)) {}

  const net::Address& address() const noexcept override { return first_->address(); }
  void pause() noexcept override {
    first_->pause();
    second_->pause();
  }
  void resume() noexcept override {
    first_->resume();
    second_->resume();
  }
  bool quiesce() override {
    const bool is_first_done = first_->quiesce();
    return second_->quiesce() && is_first_done;
  }

 private:
  std::unique_ptr<net::Listener> first_;
  std::unique_ptr<net::Listener> second_;
};

ServiceSlot* slot_at(const Worker::Parts& parts, const std::string& address) {
  const std::span<ServiceSlot> slots = parts.listeners.open();
  const auto found = std::ranges::find_if(
      slots, [&](const ServiceSlot& slot) { return slot.address.to_string() == address; });
  return found == slots.end() ? nullptr : &*found;
}

bool resume_client(const Worker::Parts& parts, ArrivingClient& client) {
  const ServiceSlot* const slot = slot_at(parts, client.state.listener);
  if (slot == nullptr || !slot->service->takeover().adopt(client.socket.release(), client.state)) {
    return false;
  }
  parts.node.set_consistency(client.state.id, client.state.consistency);
  return true;
}

/// A surplus socket of the peer port has no slot and is closed. Peers connect again by themselves.
void add_listening_socket(const Worker::Parts& parts, net::Fd socket) {
  ServiceSlot* const slot = slot_at(parts, net::local_address(socket.get()).to_string());
  if (slot == nullptr) {
    return;
  }
  net::AcceptHandler* acceptor = slot->service.get();
  if (slot->spreader != nullptr) {
    acceptor = slot->spreader.get();
  }
  if (auto added = parts.loop.listen(slot->address, {}, *acceptor, socket.release())) {
    slot->listener =
        std::make_unique<ListenerPair>(std::move(slot->listener), std::move(added).value());
  }
}

void visit_listeners(const WorkerSet& workers, void (net::Listener::*action)() noexcept) {
  for (const auto& worker : workers.all()) {
    worker->visit([action](const Worker::Parts& parts) {
      for (const ServiceSlot& slot : parts.listeners.open()) {
        (slot.listener.get()->*action)();
      }
    });
  }
}

}  // namespace

AcceptGate::AcceptGate(const WorkerSet& workers) : workers_(workers) {
  const std::shared_future<void> closed = is_closed_.get_future();
  for (const auto& worker : workers_.all()) {
    worker->visit([closed](const Worker::Parts&) { closed.wait(); });
  }
}

void AcceptGate::close() {
  visit_listeners(workers_, &net::Listener::pause);
  is_closed_.set_value();
}

void AcceptGate::open() const {
  visit_listeners(workers_, &net::Listener::resume);
}

void distribute_clients(const WorkerSet& workers, std::vector<ArrivingClient> clients,
                        base::Log& log) {
  // Each worker touches only its own elements.
  const auto shared = std::make_shared<std::vector<ArrivingClient>>(std::move(clients));
  const std::size_t count = workers.all().size();
  for (std::size_t first = 0; first < count; ++first) {
    workers.all()[first]->visit([shared, first, count, &log](const Worker::Parts& parts) {
      std::size_t closed = 0;
      for (std::size_t i = first; i < shared->size(); i += count) {
        closed += resume_client(parts, (*shared)[i]) ? 0U : 1U;
      }
      if (closed != 0) {
        log.write(base::LogLevel::Warning, "takeover",
                  "closed clients that exceed a limit, or whose user, database or protocol the "
                  "new configuration lacks",
                  {{"clients", std::to_string(closed)}});
      }
    });
  }
}

void distribute_surplus_listeners(const WorkerSet& workers, std::vector<net::Fd> sockets) {
  for (std::size_t i = 0; i < sockets.size(); ++i) {
    workers.all()[i % workers.all().size()]->visit(
        [socket = std::make_shared<net::Fd>(std::move(sockets[i]))](const Worker::Parts& parts) {
          add_listening_socket(parts, std::move(*socket));
        });
  }
}

}  // namespace kvferry::runtime
