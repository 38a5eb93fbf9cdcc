// The tables of `kvferry:` and of the mappings inside it.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "config/access_reader.h"
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/flash_keys.h"
#include "config/keys/key_table.h"
#include "config/keys/observation_keys.h"
#include "config/reader.h"
#include "config/routes/lua_reader.h"
#include "config/routes/route_writer.h"
#include "config/syntax/scalar.h"
#include "config/syntax/variables.h"
#include "config/tls_reader.h"

namespace kvferry::config {
namespace {

using Process = ProcessOptions;

constexpr std::int64_t kKilobyte = 1 << 10;
constexpr std::int64_t kWorkersMax = 256;

void set_workers(Process& process, const Value& value, Reader& reader) {
  if (value.text == "auto") {
    process.workers = 0;
    return;
  }
  const WholeNumber number = parse_whole(value.text);
  if (number.state != WholeNumber::State::Good || number.value < 1 || number.value > kWorkersMax) {
    reader.fail_value(value, "E-range",
                      "'workers' must be auto or from 1 to 256, found '" + value.text + "'");
    return;
  }
  process.workers = static_cast<std::uint32_t>(number.value);
}

constexpr base::Micros kBatchingMax = base::Millis(5);

void set_batching(Process& process, const Value& value, Reader& reader) {
  const std::string& text = value.text;
  if (text == "auto" || text == "off") {
    process.batching = text == "off" ? std::optional(base::Micros(0)) : std::nullopt;
    return;
  }
  const WholeNumber number = parse_micros(text);
  if (number.state != WholeNumber::State::Good || number.value < 1 ||
      number.value > kBatchingMax.count()) {
    reader.fail_value(value, "E-range",
                      "'batching' must be auto, off, or a time from 1us to 5ms such as 200us, "
                      "found '" +
                          value.text + "'");
    return;
  }
  process.batching = base::Micros(number.value);
}

YamlValue write_batching(const Process& process, const Writer& /*writer*/) {
  if (!process.batching) {
    return yaml_plain("auto");
  }
  const std::int64_t micros = process.batching->count();
  return yaml_plain(micros == 0 ? std::string("off") : std::to_string(micros) + "us");
}

/// The words with which messages name a mapping and its keys.
struct GroupName {
  std::string_view noun;
  std::string_view path;
};

template <typename Target>
void read_group(const Value& value, Reader& reader, std::span<const Key<Target>> keys,
                const GroupName& name, Target& target) {
  reader.read_mapping(*value.node, keys, {.noun = name.noun, .path = name.path, .is_process = true},
                      target);
}

void set_store(Process& process, const Value& value, Reader& reader) {
  read_group(value, reader, store_keys(), {"'store'", "store."}, process.store);
  if (reader.error_count() != 0) {
    return;
  }
  if (std::string conflict = find_flash_conflict(process.store, false); !conflict.empty()) {
    reader.fail(*value.key_node, "E-range", "flash", std::move(conflict));
  } else if (std::string idle = find_idle_flash_settings(process.store.flash, false);
             !idle.empty() && value.node->find("flash") != nullptr) {
    reader.note(Severity::Notice, *value.key_node, "N04", "flash", std::move(idle));
  }
}

void set_admin(Process& process, const Value& value, Reader& reader) {
  if (!process.admin) {
    process.admin.emplace();
  }
  read_group(value, reader, admin_keys(), {"'admin'", "admin."}, *process.admin);
}

YamlValue write_admin(const Process& process, const Writer& writer) {
  return process.admin ? writer.block_mapping(admin_keys(), *process.admin) : YamlValue();
}

YamlValue write_users(const Process& process, const Writer& writer) {
  std::vector<YamlValue> items;
  items.reserve(process.users.size());
  for (const UserLine& line : process.users) {
    items.push_back(yaml_scalar(writer.user_text(line)));
  }
  return yaml_block_list(items);
}

constexpr Key<Process> kProcessKeys[] = {
    {{.name = "workers",
      .type = ValueType::Text,
      .default_text = "auto",
      .doc = "Worker threads: 1 to 256, or `auto` for one per CPU within the cgroup quota, and at "
             "most one per 4mb of `memory_limit`. Each uses 2mb to 4mb of that limit."},
     {set_workers,
      [](const Process& process, const Writer& writer) {
        return process.workers == 0 ? yaml_plain("auto") : writer.value(process.workers);
      }}},
    {{.name = "io",
      .type = ValueType::Enum,
      .default_text = "auto",
      .doc = "I/O engine; `auto` prefers io_uring.",
      .choices = kIoWords},
     kField<Process, &Process::io>},
    {{.name = "batching",
      .type = ValueType::Text,
      .default_text = "auto",
      .doc = "Wait between event-loop iterations, which saves CPU time. `auto` waits up to 500us, "
             "and only while all backends have queues or waiting raises throughput. `off` never "
             "waits. A time from `1us` to `5ms` applies even if it adds latency."},
     {set_batching, write_batching}},
    {{.name = "memory_limit",
      .type = ValueType::Bytes,
      .least = 16 * kMegabyte,
      .most = 1024 * kGigabyte,
      .default_text = "1gb",
      .doc = "Memory for requests, replies, transactions and subscriptions, excluding the store. "
             "Near it, new requests are refused."},
     kField<Process, &Process::memory_limit_bytes>},
    {{.name = "item_size_max",
      .type = ValueType::Bytes,
      .least = kKilobyte,
      .most = kGigabyte,
      .default_text = "1gb",
      .doc =
          "Largest value that pools, routes and rings forward for memcached clients. Stores have "
          "[their own limit](#store), and Redis pools have `max_bulk`."},
     kField<Process, &Process::item_bytes_max>},
    {{.name = "log", .type = ValueType::Mapping, .doc = "See [Log](#log)."},
     {[](Process& process, const Value& value, Reader& reader) {
        read_group(value, reader, log_keys(), {"'log'", "log."}, process.log);
      },
      [](const Process& process, const Writer& writer) {
        return writer.block_mapping(log_keys(), process.log);
      }}},
    {{.name = "admin",
      .type = ValueType::Mapping,
      .doc = "The [admin server](#admin), which is off without this setting."},
     {set_admin, write_admin}},
    {{.name = "store", .type = ValueType::Mapping, .doc = "See [Store](#store)."},
     {set_store,
      [](const Process& process, const Writer& writer) {
        return writer.block_mapping(store_keys(), process.store);
      }}},
    {{.name = "slowlog_us",
      .type = ValueType::Int,
      .least = -1,
      .most = kHourMillis * 1000,
      .default_text = "10000",
      .doc = "Slow log threshold in microseconds; 0 logs all requests, and -1 none."},
     kField<Process, &Process::slowlog_us>},
    {{.name = "monitor_rate",
      .type = ValueType::Int,
      .least = 1,
      .most = 1000000,
      .default_text = "1",
      .doc = "`MONITOR` shows one request in this many."},
     kField<Process, &Process::monitor_rate>},
    {{.name = "expose_keys",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether key reports, the log, `/slowlog` and memcached's slow log show key names, "
             "and the log quotes a server's malformed reply."},
     kField<Process, &Process::exposes_keys>},
    {{.name = "hot_keys", .type = ValueType::Mapping, .doc = "See [Hot keys](#hot-keys)."},
     {read_hot_keys, write_hot_keys}},
    {{.name = "observability", .type = ValueType::Mapping, .doc = "See [Tracing](#tracing)."},
     {read_tracing, [](const Process& process,
                       const Writer& writer) { return write_tracing(process.tracing, writer); }}},
    {{.name = "drain_timeout",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "30s",
      .doc = "Time that requests may take to finish at shutdown or a pool's removal."},
     kField<Process, &Process::drain_timeout>},
    {{.name = "shutdown_delay",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "0s",
      .doc = "Time that kvferry keeps serving after SIGTERM, with `/readyz` at 503."},
     kField<Process, &Process::shutdown_delay>},
    {{.name = "run_as",
      .type = ValueType::Text,
      .doc = "User that a root process becomes after reading the configuration, before opening "
             "other files or ports."},
     kField<Process, &Process::run_as>},
    {{.name = kExpandEnvKey,
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether this file expands [environment variables](#environment-variables)."},
     {[](Process& process, const Value& value, Reader&) {
        process.has_expanded_files = process.has_expanded_files || value.flag;
      },
      kNotWritten}},
    {{.name = "watch",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether a changed configuration file triggers a reload."},
     kField<Process, &Process::watch>},
    {{.name = "takeover_socket",
      .type = ValueType::Text,
      .doc = "Unix socket for upgrades in place. A new process with the same path takes over the "
             "listeners, clients and store, if it has the same files or shares a listener."},
     kField<Process, &Process::takeover_socket>},
    {{.name = "takeover_timeout",
      .type = ValueType::Duration,
      .least = 10,
      .most = kHourMillis,
      .default_text = "2s",
      .doc = "Time that an upgrade pauses clients for an unfinished request or transaction, or a "
             "stalled new process."},
     kField<Process, &Process::takeover_timeout>},
    {{.name = "reload_on_hup",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "SIGHUP reloads the configuration. With `false` it only reopens the log, as in "
             "twemproxy."},
     kField<Process, &Process::reload_on_hup>},
    {{.name = "routes",
      .type = ValueType::List,
      .hint = "each entry begins with - and has the keys listen, map and default",
      .doc = "See [Routes](#routes)."},
     // The loader reads this key and `lua`, since it knows which addresses are taken.
     {kNotStored, [](const Process& process,
                     const Writer& writer) { return write_routes(process.routes, writer); }}},
    {{.name = "lua", .type = ValueType::Mapping, .doc = "See [Lua](#lua)."},
     {kNotStored,
      [](const Process& process, const Writer& writer) {
        return process.lua ? writer.block_mapping(lua_keys(), *process.lua) : YamlValue();
      }}},
    {{.name = "users",
      .type = ValueType::List,
      .hint = "each entry is a text such as \"user app on >secret ~app:* +@all\"",
      .doc = "[Redis users](../security.md#users), as `ACL SETUSER` rules. A password may be "
             "`>file:/path` or `>env:NAME`."},
     {[](Process& process, const Value& value, Reader& reader) {
        reader.remember_users(*value.key_node);
        read_users(value, reader, process.users);
      },
      write_users}},
    {{.name = "acl_file",
      .type = ValueType::Text,
      .doc = "Redis ACL file, instead of `users`. Reloads and `ACL LOAD` read it, and `ACL SAVE` "
             "writes it."},
     {[](Process& process, const Value& value, Reader& reader) {
        reader.remember_users(*value.key_node);
        process.acl_file = value.text;
      },
      write_field<Process, &Process::acl_file>}},
};

constexpr Key<base::LogOptions> kLogKeys[] = {
    {{.name = "file", .type = ValueType::Text, .doc = "Log file; standard error by default."},
     kField<base::LogOptions, &base::LogOptions::file>},
    {{.name = "level",
      .type = ValueType::Enum,
      .default_text = "info",
      .doc = "Lowest severity that is logged.",
      .choices = kLogLevelWords},
     kField<base::LogOptions, &base::LogOptions::level>},
    {{.name = "format",
      .type = ValueType::Enum,
      .default_text = "default",
      .doc = "Text, or one JSON object per line.",
      .choices = kLogFormatWords},
     kField<base::LogOptions, &base::LogOptions::format>},
};

constexpr Key<AdminOptions> kAdminKeys[] = {
    {{.name = "listen",
      .type = ValueType::Endpoint,
      .doc = "Address of the HTTP server, such as `127.0.0.1:9115`. Required."},
     kField<AdminOptions, &AdminOptions::endpoint>},
    {{.name = "token",
      .type = ValueType::Secret,
      .least = 1,
      .most = 512,
      .doc = "Bearer token for all paths except `/healthz`, `/readyz` and the dashboard's files. "
             "On a ring node, the console's commands need it too."},
     kField<AdminOptions, &AdminOptions::token>},
    {{.name = "tls",
      .type = ValueType::Mapping,
      .hint = "write tls: {cert: FILE, key: FILE}",
      .doc = "HTTPS, with the [keys of a listener's TLS](#tls-of-a-listener). Only `/healthz` and "
             "`/readyz` then also answer in plain HTTP."},
     {[](AdminOptions& admin, const Value& value, Reader& reader) {
        read_tls(value, net::TlsRole::Server, reader, admin.tls);
      },
      [](const AdminOptions& admin, const Writer& writer) {
        return write_tls(admin.tls, writer);
      }}},
};

constexpr Key<StoreOptions> kStoreKeys[] = {
    {{.name = "memory",
      .type = ValueType::Bytes,
      .least = kMegabyte,
      .most = 1024 * kGigabyte,
      .default_text = "64mb",
      .doc = "Memory for items, beyond which old ones are evicted."},
     kField<StoreOptions, &StoreOptions::memory_bytes>},
    {{.name = "item_size_max",
      .type = ValueType::Bytes,
      .least = kKilobyte,
      .most = kGigabyte,
      .doc = "Largest item, which is a key, its value and 12 bytes. By default, it is 1mb in "
             "the cache, and 32mb in a durable store or a ring of them."},
     {[](StoreOptions& store, const Value& value, Reader& /*reader*/) {
        store_value(value, store.item_bytes_max);
        store.durable_item_bytes_max = store.item_bytes_max;
      },
      [](const StoreOptions& store, const Writer& writer) {
        return store.has_default_item_limits() ? YamlValue() : writer.value(store.item_bytes_max);
      }}},
    {{.name = "script_time_max",
      .type = ValueType::Duration,
      .least = 10,
      .most = kHourMillis,
      .default_text = "500ms",
      .doc = "CPU time of a [script](commands.md#scripts-in-the-store), during which other clients "
             "may wait. It does not apply to a ring."},
     kField<StoreOptions, &StoreOptions::script_time_max>},
    {{.name = "snapshot",
      .type = ValueType::Text,
      .doc = "File for a [warm start](../store.md#warm-start), written at a clean shutdown."},
     kField<StoreOptions, &StoreOptions::snapshot>},
    {{.name = "on_bad_snapshot",
      .type = ValueType::Enum,
      .default_text = "refuse",
      .doc = "Startup behaviour when the snapshot is unreadable.",
      .choices = kOnBadSnapshotWords},
     kField<StoreOptions, &StoreOptions::on_bad_snapshot>},
    {{.name = "snapshot_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = 24 * kHourMillis,
      .default_text = "1m",
      .doc = "Time limit for loading the snapshot, which then stays partial, and for writing it, "
             "which then leaves none."},
     kField<StoreOptions, &StoreOptions::snapshot_timeout>},
    {{.name = "flash", .type = ValueType::Mapping, .doc = "See [Flash tier](#flash-tier)."},
     {read_flash, write_flash}},
};

}  // namespace

std::span<const Key<ProcessOptions>> process_keys() {
  return kProcessKeys;
}

std::span<const Key<base::LogOptions>> log_keys() {
  return kLogKeys;
}

std::span<const Key<AdminOptions>> admin_keys() {
  return kAdminKeys;
}

std::span<const Key<StoreOptions>> store_keys() {
  return kStoreKeys;
}

}  // namespace kvferry::config
