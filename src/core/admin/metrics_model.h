// MetricsModel: the values of all metrics at one moment, and the tables that declare them.
//
// A module declares its metrics in a constant MetricTable. Each row says how to read one value, and
// what /stats.json, Prometheus and docs/reference/metrics.md call it. For each scrape the module
// adds one record to the model per listener, backend or other object. The model copies the values.
//
// Lifetime: A table must have static storage, because records point to its rows.
//           Pointers and references to records are valid until the next add() or describe().
// Threads:  The model has no lock, so no other thread may use it while one adds records.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "core/base/histogram.h"
#include "core/base/json_writer.h"

namespace kvferry::admin {

struct MetricPart;

/// A value that is broken down by a label. In JSON it is an object.
using MetricParts = std::vector<MetricPart>;
using SharedHistogram = std::shared_ptr<const base::HistogramSum>;
/// Both outputs omit a value that is std::monostate. Only JSON can show a string.
using MetricValue = std::variant<std::monostate, std::uint64_t, double, bool, std::string,
                                 SharedHistogram, MetricParts>;

struct MetricPart {
  std::string name;  // The label's value, and the key in JSON.
  MetricValue value;
};

/// As a Metric's key, makes its parts direct members of the record's JSON object.
inline constexpr std::string_view kEachPart = "*";
/// As a Metric's name, keeps it out of both outputs. The reports in the formats of nutcracker and
/// Dynomite read such values by their keys.
inline constexpr std::string_view kUnpublished = "-";

/// Describes one metric. Its Prometheus type follows from `name` (metrics_writer.h).
struct Metric {
  std::string_view key;     // In /stats.json; empty to omit it there.
  std::string_view name;    // In Prometheus; empty to omit it there.
  std::string_view help;    // Rows that share a name need it only in the first.
  std::string_view labels;  // A constant, "result=ok", or a name per level of parts, "role, zone".
};

/// The reader of a row is a function, or a lambda without captures.
template <typename Source>
struct MetricRow {
  constexpr MetricRow(MetricValue (*reader)(const Source&), std::string_view key,
                      std::string_view name = {}, std::string_view help = {},
                      std::string_view labels = {})
      : read(reader), metric{key, name, help, labels} {}
  template <typename Lambda, typename... Texts>
    requires std::is_class_v<Lambda>
  constexpr MetricRow(Lambda /*reader*/, std::string_view key, Texts... texts)
      : MetricRow(
            +[](const Source& source) -> MetricValue { return Lambda{}(source); }, key, texts...) {}

  MetricValue (*read)(const Source&);
  Metric metric;
};

/// A reader that returns a member of the source, or a member of that member.
template <auto... Members, typename Source>
MetricValue field(const Source& source) {
  return (source.*....*Members);
}

/// Returns the value of an `_info` metric: 1, under the given values of its labels.
MetricValue info_value(std::initializer_list<std::string_view> labels);

struct MetricGroup {
  std::string_view section;   // The heading in docs/reference/metrics.md.
  std::string_view key{};     // Identifies the records, and their place in /stats.json if any.
  std::string_view labels{};  // The labels that identify a record, such as "pool, backend".
};

template <typename Source, std::size_t Size>
struct MetricTable {
  MetricGroup group;
  std::array<MetricRow<Source>, Size> rows;
};

template <typename Source, std::size_t Size>
constexpr MetricTable<Source, Size> metric_table(MetricGroup group,
                                                 const MetricRow<Source> (&rows)[Size]) {
  return {group, std::to_array(rows)};
}

/// The values of one table for one object.
struct MetricRecord {
  /// Returns the value whose key or name is `id`, which the table must have.
  const MetricValue& value(std::string_view id) const;
  /// These return zero or nothing if the value has another type.
  std::uint64_t number(std::string_view id) const;
  const MetricParts& parts(std::string_view id) const;

  const MetricGroup* group = nullptr;
  std::vector<std::string> labels{};  // The values of the group's labels.
  std::vector<std::pair<const Metric*, MetricValue>> values{};
};

std::uint64_t sum_numbers(const std::vector<const MetricRecord*>& records, std::string_view id);

class MetricsModel {
 public:
  template <typename Source, std::size_t Size>
  void add(const MetricTable<Source, Size>& table, const Source& source,
           std::initializer_list<std::string_view> labels = {}) {
    add_rows(table, labels, [&source](const MetricRow<Source>& row) { return row.read(source); });
  }
  /// Adds a record without values for each table. The reference page is generated from those.
  template <typename... Tables>
  void describe(const Tables&... tables) {
    (add_rows(tables, {}, [](const auto& /*row*/) { return MetricValue(); }), ...);
  }

  /// Returns the records of the group whose key is `key`.
  std::vector<const MetricRecord*> all(std::string_view key) const;
  /// Returns the first of them, or a record in which every value is absent.
  const MetricRecord& first(std::string_view key) const;
  const std::vector<MetricRecord>& records() const noexcept { return records_; }

 private:
  template <typename Table, typename Read>
  void add_rows(const Table& table, std::initializer_list<std::string_view> labels, Read read) {
    records_.push_back({.group = &table.group, .labels = {labels.begin(), labels.end()}});
    records_.back().values.reserve(table.rows.size());
    for (const auto& row : table.rows) {
      records_.back().values.emplace_back(&row.metric, read(row));
    }
  }

  std::vector<MetricRecord> records_;
};

/// Returns the text for Prometheus.
std::string compose_metrics(const MetricsModel& model);
/// Returns /stats.json, which gives latencies as quantiles in microseconds.
std::string compose_state_json(const MetricsModel& model);
/// Writes the members of `record` into the JSON object that is open.
void write_record(base::JsonWriter& out, const MetricRecord& record);

}  // namespace kvferry::admin
