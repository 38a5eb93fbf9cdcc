// The keys of a pool that say what becomes of commands of Redis, and the mappings below them.
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/reader.h"
#include "config/redis_command_reader.h"

namespace kvferry::config {
namespace {

using Pool = PoolDraft;

constexpr Key<Pool> kPoolCommandKeys[] = {
    {{.name = "commands",
      .type = ValueType::Mapping,
      .doc = "Commands that kvferry does not know, such as those of modules: a mapping from their "
             "names to the keys of the table \"Commands\". What is not named here is taken from "
             "what the servers tell of their commands (`COMMAND`).",
      .scope = Scope::RedisServers},
     {[](Pool& pool, const Value& value, Reader& reader) {
        read_commands(value, reader, pool.config.redis_clients.commands);
      },
      write_commands}},
    {{.name = "unknown_commands",
      .type = ValueType::Enum,
      .default_text = "first_key",
      .doc = "What becomes of a command that neither kvferry nor a server of the pool knows. "
             "first_key: its first argument is taken for its key, and the server of that says what "
             "is wrong. refuse: kvferry says so itself.",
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
      .doc = "What clients read of the server that they think they talk to; see the table "
             "\"Emulation\".",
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
      .doc = "Most arguments of a request. A client that announces more is told and closed.",
      .scope = Scope::RedisServers},
     kClientField<&RedisClientOptions::args_max>},
    {{.name = "max_bulk",
      .type = ValueType::Bytes,
      .least = kMegabyte / 16,
      .most = 64 * kGigabyte,
      .default_text = "512mb",
      .doc = "Largest argument of a request. A client that announces a larger one is told and "
             "closed.",
      .scope = Scope::RedisServers},
     kClientField<&RedisClientOptions::bulk_bytes_max>},
    {{.name = "max_request_bytes",
      .type = ValueType::Bytes,
      .least = kMegabyte / 16,
      .most = 64 * kGigabyte,
      .default_text = "512mb",
      .doc = "Largest request that is kept until it is whole, as those with several keys are. A "
             "larger one is refused. `memory_limit` bounds all of them together, and a request may "
             "take three times its size for a moment. A value of a command with one key is passed "
             "on while it comes, whatever its size.",
      .scope = Scope::RedisServers},
     kClientField<&RedisClientOptions::request_bytes_max>},
    {{.name = "split_batch",
      .type = ValueType::Int,
      .most = kInt32Max,
      .default_text = "0",
      .doc = "Most keys that one server is asked for at once when a command with many keys is "
             "split. With more it gets several requests, so that others have their turn between "
             "them. 0: any number.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::split_batch>},
    {{.name = "tracking_table_keys",
      .type = ValueType::Int,
      .least = 1,
      .most = kInt32Max,
      .default_text = "1000000",
      .doc = "Keys that each worker watches for `CLIENT TRACKING` and tracked near caches. Beyond "
             "that, the oldest key is invalidated.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::tracking_table_keys>},
    {{.name = "split_msetnx",
      .type = ValueType::Enum,
      .default_text = "off",
      .doc =
          "off: the keys of an MSETNX must be on one server. nonatomic: it is split, and answers "
          "1 when every server has set its keys; when one has not, those of others are set all "
          "the same.",
      .choices = kSplitMsetnxWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::splits_msetnx>},
    {{.name = "keyless_scripts",
      .type = ValueType::Enum,
      .default_text = "first",
      .doc =
          "Where a script or function without keys runs when there are several servers. first: on "
          "the first one that is up. any: on one after the other. all: on all; the answer is the "
          "first one's when none has failed. refuse: nowhere.",
      .choices = kKeylessScriptsWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::keyless_scripts>},
    {{.name = "script_cache_bytes",
      .type = ValueType::Bytes,
      .most = kGigabyte,
      .default_text = "16mb",
      .doc = "Memory for scripts that clients have sent, so that `EVALSHA` finds them on every "
             "server. Those that were not used for the longest go first. 0: none are kept.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::script_cache_bytes>},
    {{.name = "sync_functions",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "A server that joins the pool, or was started anew, gets the functions (`FUNCTION "
             "LOAD`) of the first one that has been there before.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::syncs_functions>},
    {{.name = "wait",
      .type = ValueType::Enum,
      .default_text = "refuse",
      .doc =
          "What becomes of `WAIT` and `WAITAOF`. lanes: all servers of the pool are asked how many "
          "of their replicas have what was written, each on a connection of its own, and the "
          "smallest number is the answer.",
      .choices = kWaitWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::serves_wait>},
    {{.name = "wait_max",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "1s",
      .doc = "How long `WAIT` may take, whatever its client says.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::wait_max>},
    {{.name = "scan_strict",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "true: `SCAN` refuses a cursor that was given out for another list of servers. false: "
             "it goes on as well as it can, and may miss keys.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::is_scan_strict>},
};

}  // namespace

std::span<const Key<PoolDraft>> pool_command_keys() {
  return kPoolCommandKeys;
}

}  // namespace kvferry::config
