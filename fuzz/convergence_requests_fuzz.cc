// Sends arbitrary requests to the engines of a simulated ring, and damages the requests and replies
// that they exchange. No engine may crash, and each must answer every request exactly once.
//
// Byte 0 chooses the protocol and the starting time, and a list of steps follows. The first byte of
// a step chooses its kind.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "fuzz/fuzz_support.h"
#include "ring/engine/state/operation.h"
#include "ring/members/messages.h"
#include "ring/model/audit.h"
#include "ring/model/codec.h"
#include "ring/model/messages.h"
#include "tests/sim/convergence/cluster.h"

namespace kvferry::convergence::sim {
namespace {

constexpr std::size_t kStepsMax = 24;
constexpr std::size_t kNodes = 3;

class Input {
 public:
  explicit Input(std::string_view bytes) noexcept : rest_(bytes) {}

  bool empty() const noexcept { return rest_.empty(); }
  /// Returns 0 after the end.
  std::uint8_t byte() {
    const std::string taken = bytes(1);
    return taken.empty() ? 0 : static_cast<std::uint8_t>(taken.front());
  }
  std::string bytes(std::size_t count) {
    const std::string_view taken = rest_.substr(0, count);
    rest_.remove_prefix(taken.size());
    return std::string(taken);
  }
  /// Includes one type that the protocol does not have.
  MessageType type() {
    constexpr auto kFirst = static_cast<unsigned>(MessageType::Status);
    constexpr auto kCount = static_cast<unsigned>(MessageType::Hello) + 2 - kFirst;
    return static_cast<MessageType>(kFirst + byte() % kCount);
  }

 private:
  std::string_view rest_;
};

/// Replaces `removed` bytes of the next message of a type with others.
struct Damage {
  MessageType type = MessageType::Status;
  bool is_reply = false;
  std::size_t offset = 0;
  std::size_t removed = 0;
  std::string inserted{};
};

class Player {
 public:
  explicit Player(std::string_view bytes)
      : input_(bytes), run_(1, statistics_), cluster_(run_, {}) {
    cluster_.fabric().add_hook([this](Transmission& message) { damage(message); });
  }

  void play() {
    const std::uint8_t first = input_.byte();
    for (Machine* const machine : cluster_.members()) {
      machine->withholds_logs = first % 2 == 0;
      cluster_.start(*machine);
    }
    run_.world().run_for(base::Millis(first * 2));
    for (std::size_t steps = 0; steps < kStepsMax && !input_.empty(); ++steps) {
      step();
    }
    const base::SteadyTime deadline = run_.now() + base::Seconds(30);
    while (std::ranges::count(answers_, 0) > 0 && run_.now() < deadline) {
      run_.world().run_for(base::Millis(50));
    }
    fuzz::require(std::ranges::all_of(answers_, [](int count) { return count == 1; }));
  }

 private:
  void step() {
    const std::uint8_t choice = input_.byte();
    Machine& machine = cluster_.machine(choice / 8 % kNodes);
    switch (choice % 8) {
      case 0:
        request(machine, "");
        break;
      case 1:
        request(machine, encode(Envelope{cluster_.machine(input_.byte() % kNodes).id}));
        break;
      case 2:
      case 3: {
        Damage& damage = damages_.emplace_back();
        damage.type = input_.type();
        damage.is_reply = choice % 8 == 3;
        damage.offset = input_.byte();
        damage.removed = input_.byte();
        damage.inserted = input_.bytes(input_.byte());
        break;
      }
      case 4:
        execute(machine);
        break;
      case 5:
        cluster_.restart_store(machine, {});
        break;
      case 6:
        std::ignore = machine.engine()->command({OperatorCommand::Kind::Scrub});
        break;
      default:
        run_.world().run_for(base::Millis(input_.byte() * 4));
        break;
    }
  }

  void request(Machine& machine, const std::string& envelope) {
    const MessageType type = input_.type();
    if (type == MessageType::Log && envelope.empty()) {
      machine.engine()->on_post(input_.bytes(input_.byte()));
      return;
    }
    const std::string hello = encode(Envelope{.epoch = members::kHelloEpoch});
    machine.engine()->on_request(
        type, (type == MessageType::Hello ? hello : envelope) + input_.bytes(input_.byte()),
        [&answers = answers_.emplace_back(0)](std::string_view) { ++answers; });
  }

  void execute(Machine& machine) {
    const std::uint8_t choice = input_.byte();
    if (machine.process->routing().phase < Phase::Switched) {
      return;
    }
    const Command command{.kind = static_cast<Command::Kind>(choice % 4), .keys = {"key"}};
    const auto kind = command.kind == Command::Kind::Get      ? LogRequest::Kind::Read
                      : command.kind == Command::Kind::Append ? LogRequest::Kind::Update
                                                              : LogRequest::Kind::Overwrite;
    RequestBatch batch{.level = static_cast<ring::Consistency>(choice / 4 % 4)};
    add_request(batch, {kind, {command.keys.front()}, encode(command)});
    machine.engine()->submit(std::move(batch),
                             [&answers = answers_.emplace_back(0)](BatchResult&&) { ++answers; });
  }

  void damage(Transmission& message) {
    const auto found = std::ranges::find_if(damages_, [&](const Damage& damage) {
      return damage.type == message.type && damage.is_reply == message.is_reply;
    });
    if (found != damages_.end()) {
      message.payload.replace(std::min(found->offset, message.payload.size()), found->removed,
                              found->inserted);
      damages_.erase(found);
    }
  }

  Input input_;
  std::deque<int> answers_;
  std::vector<Damage> damages_;
  Statistics statistics_;
  Run run_;
  Cluster cluster_;
};

}  // namespace
}  // namespace kvferry::convergence::sim

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  // A damaged message can be well-formed and untrue, which only the audits would notice.
  kvferry::convergence::are_audits_on = false;
  kvferry::convergence::sim::Player({reinterpret_cast<const char*>(data), size}).play();
  return 0;
}
