#include "tests/sim/convergence/fake_network.h"

#include <algorithm>

#include "tests/sim/convergence/describe.h"

namespace kvferry::convergence::sim {
namespace {

constexpr base::Micros kLocalLatencyMax{1'500};
constexpr base::Micros kRemoteLatencyMax{12'000};
constexpr base::Millis kLateMessageMax{300};
constexpr base::Millis kReconnectDelayMax{200};

std::size_t index_of_channel(MessageType type) {
  return static_cast<std::size_t>(channel_of(type));
}

}  // namespace

void Fabric::block(Barrier barrier, std::size_t from, std::size_t to) {
  barriers_.emplace(barrier, from, to);
  for (Connection& connection : connections_) {
    const Stream& stream = connection.requests.front();
    if (barrier == Barrier::Connections && stream.from == from && stream.to == to) {
      connection.client->close(connection);
    }
  }
}

void Fabric::unblock(Barrier barrier, std::size_t from, std::size_t to) {
  barriers_.erase(barriers_.find({barrier, from, to}));
  for (Connection& connection : connections_) {
    for (std::size_t channel = 0; channel < connection.requests.size(); ++channel) {
      drain(connection.requests.at(channel));
      drain(connection.replies.at(channel));
    }
  }
}

void Fabric::set_noise(double late_chance, double break_chance) noexcept {
  late_chance_ = late_chance;
  break_chance_ = break_chance;
}

bool Fabric::is_blocked(Barrier barrier, std::size_t from, std::size_t to) const {
  return barriers_.contains({barrier, from, to});
}

Fabric::Connection& Fabric::connect(FakeNetwork& client, FakeNetwork& server, NodeId link) {
  Connection& connection = connections_.emplace_back();
  connection.client = &client;
  connection.server = &server;
  connection.link = link;
  for (std::size_t channel = 0; channel < connection.requests.size(); ++channel) {
    Stream& out = connection.requests.at(channel);
    Stream& back = connection.replies.at(channel);
    out.from = back.to = client.address_.machine;
    out.to = back.from = server.address_.machine;
  }
  return connection;
}

void Fabric::route(Transmission& message, bool is_remote) {
  message.delay = run_.up_to(is_remote ? kRemoteLatencyMax : kLocalLatencyMax);
  if (is_remote && site_rate_ != 0) {
    site_busy_until_ = std::max(site_busy_until_, run_.now()) +
                       base::Micros(1'000'000 * message.payload.size() / site_rate_);
    message.delay += site_delay_ + std::chrono::ceil<base::Micros>(site_busy_until_ - run_.now());
  }
  if (run_.chance(late_chance_)) {
    message.delay += run_.up_to(run_.chance(0.7) ? kLateMessageMax / 10 : kLateMessageMax);
  }
  message.breaks_connection = run_.chance(break_chance_);
  message.is_dropped = message.type == MessageType::Log && run_.chance(break_chance_);
  for (const auto& hook : hooks_) {
    hook(message);
  }
  if (run_.is_traced()) {
    run_.trace("n" + std::to_string(message.from) + ">n" + std::to_string(message.to) + " +" +
               std::to_string(message.delay.count()) +
               (message.breaks_connection || message.is_dropped ? " LOST " : " ") +
               describe_message(message.type, message.is_reply, message.payload));
  }
}

base::Micros Fabric::transfer_time(Stream& stream, Channel channel, std::size_t bytes) {
  const std::size_t rate = std::max(rates_[stream.from], rates_[stream.to]);
  if (rate == 0 || channel == Channel::Control) {
    return {};
  }
  run_.count("messages on slow links");
  stream.busy_until =
      std::max(stream.busy_until, run_.now()) + base::Micros(1'000'000 * bytes / rate);
  busy_until_ = std::max(busy_until_, stream.busy_until);
  return std::chrono::ceil<base::Micros>(stream.busy_until - run_.now());
}

void Fabric::carry(Stream& stream, base::Micros delay, EventLoop::Task deliver) {
  stream.in_flight.push_back(std::move(deliver));
  stream.last_arrival = std::max(stream.last_arrival, run_.now() + delay);
  run_.world().after(std::chrono::ceil<base::Micros>(stream.last_arrival - run_.now()),
                     [this, &stream] {
                       ++stream.arrived;
                       drain(stream);
                     });
}

void Fabric::drain(Stream& stream) {
  for (; stream.arrived > 0 && !is_blocked(Barrier::Packets, stream.from, stream.to);
       --stream.arrived) {
    if (stream.in_flight.front()) {
      stream.in_flight.front()();
    }
    stream.in_flight.pop_front();
  }
}

FakeNetwork::FakeNetwork(Run& run, Fabric& fabric, EventLoop& loop, const Address& address,
                         std::string host)
    : run_(run), fabric_(fabric), loop_(loop), address_(address), host_(std::move(host)) {}

void FakeNetwork::listen(Engine* engine) {
  engine_ = engine;
  fabric_.listeners_[host_] = this;
  fabric_.refusers_.erase(host_);
}

void FakeNetwork::set_peers(std::span<const Destination> peers) {
  for (auto& [peer, link] : links_) {
    const auto wanted = std::ranges::find(peers, peer, &Destination::link);
    if (link.address.empty() || (wanted != peers.end() && wanted->address == link.address)) {
      continue;
    }
    link.address.clear();
    if (Connection* const connection = std::exchange(link.connection, nullptr)) {
      close(*connection);
    }
    report(peer, LinkState::Down);
    link.reported = LinkState::Untried;
  }
  for (const Destination& peer : peers) {
    if (std::exchange(links_[peer.link].address, peer.address).empty()) {
      connect_after(peer.link, run_.up_to(kRemoteLatencyMax));
    }
  }
}

void FakeNetwork::shut_down(bool notifies_peers) {
  fabric_.listeners_.erase(host_);
  if (notifies_peers) {
    fabric_.refusers_.insert(host_);
  }
  engine_ = nullptr;
  outstanding_.clear();
  for (Connection& connection : fabric_.connections_) {
    if (connection.client == this || (connection.server == this && notifies_peers)) {
      connection.client->close(connection);
    }
  }
}

bool FakeNetwork::has_answered_until(base::SteadyTime time) const {
  return unanswered_.empty() || unanswered_.begin()->second >= time;
}

void FakeNetwork::connect_after(NodeId peer, base::Micros delay) {
  loop_.after(delay, [this, peer, attempt = ++links_[peer].attempt] {
    if (links_[peer].attempt == attempt) {
      connect(peer);
    }
  });
}

void FakeNetwork::connect(NodeId peer) {
  Link& link = links_[peer];
  if (link.address.empty() || link.connection != nullptr) {
    return;
  }
  const auto listener = fabric_.listeners_.find(link.address);
  FakeNetwork* const server = listener == fabric_.listeners_.end() ? nullptr : listener->second;
  const auto is_reachable = [&](std::size_t here, std::size_t there) {
    return !fabric_.is_blocked(Fabric::Barrier::Connections, here, there) &&
           !fabric_.is_blocked(Fabric::Barrier::Packets, here, there) &&
           !fabric_.is_blocked(Fabric::Barrier::Packets, there, here);
  };
  if (server == nullptr || !server->loop_.is_running() ||
      !is_reachable(address_.machine, server->address_.machine)) {
    connect_after(peer, run_.up_to(kReconnectDelayMax));
    const bool is_rejected =
        server != nullptr && fabric_.is_blocked(Fabric::Barrier::Connections, address_.machine,
                                                server->address_.machine);
    const bool is_refused = is_rejected || fabric_.refusers_.contains(link.address);
    report(peer, is_refused ? LinkState::Refused : LinkState::Down);
    return;
  }
  link.connection = &fabric_.connect(*this, *server, peer);
  report(peer, server->engine_ != nullptr ? LinkState::Up : LinkState::Incapable);
}

void FakeNetwork::report(NodeId peer, LinkState state) {
  if (std::exchange(links_[peer].reported, state) != state) {
    engine_->on_link(peer, state);
  }
}

void FakeNetwork::close(Connection& connection) {
  if (!std::exchange(connection.is_open, false)) {
    return;
  }
  for (Fabric::Stream& stream : connection.requests) {
    std::size_t kept = run_.below(stream.in_flight.size() + 1);
    for (EventLoop::Task& deliver : stream.in_flight) {
      if (kept == 0) {
        deliver = {};
      } else {
        --kept;
      }
    }
  }
  loop_.after(run_.up_to(kLocalLatencyMax), [this, &connection] { on_closed(connection); });
}

void FakeNetwork::on_closed(const Connection& connection) {
  const NodeId peer = connection.link;
  const bool is_current = links_[peer].connection == &connection;
  if (run_.is_traced()) {
    run_.trace(address_.name() + " loses its link to " + connection.server->address_.name());
  }
  if (is_current) {
    links_[peer].connection = nullptr;
    connect_after(peer, run_.up_to(run_.chance(0.5) ? kLocalLatencyMax : kReconnectDelayMax));
  }
  // The interface leaves open whether the requests fail before or after the link is reported.
  if (is_current && run_.chance(0.5)) {
    report(peer, LinkState::Down);
  }
  std::vector<std::uint64_t> lost;
  for (const auto& [id, request] : outstanding_) {
    if (request.connection == &connection) {
      lost.push_back(id);
    }
  }
  for (const std::uint64_t id : lost) {
    finish(id, std::nullopt);
  }
  if (is_current) {
    report(peer, LinkState::Down);
  }
}

bool FakeNetwork::send(NodeId peer, MessageType type, std::string_view payload,
                       base::Millis timeout, ReplyHandler& on_reply) {
  const auto link = links_.find(peer);
  if (link == links_.end() || link->second.reported != LinkState::Up) {
    run_.fail(address_.name() +
              " sends on a link that is not up: " + describe_message(type, false, payload));
    return false;
  }
  Connection* const connection = open_connection(peer);
  if (connection == nullptr) {
    return false;
  }
  const std::uint64_t id = next_id_++;
  outstanding_[id] = {connection, run_.now() + timeout, std::move(on_reply)};
  loop_.after(timeout, [this, id] { finish(id, std::nullopt); });
  transmit(*connection, channel_of(type), id, type, payload);
  return true;
}

std::size_t FakeNetwork::take_arriving_bytes() {
  return run_.now() < receiving_until_ ? 1 : 0;
}

bool FakeNetwork::post(NodeId peer, Channel channel, std::string_view payload) {
  Connection* const connection = open_connection(peer);
  if (connection != nullptr) {
    transmit(*connection, channel, 0, MessageType::Log, payload);
  }
  return connection != nullptr;
}

FakeNetwork::Connection* FakeNetwork::open_connection(NodeId peer) {
  const auto link = links_.find(peer);
  if (link == links_.end() || link->second.reported != LinkState::Up) {
    return nullptr;
  }
  Connection* const connection = link->second.connection;
  return connection != nullptr && connection->is_open ? connection : nullptr;
}

void FakeNetwork::transmit(Connection& connection, Channel channel, std::uint64_t id,
                           MessageType type, std::string_view payload) {
  FakeNetwork& server = *connection.server;
  Transmission request{.from = address_.machine,
                       .to = server.address_.machine,
                       .type = type,
                       .payload = std::string(payload)};
  fabric_.route(request, address_.datacenter != server.address_.datacenter);
  if (request.breaks_connection) {
    close(connection);
  }
  if (request.breaks_connection || request.is_dropped) {
    return;
  }
  Fabric::Stream& stream = connection.requests.at(static_cast<std::size_t>(channel));
  const base::Micros transfer = fabric_.transfer_time(stream, channel, payload.size());
  if (channel == Channel::Requests) {
    server.receiving_until_ = std::max(server.receiving_until_, run_.now() + transfer);
  }
  EventLoop::Task serve = [&connection, id, type, bytes = std::move(request.payload)]() mutable {
    connection.server->serve(connection, id, type, std::move(bytes));
  };
  fabric_.carry(stream, request.delay + transfer, [&server, serve = std::move(serve)]() mutable {
    server.loop_.after({}, std::move(serve));
  });
}

void FakeNetwork::serve(Connection& connection, std::uint64_t id, MessageType type,
                        std::string request) {
  if (type == MessageType::Log) {
    engine_->on_post(request);
    return;
  }
  if (type == MessageType::Forward) {
    run_.count("batches forwarded");
  }
  const std::uint64_t ticket = next_id_++;
  unanswered_[ticket] = run_.now();
  const std::string bytes = request;
  Responder responder = [this, &connection, id, type, ticket,
                         request = std::move(request)](std::string_view payload) {
    if (unanswered_.erase(ticket) == 0) {
      run_.fail(address_.name() + " answers twice: " + describe_message(type, false, request));
    }
    respond(connection, id,
            {.from = address_.machine,
             .to = connection.client->address_.machine,
             .type = type,
             .is_reply = true,
             .payload = std::string(payload),
             .request = request});
  };
  engine_->on_request(type, bytes, std::move(responder));
}

void FakeNetwork::respond(Connection& connection, std::uint64_t id, Transmission reply) {
  FakeNetwork& client = *connection.client;
  fabric_.route(reply, address_.datacenter != client.address_.datacenter);
  if (reply.breaks_connection) {
    client.close(connection);
  }
  if (!connection.is_open) {
    return;
  }
  Fabric::Stream& stream = connection.replies.at(index_of_channel(reply.type));
  reply.delay += fabric_.transfer_time(stream, channel_of(reply.type), reply.payload.size());
  EventLoop::Task receive = [&client, id, bytes = std::move(reply.payload)] {
    client.finish(id, bytes);
  };
  fabric_.carry(stream, reply.delay, [&client, receive = std::move(receive)]() mutable {
    client.loop_.after({}, std::move(receive));
  });
}

void FakeNetwork::finish(std::uint64_t id, std::optional<std::string_view> payload) {
  const auto node = outstanding_.extract(id);
  if (!node.empty()) {
    node.mapped().on_reply(run_.now() <= node.mapped().deadline ? payload : std::nullopt);
  }
}

void FakeNetwork::reset(NodeId peer) {
  const auto link = links_.find(peer);
  if (link != links_.end() && link->second.connection != nullptr) {
    close(*link->second.connection);
  }
}

void FakeNetwork::reconnect_now(NodeId peer) {
  if (links_.contains(peer)) {
    connect_after(peer, run_.up_to(kLocalLatencyMax));
  }
}

}  // namespace kvferry::convergence::sim
