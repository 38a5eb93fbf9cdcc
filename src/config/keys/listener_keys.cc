// The table of the keys of an entry of `listen`, and the keys of pools that wait for their time.
#include <cstdint>
#include <fmt/format.h>

#include "config/access_reader.h"
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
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
     {[](ListenerDraft& listener, const Value& value, Reader&) {
        listener.backlog = static_cast<std::uint32_t>(value.number);
      },
      write_field<ListenerDraft, &ListenerOptions::backlog>}},
    {{.name = "max_clients",
      .type = ValueType::Int,
      .most = 1000000,
      .default_text = "client_connections of the pool",
      .doc = "Maximum clients; 0 is unlimited."},
     {[](ListenerDraft& listener, const Value& value, Reader&) {
        listener.max_clients = static_cast<std::uint32_t>(value.number);
      },
      write_field<ListenerDraft, &ListenerOptions::max_clients>}},
    {{.name = "admin",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether clients may run administrative commands such as `flush_all`."},
     kField<ListenerDraft, &ListenerOptions::is_admin>},
    {{.name = "protocol",
      .type = ValueType::Enum,
      .default_text = "that of the pool; auto for protocol: store",
      .doc = "Client protocol. `auto`, for the embedded store only, takes a first byte of `*` for "
             "Redis.",
      .choices = kListenerProtocolWords},
     kField<ListenerDraft, &ListenerOptions::protocol>},
    {{.name = "allow", .type = ValueType::List, .doc = "Additions to the pool's list."},
     {[](ListenerDraft& listener, const Value& value, Reader& reader) {
        read_open_commands(value, reader, listener.config.allow);
      },
      write_field<ListenerDraft, &ListenerOptions::allow>}},
    {{.name = "deny", .type = ValueType::List, .doc = "Additions to the pool's list."},
     {[](ListenerDraft& listener, const Value& value, Reader& reader) {
        read_denied_commands(value, reader, listener.config.deny);
      },
      write_field<ListenerDraft, &ListenerOptions::deny>}},
    {{.name = "tls", .type = ValueType::Mapping, .doc = "[TLS for clients](#tls-of-a-listener)."},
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

constexpr ReservedKey kReservedPoolKeys[] = {
    // Ours, for later versions.
    {"user"},
    {"password"},
    {"near_cache"},
    {"coalesce"},
    {"hot_threshold"},
    {"hot_action"},
    {"mirror"},
    {"key_prefix"},
    {"strip_prefix"},
    {"share_connections"},
    // Dynomite's.
    {"dyn_listen", Dialect::Dynomite},
    {"advertise", Dialect::Dynomite},
    {"peer_auth", Dialect::Dynomite},
    {"gossip_compat", Dialect::Dynomite},
    {"stats_listen", Dialect::Dynomite},
    {"stats_interval", Dialect::Dynomite},
    {"data_store", Dialect::Dynomite},
    {"store", Dialect::Dynomite},
    {"dyn_read_timeout", Dialect::Dynomite},
    {"dyn_write_timeout", Dialect::Dynomite},
    {"dyn_seed_provider", Dialect::Dynomite},
    {"dyn_seeds", Dialect::Dynomite},
    {"dyn_port", Dialect::Dynomite},
    {"dyn_connections", Dialect::Dynomite},
    {"rack", Dialect::Dynomite},
    {"datacenter", Dialect::Dynomite},
    {"tokens", Dialect::Dynomite},
    {"gos_interval", Dialect::Dynomite},
    {"enable_gossip", Dialect::Dynomite},
    {"secure_server_option", Dialect::Dynomite},
    {"pem_key_file", Dialect::Dynomite},
    {"recon_key_file", Dialect::Dynomite},
    {"recon_iv_file", Dialect::Dynomite},
    {"env", Dialect::Dynomite},
    {"conn_msg_rate", Dialect::Dynomite},
    {"read_consistency", Dialect::Dynomite},
    {"write_consistency", Dialect::Dynomite},
    {"mbuf_size", Dialect::Dynomite},
    {"max_msgs", Dialect::Dynomite},
    {"datastore_connections", Dialect::Dynomite},
    {"local_peer_connections", Dialect::Dynomite},
    {"remote_peer_connections", Dialect::Dynomite},
    {"read_repairs_enabled", Dialect::Dynomite},
    {"distribution_shadow", Dialect::Dynomite},
    {"redis_requirepass", Dialect::Dynomite},
    {"noxu_path", Dialect::Dynomite},
    {"recon_interval_seconds", Dialect::Dynomite},
    {"peer_tls_cert", Dialect::Dynomite},
    {"peer_tls_key", Dialect::Dynomite},
    {"peer_tls_ca", Dialect::Dynomite},
    {"peer_tls_profiles", Dialect::Dynomite},
    {"enable_hinted_handoff", Dialect::Dynomite},
    {"hint_ttl_seconds", Dialect::Dynomite},
    {"hint_store_max_bytes", Dialect::Dynomite},
    {"hint_drain_interval_ms", Dialect::Dynomite},
    {"log_format", Dialect::Dynomite},
    {"observability", Dialect::Dynomite},
    {"bucket_types", Dialect::Dynomite},
    {"default_bucket_type", Dialect::Dynomite},
    {"riak", Dialect::Dynomite},
    {"convergence", Dialect::Dynomite},
    {"ordering_datacenter", Dialect::Dynomite},
    {"version_db", Dialect::Dynomite},
    {"version_memory_limit", Dialect::Dynomite},
    {"hint_dir", Dialect::Dynomite},
    {"hint_sync_interval", Dialect::Dynomite},
    {"repair_interval", Dialect::Dynomite},
    {"sweep_interval", Dialect::Dynomite},
    {"scrub_interval", Dialect::Dynomite},
    {"repair_rate", Dialect::Dynomite},
    {"repair_value_max", Dialect::Dynomite},
};

}  // namespace

std::span<const Key<ListenerDraft>> listener_keys() {
  return kListenerKeys;
}

std::span<const ReservedKey> reserved_listener_keys() {
  return kReservedListenerKeys;
}

std::span<const ReservedKey> reserved_pool_keys() {
  return kReservedPoolKeys;
}

}  // namespace kvferry::config
