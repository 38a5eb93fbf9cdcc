#include "tests/sim/log/cluster.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <iostream>
#include <ranges>

#include "base/check.h"
#include "convergence/model/codec.h"
#include "tests/sim/log/node.h"

namespace kvferry::convergence::log::sim {
namespace {

constexpr std::array<std::string_view, std::variant_size_v<Message>> kMessageNames = {
    "Heartbeat",     "Append",        "Progress",   "Handover",    "PositionRequest",
    "PositionReply", "VoteRequest",   "Vote",       "TermRequest", "TermReply",
    "Submission",    "LeaderRequest", "LeaderNews", "Answer"};

std::string describe(const std::string& bytes) {
  return std::to_string(bytes.size()) + "B";
}
template <Scalar T>
std::string describe(T value) {
  return std::to_string(static_cast<std::uint64_t>(value));
}
template <typename T>
std::string describe(const std::vector<T>& elements);
template <Composite T>
std::string describe(const T& value) {
  return std::apply(
      [](const auto&... field) { return (std::string("(") + ... + (describe(field) + " ")) + ")"; },
      T::fields(value));
}
template <typename T>
std::string describe(const std::vector<T>& elements) {
  std::string text = "[";
  for (const T& element : elements) {
    text += describe(element) + " ";
  }
  return text + "]";
}

}  // namespace

Cluster::Cluster(std::uint64_t seed, const Plan& plan, Statistics& statistics)
    : world_(seed),
      plan_(plan),
      statistics_(statistics),
      // NOLINTNEXTLINE(concurrency-mt-unsafe): nobody sets it
      is_traced_(std::getenv("KVFERRY_SIM_TRACE") != nullptr) {
  for (Seat seat = 0; seat < plan.voters + plan.remote_members; ++seat) {
    group_.members.push_back({.id = id_of(seat), .datacenter = seat < plan.voters ? 0U : 1U});
  }
  for (Seat seat = 0; seat <= outsider(); ++seat) {
    nodes_.push_back(std::make_unique<Node>(*this, seat));
  }
  cuts_.resize(size() * size());
  last_arrivals_.resize(size() * size());
  for (const auto& node : nodes_) {
    node->start();
  }
}

Cluster::~Cluster() {
  for (const auto& node : nodes_) {
    node->count_events();
  }
}

std::optional<Seat> Cluster::leader() {
  for (const auto& [term, seat] : std::views::reverse(leaders_)) {
    const Replica* const replica = node(seat).replica();
    if (replica != nullptr && replica->is_leader() && replica->marks().term == term) {
      return seat;
    }
  }
  return std::nullopt;
}

void Cluster::transmit(Seat from, NodeId to, const Message& message) {
  const Seat target = to - id_of(0);
  std::optional<base::Micros> delay = base::Micros(0);
  if (target != from) {
    delay = weather ? weather({from, target, message}) : delay;
    delay = is_cut(from, target) ? std::nullopt : delay;
  }
  if (is_traced_) {
    trace(from, "-> " + std::to_string(target) + " " +
                    std::string(kMessageNames.at(message.index())) +
                    std::visit([](const auto& body) { return describe(body); }, message) +
                    (delay ? " +" + std::to_string(delay->count()) : " LOST"));
  }
  if (!delay) {
    return;
  }
  // Messages keep their order unless the weather delays one.
  base::SteadyTime& last = last_arrivals_.at((from * size()) + target);
  const base::Micros latency = world_.between(base::Micros(100), base::Micros(900));
  last = std::max(last, world_.now() + (target == from ? base::Micros(0) : latency));
  std::string bytes;
  append_message(bytes, message);
  world_.after(std::chrono::ceil<base::Micros>(last - world_.now()) + *delay,
               [this, from, target, bytes = std::move(bytes)] {
                 std::optional<Message> parsed = parse_message(bytes, group_);
                 KVF_CHECK(parsed.has_value());
                 node(target).receive(from, std::move(*parsed));
               });
}

bool Cluster::await(std::string_view what, const std::function<bool()>& is_reached,
                    base::Millis time_max) {
  for (const base::SteadyTime end = world_.now() + time_max; failure_.empty() && !is_reached();
       world_.run_for(base::Micros(500))) {
    if (world_.now() >= end) {
      fail("it never happens that " + std::string(what));
    }
  }
  return failure_.empty();
}

bool Cluster::is_settled() {
  const std::optional<Seat> seat = leader();
  for (Seat member = 0; seat && member < outsider(); ++member) {
    const Marks& marks = node(member).disk().marks;
    if (marks.standing != Standing::Current ||
        marks.position != node(*seat).replica()->marks().position) {
      return false;
    }
  }
  return seat.has_value();
}

void Cluster::check_leader(Seat seat, Term term) {
  if (leaders_.try_emplace(term, seat).first->second != seat) {
    fail("term " + std::to_string(term) + " has two leaders");
  }
}

void Cluster::check_disk(Seat seat, const Disk& disk) {
  if (disk.marks.standing == Standing::Current &&
      digests_.try_emplace(disk.marks.position, disk.digest()).first->second != disk.digest()) {
    fail("node " + std::to_string(seat) + " has other data at " + describe(disk.marks.position) +
         " than an earlier replica there");
  }
}

void Cluster::fail(const std::string& text) {
  if (failure_.empty()) {
    failure_ = text;
    trace(0, "FAILURE " + text);
  }
}

void Cluster::trace(Seat seat, std::string_view text) const {
  if (is_traced_) {
    const auto time = std::chrono::floor<base::Micros>(world_.now().time_since_epoch());
    std::cout << time.count() << " node " << seat << " " << text << "\n";
  }
}

}  // namespace kvferry::convergence::log::sim
