// The keys that tune a durable store, which a pool and a ring node have in common.
//
// Threads: constant data.
#pragma once

#include "config/choices.h"
#include "config/keys/key_table.h"

namespace kvferry::config {

inline constexpr KeyInfo kDurableFsyncKey{
    .name = "durable_fsync",
    .type = ValueType::Enum,
    .default_text = "always",
    .doc = "When writes are forced to disk: before their reply, once a second, or never.",
    .choices = kFsyncWords};

inline constexpr KeyInfo kDurableMemoryKey{
    .name = "durable_memory",
    .type = ValueType::Bytes,
    .least = 8 * kMegabyte,
    .most = 256 * kGigabyte,
    .default_text = "128mb",
    .doc = "Memory for the caches and write buffers of the durable store."};

}  // namespace kvferry::config
