// Stores over real Redis servers that lead or follow a range's log.
#pragma once

#include <algorithm>
#include <sstream>

#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/key_places.h"
#include "ring/model/batch.h"
#include "ring/model/key_name.h"
#include "tests/unit/ring/stores/store_rig.h"

namespace kvferry::convergence::redis_log_rig {

/// A command, given as its words or as one text with spaces between them.
struct Line : std::vector<std::string> {
  Line(std::initializer_list<std::string> given) : vector(given) {}
  Line(const char* text) {  // NOLINT(google-explicit-constructor): tests list commands as text
    std::istringstream in(text);
    for (std::string word; in >> word;) {
      push_back(word);
    }
  }
};

/// SELECT, MULTI and EXEC only affect how the other lines are encoded.
inline std::string batch_of(const std::vector<Line>& lines) {
  std::string batch;
  std::uint32_t database = 0;
  int parts = -1;
  for (const Line& line : lines) {
    if (line[0] == "SELECT") {
      database = static_cast<std::uint32_t>(std::stoul(line[1]));
      continue;
    }
    if (line[0] == "MULTI" || line[0] == "EXEC") {
      parts = line[0] == "MULTI" ? 0 : -1;
      continue;
    }
    parts += parts < 0 ? 0 : 1;
    const std::vector<std::string_view> args(line.begin(), line.end());
    const redis::Command& command = *redis::resolve(args).command;
    const std::string bytes = rig::words(line);
    redis::KeyPlaces places;
    if (redis::has_good_count(command, static_cast<std::uint32_t>(args.size()))) {
      redis::find_keys(command, args, places);
    } else {
      places.add(1, 0);
    }
    std::set<std::string> keys;
    for (const redis::KeyPlace& place : places.all()) {
      keys.insert(key_name(database, args[place.index]));
    }
    if (keys.empty()) {
      keys.insert(key_name(database, ""));
    }
    const bool is_read = (command.flags & redis::kReadonly) != 0;
    Encoder(batch).put(LogRequest{is_read ? LogRequest::Kind::Read : LogRequest::Kind::Update,
                                  {keys.begin(), keys.end()},
                                  bytes,
                                  parts > 1});
  }
  return batch;
}

template <typename Element>
std::vector<Element> elements_of(std::string_view bytes) {
  std::vector<Element> all;
  Element element;
  EXPECT_TRUE(for_each_in(bytes, element, [&] { all.push_back(element); }));
  return all;
}

class LogNode : public rig::StoreRig {
 public:
  static constexpr std::uint64_t kSlot = 7;

  explicit LogNode(const rig::Kind& store_kind = rig::kRedis) : StoreRig(store_kind) {
    start();
    save("state");
  }

  /// Starts one step with the next version. Its marks are the number of that step.
  void begin_leading(const std::vector<Line>& lines, Store::Done<LogExecuted> done) {
    batch_ = batch_of(lines);
    step_ = {batch_, rig::version(++step_count, kLoggedCount)};
    hard_state_ = only_reads ? "" : std::to_string(step_count);
    LogWork work{kSlot, hard_state_, provisional_state, {&step_, 1}, is_forced, has_other_ranges};
    work.peer_item_bytes_max = peer_item_bytes_max;
    work.restated_life = restated_life;
    work.restates_dumps = restates_dumps;
    work.on_wide_result = decltype(work.on_wide_result)::to<&LogNode::on_wide_result>(this);
    store->execute(work, std::move(done));
  }
  void on_wide_result(std::size_t weight) { wide_results.push_back(weight); }
  /// Returns the replies, and sets `executed` and `effects`.
  std::vector<std::string> lead(const std::vector<Line>& lines) {
    executed = run<LogExecuted>([&](auto done) { begin_leading(lines, std::move(done)); });
    executed.steps.resize(1);
    effects = elements_of<Effect>(executed.steps[0].effects);
    return elements_of<std::string>(executed.steps[0].replies);
  }
  std::string lead_one(const Line& line) {
    const std::vector<std::string> replies = lead(std::vector<Line>(1, line));
    return replies.empty() ? "no reply: " + reason : replies.front();
  }
  /// Applies the last step of `leader`.
  LogApplied follow(const LogNode& leader) {
    const LogStep step{leader.executed.steps[0].effects, leader.step_.version};
    return run<LogApplied>([&](auto done) {
      store->apply({kSlot, leader.hard_state_, {}, {&step, 1}, is_forced}, std::move(done));
    });
  }

  std::string ask(const Line& line) const { return servers.back()->ask(rig::words(line)); }
  /// Returns the step that has given `key` its version.
  std::uint64_t step_of(const std::string& key) { return state_of(key).version.stamp.time; }
  std::vector<std::string> hard_state_after_restart() {
    start();
    std::vector<std::string> all;
    for (const StoredHardState& stored : opening.hard_states) {
      EXPECT_EQ(stored.slot, kSlot);
      all.push_back(stored.bytes);
    }
    return all;
  }

  std::string provisional_state;
  bool is_forced = false;
  bool has_other_ranges = false;
  bool only_reads = false;
  base::Millis restated_life{0};
  bool restates_dumps = false;
  std::uint64_t peer_item_bytes_max = 0;
  std::uint64_t step_count = 0;
  std::vector<std::size_t> wide_results;
  LogExecuted executed;
  std::vector<Effect> effects;

 private:
  std::string batch_;
  std::string hard_state_;
  LogStep step_;
};

/// Applies the leader's last step, and compares the versions, content and expiry of all keys.
inline void expect_to_follow(LogNode& leader, LogNode& follower) {
  ASSERT_EQ(leader.executed.outcome, StoreOutcome::Done) << leader.reason;
  const LogApplied applied = follower.follow(leader);
  ASSERT_EQ(applied.outcome, StoreOutcome::Done) << follower.reason;
  EXPECT_THAT(applied.missed, testing::IsEmpty());
  std::set<std::string> names = leader.scan_all();
  names.merge(follower.scan_all());
  names.emplace("none");
  const std::vector<std::string> keys(names.begin(), names.end());
  const Inspection expected = leader.inspect(keys, Detail::WithDigest);
  const Inspection found = follower.inspect(keys, Detail::WithDigest);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    EXPECT_EQ(KeyState::fields(found.keys.at(i)), KeyState::fields(expected.keys.at(i))) << keys[i];
  }
}

}  // namespace kvferry::convergence::redis_log_rig
