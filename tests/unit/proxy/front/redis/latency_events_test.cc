#include "proxy/front/redis/latency_events.h"

#include <array>

#include <gtest/gtest.h>

namespace kvferry::front::latency_events_test {
namespace {

using base::Millis;

TEST(LatencyEvents, BeginAtTheThreshold) {
  LatencyEvents events;
  EXPECT_FALSE(events.includes(base::Seconds(100))) << "it is off at first";
  events.set_threshold(Millis(5));
  EXPECT_FALSE(events.includes(Millis(5) - base::Nanos(1)));
  EXPECT_TRUE(events.includes(Millis(5)));
}

TEST(LatencyEvents, KeepTheWorstOfEachSecond) {
  LatencyEvents events;
  events.add("command", 10, Millis(7));
  events.add("command", 10, Millis(5));
  events.add("command", 12, Millis(6));
  events.add("fast-command", 12, Millis(1));
  const std::vector<LatencyEvent> all = events.all();
  ASSERT_EQ(all.size(), 2U);
  EXPECT_EQ(all[0].name, "command");
  ASSERT_EQ(all[0].samples.size(), 2U);
  EXPECT_EQ(all[0].samples[0].taken, Millis(7));
  EXPECT_EQ(all[0].longest, Millis(7));
}

TEST(LatencyEvents, ForgetTheOldestSamplesButNotTheWorst) {
  LatencyEvents events;
  events.add("command", 0, Millis(99));
  for (std::size_t i = 1; i <= kLatencySamplesMax; ++i) {
    events.add("command", static_cast<std::int64_t>(i), Millis(1));
  }
  const LatencyEvent event = events.all().front();
  EXPECT_EQ(event.samples.size(), kLatencySamplesMax);
  EXPECT_EQ(event.samples.front().time, 1);
  EXPECT_EQ(event.longest, Millis(99));
}

TEST(LatencyEvents, AreForgottenByNameOrAllTogether) {
  LatencyEvents events;
  for (const char* const name : {"a", "b", "c"}) {
    events.add(name, 1, Millis(1));
  }
  constexpr std::array<std::string_view, 2> kNames{"a", "none"};
  EXPECT_EQ(events.forget(kNames), 1U);
  EXPECT_EQ(events.forget({}), 2U);
  EXPECT_EQ(events.all().size(), 0U);
}

TEST(LatencyEvents, AreShownToPeople) {
  LatencyEvents events;
  events.add("command", 10, Millis(10));
  events.add("command", 20, Millis(20));
  const std::string graph = latency_graph(events.all().front(), 30);
  EXPECT_NE(graph.find("command: 10 to 20 ms"), std::string::npos) << graph;
  EXPECT_NE(graph.find("10 s ago       20 ms " + std::string(60, '#') + "\n"), std::string::npos)
      << graph;
  EXPECT_NE(latency_report({}, Millis(0)).find("latency-monitor-threshold"), std::string::npos);
  EXPECT_NE(latency_report({}, Millis(5)).find("5 ms"), std::string::npos);
  EXPECT_NE(latency_report(events.all(), Millis(5)).find("15 ms average peak"), std::string::npos);
}

}  // namespace
}  // namespace kvferry::front::latency_events_test
