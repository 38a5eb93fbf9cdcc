#include "tests/sim/convergence/scenarios.h"

#include <utility>

#include "ring/model/codec.h"
#include "ring/model/messages.h"
#include "tests/sim/convergence/stage.h"

namespace kvferry::convergence::sim {
namespace {

using base::Millis;
using Kind = Command::Kind;

}  // namespace

std::string run_abandoned_stamp(std::uint64_t seed, Safeguard removed) {
  Stage stage(seed, removed);
  Fabric& fabric = stage.simulation.cluster().fabric();
  Machine& coordinator = *stage.second;
  const std::size_t from = coordinator.address.machine;
  const std::size_t leader = stage.leader->address.machine;

  // The coordinator reconnects to the leader, whose greeting is slow, so the Put leaves it out.
  bool has_greeted = false;
  stage.hook = [&](Transmission& message) {
    if (message.type == MessageType::Status && message.from == leader && message.is_reply) {
      message.delay = Millis(20);
      has_greeted = true;
    }
  };
  fabric.block(Fabric::Barrier::Connections, from, leader);
  fabric.unblock(Fabric::Barrier::Connections, from, leader);
  stage.simulation.await("a greeting", [&] { return has_greeted; }, Millis(1));

  // The other replicas learn the coordinator's time from nothing but its Submit.
  stage.hook = [&](Transmission& message) {
    if (message.from == from && message.type != MessageType::Submit) {
      message.breaks_connection = is_request(message, MessageType::Put);
      message.delay = Millis(150);
    }
  };
  coordinator.clock_offset_ms = 900;
  stage.simulation.cluster().announce(coordinator);  // Wakes the node, which then reads its clock.
  stage.run.world().run_for(Millis(1));
  stage.complete(coordinator, Kind::Set);
  stage.complete(*stage.leader, Kind::Set);
  return stage.finish();
}

std::string run_ballot_at_horizon(std::uint64_t seed, Safeguard removed) {
  Stage stage(seed, removed);
  stage.complete(*stage.leader, Kind::Append, stage.run.unix_ms() + 1);
  stage.run.world().run_for(Millis(20));
  const Version tombstone = stage.leader->server.find(stage.key, stage.run.unix_ms()).version;
  // Only a jump of the clocks lets a sweep come so early, so the script takes the sweeper's part.
  const std::string purge = encode(Envelope{.sender = stage.second->id}) +
                            encode(Purge{.tombstones = {{stage.key, tombstone}}});
  for (const Machine* const machine : stage.simulation.cluster().members()) {
    machine->engine()->on_request(MessageType::Purge, purge, [](std::string_view /*reply*/) {});
  }
  stage.run.world().run_for(Millis(5));

  stage.hook = [&](const Transmission& message) {
    Decoder decoder(message.payload);
    Envelope envelope;
    Accept accept;
    if (is_request(message, MessageType::Accept) && decoder.get(envelope) && decoder.get(accept) &&
        accept.version.stamp <= tombstone.stamp) {
      stage.run.fail("the leader has written a version at its horizon");
    }
  };
  stage.complete(*stage.leader, Kind::Append);
  return stage.finish();
}

std::string run_source_loses_data(std::uint64_t seed, Safeguard removed) {
  Stage stage(seed, removed);
  const std::size_t leader = stage.leader->address.machine;
  Machine& source = *stage.second;
  bool has_lost_data = false;
  stage.hook = [&](Transmission& message) {
    if (is_request(message, MessageType::Put) && message.to == leader) {
      message.breaks_connection = true;
    } else if (message.type == MessageType::Prepare && message.is_reply &&
               message.from != source.address.machine) {
      message.delay = Millis(10);
    } else if (is_request(message, MessageType::Fetch) && !std::exchange(has_lost_data, true)) {
      stage.run.world().after({}, [&] { stage.simulation.cluster().restart_store(source, {}); });
      message.delay = Millis(40);
    } else if (is_request(message, MessageType::List)) {
      message.delay = Millis(100);  // The source recovers only after the leader's pull.
    }
  };
  stage.complete(*stage.third, Kind::Set);
  stage.complete(*stage.leader, Kind::Append);
  return stage.finish();
}

std::string run_paused_leader(std::uint64_t seed, Safeguard removed) {
  constexpr Millis kPause{1'500};
  Settings settings = settings_without_logs();
  settings.local_timeout = Millis(1'000);
  settings.remote_timeout = Millis(4'000);
  settings.purge_delay = Millis(5'000);
  Stage stage(seed, removed, settings);
  bool is_frozen = false;
  stage.hook = [&](const Transmission& message) {
    if (is_request(message, MessageType::Accept) && !std::exchange(is_frozen, true)) {
      stage.run.world().after(
          {}, [&] { stage.simulation.faults().inject(Fault::Freeze, *stage.leader, kPause); });
    }
  };
  stage.simulation.clients().send(*stage.leader, {.kind = Kind::Append, .keys = {stage.key}},
                                  ring::Consistency::DcQuorum);
  stage.run.world().run_for(3 * settings.status_interval);
  stage.complete(*stage.second, Kind::Append);
  stage.complete(*stage.second, Kind::Delete);
  stage.run.world().run_for(kPause);
  return stage.finish();
}

std::string run_read_across_purge(std::uint64_t seed, Safeguard removed) {
  Settings settings = settings_without_logs();
  settings.local_timeout = settings.remote_timeout = Millis(4'000);
  settings.purge_delay = Millis(5'000);
  Stage stage(seed, removed, settings);
  Machine& stale = *stage.second;
  stage.hook = [&](Transmission& message) {
    if (is_request(message, MessageType::Put) && message.to == stale.address.machine) {
      message.breaks_connection = true;
    } else if (is_request(message, MessageType::Read)) {
      message.delay = Millis(3'500);
    }
  };
  stage.complete(*stage.third, Kind::Delete);
  stage.complete(stale, Kind::Get);
  return stage.finish();
}

std::string run_diverged_follower(std::uint64_t seed, Safeguard removed) {
  Stage stage(seed, removed);
  Machine& damaged = *stage.second;
  damaged.server.image.entries[stage.key].content.elements = {
      stage.simulation.history().new_element()};
  // The follower cannot pull the key, and is asked first by its own client's read.
  stage.hook = [&](Transmission& message) {
    message.breaks_connection = is_request(message, MessageType::Fetch);
  };
  stage.complete(*stage.leader, Kind::Append);
  stage.run.world().run_for(Millis(20));
  stage.complete(damaged, Kind::Get);
  return stage.finish();
}

}  // namespace kvferry::convergence::sim
