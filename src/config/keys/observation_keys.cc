#include "config/keys/observation_keys.h"

#include <algorithm>
#include <fmt/format.h>
#include <optional>
#include <string>
#include <string_view>

#include "config/field.h"
#include "config/reader.h"
#include "config/syntax/address_text.h"

namespace kvferry::config {
namespace {

constexpr std::string_view kOtlpTracesPath = "/v1/traces";

template <typename Target>
void read_sampling(Target& target, const Value& value, Reader& reader) {
  reader.read_fraction(value, target.sampling);
}

template <typename Target>
YamlValue write_sampling(const Target& source, const Writer& /*writer*/) {
  return yaml_plain(fmt::format("{}", source.sampling));
}

std::optional<HttpUrl> parse_collector_url(std::string_view text) {
  const bool has_tls = text.starts_with("https://");
  const auto is_plain = [](char byte) { return byte > ' ' && byte <= '~' && byte != '@'; };
  if ((!has_tls && !text.starts_with("http://")) || !std::ranges::all_of(text, is_plain)) {
    return std::nullopt;
  }
  text.remove_prefix(text.find("//") + 2);
  std::string authority(text.substr(0, text.find('/')));
  const std::string_view path = text.substr(authority.size());
  if (authority.find(':') == std::string::npos || authority.ends_with(']')) {
    authority += has_tls ? ":443" : ":80";
  }
  Endpoint endpoint;
  if (parse_endpoint(authority, {}, endpoint).is_set()) {
    return std::nullopt;
  }
  return HttpUrl{.host = endpoint.host,
                 .port = endpoint.port,
                 .has_tls = has_tls,
                 .path = std::string(path.size() <= 1 ? kOtlpTracesPath : path)};
}

void read_collector(TracingOptions& tracing, const Value& value, Reader& reader) {
  if (const std::optional<HttpUrl> url = parse_collector_url(value.text)) {
    tracing.collector = *url;
  } else {
    reader.fail_value(value, "E-addr",
                      "'otlp_traces_endpoint' must be an http or https URL without credentials");
  }
}

YamlValue write_collector(const TracingOptions& tracing, const Writer& /*writer*/) {
  const HttpUrl& url = tracing.collector;
  const Endpoint endpoint{.host = url.host, .port = url.port, .path = {}, .mode = {}};
  return tracing.is_on() ? yaml_scalar(fmt::format("{}://{}{}", url.has_tls ? "https" : "http",
                                                   endpoint.to_string(), url.path))
                         : YamlValue();
}

constexpr Key<HotKeyOptions> kHotKeyKeys[] = {
    {{.name = "sampling",
      .type = ValueType::Text,
      .default_text = "0",
      .hint = "0.01 samples one request in a hundred",
      .doc = "Fraction of requests sampled, from 0 (off) to 1; 0.01 suits a busy server."},
     {read_sampling<HotKeyOptions>, write_sampling<HotKeyOptions>}},
    {{.name = "hot_threshold",
      .type = ValueType::Int,
      .most = 1000 * kMillion,
      .default_text = "0",
      .doc = "Requests per second at which a key is logged; 0 disables it."},
     kField<HotKeyOptions, &HotKeyOptions::hot_threshold>},
};

constexpr Key<TracingOptions> kTracingKeys[] = {
    {{.name = "otlp_traces_endpoint",
      .type = ValueType::Text,
      .hint = "write the collector's OTLP/HTTP address, such as http://127.0.0.1:4318",
      .doc = "URL of an OTLP/HTTP collector, which enables tracing. The path defaults to "
             "`/v1/traces`."},
     {read_collector, write_collector}},
    {{.name = "service_name",
      .type = ValueType::Text,
      .default_text = "kvferry",
      .doc = "The `service.name` of the spans."},
     kField<TracingOptions, &TracingOptions::service_name>},
    {{.name = "traces_sampling",
      .type = ValueType::Text,
      .default_text = "0.01",
      .hint = "0.01 traces one request in a hundred",
      .doc = "Fraction of requests, from 0 to 1, that start a trace. Ring nodes always continue "
             "their peers' traces."},
     {read_sampling<TracingOptions>, write_sampling<TracingOptions>}},
    {{.name = "otlp_logs_endpoint", .type = ValueType::Text, .doc = "No effect."},
     {[](TracingOptions&, const Value& value, Reader& reader) {
        reader.note(Severity::Notice, *value.key_node, "N04", value.info->name,
                    "'otlp_logs_endpoint' has no effect");
      },
      kNotWritten}},
};

void read_tracing_mapping(const Value& value, Reader& reader, bool is_process,
                          TracingOptions& tracing) {
  reader.read_mapping(
      *value.node, tracing_keys(),
      {.noun = "'observability'", .path = "observability.", .is_process = is_process}, tracing);
  if (!tracing.is_on() && reader.error_count() == 0) {
    reader.note(Severity::Notice, *value.key_node, "N04", value.info->name,
                "'observability' has no effect without 'otlp_traces_endpoint'");
  }
}

}  // namespace

std::span<const Key<HotKeyOptions>> hot_key_keys() {
  return kHotKeyKeys;
}

std::span<const Key<TracingOptions>> tracing_keys() {
  return kTracingKeys;
}

void read_hot_keys(ProcessOptions& process, const Value& value, Reader& reader) {
  HotKeyOptions& options = process.hot_keys;
  reader.read_mapping(*value.node, hot_key_keys(),
                      {.noun = "'hot_keys'", .path = "hot_keys.", .is_process = true}, options);
  if (options.sampling == 0 && reader.error_count() == 0) {
    reader.note(Severity::Notice, *value.key_node, "N04", value.info->name,
                "'hot_keys' has no effect while 'sampling' is 0");
  }
}

YamlValue write_hot_keys(const ProcessOptions& process, const Writer& writer) {
  return process.hot_keys == HotKeyOptions()
             ? YamlValue()
             : writer.block_mapping(hot_key_keys(), process.hot_keys);
}

void read_tracing(ProcessOptions& process, const Value& value, Reader& reader) {
  read_tracing_mapping(value, reader, true, process.tracing);
}

YamlValue write_tracing(const TracingOptions& tracing, const Writer& writer) {
  return tracing == TracingOptions() ? YamlValue() : writer.block_mapping(tracing_keys(), tracing);
}

TracingOptions read_node_tracing(const Value& value, Reader& reader) {
  LoadState trial_state;
  Reader trial(reader.source(), trial_state);
  TracingOptions tracing;
  read_tracing_mapping(value, trial, false, tracing);
  for (const Problem& problem : trial_state.problems.take()) {
    if (problem.severity == Severity::Error) {
      reader.note(Severity::Warning, *value.key_node, "W23", value.info->name,
                  "tracing stays off: " + problem.message, problem.hint);
      return {};
    }
  }
  read_tracing_mapping(value, reader, false, tracing);
  return tracing;
}

}  // namespace kvferry::config
