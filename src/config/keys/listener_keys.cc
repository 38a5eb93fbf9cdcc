// The table of the keys of an entry of `listen`, and the reserved keys.
#include <cstdint>
#include <fmt/format.h>
#include <vector>

#include "config/access_reader.h"
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/ring/dynomite_reader.h"
#include "config/routes/lua_reader.h"
#include "config/tls_reader.h"

namespace kvferry::config {
namespace {

void set_tag(ListenerDraft& listener, const Value& value, Reader& reader) {
  if (value.text.empty() || value.text.size() > kTagBytesMax) {
    reader.fail_value(
        value, "E-range",
        fmt::format("'tag' must have 1 to {} bytes, found {}", kTagBytesMax, value.text.size()));
    return;
  }
  listener.config.tag = value.text;
}

constexpr Key<ListenerDraft> kListenerKeys[] = {
    {{.name = "address", .type = ValueType::Endpoint, .doc = "The address to listen on. Required."},
     kField<ListenerDraft, &ListenerOptions::endpoint>},
    {{.name = "backlog",
      .type = ValueType::Int,
      .least = 1,
      .most = 65535,
      .default_text = "that of the pool",
      .doc = "Length of this listener's accept queue."},
     {read_to_draft<&ListenerDraft::backlog>,
      write_field<ListenerDraft, &ListenerOptions::backlog>}},
    {{.name = "max_clients",
      .type = ValueType::Int,
      .most = 1000000,
      .default_text = "client_connections of the pool",
      .doc = "Maximum clients; 0 is unlimited."},
     {read_to_draft<&ListenerDraft::max_clients>,
      write_field<ListenerDraft, &ListenerOptions::max_clients>}},
    {{.name = "admin",
      .type = ValueType::Bool,
      .default_text = "true for protocol: store, otherwise false",
      .doc = "Whether all clients may run [administrative commands](../security.md#users) such as "
             "`flush_all`."},
     kField<ListenerDraft, &ListenerOptions::is_admin>},
    {{.name = "protocol",
      .type = ValueType::Enum,
      .default_text = "that of the pool; auto for protocol: store",
      .doc =
          "Client protocol. `auto`, only for a cache or a durable store, chooses Redis if a client "
          "begins with `*` or a capital letter.",
      .choices = kListenerProtocolWords},
     kField<ListenerDraft, &ListenerOptions::protocol>},
    {{.name = "allow", .type = ValueType::List, .doc = "Additions to the pool's list."},
     kParsedField<ListenerDraft, read_open_commands, &ListenerOptions::allow>},
    {{.name = "deny", .type = ValueType::List, .doc = "Additions to the pool's list."},
     kParsedField<ListenerDraft, read_denied_commands, &ListenerOptions::deny>},
    {{.name = "tls",
      .type = ValueType::Mapping,
      .hint = "write tls: {cert: FILE, key: FILE}",
      .doc = "[TLS for clients](#tls-of-a-listener)."},
     {[](ListenerDraft& listener, const Value& value, Reader& reader) {
        read_tls(value, net::TlsRole::Server, reader, listener.config.tls);
      },
      [](const ListenerOptions& listener, const Writer& writer) {
        return write_tls(listener.tls, writer);
      }}},
    {{.name = "tag",
      .type = ValueType::Text,
      .doc = "Name, of 1 to 8 bytes, by which a Lua script routes this listener."},
     {set_tag, write_field<ListenerDraft, &ListenerOptions::tag>}},
};

constexpr ReservedKey kReservedListenerKeys[] = {{"proxy_protocol"}};

constexpr std::string_view kRenameHint =
    "for Redis, the route 'rename' changes key prefixes; write it in kvferry: routes:";

constexpr ReservedKey kFuturePoolKeys[] = {
    {.name = "near_cache",
     .hint = "put the route 'nearcache' before the pool, in kvferry: routes:"},
    {.name = "coalesce", .hint = "put the route 'coalesce' before the pool, in kvferry: routes:"},
    {.name = "mirror", .hint = "the route 'split' mirrors requests; write it in kvferry: routes:"},
    {.name = "key_prefix", .hint = kRenameHint},
    {.name = "strip_prefix", .hint = kRenameHint},
    {.name = "hot_threshold", .hint = "write it under kvferry: hot_keys:, for all pools"},
    {.name = "hot_action"},
    {.name = "share_connections"},
};

}  // namespace

std::span<const Key<ListenerDraft>> listener_keys() {
  return kListenerKeys;
}

std::span<const ReservedKey> reserved_listener_keys() {
  return kReservedListenerKeys;
}

std::span<const ReservedKey> reserved_pool_keys() {
  static const std::vector<ReservedKey> kAll = [] {
    std::vector<ReservedKey> all(std::begin(kFuturePoolKeys), std::end(kFuturePoolKeys));
    for (const Key<NodeDraft>& key : node_keys()) {
      if (!has_key(pool_keys(), key.info.name)) {
        all.push_back({key.info.name, Dialect::Dynomite});
      }
    }
    return all;
  }();
  return kAll;
}

}  // namespace kvferry::config
