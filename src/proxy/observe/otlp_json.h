// OtlpBatch: composes the JSON body of a request that exports spans to a collector.
//
// Source:  OpenTelemetry Protocol 1.x, "OTLP/HTTP" with "JSON Protobuf Encoding", and the messages
//          ExportTraceServiceRequest and ExportTraceServiceResponse.
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "proxy/observe/span.h"

namespace kvferry::observe {

/// Describes the process to the collector.
struct Resource {
  std::string service_name{};
  std::string service_version{};
  std::string instance_id{};
};

/// Returns how many spans the body of a successful response reports as rejected.
std::uint64_t count_rejected_spans(std::string_view response) noexcept;

class OtlpBatch {
 public:
  explicit OtlpBatch(const Resource& resource);

  /// Discards the spans that were added. `epoch_offset` converts the times of the next ones: it is
  /// the time since 1970 minus the time of the steady clock.
  void restart(base::Nanos epoch_offset);
  void add(const Span& span);
  std::size_t span_count() const noexcept { return span_count_; }
  /// Returns the body, which is valid until restart(). No span may be added before that.
  std::string_view finish();

 private:
  void add_details(const Span& span);

  std::string body_;  // Keeps its capacity between batches.
  std::size_t head_bytes_ = 0;
  std::size_t span_count_ = 0;
  base::Nanos epoch_offset_{0};
};

}  // namespace kvferry::observe
