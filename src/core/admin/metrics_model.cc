#include "core/admin/metrics_model.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <unordered_map>

#include "core/admin/metrics_writer.h"
#include "core/base/check.h"
#include "core/base/json_writer.h"

namespace kvferry::admin {
namespace {

/// A member of /stats.json: an array with an object per record, or one object for all records.
struct StateMember {
  std::string_view key;
  bool is_array = false;
  bool is_optional = false;      // It is omitted if it has no record.
  std::string_view label_key{};  // If set, each object starts with its first label under this key.
};

constexpr auto kStateMembers = std::to_array<StateMember>({
    {.key = "process"},
    {.key = "listeners", .is_array = true},
    {.key = "backends", .is_array = true},
    {.key = "script_backends", .is_array = true, .is_optional = true},
    {.key = "failing_script_backends", .is_array = true, .is_optional = true},
    {.key = "placements", .is_array = true, .is_optional = true, .label_key = "pool"},
    {.key = "topologies", .is_array = true, .is_optional = true},
    {.key = "pubsub", .is_array = true},
    {.key = "tls", .is_array = true},
    {.key = "certificates"},
    {.key = "store"},
    {.key = "durable_stores", .is_array = true, .is_optional = true, .label_key = "pool"},
    {.key = "routes"},
    {.key = "near_caches"},
    {.key = "ring", .is_optional = true},
    {.key = "ring_now", .is_optional = true},
    {.key = "gossip", .is_optional = true},
    {.key = "seeds", .is_optional = true},
    {.key = "convergence", .is_optional = true},
    {.key = "ring_peers", .is_array = true, .is_optional = true, .label_key = "name"},
    {.key = "ring_store", .is_optional = true},
});

void write_json_value(base::JsonWriter& out, std::string_view key, const MetricValue& value) {
  if (const auto* const number = std::get_if<std::uint64_t>(&value)) {
    out.field(key, *number);
  } else if (const auto* const fraction = std::get_if<double>(&value)) {
    out.literal_field(key, std::isfinite(*fraction) ? number_text(*fraction) : "null");
  } else if (const auto* const flag = std::get_if<bool>(&value)) {
    out.field(key, *flag);
  } else if (const auto* const text = std::get_if<std::string>(&value)) {
    out.field(key, *text);
  } else if (const auto* const histogram = std::get_if<SharedHistogram>(&value)) {
    const base::HistogramSum& latency = **histogram;
    write_json_value(
        out, key,
        MetricParts{{"count", latency.total()},
                    {"mean", latency.total() == 0 ? 0 : latency.sum_us() / latency.total()},
                    {"p50", latency.quantile_us(0.5)},
                    {"p99", latency.quantile_us(0.99)},
                    {"p99.9", latency.quantile_us(0.999)},
                    {"sum", latency.sum_us()}});
  } else if (const auto* const parts = std::get_if<MetricParts>(&value)) {
    out.key(key);
    out.open('{');
    for (const MetricPart& part : *parts) {
      write_json_value(out, part.name, part.value);
    }
    out.close('}');
  }
}

void write_member(base::JsonWriter& out, const StateMember& member,
                  const std::vector<const MetricRecord*>& records) {
  out.key(member.key);
  if (!member.is_array) {
    out.open('{');
    for (const MetricRecord* const record : records) {
      write_record(out, *record);
    }
    out.close('}');
    return;
  }
  out.open('[');
  for (const MetricRecord* const record : records) {
    out.open('{');
    if (!member.label_key.empty()) {
      out.field(member.label_key, record->labels.front());
    }
    write_record(out, *record);
    out.close('}');
  }
  out.close(']');
}

/// Removes the first name from a list such as "pool, backend", and returns it.
std::string_view take_label_name(std::string_view& names) {
  const std::string_view name = names.substr(0, names.find(", "));
  names.remove_prefix(std::min(names.size(), name.size() + 2));
  return name;
}

void write_samples(MetricsWriter& out, Labels& labels, std::string_view names,
                   const MetricValue& value) {
  if (const auto* const number = std::get_if<std::uint64_t>(&value)) {
    out.sample(labels, *number);
  } else if (const auto* const fraction = std::get_if<double>(&value)) {
    out.sample(labels, *fraction);
  } else if (const auto* const flag = std::get_if<bool>(&value)) {
    out.sample(labels, static_cast<std::uint64_t>(*flag));
  } else if (const auto* const histogram = std::get_if<SharedHistogram>(&value)) {
    out.histogram(labels, **histogram);
  } else if (const auto* const parts = std::get_if<MetricParts>(&value)) {
    const std::string_view name = take_label_name(names);
    for (const MetricPart& part : *parts) {
      labels.emplace_back(name, part.name);
      write_samples(out, labels, names, part.value);
      labels.pop_back();
    }
  }
}

/// One value of a record.
struct Series {
  const MetricRecord& record;
  const Metric& metric;
  const MetricValue& value;
};

void write_series(MetricsWriter& out, const Series& series) {
  Labels labels;
  std::string_view names = series.record.group->labels;
  for (const std::string& value : series.record.labels) {
    labels.emplace_back(take_label_name(names), value);
  }
  names = series.metric.labels;
  if (const std::size_t equals = names.find('='); equals != std::string_view::npos) {
    labels.emplace_back(names.substr(0, equals), names.substr(equals + 1));
  }
  write_samples(out, labels, names, series.value);
}

/// Returns a generous estimate of the size of a value's samples.
std::size_t estimate_sample_bytes(const MetricValue& value) {
  constexpr std::size_t kLineBytes = 256;
  constexpr std::size_t kHistogramLines = kBoundExponentMax - kBoundExponentMin + 4;
  std::size_t bytes =
      kLineBytes * (std::holds_alternative<SharedHistogram>(value) ? kHistogramLines : 1);
  if (const auto* const parts = std::get_if<MetricParts>(&value)) {
    for (const MetricPart& part : *parts) {
      bytes += estimate_sample_bytes(part.value);
    }
  }
  return bytes;
}

}  // namespace

MetricValue info_value(std::initializer_list<std::string_view> labels) {
  MetricValue value = std::uint64_t{1};
  std::for_each(std::rbegin(labels), std::rend(labels),
                [&](std::string_view label) { value = MetricParts{{std::string(label), value}}; });
  return value;
}

const MetricValue& MetricRecord::value(std::string_view id) const {
  static const MetricValue kAbsent;
  for (const auto& [metric, found] : values) {
    if (metric->key == id || metric->name == id) {
      return found;
    }
  }
  KVF_CHECK(group == nullptr);
  return kAbsent;
}

std::uint64_t MetricRecord::number(std::string_view id) const {
  const auto* const found = std::get_if<std::uint64_t>(&value(id));
  return found == nullptr ? 0 : *found;
}

const MetricParts& MetricRecord::parts(std::string_view id) const {
  static const MetricParts kNone;
  const auto* const found = std::get_if<MetricParts>(&value(id));
  return found == nullptr ? kNone : *found;
}

std::uint64_t sum_numbers(const std::vector<const MetricRecord*>& records, std::string_view id) {
  std::uint64_t sum = 0;
  for (const MetricRecord* const record : records) {
    sum += record->number(id);
  }
  return sum;
}

std::vector<const MetricRecord*> MetricsModel::all(std::string_view key) const {
  std::vector<const MetricRecord*> found;
  for (const MetricRecord& record : records_) {
    if (record.group->key == key) {
      found.push_back(&record);
    }
  }
  return found;
}

const MetricRecord& MetricsModel::first(std::string_view key) const {
  static const MetricRecord kEmpty;
  const std::vector<const MetricRecord*> found = all(key);
  return found.empty() ? kEmpty : *found.front();
}

std::string compose_metrics(const MetricsModel& model) {
  // The format requires that all samples of one name stand together.
  std::vector<std::vector<Series>> families;
  std::unordered_map<std::string_view, std::size_t> positions;
  std::size_t bytes = 0;
  for (const MetricRecord& record : model.records()) {
    for (const auto& [metric, value] : record.values) {
      if (metric->name.empty() || metric->name == kUnpublished) {
        continue;
      }
      const std::size_t at = positions.try_emplace(metric->name, families.size()).first->second;
      families.resize(positions.size());
      families[at].push_back({record, *metric, value});
      bytes += estimate_sample_bytes(value);
    }
  }
  MetricsWriter out;
  out.reserve(bytes);
  for (const std::vector<Series>& family : families) {
    const Metric& metric = family.front().metric;
    out.family(metric.name, metric.help, metric_type(metric.name));
    for (const Series& series : family) {
      write_series(out, series);
    }
  }
  return out.take_text();
}

void write_record(base::JsonWriter& out, const MetricRecord& record) {
  for (const auto& [metric, value] : record.values) {
    if (metric->key == kEachPart) {
      for (const MetricPart& part : record.parts(kEachPart)) {
        write_json_value(out, part.name, part.value);
      }
    } else if (!metric->key.empty() && metric->name != kUnpublished) {
      write_json_value(out, metric->key, value);
    }
  }
}

std::string compose_state_json(const MetricsModel& model) {
  base::JsonWriter out;
  out.open('{');
  for (const StateMember& member : kStateMembers) {
    const std::vector<const MetricRecord*> records = model.all(member.key);
    if (member.is_optional && records.empty()) {
      continue;
    }
    write_member(out, member, records);
  }
  out.close('}');
  return out.take() + "\n";
}

}  // namespace kvferry::admin
