#include "core/admin/metrics_writer.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "core/base/check.h"
#include "core/base/json_text.h"
#include "core/base/printable.h"

namespace kvferry::admin {

namespace {

constexpr std::array<std::string_view, 3> kTypeNames = {"counter", "gauge", "histogram"};

/// Formats microseconds as seconds without trailing zeros: 64 is "0.000064", 1500000 is "1.5".
std::string seconds_text(std::uint64_t micros) {
  std::string text = std::to_string(micros % 1'000'000);
  text.insert(0, 6 - text.size(), '0');
  text = std::to_string(micros / 1'000'000) + "." + text;
  text.erase(text.find_last_not_of('0') + 1);
  if (text.ends_with('.')) {
    text.pop_back();
  }
  return text;
}

void append_label_value(std::string& out, std::string_view value) {
  const auto needs_care = [](char byte) {
    return byte < ' ' || byte > '~' || byte == '"' || byte == '\\';
  };
  const auto* const plain_end = std::ranges::find_if(value, needs_care);
  out.append(value.begin(), plain_end);
  value = {plain_end, value.end()};
  while (!value.empty()) {
    const std::size_t size = base::utf8_character_bytes(value);
    const std::string_view character = value.substr(0, size == 0 ? 1 : size);
    if (character == "\n") {
      out += "\\n";
    } else if (size == 0 || base::is_control_character(character)) {
      for (const char byte : character) {
        out += '\\';  // Escapes the backslash that follows.
        base::append_hex_escape(out, byte);
      }
    } else {
      if (value.front() == '"' || value.front() == '\\') {
        out += '\\';
      }
      out += character;
    }
    value.remove_prefix(character.size());
  }
}

/// Each label ends with a comma.
void append_labels(std::string& out, const Labels& labels) {
  for (const Label& label : labels) {
    out += label.name;
    out += "=\"";
    append_label_value(out, label.value);
    out += "\",";
  }
}

/// An exposed bucket of a histogram.
struct Bound {
  std::size_t buckets_end = 0;  // The first bucket of base::Histogram that lies above it.
  std::string text;
};

std::vector<Bound> make_bounds() {
  std::vector<Bound> bounds;
  std::size_t end = 0;
  for (unsigned exponent = kBoundExponentMin; exponent <= kBoundExponentMax; ++exponent) {
    const std::uint64_t bound_us = std::uint64_t{1} << exponent;
    while (end < base::Histogram::kBuckets && base::Histogram::upper_bound_us(end) <= bound_us) {
      ++end;
    }
    bounds.push_back({.buckets_end = end, .text = seconds_text(bound_us)});
  }
  bounds.push_back({.buckets_end = base::Histogram::kBuckets, .text = "+Inf"});
  return bounds;
}

}  // namespace

std::string number_text(double number) {
  std::array<char, 32> digits{};
  const auto [end, code] = std::to_chars(digits.data(), digits.data() + digits.size(), number);
  KVF_CHECK(code == std::errc());
  return {digits.data(), end};
}

void MetricsWriter::family(std::string_view name, std::string_view help, MetricType type) {
  KVF_DCHECK(help.find_first_of("\n\\") == std::string_view::npos);
  name_ = name;
  head_ = "# HELP " + name_ + " " + std::string(help) + "\n# TYPE " + name_ + " ";
  head_ += kTypeNames[static_cast<std::size_t>(type)];
  head_ += '\n';
}

void MetricsWriter::open_family() {
  text_ += head_;
  head_.clear();
}

void MetricsWriter::append_name(std::string_view suffix, const Labels& labels) {
  text_ += name_;
  text_ += suffix;
  if (!labels.empty()) {
    text_ += '{';
    append_labels(text_, labels);
    text_.back() = '}';
  }
  text_ += ' ';
}

void MetricsWriter::sample(const Labels& labels, std::uint64_t value) {
  open_family();
  append_name("", labels);
  text_ += std::to_string(value);
  text_ += '\n';
}

void MetricsWriter::sample(const Labels& labels, double value) {
  open_family();
  append_name("", labels);
  text_ += number_text(value);
  text_ += '\n';
}

void MetricsWriter::histogram(const Labels& labels, const base::HistogramSum& sum) {
  open_family();
  static const std::vector<Bound> kBounds = make_bounds();
  std::string head = name_ + "_bucket{";
  append_labels(head, labels);
  head += "le=\"";
  std::uint64_t seen = 0;
  std::size_t next = 0;
  for (const Bound& bound : kBounds) {
    while (next < bound.buckets_end) {
      seen += sum.count(next++);
    }
    text_.append(head).append(bound.text).append("\"} ").append(std::to_string(seen)) += '\n';
  }
  append_name("_sum", labels);
  text_ += seconds_text(sum.sum_us()) + "\n";
  append_name("_count", labels);
  text_ += std::to_string(sum.total()) + "\n";
}

}  // namespace kvferry::admin
