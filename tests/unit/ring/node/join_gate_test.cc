#include "ring/node/join_gate.h"

#include <gtest/gtest.h>

namespace kvferry::ring::join_gate_test {
namespace {

using convergence::CatchUp;
using convergence::Readiness;

struct Rig {
  JoinGate gate;
  Availability availability;
  base::SteadyTime now{};

  std::string_view review(const Readiness& readiness, base::Millis later = {}) {
    now += later;
    return gate.review(availability, &readiness, now);
  }
};

TEST(JoinGate, StaysClosedUntilTheNodeIsConnectedAndHasCaughtUp) {
  Rig rig;
  for (const Readiness& readiness :
       {Readiness{.is_connected = false}, Readiness{.catch_up = CatchUp::UnderWay}}) {
    EXPECT_EQ(rig.review(readiness), "joining");
    EXPECT_EQ(rig.review(readiness, base::Seconds(3600)), "joining");
  }
  EXPECT_EQ(rig.review({}), "");
}

TEST(JoinGate, OnceOpenOnlyTheNodesOwnTroubleMakesItUnready) {
  Rig rig;
  EXPECT_EQ(rig.review({}), "");
  rig.availability.why_unready = "no_quorum";
  EXPECT_EQ(rig.review({}), "no_quorum");
  rig.availability.why_unready = {};
  EXPECT_EQ(rig.review({.is_connected = false, .lacks_partner = true}), "");
}

TEST(JoinGate, GoesOnWithoutWhatHasBeenMissingWithoutInterruption) {
  for (const Readiness& lacking :
       {Readiness{.lacks_partner = true}, Readiness{.catch_up = CatchUp::Impossible}}) {
    Rig rig;
    EXPECT_EQ(rig.review(lacking), "joining");
    EXPECT_EQ(rig.review({.is_connected = false}, kAbsenceMin), "joining");
    EXPECT_EQ(rig.review(lacking), "joining");
    EXPECT_EQ(rig.review(lacking, kAbsenceMin - base::Millis(1)), "joining");
    EXPECT_EQ(rig.review(lacking, base::Millis(1)), "");
  }
}

TEST(JoinGate, AnOrderedStartExcusesTheNodeWithoutOpeningTheGate) {
  Rig rig;
  rig.availability = {.why_unready = "recovering", .awaits_ordered_start = true};
  EXPECT_EQ(rig.review({.lacks_partner = true, .catch_up = CatchUp::UnderWay}), "");
  EXPECT_EQ(rig.review({.is_connected = false}), "recovering");
  rig.availability = {};
  EXPECT_EQ(rig.review({.is_connected = false}), "joining");
}

TEST(JoinGate, WithoutConvergenceAQuorumIsEnough) {
  JoinGate gate;
  EXPECT_EQ(gate.review({.why_unready = "no_quorum"}, nullptr, {}), "no_quorum");
  EXPECT_EQ(gate.review({}, nullptr, {}), "");
}

}  // namespace
}  // namespace kvferry::ring::join_gate_test
