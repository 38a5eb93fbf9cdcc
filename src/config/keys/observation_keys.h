// The keys of `hot_keys` and `observability`.
//
// Threads: constant data and pure functions.
#pragma once

#include <span>

#include "config/keys/key_table.h"
#include "config/model.h"
#include "config/syntax/yaml_text.h"

namespace kvferry::config {

std::span<const Key<HotKeyOptions>> hot_key_keys();
std::span<const Key<TracingOptions>> tracing_keys();

// These read and write the mappings under `kvferry:`. A mapping with only defaults is not written.
/// The read functions require that `value` is a mapping, and report errors to `reader`.
void read_hot_keys(ProcessOptions& process, const Value& value, Reader& reader);
YamlValue write_hot_keys(const ProcessOptions& process, const Writer& writer);
void read_tracing(ProcessOptions& process, const Value& value, Reader& reader);
YamlValue write_tracing(const TracingOptions& tracing, const Writer& writer);

/// Reads `observability` in a ring node's block. That mapping may have been written for another
/// implementation of Dynomite, so a fault in it gives a warning and leaves tracing off.
TracingOptions read_node_tracing(const Value& value, Reader& reader);

}  // namespace kvferry::config
