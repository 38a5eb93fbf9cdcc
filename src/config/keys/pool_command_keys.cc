// The pool keys that control the handling of Redis commands, and the mappings below them.
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/pools/redis_command_reader.h"
#include "config/reader.h"

namespace kvferry::config {
namespace {

using Pool = PoolDraft;

constexpr Key<Pool> kPoolCommandKeys[] = {
    {{.name = "commands",
      .type = ValueType::Mapping,
      .doc = "[Descriptions](#commands) of commands that kvferry does not know. Others are learned "
             "from the servers' `COMMAND`.",
      .scope = Scope::RedisServers},
     {[](Pool& pool, const Value& value, Reader& reader) {
        read_commands(value, reader, pool.config.redis_clients.commands);
      },
      write_commands}},
    {{.name = "unknown_commands",
      .type = ValueType::Enum,
      .default_text = "first_key",
      .doc = "Policy for a command that neither kvferry nor a server knows; `first_key` routes it "
             "by its first argument.",
      .choices = kUnknownCommandsWords,
      .scope = Scope::RedisServers},
     {[](Pool& pool, const Value& value, Reader&) {
        pool.config.redis_clients.passes_unknown = value.choice == 0;
      },
      [](const PoolConfig& pool, const Writer& writer) {
        return writer.value(!pool.redis_clients.passes_unknown);
      }}},
    {{.name = "emulate",
      .type = ValueType::Mapping,
      .doc = "[Server identity](#emulation) that clients see.",
      .scope = Scope::RedisServers},
     {[](Pool& pool, const Value& value, Reader& reader) {
        read_emulation(value, reader, pool.config.redis_clients);
      },
      write_emulation}},
    {{.name = "max_args",
      .type = ValueType::Int,
      .least = 16,
      .most = kInt32Max,
      .default_text = "1048576",
      .doc = "Maximum arguments per request. A client that exceeds it is closed.",
      .scope = Scope::RedisServers},
     kClientField<&RedisClientOptions::args_max>},
    {{.name = "max_bulk",
      .type = ValueType::Bytes,
      .least = kMegabyte / 16,
      .most = 64 * kGigabyte,
      .default_text = "512mb",
      .doc = "Maximum size of an argument. A client that exceeds it is closed.",
      .scope = Scope::RedisServers},
     kClientField<&RedisClientOptions::bulk_bytes_max>},
    {{.name = "max_request_bytes",
      .type = ValueType::Bytes,
      .least = kMegabyte / 16,
      .most = 64 * kGigabyte,
      .default_text = "512mb",
      .doc = "Maximum size of a buffered request, which may briefly count threefold against "
             "`memory_limit`. Values of single-key commands are streamed at any size.",
      .scope = Scope::RedisServers},
     kClientField<&RedisClientOptions::request_bytes_max>},
    {{.name = "split_batch",
      .type = ValueType::Int,
      .most = kInt32Max,
      .default_text = "0",
      .doc = "Maximum keys per request to a server when a command is split; 0 is unlimited.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::split_batch>},
    {{.name = "tracking_table_keys",
      .type = ValueType::Int,
      .least = 1,
      .most = kInt32Max,
      .default_text = "1000000",
      .doc = "Maximum keys tracked per worker, for `CLIENT TRACKING` and near caches. Beyond it, "
             "the oldest is invalidated.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::tracking_table_keys>},
    {{.name = "split_msetnx",
      .type = ValueType::Enum,
      .default_text = "off",
      .doc = "`nonatomic` splits `MSETNX` across servers. It returns 1 if all succeed, and does "
             "not roll back otherwise.",
      .choices = kSplitMsetnxWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::splits_msetnx>},
    {{.name = "keyless_scripts",
      .type = ValueType::Enum,
      .default_text = "refuse",
      .doc = "Where a pool of several shards runs scripts and functions without keys: on the "
             "`first` live server, on `any` in rotation, or on `all`, returning the first server's "
             "reply if none fails.",
      .choices = kKeylessScriptsWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::keyless_scripts>},
    {{.name = "script_cache_bytes",
      .type = ValueType::Bytes,
      .most = kGigabyte,
      .default_text = "16mb",
      .doc = "Size of the LRU cache of scripts for `EVALSHA`; 0 disables it.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::script_cache_bytes>},
    {{.name = "sync_functions",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "kvferry copies functions (`FUNCTION LOAD`) from an existing server to one that joins "
             "or restarts.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::syncs_functions>},
    {{.name = "wait",
      .type = ValueType::Enum,
      .default_text = "refuse",
      .doc = "`lanes` sends `WAIT` and `WAITAOF` to all primaries and returns the smallest count.",
      .choices = kWaitWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::serves_wait>},
    {{.name = "wait_max",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "1s",
      .doc = "Upper bound on the timeout of `WAIT`.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::wait_max>},
    {{.name = "scan_strict",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "Whether `SCAN` refuses a cursor that was issued for another server list. Otherwise "
             "it continues, and may miss keys.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::is_scan_strict>},
};

}  // namespace

std::span<const Key<PoolDraft>> pool_command_keys() {
  return kPoolCommandKeys;
}

}  // namespace kvferry::config
