// RocksApi: the functions of RocksDB's C interface, which are loaded at their first use.
//
// Linking the library would add about 8 MB of resident memory and several milliseconds of start
// time to every process, including those that only proxy.
//
// Threads: any. The library stays loaded until the process ends.
#pragma once

#include <rocksdb/c.h>

#include "core/base/result.h"

// clang-format off
#define KVF_ROCKSDB_FUNCTIONS(X)                                                                  \
  X(cancel_all_background_work) X(checkpoint_create) X(checkpoint_object_create)                  \
  X(checkpoint_object_destroy) X(close) X(compact_range_opt) X(compactoptions_create)             \
  X(compactoptions_destroy) X(compactoptions_set_bottommost_level_compaction)                     \
  X(compactoptions_set_exclusive_manual_compaction) X(create_iterator) X(create_snapshot)         \
  X(delete_file_in_range) X(disable_manual_compaction) X(envoptions_create) X(envoptions_destroy) \
  X(free) X(get_options_from_string) X(get_pinned) X(ingest_external_file)                        \
  X(ingestexternalfileoptions_create) X(ingestexternalfileoptions_destroy)                        \
  X(ingestexternalfileoptions_set_move_files) X(iter_destroy) X(iter_get_error) X(iter_key)       \
  X(iter_next) X(iter_seek) X(iter_valid) X(iter_value) X(open_column_families)                   \
  X(options_create) X(options_destroy) X(options_set_db_log_dir) X(pinnableslice_destroy)         \
  X(pinnableslice_value) X(property_value) X(readoptions_create) X(readoptions_destroy)           \
  X(readoptions_set_fill_cache) X(readoptions_set_iterate_upper_bound)                            \
  X(readoptions_set_read_tier) X(readoptions_set_snapshot) X(release_snapshot) X(set_perf_level)  \
  X(sstfilewriter_create) X(sstfilewriter_delete) X(sstfilewriter_delete_range)                   \
  X(sstfilewriter_destroy) X(sstfilewriter_finish) X(sstfilewriter_open) X(sstfilewriter_put)     \
  X(write) X(writebatch_create) X(writebatch_delete) X(writebatch_delete_range)                   \
  X(writebatch_destroy) X(writebatch_put) X(writeoptions_create) X(writeoptions_destroy)          \
  X(writeoptions_disable_WAL) X(writeoptions_set_sync) X(disable_file_deletions)                  \
  X(enable_file_deletions) X(open_for_read_only_column_families) X(batched_multi_get_cf)          \
  X(column_family_handle_destroy) X(approximate_sizes)
// clang-format on

namespace kvferry::durable {

struct RocksApi {
// NOLINTNEXTLINE(bugprone-macro-parentheses): the argument is the name of a member
#define KVF_ROCKSDB_MEMBER(name) decltype(&rocksdb_##name) name = nullptr;
  // NOLINTNEXTLINE(readability-identifier-naming): the names are those of RocksDB
  KVF_ROCKSDB_FUNCTIONS(KVF_ROCKSDB_MEMBER)
#undef KVF_ROCKSDB_MEMBER
};

/// Loads the library unless it is loaded. The pointer is never null.
base::Result<const RocksApi*> load_rocksdb();

}  // namespace kvferry::durable
