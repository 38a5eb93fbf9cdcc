// Fabric and FakeNetwork: the wires between machines, and one process's connections over them.
//
// Connections behave like TCP. A partition holds their messages back until it ends, and a peer may
// still receive a request long after the sender has closed the connection.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "ring/engine/engine.h"
#include "ring/engine/ranges/log_transport.h"
#include "ring/model/environment.h"
#include "tests/sim/convergence/event_loop.h"
#include "tests/sim/convergence/run.h"

namespace kvferry::convergence::sim {

class FakeNetwork;

struct Address {
  std::size_t machine = 0;
  std::size_t datacenter = 0;

  std::string name() const { return "n" + std::to_string(machine); }
};

/// A message that is about to be sent. A hook may change its payload and its fate.
struct Transmission {
  std::size_t from = 0;
  std::size_t to = 0;
  MessageType type = MessageType::Status;
  bool is_reply = false;
  std::string payload{};
  std::string_view request{};  // What a reply answers.
  base::Micros delay{};
  bool breaks_connection = false;
  bool is_dropped = false;  // The request vanishes from a working connection.

  std::optional<LogFrame> log_frame() const {
    return type == MessageType::Log ? parse_log_frame(payload) : std::nullopt;
  }
};

class Fabric {
 public:
  enum class Barrier : std::uint8_t {
    Packets,      // Nothing travels in this direction, which stalls the connections of both ends.
    Connections,  // Connections in this direction are refused, and the opposite ones work.
  };

  explicit Fabric(Run& run) noexcept : run_(run) {}

  void block(Barrier barrier, std::size_t from, std::size_t to);
  void unblock(Barrier barrier, std::size_t from, std::size_t to);
  /// Sets the chances that a message is very late, and that its connection breaks.
  void set_noise(double late_chance, double break_chance) noexcept;
  /// Returns whether a link that was slow still carries messages of that time.
  bool has_backlog() const { return run_.now() < busy_until_; }
  /// Limits the bandwidth of each connection for data to and from a machine. The rate 0 ends that.
  void throttle(std::size_t machine, std::size_t bytes_per_second) {
    rates_[machine] = bytes_per_second;
  }
  /// Gives the link between the datacenters a further delay, and one bandwidth for all connections.
  void set_distance(base::Micros delay, std::size_t bytes_per_second) noexcept {
    site_delay_ = delay;
    site_rate_ = bytes_per_second;
  }
  void add_hook(std::function<void(Transmission&)> hook) { hooks_.push_back(std::move(hook)); }

 private:
  friend class FakeNetwork;

  /// One direction of one channel.
  struct Stream {
    std::size_t from = 0;
    std::size_t to = 0;
    std::list<EventLoop::Task> in_flight{};
    std::size_t arrived = 0;  // How many of `in_flight` have had their delay.
    base::SteadyTime last_arrival{};
    base::SteadyTime busy_until{};  // The bandwidth is taken until then.
  };
  struct Connection {
    FakeNetwork* client = nullptr;
    FakeNetwork* server = nullptr;
    NodeId link = 0;  // The client's name for the connection.
    bool is_open = true;
    std::array<Stream, kChannelCount> requests{};  // By Channel.
    std::array<Stream, kChannelCount> replies{};
  };

  bool is_blocked(Barrier barrier, std::size_t from, std::size_t to) const;
  Connection& connect(FakeNetwork& client, FakeNetwork& server, NodeId link);
  /// Decides the message's delay and fate.
  void route(Transmission& message, bool is_remote);
  /// Returns how long a message of this size waits for the stream's bandwidth.
  base::Micros transfer_time(Stream& stream, Channel channel, std::size_t bytes);
  void carry(Stream& stream, base::Micros delay, EventLoop::Task deliver);
  void drain(Stream& stream);

  Run& run_;
  std::map<std::string, FakeNetwork*> listeners_;  // By address.
  std::set<std::string> refusers_;  // Their machines run, and their processes do not.
  std::deque<Connection> connections_;
  std::multiset<std::tuple<Barrier, std::size_t, std::size_t>> barriers_;
  std::vector<std::function<void(Transmission&)>> hooks_;
  std::map<std::size_t, std::size_t> rates_;  // By machine.
  base::SteadyTime busy_until_{};
  base::Micros site_delay_{};
  std::size_t site_rate_ = 0;
  base::SteadyTime site_busy_until_{};
  double late_chance_ = 0;
  double break_chance_ = 0;
};

class FakeNetwork final : public Network {
 public:
  FakeNetwork(Run& run, Fabric& fabric, EventLoop& loop, const Address& address, std::string host);

  /// Accepts connections. Without an engine, the node runs with `convergence: off`.
  void listen(Engine* engine);
  /// Connects to these addresses, and to no others.
  void set_peers(std::span<const Destination> peers);
  /// Ends the process. After a power failure, peers get no notice until their requests time out.
  void shut_down(bool notifies_peers);
  /// Whether the engine has answered every request that arrived before `time`.
  bool has_answered_until(base::SteadyTime time) const;

  bool send(NodeId peer, MessageType type, std::string_view payload, base::Millis timeout,
            ReplyHandler& on_reply) override;
  bool post(NodeId peer, Channel channel, std::string_view payload) override;
  std::size_t take_arriving_bytes() override;
  void reset(NodeId peer) override;
  void reconnect_now(NodeId peer) override;

 private:
  friend class Fabric;
  using Connection = Fabric::Connection;

  struct Link {
    LinkState reported = LinkState::Untried;
    Connection* connection = nullptr;
    std::string address{};      // Empty if the link is not wanted.
    std::uint64_t attempt = 0;  // Only the latest planned attempt to connect takes place.
  };
  struct Outstanding {
    const Connection* connection = nullptr;
    base::SteadyTime deadline{};
    ReplyHandler on_reply{};
  };

  void connect_after(NodeId peer, base::Micros delay);
  void connect(NodeId peer);
  void report(NodeId peer, LinkState state);
  /// Closes a connection of which this is the client.
  void close(Connection& connection);
  void on_closed(const Connection& connection);
  /// Returns null unless the link's connection is open.
  Connection* open_connection(NodeId peer);
  void transmit(Connection& connection, Channel channel, std::uint64_t id, MessageType type,
                std::string_view payload);
  void serve(Connection& connection, std::uint64_t id, MessageType type, std::string request);
  void respond(Connection& connection, std::uint64_t id, Transmission reply);
  void finish(std::uint64_t id, std::optional<std::string_view> payload);

  Run& run_;
  Fabric& fabric_;
  EventLoop& loop_;
  Address address_;
  std::string host_;  // The address at which it listens.
  Engine* engine_ = nullptr;
  std::map<NodeId, Link> links_;
  std::map<std::uint64_t, Outstanding> outstanding_;
  std::map<std::uint64_t, base::SteadyTime> unanswered_;  // Arrival times of peers' requests.
  std::uint64_t next_id_ = 0;
  base::SteadyTime receiving_until_{};  // Data is arriving slowly until then.
};

}  // namespace kvferry::convergence::sim
