#include "proxy/observe/otlp_json.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>

#include "core/base/json_text.h"
#include "core/base/number_text.h"
#include "core/base/text.h"

namespace kvferry::observe {
namespace {

struct SpanForm {
  std::string_view fields;     // The kind (1 internal, 2 server, 3 client) and a constant name.
  std::string_view attribute;  // The key under which the span's label appears.
};

/// In the order of SpanKind.
constexpr std::array<SpanForm, 8> kSpanForms = {{
    {R"("kind":2)", "kvferry.pool"},
    {R"("kind":1,"name":"parse")", ""},
    {R"("kind":1,"name":"route")", ""},
    {R"("kind":1,"name":"store")", ""},
    {R"("kind":3,"name":"backend")", "kvferry.backend"},
    {R"("kind":3,"name":"peer")", "kvferry.peer"},
    {R"("kind":1,"name":"convergence")", ""},
    {R"("kind":1,"name":"reply")", ""},
}};
static_assert(static_cast<std::size_t>(SpanKind::Reply) + 1 == kSpanForms.size());

/// In the order of call::FailureKind.
constexpr std::array<std::string_view, 12> kErrorTypes = {
    "unresolved", "connect_refused", "connect_timeout", "timeout",
    "closed",     "bad_reply",       "overload",        "down",
    "draining",   "handshake",       "rejected",        "error_reply"};
static_assert(static_cast<std::size_t>(call::FailureKind::None) + 1 == kErrorTypes.size());

/// Collects the fields of fixed size that every span has. Appending each of them to a string would
/// be the largest cost of tracing.
// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): bytes_ is read up to end_ only
class SpanHead {
 public:
  void add(std::string_view text) noexcept { end_ = std::copy(text.begin(), text.end(), end_); }
  void add_id(std::uint64_t id) noexcept { end_ = write_id(id, end_); }
  void add_time(base::Nanos time) noexcept {
    end_ = std::to_chars(end_, end_ + kTimeDigitsMax, time.count()).ptr;
  }
  std::string_view text() const noexcept { return {bytes_.data(), end_}; }

 private:
  static constexpr std::size_t kTimeDigitsMax = 20;
  static constexpr std::size_t kBytesMax = 320;  // The longest head has about 230.

  std::array<char, kBytesMax> bytes_;
  char* end_ = bytes_.data();
};

/// Nearly all names need no escaping, and are copied in one piece.
void append_otlp_string(std::string& out, std::string_view text) {
  const auto is_plain = [](char byte) {
    return byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\';
  };
  if (std::ranges::all_of(text, is_plain)) {
    out += '"';
    out += text;
    out += '"';
  } else {
    base::append_json_string(out, text);
  }
}

/// Appends an element to the list at the end of `out`. `key` must need no escaping.
void append_otlp_attribute(std::string& out, std::string_view key, std::string_view value) {
  out += out.back() == '[' ? R"({"key":")" : R"(,{"key":")";
  out.append(key).append(R"(","value":{"stringValue":)");
  append_otlp_string(out, value);
  out += "}}";
}

}  // namespace

// The message has one number, so it needs no JSON parser. The quoted name cannot occur within a
// string, where its quotes would be escaped. A 64-bit number may be written as a string.
std::uint64_t count_rejected_spans(std::string_view response) noexcept {
  for (const std::string_view name : {R"("rejectedSpans")", R"("rejected_spans")"}) {
    if (const std::size_t at = response.find(name); at != std::string_view::npos) {
      return base::leading_number(base::trim(response.substr(at + name.size()), " \t\r\n:\""));
    }
  }
  return 0;
}

OtlpBatch::OtlpBatch(const Resource& resource)
    : body_(R"({"resourceSpans":[{"resource":{"attributes":[)") {
  append_otlp_attribute(body_, "service.name", resource.service_name);
  append_otlp_attribute(body_, "service.version", resource.service_version);
  append_otlp_attribute(body_, "service.instance.id", resource.instance_id);
  body_ += R"(]},"scopeSpans":[{"scope":{"name":"kvferry"},"spans":[)";
  head_bytes_ = body_.size();
}

void OtlpBatch::restart(base::Nanos epoch_offset) {
  body_.resize(head_bytes_);
  span_count_ = 0;
  epoch_offset_ = epoch_offset;
}

void OtlpBatch::add(const Span& span) {
  SpanHead head;
  if (span_count_++ != 0) {
    head.add(",");
  }
  head.add(R"({"traceId":")");
  head.add_id(span.context.trace_high);
  head.add_id(span.context.trace_low);
  head.add(R"(","spanId":")");
  head.add_id(span.context.span);
  if (span.parent != 0) {
    head.add(R"(","parentSpanId":")");
    head.add_id(span.parent);
  }
  head.add(R"(","startTimeUnixNano":")");
  head.add_time(span.start.time_since_epoch() + epoch_offset_);
  head.add(R"(","endTimeUnixNano":")");
  head.add_time(span.end.time_since_epoch() + epoch_offset_);
  head.add(R"(",)");
  const SpanForm& form = kSpanForms[static_cast<std::size_t>(span.kind)];
  head.add(form.fields);
  body_ += head.text();
  if (!form.attribute.empty() || span.is_error) {
    add_details(span);
  }
  body_ += '}';
}

void OtlpBatch::add_details(const Span& span) {
  const bool is_request = span.kind == SpanKind::Request;
  if (is_request) {
    body_ += R"(,"name":)";
    append_otlp_string(body_, span.command);
  }
  body_ += R"(,"attributes":[)";
  if (is_request) {
    append_otlp_attribute(body_, "db.system.name", span.is_redis ? "redis" : "memcached");
  }
  if (!span.label.text().empty()) {
    append_otlp_attribute(body_, kSpanForms[static_cast<std::size_t>(span.kind)].attribute,
                          span.label.text());
  }
  if (span.is_error) {
    append_otlp_attribute(body_, "error.type", kErrorTypes[static_cast<std::size_t>(span.failure)]);
  }
  body_ += span.is_error ? R"(],"status":{"code":2})" : "]";
}

std::string_view OtlpBatch::finish() {
  body_ += "]}]}]}";
  return body_;
}

}  // namespace kvferry::observe
