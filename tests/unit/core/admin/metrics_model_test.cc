#include "core/admin/metrics_model.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::admin::metrics_model_test {
namespace {

struct Counts {
  std::uint64_t hits = 0;
  std::uint64_t misses = 0;
};

constexpr auto kTable = metric_table<Counts>(
    {.section = "Test", .key = "backends", .labels = "pool, backend"},
    {
        {field<&Counts::hits>, "hits", "reads_total", "Reads", "result=hit"},
        {[](const Counts&) { return info_value({"a", "b"}); }, "", "info", "Always 1", "x, y"},
        {field<&Counts::misses>, "misses", "reads_total", "", "result=miss"},
        {[](const Counts&) { return MetricValue(); }, "absent", "absent", "Never has a value"},
        {field<&Counts::hits>, "hidden", kUnpublished},
    });

MetricsModel two_records() {
  MetricsModel model;
  model.add(kTable, {1, 2}, {"p", "one"});
  model.add(kTable, {3, 4}, {"p", "two"});
  return model;
}

TEST(MetricsModel, GroupsTheSamplesOfOneName) {
  EXPECT_EQ(compose_metrics(two_records()), R"(# HELP reads_total Reads
# TYPE reads_total counter
reads_total{pool="p",backend="one",result="hit"} 1
reads_total{pool="p",backend="one",result="miss"} 2
reads_total{pool="p",backend="two",result="hit"} 3
reads_total{pool="p",backend="two",result="miss"} 4
# HELP info Always 1
# TYPE info gauge
info{pool="p",backend="one",x="a",y="b"} 1
info{pool="p",backend="two",x="a",y="b"} 1
)");
}

TEST(MetricsModel, JsonHasOnlyPublishedValuesWithAKey) {
  EXPECT_THAT(compose_state_json(two_records()),
              testing::HasSubstr(R"("backends":[{"hits":1,"misses":2},{"hits":3,"misses":4}])"));
}

TEST(MetricsModel, OtherReportsReadUnpublishedValues) {
  const MetricsModel model = two_records();
  EXPECT_EQ(sum_numbers(model.all("backends"), "hidden"), 4U);
  EXPECT_EQ(model.first("ring").number("reads"), 0U);
}

TEST(MetricsModel, JsonNamesARecordByItsLabelAndShowsFractions) {
  static constexpr auto kPeers =
      metric_table<double>({.section = "Test", .key = "ring_peers", .labels = "peer"},
                           {{[](double seconds) { return seconds; }, "offset"}});
  MetricsModel model;
  model.add(kPeers, -0.5, {"a"});
  EXPECT_THAT(compose_state_json(model),
              testing::HasSubstr(R"("ring_peers":[{"name":"a","offset":-0.5}])"));
}

}  // namespace
}  // namespace kvferry::admin::metrics_model_test
