#include "server/runtime/management/metrics_collector.h"

#include <array>
#include <cstdlib>
#include <fmt/format.h>
#include <fstream>
#include <map>
#include <sstream>
#include <string>

#include <gtest/gtest.h>

#include "core/admin/metrics_writer.h"
#include "tests/support/tests_folder.h"

namespace kvferry::runtime::metrics_collector_test {
namespace {

constexpr std::string_view kTableHead = "| name | type | labels | meaning |\n|---|---|---|---|\n";

std::string table_row(const admin::MetricGroup& group, const admin::Metric& metric) {
  constexpr std::array kTypes = {"counter", "gauge", "histogram"};
  const std::string_view own = metric.labels.substr(0, metric.labels.find('='));
  const std::string labels =
      fmt::format("{}{}{}", group.labels, group.labels.empty() || own.empty() ? "" : ", ", own);
  std::string meaning;
  for (const char byte : metric.help) {
    meaning += byte == '|' ? "\\|" : std::string(1, byte);
  }
  return fmt::format("| `{}` | {} | {}| {} |\n", metric.name,
                     kTypes.at(static_cast<std::size_t>(admin::metric_type(metric.name))),
                     labels.empty() ? "" : labels + " ", meaning);
}

/// Returns the rows of the reference page by section.
std::map<std::string, std::string> reference_rows() {
  const admin::MetricsModel model = MetricsCollector::describe();
  std::map<std::string, std::string> sections;
  std::map<std::string_view, const admin::MetricGroup*> groups;
  for (const admin::MetricRecord& record : model.records()) {
    for (const auto& [metric, value] : record.values) {
      if (metric->name.empty() || metric->name == admin::kUnpublished) {
        continue;
      }
      const auto [first, is_new] = groups.emplace(metric->name, record.group);
      EXPECT_EQ(is_new, !metric->help.empty()) << metric->name << " needs exactly one help text";
      EXPECT_EQ(first->second, record.group) << metric->name << " is in two tables";
      if (is_new) {
        sections[std::string(record.group->section)] += table_row(*record.group, *metric);
      }
    }
  }
  EXPECT_GT(groups.size(), 100U);
  return sections;
}

TEST(MetricsReference, FileEqualsTheTables) {
  const std::string path = test::tests_folder() + "/../docs/reference/metrics.md";
  std::stringstream file;
  file << std::ifstream(path).rdbuf();
  std::string expected = file.str();
  for (const auto& [section, rows] : reference_rows()) {
    const std::size_t head = expected.find(kTableHead, expected.find("\n## " + section + "\n"));
    ASSERT_NE(head, std::string::npos)
        << "docs/reference/metrics.md has no table under " << section;
    const std::size_t begin = head + kTableHead.size();
    std::size_t end = begin;
    while (expected[end] == '|') {
      end = expected.find('\n', end) + 1;
    }
    expected.replace(begin, end - begin, rows);
  }
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no thread changes the environment
  if (std::getenv("KVFERRY_UPDATE_EXPECTED") != nullptr) {
    std::ofstream(path) << expected;
    return;
  }
  EXPECT_EQ(file.str(), expected) << "run this test with KVFERRY_UPDATE_EXPECTED=1";
}

}  // namespace
}  // namespace kvferry::runtime::metrics_collector_test
