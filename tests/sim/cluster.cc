#include "tests/sim/cluster.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <gtest/gtest.h>

#include "tests/unit/ring/dynomite/ring_request.h"

namespace kvferry::sim {

using ring::Failure;

/// Who waits for the answer of a coordinator.
class Cluster::Client final : public call::ReplySink {
 public:
  /// The lane is handed on to each copy's call, so it can tell which operation that belongs to.
  Client(std::size_t number, Respond respond) : respond_(std::move(respond)) {
    call.sink = this;
    call.origin.client = static_cast<decltype(call.origin.client)>(number);
  }

  call::Flow on_reply(call::Call& /*call*/, const call::ReplyPart& part) override {
    ++answers;
    respond_(part.bytes);
    return call::Flow::Continue;
  }

  call::Call call;
  int answers = 0;

 private:
  Respond respond_;
};

/// A coordinator in one life of a machine, and its connections.
class Cluster::Node final : public ring::RingNodes {
 public:
  Node(Cluster& home, std::size_t machine, Scope scope)
      : home_(home),
        network_(home.ring_.network()),
        machine_(machine),
        life_(network_.life(machine)),
        scope_(scope),
        coordinator_(home.calls_, connect(), *this, {}) {}

  void send(call::Call& call) {
    Operation& operation = home_.operations_[call.origin.client];
    failures_.clear();
    for (const Link& link : stores_) {
      // Some losses are noticed before a request is sent, others by its silence.
      const bool is_known_lost = !network_.reaches(machine_, link.to()) && home_.world_.chance(0.5);
      failures_.push_back(is_known_lost ? Failure::NotConnected : Failure::None);
      operation.unreachable[link.to()] = is_known_lost;
    }
    if (scope_ == Scope::Ring) {
      coordinator_.set_levels({.read = operation.level, .write = operation.level});
    }
    std::vector<std::string> words{operation.value == 0 ? "GET" : "SET", operation.key};
    if (operation.value != 0) {
      words.push_back(std::to_string(operation.value));
    }
    coordinator_.send(call, ring::RingRequest(std::move(words)).request());
  }

  const ring::Coordinator& coordinator() const noexcept { return coordinator_; }

  std::span<const Failure> failures(bool /*is_write*/) const override { return failures_; }
  call::Target& target(std::uint32_t node, bool is_forward) override {
    return is_forward ? forwards_[node] : stores_[node];
  }

 private:
  /// The way to one machine.
  class Link final : public call::Target {
   public:
    using call::Target::send;
    Link(Node& from, std::size_t to, bool is_forward)
        : from_(from), to_(to), is_forward_(is_forward) {}
    void send(call::Call& call, const redis::Request& /*request*/) override {
      from_.ask(
          {.call = &call, .number = call.origin.client, .to = to_, .is_forward = is_forward_});
    }
    std::size_t to() const noexcept { return to_; }

   private:
    Node& from_;
    std::size_t to_;
    bool is_forward_;
  };

  /// A request to one copy.
  struct Exchange {
    call::Call* call = nullptr;  // Null: answered, or given up.
    std::size_t number = 0;      // Of its operation.
    std::size_t to = 0;
    bool is_forward = false;
  };

  /// Makes links to the members that the machine knows by now, and the ring of them.
  ring::RingView connect() {
    const auto known = home_.ring_.machine(machine_).members->snapshot();
    std::vector<ring::RingNode> nodes;
    std::uint32_t self = 0;
    for (const ring::Member& member : known->members) {
      const std::size_t to = machine_of(member.host);
      if (scope_ == Scope::Ring || home_.datacenter_of(to) == home_.datacenter_of(machine_)) {
        self = member.is_self ? static_cast<std::uint32_t>(nodes.size()) : self;
        nodes.push_back({member.datacenter, member.rack, member.tokens, member.host});
        stores_.emplace_back(*this, to, false);
        forwards_.emplace_back(*this, to, true);
      }
    }
    return {ring::Ring::make({}, std::move(nodes)).value(), self};
  }

  void ask(const Exchange& begun) {
    Exchange& exchange = exchanges_.emplace_back(begun);
    home_.world_.after(home_.ring_.real_time(machine_, kTimeout), [this, &exchange] {
      if (exchange.call != nullptr) {
        end(exchange, ring::redis_error(text_of(Failure::Lost)), true);
      }
    });
    if (network_.life(machine_) != life_) {
      return;
    }
    Operation& operation = home_.operations_[exchange.number];
    const base::SteadyTime arrival = network_.send(machine_, exchange.to, operation.order,
                                                   [this, &exchange] { serve(exchange); });
    operation.quiet_at = std::max(operation.quiet_at, arrival);
  }

  /// What the other machine does.
  void serve(Exchange& exchange) {
    const auto respond = [this, &exchange](std::string_view bytes) {
      network_.send(exchange.to, machine_, Order::Any,
                    [this, &exchange, reply = std::string(bytes)] {
                      if (exchange.call != nullptr && network_.life(machine_) == life_) {
                        end(exchange, reply, false);
                      }
                    });
    };
    if (exchange.is_forward) {
      home_.coordinate(exchange.to, Scope::Datacenter, exchange.number, respond);
    } else {
      respond(home_.run_in_store(exchange.to, home_.operations_[exchange.number]));
    }
  }

  void end(Exchange& exchange, std::string_view reply, bool is_lost) {
    Operation& operation = home_.operations_[exchange.number];
    if (scope_ == Scope::Ring && !exchange.is_forward && operation.reply.empty()) {
      (reply.front() == '-' ? operation.unreachable : operation.acknowledged).set(exchange.to);
    }
    call::ReplyPart part{.bytes = reply,
                         .code = call::redis_reply_code(reply[0], reply[1]),
                         .is_first = true,
                         .is_last = true};
    if (is_lost) {
      part.failure = call::outcome_unknown(call::FailureKind::Timeout);
    } else if (exchange.to != machine_ && ring::is_error_of_node(reply)) {
      part.failure = to_call_failure(Failure::Declined);  // As PeerLink does.
    }
    call::Call& call = *std::exchange(exchange.call, nullptr);
    call.sink->on_reply(call, part);
  }

  Cluster& home_;
  Network& network_;
  std::size_t machine_;
  std::uint32_t life_;
  Scope scope_;
  std::deque<Link> stores_;  // By the numbers of the ring, as the next two.
  std::deque<Link> forwards_;
  std::vector<Failure> failures_;
  std::deque<Exchange> exchanges_;
  ring::Coordinator coordinator_;
};

Cluster::Cluster(World& world, const Shape& shape)
    : world_(world),
      shape_(shape),
      ring_(world, shape.datacenters * shape.racks * shape.nodes),
      stores_(ring_.size()) {
  for (std::size_t machine = 0; machine < size(); ++machine) {
    ring_.place(machine, datacenter_of(machine), rack_of(machine));
  }
  ring_.start_all_as_seeds();
}

Cluster::~Cluster() = default;

const Operation& Cluster::ask(Operation operation) {
  Operation& asked = operations_.emplace_back(std::move(operation));
  coordinate(asked.machine, Scope::Ring, operations_.size() - 1, [&asked](std::string_view reply) {
    asked.reply = reply;
    if (asked.done) {
      asked.done(asked);
    }
  });
  return asked;
}

void Cluster::coordinate(std::size_t machine, Scope scope, std::size_t number, Respond respond) {
  std::unique_ptr<Node>& node = nodes_[{machine, ring_.network().life(machine), scope}];
  if (node == nullptr) {
    node = std::make_unique<Node>(*this, machine, scope);
  }
  node->send(clients_.emplace_back(std::make_unique<Client>(number, std::move(respond)))->call);
}

std::string Cluster::run_in_store(std::size_t machine, const Operation& operation) {
  if (world_.chance(store_errors_)) {
    return std::string(kStoreError);
  }
  std::vector<std::uint64_t>& values = stores_[machine][operation.key];
  if (operation.value != 0) {
    EXPECT_EQ(std::ranges::count(values, operation.value), 0) << "a copy got a write twice";
    values.push_back(operation.value);
    return "+OK\r\n";
  }
  return values.empty() ? "$-1\r\n" : reply_with(values.back());
}

void Cluster::expect_that_all_were_answered_once() const {
  for (const std::unique_ptr<Client>& client : clients_) {
    ASSERT_EQ(client->answers, 1) << "operation " << client->call.origin.client;
  }
  EXPECT_EQ(calls_.live(), 0U);
}

void Cluster::expect_that_missed_writes_were_counted() {
  std::uint64_t incomplete = 0;
  for (const Operation& operation : operations_) {
    if (operation.value == 0 || !operation.is_good()) {
      continue;
    }
    const auto copies = std::ranges::count_if(stores_, [&](auto& store) {
      return std::ranges::count(store[operation.key], operation.value) != 0;
    });
    incomplete += std::cmp_less(copies, shape_.datacenters * shape_.racks) ? 1U : 0U;
  }
  std::uint64_t counted = 0;
  for (const auto& [name, node] : nodes_) {
    counted += node->coordinator().counts().missed_writes;
  }
  EXPECT_GE(counted, incomplete) << "a copy has missed a write, and nobody has counted it";
}

std::string reply_with(std::uint64_t value) {
  const std::string digits = std::to_string(value);
  return std::string("$").append(std::to_string(digits.size())) + "\r\n" + digits + "\r\n";
}

std::uint64_t value_in(const std::string& reply) {
  return std::strtoull(reply.c_str() + reply.find('\n'), nullptr, 10);
}

}  // namespace kvferry::sim
