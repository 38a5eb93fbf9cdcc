#include "tests/sim/convergence/story.h"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "core/base/text.h"
#include "tests/sim/convergence/forks.h"
#include "tests/sim/convergence/store_faults.h"

namespace kvferry::convergence::sim {
namespace {

using StepWords = std::span<const std::string_view>;

/// The result of a step that has nothing else to report.
constexpr const char* kStepDone = "ok";
constexpr const char* kNoSnapshot = "malformed: the step needs a snapshot";
constexpr base::Millis kStoryPollInterval{5};

using ReadCounter = std::uint64_t (*)(const Counters&);

const std::map<std::string_view, ReadCounter> kStoryCounters = {
    {"foundings", [](const Counters& all) { return all.logs_founded; }},
    {"rollbacks", [](const Counters& all) { return all.rollbacks; }},
    {"refetches", [](const Counters& all) { return all.log_refetches; }},
    {"copies", [](const Counters& all) { return all.log_copies; }},
    {"stored-replies", [](const Counters& all) { return all.stored_replies; }},
    {"resets", [](const Counters& all) { return all.store_resets; }},
    {"refills", [](const Counters& all) { return std::ranges::max(all.refills); }}};

/// Returns the ballot of the latest log that the machine has joined, or zero.
Stamp latest_log(const Machine& machine) {
  Stamp latest;
  for (const StoredReplica& replica : machine.saved_state().value_or(NodeState()).log.replicas) {
    if (!replica.config.voters.empty()) {  // The record that a flush leaves has none.
      latest = std::max(latest, replica.config.ballot);
    }
  }
  return latest;
}

using IsOfKind = bool (*)(Cluster&, const Transmission&);

const std::map<std::string_view, IsOfKind> kMessageKinds = {
    {"log", [](Cluster&, const Transmission& sent) { return sent.type == MessageType::Log; }},
    {"surveys",
     [](Cluster&, const Transmission& sent) { return sent.type == MessageType::Survey; }},
    {"entries",
     [](Cluster&, const Transmission& sent) {
       const std::optional<LogFrame> frame = sent.log_frame();
       return frame && has_entries({.message = frame->message});
     }},
    // A node announces its log in its status.
    {"announcements", [](Cluster& cluster, const Transmission& sent) {
       return sent.type == MessageType::Status &&
              latest_log(cluster.machine(sent.from)) > latest_log(cluster.machine(sent.to));
     }}};

std::optional<base::Millis> parse_duration(std::string_view text) {
  unsigned count = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), count);
  const std::string_view unit(end, text.end());
  if (error != std::errc() || (unit != "ms" && unit != "s")) {
    return std::nullopt;
  }
  return unit == "s" ? base::Seconds(count) : base::Millis(count);
}

std::optional<Layout> story_layout(StepWords words) {
  Layout patient = patient_layout(Safeguard::None);
  patient.settings.log.stall_timeout = patient.settings.local_timeout;
  const std::map<std::string_view, Layout> layouts = {
      {"default", real_layout()}, {"patient", patient}, {"two-datacenters", real_layout(3, 3)}};
  if (words.size() != 2 || words[0] != "ring" || !layouts.contains(words[1])) {
    return std::nullopt;
  }
  return layouts.at(words[1]);
}

/// Carries out the steps of one story.
class Story {
 public:
  Story(std::uint64_t seed, const Layout& layout)
      : stage_(seed, layout), forks_(stage_.run, stage_.simulation) {
    stage_.cluster.ledger().guards_commits = true;
    stage_.hook = std::bind_front(&Story::apply_losses, this);
    for (Machine* const machine : stage_.cluster.members()) {
      first_counters_[machine] = machine->engine()->report().counters;
    }
    note_logs();
  }

  /// Returns the step's result. A step that begins with "until" is repeated until its result is
  /// `expected`, or the simulation gives up.
  std::string take(StepWords words, std::string_view expected) {
    if (words.size() < 2 || words[0] != "until") {
      return dispatch(words);
    }
    std::string result;
    const auto is_reached = [&] {
      result = dispatch(words.subspan(1));
      return result == expected;
    };
    stage_.simulation.await("the expected result", is_reached, kStoryPollInterval);
    return result;
  }
  const std::string& violation() const { return stage_.run.violation(); }

 private:
  using Machines = std::vector<Machine*>;
  struct Verb {
    std::string_view parameters;  // Their kinds, as in is_valid().
    std::string (Story::*run)(StepWords) = nullptr;
  };
  struct Loss {
    IsOfKind is_lost = nullptr;
    std::size_t from = 0;  // These two are indexes of machines.
    std::size_t to = 0;
  };

  std::string dispatch(StepWords words) {
    static const std::map<std::string_view, Verb> kVerbs = {
        {"append", {"runner key word", &Story::append}},
        {"send", {"runner key word", &Story::send}},
        {"answer", {"", &Story::answer}},
        {"get", {"runner key", &Story::get}},
        {"flush", {"runner", &Story::flush}},
        {"stop", {"runners", &Story::stop}},
        {"start", {"stopped", &Story::start}},
        {"drop", {"messages nodes nodes", &Story::drop}},
        {"split", {"nodes nodes", &Story::split}},
        {"heal", {"", &Story::heal}},
        {"snapshot", {"", &Story::snapshot}},
        {"restore", {"stopped", &Story::restore}},
        {"drill", {"runner", &Story::drill}},
        {"reload", {"nodes", &Story::reload}},
        {"fsync", {"nodes duration", &Story::fsync}},
        {"jump", {"nodes", &Story::jump}},
        {"elect", {"runner", &Story::elect}},
        {"wait", {"duration", &Story::wait}},
        {"force", {"runner", &Story::force}},
        {"failover", {"runner", &Story::failover}},
        {"stored", {"nodes key", &Story::stored}},
        {"leader", {"", &Story::leader}},
        {"log", {"nodes", &Story::joined_log}},
        {"status", {"runners", &Story::status}},
        {"count", {"runners counter", &Story::count}},
        {"settle", {"", &Story::settle}}};
    const auto verb = kVerbs.find(words[0]);
    if (verb == kVerbs.end()) {
      return "malformed: no such step";
    }
    if (!std::ranges::equal(base::split_words(verb->second.parameters), words.subspan(1),
                            std::bind_front(&Story::is_valid, this))) {
      return fmt::format("malformed: the step takes <{}>", verb->second.parameters);
    }
    return (this->*verb->second.run)(words.subspan(1));
  }
  /// The kinds "runner", "runners" and "stopped" are nodes whose process must run, or must not.
  bool is_valid(std::string_view kind, std::string_view word) {
    const auto is_node = [&](char name) {
      return seat(name) < stage_.cluster.members().size() &&
             (kind == "nodes" || (node(name).process == nullptr) == (kind == "stopped"));
    };
    if (kind == "nodes" || kind == "stopped" || kind.starts_with("runner")) {
      return std::ranges::all_of(word, is_node) && (kind != "runner" || word.size() == 1);
    }
    return kind == "word" || (kind == "key" && (word == "a" || word == "b" || word == "c")) ||
           (kind == "duration" && parse_duration(word)) ||
           (kind == "counter" && kStoryCounters.contains(word)) ||
           (kind == "messages" && kMessageKinds.contains(word));
  }

  static MemberIndex seat(char name) { return static_cast<std::size_t>(name - 'A'); }
  Machine& node(char name) { return stage_.node(seat(name)); }
  Machines machines(std::string_view names) {
    Machines found;
    for (const char name : names) {
      found.push_back(&node(name));
    }
    return found;
  }
  /// Returns the value on which the machines agree, or else the value of each.
  std::string of_each(std::string_view names, const std::function<std::string(Machine&)>& value) {
    std::vector<std::string> values;
    std::ranges::transform(machines(names), std::back_inserter(values),
                           [&value](Machine* machine) { return value(*machine); });
    const bool are_equal = std::ranges::count(values, values.front()) == std::ssize(values);
    return are_equal ? values.front() : fmt::to_string(fmt::join(values, " | "));
  }
  std::string describe_value(const Content& content) const {
    std::vector<std::string> words;
    for (const Element element : content.elements) {
      words.push_back(words_.contains(element) ? words_.at(element) : "foreign");
    }
    return words.empty() ? "nothing" : fmt::to_string(fmt::join(words, " "));
  }

  // The following steps act as clients.

  std::string send(StepWords words) {
    request_ = stage_.simulation.clients().send(
        node(words[0][0]), {.kind = Command::Kind::Append, .keys = {LogStage::key(words[1][0])}},
        ring::Consistency::DcQuorum);
    if (request_ == nullptr) {
      return "refused";
    }
    words_[request_->command.element] = words[2];
    return kStepDone;
  }
  std::string answer(StepWords /*words*/) {
    if (request_ == nullptr) {
      return "refused";
    }
    if (request_->is_open()) {
      return "pending";
    }
    return request_->has_succeeded() ? kStepDone : "failed";
  }
  std::string await_answer() {
    stage_.await("an answer", [this] { return request_ == nullptr || !request_->is_open(); });
    return answer({});
  }
  std::string append(StepWords words) {
    send(words);
    return await_answer();
  }
  std::string get(StepWords words) {
    request_ = stage_.simulation.clients().send(
        node(words[0][0]), {.kind = Command::Kind::Get, .keys = {LogStage::key(words[1][0])}},
        ring::Consistency::DcQuorum);
    const std::string result = await_answer();
    std::vector<Content> values;
    return result == kStepDone && decode(request_->reply, values) ? describe_value(values.at(0))
                                                                  : result;
  }
  std::string flush(StepWords words) {
    request_ = stage_.simulation.clients().flush(node(words[0][0]));
    return await_answer();
  }

  // The following steps cause and end faults.

  std::string stop(StepWords words) {
    for (Machine* const machine : machines(words[0])) {
      stage_.cluster.kill(*machine);
      first_counters_[machine] = {};
    }
    return kStepDone;
  }
  std::string start(StepWords words) {
    for (Machine* const machine : machines(words[0])) {
      stage_.cluster.start(*machine);
    }
    return kStepDone;
  }
  std::string drop(StepWords words) {
    for (const Machine* const from : machines(words[1])) {
      for (const Machine* const to : machines(words[2])) {
        losses_.push_back({kMessageKinds.at(words[0]), from->address.machine, to->address.machine});
      }
    }
    return kStepDone;
  }
  std::string split(StepWords words) {
    for (const Machine* const one : machines(words[0])) {
      for (const Machine* const other : machines(words[1])) {
        cuts_.emplace_back(one->address.machine, other->address.machine);
        cuts_.emplace_back(other->address.machine, one->address.machine);
        stage_.cluster.fabric().block(kCut, one->address.machine, other->address.machine);
        stage_.cluster.fabric().block(kCut, other->address.machine, one->address.machine);
      }
    }
    return kStepDone;
  }
  std::string heal(StepWords /*words*/) {
    for (const auto& [from, to] : std::exchange(cuts_, {})) {
      stage_.cluster.fabric().unblock(kCut, from, to);
    }
    losses_.clear();
    return kStepDone;
  }
  std::string snapshot(StepWords /*words*/) {
    forks_.take_snapshots();
    for (Machine* const machine : stage_.cluster.members()) {
      machine->snapshot = machine->server.image;
    }
    return kStepDone;
  }
  std::string restore(StepWords words) {
    for (Machine* const machine : machines(words[0])) {
      if (!machine->snapshot) {
        return kNoSnapshot;
      }
      machine->server.image = *machine->snapshot;
      machine->has_lost_data = true;
    }
    return kStepDone;
  }
  std::string drill(StepWords words) {
    Machine& machine = node(words[0][0]);
    if (!machine.snapshot) {
      return kNoSnapshot;
    }
    forks_.make(Fork::DrillWithFlush, machine);
    first_counters_[&machine] = {};
    machine.is_outsider = false;
    return kStepDone;
  }
  std::string reload(StepWords words) {
    for (Machine* const machine : machines(words[0])) {
      stage_.simulation.faults().inject(Fault::StoreRestartIntact, *machine, {});
    }
    return kStepDone;
  }
  std::string fsync(StepWords words) {
    for (Machine* const machine : machines(words[0])) {
      machine->server.sync_time = parse_duration(words[1]).value();
      machine->server.unsynced_loss_chance = 1;
    }
    return kStepDone;
  }
  std::string jump(StepWords words) {
    follow_wall_clocks(stage_.cluster, true);
    stage_.run_for(base::Seconds(2));  // The nodes learn from their stores that keys expire.
    for (Machine* const machine : machines(words[0])) {
      step_clock(stage_.run, *machine, kHourMs);
    }
    return kStepDone;
  }
  std::string elect(StepWords words) {
    stage_.elect(seat(words[0][0]));
    stage_.only_candidate.reset();
    return kStepDone;
  }
  std::string wait(StepWords words) {
    stage_.run_for(parse_duration(words[0]).value());
    return kStepDone;
  }

  // The following steps act as an operator. Both commands may give up committed writes.

  std::string command(std::string_view name, const OperatorCommand& order) {
    stage_.cluster.ledger().guards_commits = false;
    const base::Result<void> result = node(name[0]).engine()->command(order);
    return result ? kStepDone : result.error().text();
  }
  std::string force(StepWords words) { return command(words[0], {OperatorCommand::Kind::Force}); }
  std::string failover(StepWords words) {
    stage_.cluster.ordering_datacenter.reset();
    return command(words[0],
                   {OperatorCommand::Kind::ForcedFailover, node(words[0][0]).node.datacenter});
  }

  // The following steps only observe.

  std::string stored(StepWords words) {
    return of_each(words[0], [&](Machine& machine) {
      const std::string key = LogStage::key(words[1][0]);
      return describe_value(machine.server.find(key, stage_.run.unix_ms()).content);
    });
  }
  std::string leader(StepWords /*words*/) {
    const Machine* const machine = stage_.cluster.leader();
    for (MemberIndex index = 0; machine != nullptr; ++index) {
      if (&stage_.node(index) == machine) {
        return {static_cast<char>('A' + index)};
      }
    }
    return "none";
  }
  std::string joined_log(StepWords words) {
    note_logs();
    return of_each(words[0], [this](Machine& machine) -> std::string {
      const auto found = logs_.find(latest_log(machine));
      return found == logs_.end() ? "none"
                                  : std::to_string(std::distance(logs_.begin(), found) + 1);
    });
  }
  std::string status(StepWords words) {
    return of_each(words[0], [](Machine& machine) -> std::string {
      const Report report = machine.engine()->report();
      if (asks_for_a_choice(report)) {
        return "asks for a choice";
      }
      return std::string(name_of(report.condition)) + (report.blocked_by.empty() ? "" : " blocked");
    });
  }
  std::string count(StepWords words) {
    const ReadCounter read = kStoryCounters.at(words[1]);
    std::uint64_t sum = 0;
    for (Machine* const machine : machines(words[0])) {
      sum += read(machine->engine()->report().counters) - read(first_counters_.at(machine));
    }
    return std::to_string(sum);
  }
  std::string settle(StepWords words) {
    heal(words);
    stage_.simulation.start_all();
    stage_.simulation.settle();
    return kStepDone;
  }

  void note_logs() {
    for (const Machine* const machine : stage_.cluster.members()) {
      logs_.insert(latest_log(*machine));
    }
    logs_.erase(Stamp());
  }

  void apply_losses(Transmission& message) {
    const bool is_lost = std::ranges::any_of(losses_, [&](const Loss& loss) {
      return loss.from == message.from && loss.to == message.to &&
             loss.is_lost(stage_.cluster, message);
    });
    if (message.type != MessageType::Status) {
      message.is_dropped |= is_lost && !message.is_reply;
      return;
    }
    // A node whose statuses vanished would count as down, so it repeats its previous one instead.
    std::string& previous = statuses_[{message.from, message.to, message.is_reply}];
    if (is_lost && !previous.empty()) {
      message.payload = previous;
    } else {
      previous = message.payload;
    }
  }

  static constexpr Fabric::Barrier kCut = Fabric::Barrier::Connections;

  LogStage stage_;
  Forks forks_;
  const Clients::Request* request_ = nullptr;  // The latest one, or null if it was refused.
  std::map<Element, std::string> words_;       // What the script has called each element.
  std::map<Machine*, Counters> first_counters_;
  std::set<Stamp> logs_;  // The ballots of all logs that a step has seen.
  std::vector<Loss> losses_;
  /// The last status that has passed, by its sender, its receiver and whether it was a reply.
  std::map<std::tuple<std::size_t, std::size_t, bool>, std::string> statuses_;
  std::vector<std::pair<std::size_t, std::size_t>> cuts_;
};

/// Takes the step on `line`, if there is one, and returns its problem or an empty string.
std::string take_step(std::optional<Story>& story, std::string_view line, std::uint64_t seed) {
  std::string_view rest = base::take_until(line, "#");
  const std::vector<std::string_view> words = base::split_words(base::take_until(rest, "=>"));
  if (words.empty()) {
    return "";
  }
  if (!story) {
    const std::optional<Layout> layout = story_layout(words);
    return layout ? story.emplace(seed, *layout).violation() : "the first step must name a ring";
  }
  const std::string_view expected = base::trim(rest).empty() ? kStepDone : base::trim(rest);
  const std::string result = story->take(words, expected);
  if (result == expected) {
    return story->violation();
  }
  return fmt::format(R"(the result is "{}" instead of "{}"{}{})", result, expected,
                     story->violation().empty() ? "" : "; ", story->violation());
}

}  // namespace

std::string run_story(std::string_view script, std::uint64_t seed) {
  std::optional<Story> story;
  for (int number = 1; !script.empty(); ++number) {
    const std::string problem = take_step(story, base::take_until(script, "\n"), seed);
    if (!problem.empty()) {
      return fmt::format("{}: {}", number, problem);
    }
  }
  return story ? "" : "1: the story has no step";
}

}  // namespace kvferry::convergence::sim
