#include "config/document.h"

#include <algorithm>
#include <fmt/format.h>
#include <span>
#include <string_view>

#include "config/keys/key_table.h"
#include "config/keys/observation_keys.h"
#include "config/lua_reader.h"
#include "config/reader.h"
#include "config/redis_command_reader.h"
#include "config/ring/dynomite_reader.h"
#include "config/route_reader.h"
#include "config/scalar.h"

namespace kvferry::config {
namespace {

constexpr std::string_view kHead = R"(# Configuration

<!-- Made from the tables of keys in src/config by `kvferry config keys`; a test keeps both equal. Edit the tables. -->

`kvferry -c FILE` reads YAML. twemproxy's `nutcracker.yml` with memcached pools works unchanged, and our own keys may be
added to its pools. `kvferry check FILE` says whether a file is right and what is wrong with it; `kvferry explain -c FILE KEY`
follows a key through `routes` and says which server it belongs to, and why; `kvferry config show -c FILE` prints every setting with its defaults, and
`kvferry config convert -c FILE` rewrites a file in our own form.

`check` also reads the secrets, keys and certificates that the file names, runs its Lua scripts, and looks up the host names of its
listeners. A secret, ring key or script file that is missing on this machine is warning W48, so that a build machine can check
a server's files. On the server, run `check --strict` with the service's user, directory and environment: W48 is then an error.
`check` binds no address and contacts no server, so it cannot tell whether a port is free or an address belongs to this host.

## Shape of a file

A file is one mapping. The key `kvferry` holds what concerns the whole process. Every other key is the name of a pool:
listeners for clients, and the servers behind them.

```yaml
cache:
  listen: 127.0.0.1:22121
  hash: fnv1a_64
  distribution: ketama
  timeout: 400
  servers:
    - 10.0.0.1:11211:1
    - 10.0.0.2:11211:1
```

Several files make one configuration: `-c a.yml -c b.yml`, or `-c DIRECTORY` for all its `*.yml` in the order of their names.
A pool stands in one file, and so does each setting of the process.

## Dialects

A pool has a dialect, which sets its defaults. `dialect:` names it; without that key

- a pool with a key that only Dynomite has is a node of a Dynomite ring ([rings](cluster.md)); a file has at most one;
- a pool with `protocol:` is in our own dialect;
- every other pool is in nutcracker's.

Our keys may be used in nutcracker pools. The weight of a server may be left out, and port 0 (any free port) may be listened
on, in our own dialect only. In nutcracker pools, a number that twemproxy accepts but that is outside the range of its key is
clamped with a warning.

## Values

YAML 1.2 in block and flow style with quotes, comments, anchors and aliases; one document of at most 1 MiB, nested at most
16 deep. Tabs for indentation, tags, merge keys and further documents are refused. Values are taken as they are written: `yes` is no
boolean and `1e3` no number. A key given twice, a key without a value and an unknown key are errors.

Configuration, password, user, seed and script files may be UTF-8, with or without a byte order mark, or UTF-16 with one. Lines may end
in LF or CRLF. Empty lines around the secret in a file are ignored; spaces on its line belong to it.

| type | is written |
|---|---|
| bool | `true` or `false`; `True` and `TRUE` are read too |
| number | decimal digits, in the range of the key |
| ms | milliseconds (`400`), or with a unit (`400ms`, `2s`, `5m`, `1h`) |
| duration | with a unit: `250ms`, `2s`, `5m`, `1h` |
| size | bytes, or with a unit of 1024: `16kb`, `16mb`, `2GB` |
| address | `host:port`, `[v6]:port`, `/path`, `/path 0660`; a listener binds the first address of a host name |
| route | the name of a pool, or a mapping with one key: `{failover: {children: [a, b]}}` |
| server | `host:port:weight`, `/path:weight`, either with a blank and a name behind it |
| secret | the text, or `file:/path`, or `env:NAME`; hidden everywhere except in the output of `config convert` |

## Environment variables

A file that has `expand_env: true` under `kvferry:` may take values from the environment. In any other file, `${` is ordinary text.

```yaml
kvferry:
  expand_env: true
cache:
  listen: ${POD_IP:-127.0.0.1}:22121
  servers: ["${CACHE_HOST}:11211:1"]
```

| write | for |
|---|---|
| `${NAME}` | the value of the variable; it is an error if that is unset or empty |
| `${NAME:-text}` | the value, or else `text`, which may be empty and ends at the first `}` |
| `$${` | the characters `${` |

Variables are expanded after the YAML is parsed, in values but not in keys, so a variable cannot add a key or an entry of a list. Inside
`[ ]` or `{ }`, put the value in quotes. A variable may not contain control characters, and may contain spaces only if it is the whole value.

`config show` prints the results, and hides secrets as usual. `config convert` refuses such a file, because its output would contain them.
A reload uses the environment with which the process started.
)";

constexpr std::string_view kErrors = R"(
## Errors

Up to 20 errors are collected before the reader gives up; a YAML syntax error ends it at once. Each names file, line and column,
what is wrong and what is allowed, shows the line with a mark, and has at most one hint:

```
redis.yml:7:12: error: pool 'beta': 'timeout' must be a number of milliseconds from 0 to 86400000, or a duration such as 400ms
    7 |   timeout: -1
      |            ^^
  hint: leave the key out, or write 0, to wait for ever
```

`kvferry check --json FILE` prints them as an array of objects with file, line, column, severity, code, pool, key, message and
hint. Warnings and notices do not keep a configuration from being used.

No message quotes a secret. Lines show `***` in place of passwords and of the values of unknown keys, and a wrong rule of a user is
named by its position in the line.

| code | what it is about |
|---|---|
| E-yaml | the file is not YAML, or uses what is not understood |
| E-root | the file is no mapping of pools |
| E-unknown | a key that does not exist |
| E-dialect | a key of another dialect |
| E-dup | a key, pool, address or server name that is there twice |
| E-empty | a key without a value |
| E-bool, E-num, E-enum, E-tag, E-list, E-type | a value of the wrong kind |
| E-range | a value outside its limits, or one that contradicts another |
| E-addr, E-server, E-weight | an address or a server |
| E-missing | a key that must be there |
| E-unsupported | a key or value that this version does not have yet |
| E-acl | a rule of a user |
| E-env | a variable that is not set or cannot be used, or a malformed `${` |
| E-file | a file that cannot be read |
| E-lua | a script that does not load, or whose `mcp_config_pools` or `mcp_config_routes` fails (`check` only) |
| E-tls | a certificate, key, authority or list of ciphers that cannot be used |
| W10 | a server whose weight is so small that it gets no keys |
| W11 | a ketama ring that spreads keys more than 20 % off the weights |
| W12 | a no-break space, a typographic quote or a similar character outside a comment |
| W13 | a value of a nutcracker pool that twemproxy accepts and that is outside our range; the nearest one is used |
| W14 | a file in a configuration directory that is skipped because it ends with `.yaml` or `.YML` |
| W15 | `gutter_ttl` without `gutter` |
| W16 | a hash with too few bits for a ring, such as `crc32` with `ketama`: nearly all keys go to one server |
| W17 | `modula` or `jump` in a pool whose servers come from DNS |
| W18 | `zone` without a read policy that uses it |
| W24 | a key of a ring node that has no effect with the node's other settings |
| W25 | `ordering_datacenter: local` in a ring that has a datacenter named `local` |
| W26 | clients of the store's own listeners can select `version_db` |
| W40 | a file with a secret that others may read |
| W41 | a certificate that is not valid, or ends to be within 14 days |
| W42 | users are given, and clients that do not log in may do everything all the same |
| W43 | users are given, and a listener serves clients of memcached, who have none |
| W44 | users with limits may run scripts, inside of which servers do not know them |
| W45 | a secret from a file or variable that has a line break or a space at either end, or a password that is `***` |
| W46 | the directory of a log, a snapshot or a Unix socket does not exist (`check` only) |
| W47 | a warning about the settings of a script (`check` only) |
| W48 | a start on this machine would fail for lack of a secret, key or script file (`check` only; an error with `--strict`) |
| W49 | a `memory_limit` that the workers' own buffers would use up; it is raised (`check` only; the server logs it) |
| W60 | an entry of `commands` for a command that kvferry knows, which has no effect |
| W70 | a value with `${NAME}` in a file without `expand_env` |
| N01 | client_connections is honoured here; twemproxy ignores it |
| N02 | a pool without a timeout: a silent server blocks its clients for ever, as with twemproxy |
)";

std::string_view type_text(const KeyInfo& info) {
  switch (info.type) {
    case ValueType::Bool:
      return "bool";
    case ValueType::Int:
      return "number";
    case ValueType::Millis:
      return "ms";
    case ValueType::Duration:
      return "duration";
    case ValueType::Bytes:
      return "size";
    case ValueType::Enum:
    case ValueType::EnumOrMapping:
      return "one of";
    case ValueType::Text:
      return "text";
    case ValueType::TwoBytes:
      return "two bytes";
    case ValueType::Secret:
      return "secret";
    case ValueType::Endpoint:
      return "address";
    case ValueType::Mapping:
      return "mapping";
    case ValueType::Servers:
      return "list of servers";
    case ValueType::List:
      return "list";
    case ValueType::Route:
      return "route";
    case ValueType::Routes:
      return "list or mapping of routes";
    case ValueType::Listen:
      break;
  }
  return "address or list";
}

std::string range_text(const KeyInfo& info) {
  switch (info.type) {
    case ValueType::Int:
      return fmt::format("number, {} to {}", info.least, info.most);
    case ValueType::Millis:
    case ValueType::Duration:
      return fmt::format("{}, {} to {}", type_text(info), millis_text(info.least),
                         millis_text(info.most));
    case ValueType::Bytes:
      return fmt::format("size, {} to {}", bytes_text(static_cast<std::uint64_t>(info.least)),
                         bytes_text(static_cast<std::uint64_t>(info.most)));
    case ValueType::Secret:
      return fmt::format("secret, {} to {} bytes", info.least, info.most);
    case ValueType::Enum:
      return fmt::format("one of {}", join(info.choices));
    case ValueType::EnumOrMapping:
      return fmt::format("one of {}, or a mapping", join(info.choices));
    default:
      return std::string(type_text(info));
  }
}

std::string default_text(const KeyInfo& info) {
  std::string out(info.default_text);
  if (!info.nutcracker_default_text.empty()) {
    out += fmt::format("; nutcracker pools: {}", info.nutcracker_default_text);
  }
  return out.empty() ? "none" : out;
}

std::string row(const KeyInfo& info) {
  return fmt::format("| `{}` | {} | {} | {} |\n", info.name, range_text(info), default_text(info),
                     info.doc);
}

constexpr std::string_view kTableHead = "| key | type | default | meaning |\n|---|---|---|---|\n";

template <typename Target>
std::string table(std::string_view title, std::string_view intro,
                  std::span<const Key<Target>> keys) {
  std::string out = fmt::format("\n## {}\n\n{}\n\n{}", title, intro, kTableHead);
  for (const Key<Target>& key : keys) {
    out += row(key.info);
  }
  return out;
}

std::string pool_table(std::string_view title, std::string_view intro, Origin origin) {
  std::string out = fmt::format("\n## {}\n\n{}\n\n{}", title, intro, kTableHead);
  for (const Key<PoolDraft>& key : pool_keys()) {
    if (key.info.origin == origin) {
      out += row(key.info);
    }
  }
  return out;
}

constexpr std::string_view kLuaIntro =
    R"(Keys of `kvferry: lua:`. Its listeners serve clients as those of `kvferry memcached -o proxy_config=FILE` do: [lua.md](lua.md) has the
functions of scripts, and [what is different here](lua.md#with-pools-of-a-yaml-file). Scripts reach the pools of the file by
`mcp.named_pool`. A reload runs the scripts again; `file` and `arg` themselves change with a restart only.)";

constexpr std::string_view kRoutesIntro =
    R"(Keys of an entry of `kvferry: routes:`. An entry is a listener whose requests are not all for one pool: native routes, those of
[routelib.md](routelib.md), decide. A route is the name of a pool, or a mapping with one key, its kind; routes may be children of
routes. A pool that routes name needs no listener of its own. [examples/routes.yml](../examples/routes.yml) is a file to begin with.

A get with several keys stays one request for each server when one pool is to have all keys; else each key is asked for by itself.
A value is kept whole while it passes a route. `flush_all` and other commands without a key are for pools, and are refused here.

With `protocol: redis` clients, pools and routes are of Redis; the embedded store may stand behind both kinds.
[redis.md](redis.md#routes) says what becomes of commands with several keys.)";

constexpr std::string_view kConvergenceIntro =
    R"(Keys of a [ring node](cluster.md). Only `convergence: on` gives the others an effect, and changing any of them then needs a restart.
So does changing the `n_val` or `ordering_datacenter` that a bucket type gives to its keys.

`convergence: on` is refused with `gossip_compat: c`, and with a store pool that has `on_return: flush` or any `on_down` but `keep`.
`conn_msg_rate`, `local_peer_connections` and `remote_peer_connections` do not apply to versioned requests.
`kvferry ring FILE...` reports files that disagree on the settings that must be equal on all nodes.)";

std::string routes_table() {
  std::string out = table("Routes", kRoutesIntro, route_entry_keys());
  out += "\n| route | what it does |\n|---|---|\n";
  for (const RouteKindInfo& kind : route_kinds()) {
    out += fmt::format("| `{}` | {} |\n", kind.word, kind.doc);
  }
  out += "\n| route | argument | type | default | meaning |\n|---|---|---|---|---|\n";
  for (const RouteKindInfo& kind : route_kinds()) {
    for (const Key<RouteDraft>& key : kind.keys) {
      out += fmt::format("| `{}` {}", kind.word, row(key.info));
    }
  }
  return out;
}

}  // namespace

std::string configuration_document() {
  std::string out(kHead);
  out += pool_table("Keys of a pool that twemproxy has", "Names and meanings are twemproxy's.",
                    Origin::Twemproxy);
  out += pool_table("Keys of a pool that are ours", "They may be added to nutcracker pools.",
                    Origin::Kvferry);
  out += table("Commands",
               "Keys of an entry of `commands` in a pool of Redis servers: `commands: {json.get: "
               "{first: 1, readonly: true}}`.",
               command_keys());
  out += table("Emulation", "Keys of `emulate` in a pool of Redis servers.", emulation_keys());
  out += table("Listeners", "Keys of an entry of `listen` that is a mapping.", listener_keys());
  out += table("TLS of a listener",
               "Keys of `tls` in an entry of `listen`. Files are named from the directory that "
               "kvferry was started in. A reload reads them again, for connections that are made "
               "from then on.",
               listener_tls_keys());
  out += table("TLS to servers", "Keys of `tls` in a pool.", server_tls_keys());
  out += table("The process", "Keys of `kvferry:`.", process_keys());
  out += table("Log", "Keys of `kvferry: log:`.", log_keys());
  out += table("Admin", "Keys of `kvferry: admin:`.", admin_keys());
  out += table("Store", "Keys of `kvferry: store:`.", store_keys());
  out += table("Hot keys", "Keys of `kvferry: hot_keys:`.", hot_key_keys());
  out += table("Tracing", "Keys of `observability:`, under `kvferry:` or in a ring node's block.",
               tracing_keys());
  out += routes_table();
  out += table("Lua", kLuaIntro, lua_keys());
  out += table("Convergence", kConvergenceIntro, convergence_keys());
  out += kErrors;
  return out;
}

}  // namespace kvferry::config
