// FakeHost: the surroundings of one node's membership protocol. It queues what the node sends and
// saves, and the rigs of this folder decide what becomes of it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "ring/members/ports.h"

namespace kvferry::convergence::members::test {

class FakeHost final : public Host, public Environment {
 public:
  struct SentHello {
    NodeId link = 0;
    base::Callback<void(HelloResult)> done;
  };
  struct SentProposal {
    NodeId to = 0;
    Proposal proposal;
    base::Callback<void(ProposalReply*)> done;
  };

  /// `process` is the origin of the node's stamps.
  explicit FakeHost(std::uint32_t process) : clock_{.time = 1'000, .origin = process} {}

  LocalFacts facts() const override { return local; }
  std::vector<RosterEntry> roster() const override { return entries; }
  const RosterEntry* find_in_roster(NodeId id) const override {
    const auto found = std::ranges::find(entries, id, id_of);
    return found == entries.end() ? nullptr : &*found;
  }
  Stamp incarnation_of(NodeId id) const override {
    return incarnations.contains(id) ? incarnations.at(id) : Stamp{};
  }
  bool is_responsive(NodeId id) const override { return !silent.contains(id); }
  bool is_ring_busy() const override { return is_busy; }
  bool is_abandoned(std::string_view datacenter) const override { return datacenter == abandoned; }
  bool do_all_agree() const override { return all_agree; }
  base::Result<void> check(const Change& /*change*/) const override {
    if (!objection.empty()) {
      return base::Error(base::ErrorCode::InvalidInput, objection);
    }
    return {};
  }
  std::string delay_of_addition(const Change& /*change*/) const override { return delay; }
  Stamp next_stamp(const Stamp& lower) override {
    clock_.time = std::max(clock_.time, lower.time) + 1;
    return clock_;
  }
  void send(NodeId link, const Hello& /*hello*/, base::Callback<void(HelloResult)> done) override {
    hellos.push_back({link, std::move(done)});
  }
  void send(NodeId to, const Proposal& proposal,
            base::Callback<void(ProposalReply*)> done) override {
    proposals.push_back({to, proposal, std::move(done)});
  }
  void reconnect_now(NodeId /*link*/) override {}
  void save(base::Callback<void(bool)> done) override {
    ++save_count;
    if (done) {
      saves.push_back(std::move(done));
    }
  }
  void lose_data(std::string_view /*reason*/) override {
    local.has_data = false;
    local.incarnation = next_stamp(local.incarnation);
  }
  void empty_store() override { is_emptied = true; }
  void on_list() override {}
  void on_discovered(const RosterEntry& entry) override { discovered.insert(id_of(entry)); }
  void on_open_changed(NodeId /*id*/) override {}
  void wake_after(base::Millis /*delay*/) override {}

  base::SteadyTime now() const override { return time; }
  std::int64_t unix_ms() const override { return 0; }
  std::uint64_t random() override { return 99; }
  void after(base::Millis /*delay*/, base::Callback<void()> /*task*/) override {}
  void log(base::LogLevel /*level*/, std::string_view /*message*/,
           std::initializer_list<base::LogField> /*fields*/) override {}

  void finish_saves(bool is_saved = true) {
    for (base::Callback<void(bool)>& done : std::exchange(saves, {})) {
      done(is_saved);
    }
  }

  // What the node learns from its host.
  LocalFacts local{.is_store_known = true, .is_store_ready = true, .is_overdue = true};
  std::vector<RosterEntry> entries;
  std::map<NodeId, Stamp> incarnations;
  std::set<NodeId> silent;
  std::string abandoned;  // A datacenter.
  bool all_agree = false;
  bool is_busy = false;
  std::string objection;  // Unless it is empty, check() refuses every change with it.
  std::string delay;      // Unless it is empty, every addition waits for it.
  base::SteadyTime time{base::Seconds(1)};

  // What the node has asked of its host.
  std::deque<SentHello> hellos;
  std::deque<SentProposal> proposals;
  std::deque<base::Callback<void(bool)>> saves;
  std::set<NodeId> discovered;
  int save_count = 0;
  bool is_emptied = false;

 private:
  Stamp clock_;
};

}  // namespace kvferry::convergence::members::test
