// The table of the keys of a node of a ring.
#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "config/access_reader.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/keys/observation_keys.h"
#include "config/pools/pool_reader.h"
#include "config/reader.h"
#include "config/ring/durable_node_keys.h"
#include "config/ring/dynomite_reader.h"
#include "config/ring/dynomite_writer.h"
#include "config/ring/managed_node_keys.h"
#include "config/ring/seed_reader.h"
#include "config/tls_reader.h"

namespace kvferry::config {
namespace {

using ring::NodeConfig;

constexpr std::int64_t kPathBytesMax = 4096;

// In the order of ring::KeyHash.
constexpr std::array<std::string_view, 15> kNodeHashWords = {
    "one_at_a_time", "md5",      "crc16",   "crc32",          "crc32a",
    "fnv1_64",       "fnv1a_64", "fnv1_32", "fnv1a_32",       "hsieh",
    "murmur",        "jenkins",  "murmur3", "murmur3_x64_64", "cluster_slot"};
// The first two words are in the order of ring::Distribution, and the rest are aliases.
constexpr std::array<std::string_view, 6> kNodeDistributionWords = {
    "vnode", "random_slicing", "random-slicing", "ketama", "modula", "random"};
constexpr std::size_t kFirstLegacyWord = 3;
constexpr std::array<std::string_view, 8> kDataStoreWords = {
    "0", "redis", "valkey", "1", "memcache", "memcached", "2", "noxu"};
constexpr std::size_t kFirstMemcacheWord = 3;
constexpr std::size_t kFirstNoxuWord = 6;
constexpr std::array<std::string_view, 1> kLaterDataStoreWords = {"dyniak"};
// In the order of ring::SeedProvider.
constexpr std::array<std::string_view, 5> kSeedProviderWords = {
    "simple_provider", "florida_provider", "dns_provider", "file_provider", "etcd_provider"};
// In the order of ring::SecureOption.
constexpr std::array<std::string_view, 4> kSecureWords = {"none", "rack", "datacenter", "all"};
constexpr std::array<std::string_view, 5> kNodeLogWords = {"default", "rfc5424", "rfc3164", "json",
                                                           "ndjson"};
constexpr std::size_t kFirstJsonWord = 3;
constexpr std::array<std::string_view, 1> kTransportWords = {"tcp"};
constexpr std::array<std::string_view, 1> kLaterTransportWords = {"quic"};
constexpr std::array<std::string_view, 1> kMembershipWords = {"gossip"};
constexpr std::array<std::string_view, 1> kLaterMembershipWords = {"swim"};
constexpr std::array<std::string_view, 2> kReadFailoverWords = {"local_dc", "off"};
constexpr std::array<std::string_view, 2> kGossipCompatWords = {"none", "c"};
constexpr std::array<std::string_view, 2> kPeerAuthWords = {"none", "strict"};
// In the order of ring::PeerTlsStage.
constexpr std::array<std::string_view, 3> kPeerTlsStageWords = {"accept", "connect", "require"};
constexpr std::array<std::string_view, 1> kNodeDialectWords = {"dynomite"};

NodeConfig& config(NodeDraft& draft) {
  return draft.file.node;
}

void set_address(const Value& value, Reader& reader, ring::NodeAddress& address) {
  const Endpoint& endpoint = value.endpoint;
  if (!endpoint.is_unix() && endpoint.port == 0) {
    reader.fail(*value.node, "E-addr", value.info->name, "port must be from 1 to 65535, found 0");
    return;
  }
  address = {.host = endpoint.host, .port = endpoint.port, .path = endpoint.path};
}

template <typename Member>
void read_distribution(const Value& value, Reader& reader, Member& member) {
  const bool is_legacy = value.choice >= kFirstLegacyWord;
  if (is_legacy) {
    reader.note(Severity::Notice, *value.node, "N03", value.info->name,
                "'" + value.text + "' is an old name here, and means vnode");
  }
  member = is_legacy || value.choice == 0 ? ring::Distribution::Vnode
                                          : ring::Distribution::RandomSlicing;
}

constexpr Binding<NodeDraft> kIgnored{ignore_key, kNotWritten};

template <auto... Path>
constexpr Binding<NodeDraft> kNodeField = kField<NodeDraft, &RingNodeFile::node, Path...>;

template <auto Member>
constexpr Binding<NodeDraft> kAddressField{
    parse_field<NodeDraft, set_address, &RingNodeFile::node, Member>,
    [](const RingNodeFile& file, const Writer&) { return write_node_address(file.node.*Member); }};
template <auto Member>
constexpr Binding<NodeDraft> kConsistencyField{
    parse_field<NodeDraft, read_consistency, &RingNodeFile::node, Member>,
    [](const RingNodeFile& file, const Writer&) {
      return yaml_plain(ring::name_of(file.node.*Member));
    }};

constexpr Key<NodeDraft> kNodeKeys[] = {
    {{.name = "dialect",
      .type = ValueType::Enum,
      .doc = "Dialect that makes this pool a ring node.",
      .choices = kNodeDialectWords},
     {kNotStored,
      [](const RingNodeFile&, const Writer&) { return yaml_plain(kNodeDialectWords.front()); }}},
    {{.name = "listen", .type = ValueType::Endpoint, .doc = "Client address. Required."},
     kAddressField<&NodeConfig::listen>},
    {{.name = "tls",
      .type = ValueType::Mapping,
      .hint = "write tls: {cert: FILE, key: FILE}",
      .doc = "[TLS for clients](#tls-of-a-listener), at `listen`, `primary_listen`, "
             "`sentinel_listen` and `cluster_listen`."},
     {[](NodeDraft& draft, const Value& value, Reader& reader) {
        read_tls(value, net::TlsRole::Server, reader, draft.file.tls);
      },
      [](const RingNodeFile& file, const Writer& writer) { return write_tls(file.tls, writer); }}},
    {{.name = "allow",
      .type = ValueType::List,
      .hint = "write a list such as [keys, flushall]",
      .doc = "Administrative Redis commands that all clients may run, written as in a pool."},
     {parse_field<NodeDraft, read_open_commands, &RingNodeFile::allow>,
      [](const RingNodeFile& file, const Writer& writer) { return writer.value(file.allow); }}},
    {{.name = "sentinel_listen",
      .type = ValueType::Endpoint,
      .doc =
          "Address at which clients that are set up for Redis Sentinel learn which node to use."},
     kAddressField<&NodeConfig::sentinel_listen>},
    {{.name = "sentinel_name",
      .type = ValueType::Text,
      .least = 1,
      .most = 255,
      .doc = "Name of the primary that those clients ask for; by default the ring's name."},
     kNodeField<&NodeConfig::sentinel_name>},
    {{.name = "primary_listen",
      .type = ValueType::Endpoint,
      .doc = "Client address that Sentinel names in place of `listen`. Only the named node calls "
             "itself a primary there."},
     kAddressField<&NodeConfig::primary_listen>},
    // complete_client_ports() reads the next four keys, whose defaults depend on other keys.
    {{.name = "client_advertise",
      .type = ValueType::Text,
      .doc = "Address at which those clients reach `listen` through NAT: `host` or `host:port`."},
     {kNotStored, [](const RingNodeFile& file,
                     const Writer&) { return write_node_address(file.node.client_advertised); }}},
    {{.name = "sentinel_advertise",
      .type = ValueType::Text,
      .doc = "Address at which they reach `sentinel_listen`; by default its port at the host of "
             "`client_advertise`."},
     {kNotStored, [](const RingNodeFile& file,
                     const Writer&) { return write_node_address(file.node.sentinel_advertised); }}},
    {{.name = "primary_advertise",
      .type = ValueType::Text,
      .doc = "The same for `primary_listen`."},
     {kNotStored, [](const RingNodeFile& file,
                     const Writer&) { return write_node_address(file.node.primary_advertised); }}},
    {{.name = "cluster_advertise",
      .type = ValueType::Text,
      .doc = "The same for `cluster_listen`."},
     {kNotStored, [](const RingNodeFile& file,
                     const Writer&) { return write_node_address(file.node.cluster_advertised); }}},
    {{.name = "cluster_listen",
      .type = ValueType::Endpoint,
      .doc = "Address for [Redis Cluster clients](../reference/ring.md#the-cluster-port). It needs "
             "`hash: cluster_slot`."},
     kAddressField<&NodeConfig::cluster_listen>},
    {{.name = "dyn_listen",
      .type = ValueType::Endpoint,
      .doc = "Address for peers. Required if there are any."},
     kAddressField<&NodeConfig::peer_listen>},
    {{.name = "advertise",
      .type = ValueType::Text,
      .doc = "Address at which peers reach `dyn_listen`: `host` or `host:port`."},
     // complete_advertised() reads this key.
     {kNotStored, [](const RingNodeFile& file,
                     const Writer&) { return write_node_address(file.node.advertised); }}},
    {{.name = "gossip_compat",
      .type = ValueType::Enum,
      .default_text = "none",
      .doc = "`c` refuses settings that Dynomite's C implementation does not accept.",
      .choices = kGossipCompatWords},
     kNodeField<&NodeConfig::has_c_nodes>},
    {{.name = "peer_auth",
      .type = ValueType::Enum,
      .default_text = "none",
      .doc = "`strict` serves only peers that have a certificate or the ring's key.",
      .choices = kPeerAuthWords},
     kNodeField<&NodeConfig::has_strict_peer_auth>},
    {{.name = "stats_listen",
      .type = ValueType::Endpoint,
      .default_text = "127.0.0.1:22222",
      .doc = "Address of the node's console, which `kvferry ring` commands use. The admin "
             "token guards its commands; without one, keep it on loopback."},
     kAddressField<&NodeConfig::admin_listen>},
    {{.name = "stats_interval",
      .type = ValueType::Millis,
      .least = 1,
      .most = kDayMillis,
      .default_text = "30s",
      .doc = "No effect: statistics are aggregated on request."},
     kIgnored},
    {{.name = "servers",
      .type = ValueType::Servers,
      .doc = "The node's store, as one `host:port:weight [name]` or `/path:weight [name]`; the "
             "weight is ignored. Required unless `store`, `durable` or `managed` is set."},
     {read_store, write_store}},
    {{.name = "store",
      .type = ValueType::Text,
      .doc = "Pool of this file that serves as the node's store, instead of `servers`."},
     kNodeField<&NodeConfig::store_pool>},
    {{.name = "data_store",
      .type = ValueType::Enum,
      .default_text = "0",
      .doc = "Protocol of the store and the clients: 0 or `redis`, 1 or `memcache`. 2 or `noxu` is "
             "a durable store in the node, for Redis clients.",
      .choices = kDataStoreWords,
      .later_choices = kLaterDataStoreWords},
     {[](NodeDraft& draft, const Value& value, Reader&) {
        draft.is_noxu = value.choice >= kFirstNoxuWord;
        config(draft).protocol = value.choice < kFirstMemcacheWord || draft.is_noxu
                                     ? ring::StoreProtocol::Redis
                                     : ring::StoreProtocol::Memcache;
      },
      [](const RingNodeFile& file, const Writer&) {
        return yaml_plain(file.node.protocol == ring::StoreProtocol::Redis ? "redis" : "memcache");
      }}},
    {{.name = "redis_requirepass",
      .type = ValueType::Secret,
      .least = 1,
      .most = 512,
      .doc = "Password for the store."},
     kField<NodeDraft, &RingNodeFile::store_password>},
    {{.name = "datacenter",
      .type = ValueType::Text,
      .default_text = "localdc",
      .doc = "The node's datacenter, spelled as its peers spell it."},
     kNodeField<&NodeConfig::datacenter>},
    {{.name = "rack",
      .type = ValueType::Text,
      .default_text = "localrack",
      .doc = "The node's rack. Each rack holds one replica of every key."},
     kNodeField<&NodeConfig::rack>},
    {{.name = "tokens",
      .type = ValueType::Text,
      .hint = "write numbers from 0 to 4294967295 with commas between them, in quotes",
      .doc = "Ends of the node's token ranges, from 0 to 4294967295 and separated by commas. "
             "Required if there are peers."},
     {read_tokens, write_tokens}},
    {{.name = "hash",
      .type = ValueType::Enum,
      .default_text = "murmur",
      .doc = "Function that maps a key to a token. All nodes must agree.",
      .choices = kNodeHashWords},
     kNodeField<&NodeConfig::ring, &ring::RingOptions::hash>},
    {{.name = "hash_tag",
      .type = ValueType::TwoBytes,
      .hint = "write the opening and the closing byte in quotes, such as \"{}\"",
      .doc = "Two delimiters. Only the text between their first occurrences is hashed, unless it "
             "is empty."},
     kNodeField<&NodeConfig::ring, &ring::RingOptions::hash_tag>},
    {{.name = "distribution",
      .type = ValueType::Enum,
      .default_text = "vnode",
      .doc = "`vnode` places keys by tokens, and `random_slicing` gives a rack's nodes equal "
             "shares. `ketama`, `modula` and `random` mean `vnode`.",
      .choices = kNodeDistributionWords},
     kParsedField<NodeDraft, read_distribution<ring::Distribution>, &RingNodeFile::node,
                  &NodeConfig::ring, &ring::RingOptions::distribution>},
    {{.name = "distribution_shadow",
      .type = ValueType::Enum,
      .doc = "A second distribution, used only to count the keys that it would move.",
      .choices = kNodeDistributionWords},
     kParsedField<NodeDraft, read_distribution<std::optional<ring::Distribution>>,
                  &RingNodeFile::node, &NodeConfig::shadow_distribution>},
    {{.name = "dyn_seeds",
      .type = ValueType::List,
      .hint = "write \"- 10.0.0.2:8101:rack:datacenter:0\" below it",
      .doc = "Some or all peers, as `host:port:rack:datacenter:tokens [name]`."},
     {read_seeds, write_seeds}},
    {{.name = "dyn_seed_provider",
      .type = ValueType::Enum,
      .default_text = "simple_provider",
      .doc = "Source of peers: `dyn_seeds` alone, an HTTP service, DNS, a file or etcd.",
      .choices = kSeedProviderWords},
     kNodeField<&NodeConfig::seed_provider>},
    {{.name = "dyn_seed_options",
      .type = ValueType::Mapping,
      .doc = "Location and settings of the seed provider."},
     {read_seed_options, write_seed_options}},
    {{.name = "dyn_port",
      .type = ValueType::Int,
      .least = 1,
      .most = 65535,
      .doc = "No effect: every seed has its own port."},
     kIgnored},
    {{.name = "enable_gossip",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether nodes exchange membership by gossip."},
     kNodeField<&NodeConfig::has_gossip>},
    {{.name = "gos_interval",
      .type = ValueType::Millis,
      .least = 1,
      .most = kDayMillis,
      .default_text = "30s",
      .doc = "Interval between gossip rounds."},
     kNodeField<&NodeConfig::gossip_interval>},
    {{.name = "env",
      .type = ValueType::Text,
      .default_text = "aws",
      .doc = "No effect: `advertise` sets the node's own address."},
     kIgnored},
    {{.name = "read_consistency",
      .type = ValueType::Text,
      .default_text = "DC_ONE",
      .doc =
          "Consistency level of reads: DC_ONE, DC_QUORUM, DC_SAFE_QUORUM or DC_EACH_SAFE_QUORUM. "
          "With [convergence](#convergence), the default is DC_QUORUM."},
     kConsistencyField<&NodeConfig::read_consistency>},
    {{.name = "write_consistency",
      .type = ValueType::Text,
      .default_text = "DC_ONE",
      .doc = "Consistency level of writes, with the same default. Every write is sent to all "
             "replicas at any level."},
     kConsistencyField<&NodeConfig::write_consistency>},
    {{.name = "bucket_types",
      .type = ValueType::List,
      .hint = "an entry is a mapping with name, read_consistency, write_consistency, n_val and "
              "ordering_datacenter",
      .doc = "Consistency levels for keys with the prefix `name/`."},
     {read_bucket_types, write_bucket_types}},
    {{.name = "default_bucket_type",
      .type = ValueType::Text,
      .doc = "The entry of `bucket_types` for all other keys."},
     kNodeField<&NodeConfig::default_bucket_type>},
    {{.name = "timeout",
      .type = ValueType::Millis,
      .least = 1,
      .most = kDayMillis,
      .default_text = "5s",
      .doc = "Time limit of a request to the store. Requests to peers have longer ones."},
     kNodeField<&NodeConfig::timeout>},
    {{.name = "dyn_read_timeout",
      .type = ValueType::Millis,
      .least = 1,
      .most = kDayMillis,
      .doc = "Time limit of a read from a peer. The default is `timeout` plus 200 ms, or plus 5 s "
             "across datacenters."},
     kNodeField<&NodeConfig::peer_read_timeout>},
    {{.name = "dyn_write_timeout",
      .type = ValueType::Millis,
      .least = 1,
      .most = kDayMillis,
      .doc = "Time limit of a write to a peer. The default is 20 s more than for a read."},
     kNodeField<&NodeConfig::peer_write_timeout>},
    {{.name = "conn_msg_rate",
      .type = ValueType::Int,
      .least = 1,
      .most = kInt32Max,
      .doc = "Maximum requests per second to other datacenters; unlimited by default."},
     kNonZeroField<NodeDraft, &RingNodeFile::node, &NodeConfig::remote_messages_per_second>},
    {{.name = "backlog",
      .type = ValueType::Int,
      .least = 1,
      .most = 65535,
      .default_text = "512",
      .doc = "Length of the accept queue."},
     kNodeField<&NodeConfig::backlog>},
    {{.name = "client_connections",
      .type = ValueType::Int,
      .most = kMillion,
      .default_text = "0",
      .doc = "Maximum clients; 0 is unlimited. Dynomite ignores this setting."},
     {[](NodeDraft& draft, const Value& value, Reader& reader) {
        config(draft).clients_max = to_u32(value);
        note_client_connections(value, reader);
      },
      write_field<NodeDraft, &RingNodeFile::node, &NodeConfig::clients_max>}},
    {{.name = "datastore_connections",
      .type = ValueType::Int,
      .least = 1,
      .most = 255,
      .default_text = "1",
      .doc = "Connections to the store."},
     kNodeField<&NodeConfig::store_connections>},
    {{.name = "local_peer_connections",
      .type = ValueType::Int,
      .least = 1,
      .most = 255,
      .default_text = "1",
      .doc = "Connections to each peer in the local datacenter."},
     kNodeField<&NodeConfig::local_peer_connections>},
    {{.name = "remote_peer_connections",
      .type = ValueType::Int,
      .least = 1,
      .most = 255,
      .default_text = "1",
      .doc = "Connections to each peer in other datacenters."},
     kNodeField<&NodeConfig::remote_peer_connections>},
    {{.name = "read_failover",
      .type = ValueType::Enum,
      .default_text = "local_dc",
      .doc = "Whether a DC_ONE read fails over to other racks.",
      .choices = kReadFailoverWords},
     {[](NodeDraft& draft, const Value& value, Reader&) {
        config(draft).has_read_failover = value.choice == 0;
      },
      [](const RingNodeFile& file, const Writer& writer) {
        return writer.value(!file.node.has_read_failover);
      }}},
    {{.name = "client_idle_timeout",
      .type = ValueType::Duration,
      .most = kDayMillis,
      .default_text = "0s",
      .doc = "As in a pool."},
     kNodeField<&NodeConfig::client_idle_timeout>},
    {{.name = "preconnect",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "Whether the node connects to its store at start. It always connects to its peers."},
     kNodeField<&NodeConfig::preconnect>},
    {{.name = "auto_eject_hosts",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "Whether repeated failures suspend requests to the store, and reads from a peer."},
     kNodeField<&NodeConfig::ejects>},
    {{.name = "server_retry_timeout",
      .type = ValueType::Millis,
      .least = 1,
      .most = kDayMillis,
      .default_text = "10s",
      .doc = "Time that a failed store receives no requests."},
     kNodeField<&NodeConfig::retry_timeout>},
    {{.name = "server_failure_limit",
      .type = ValueType::Int,
      .least = 1,
      .most = kMillion,
      .default_text = "3",
      .doc = "Consecutive failures that cause an ejection."},
     kNodeField<&NodeConfig::failure_limit>},
    {{.name = "secure_server_option",
      .type = ValueType::Enum,
      .default_text = "none",
      .doc = "Peer connections that use Dynomite's encryption: none, those to other racks, those "
             "to other datacenters, or all.",
      .choices = kSecureWords},
     kNodeField<&NodeConfig::secure>},
    {{.name = "pem_key_file",
      .type = ValueType::Text,
      .most = kPathBytesMax,
      .default_text = "conf/dynomite.pem",
      .doc = "Private key that all nodes share for `secure_server_option`."},
     kNodeField<&NodeConfig::pem_key_file>},
    {{.name = "recon_key_file",
      .type = ValueType::Text,
      .most = kPathBytesMax,
      .default_text = "conf/recon_key.pem",
      .doc = "No effect: repair uses the peer connections and their encryption."},
     kIgnored},
    {{.name = "recon_iv_file",
      .type = ValueType::Text,
      .most = kPathBytesMax,
      .default_text = "conf/recon_iv.pem",
      .doc = "No effect: repair uses the peer connections and their encryption."},
     kIgnored},
    {{.name = "peer_tls_cert",
      .type = ValueType::Text,
      .most = kPathBytesMax,
      .doc = "Certificate for TLS between nodes."},
     kNodeField<&NodeConfig::peer_tls, &ring::PeerTls::cert>},
    {{.name = "peer_tls_key",
      .type = ValueType::Text,
      .most = kPathBytesMax,
      .doc = "Private key for `peer_tls_cert`."},
     kNodeField<&NodeConfig::peer_tls, &ring::PeerTls::key>},
    {{.name = "peer_tls_ca",
      .type = ValueType::Text,
      .most = kPathBytesMax,
      .doc = "CA of the peers' certificates, which `peer_tls_cert` needs."},
     kNodeField<&NodeConfig::peer_tls, &ring::PeerTls::ca>},
    {{.name = "peer_tls_profiles",
      .type = ValueType::Mapping,
      .hint = "write the name of a datacenter, and below it cert, key and ca",
      .doc = "TLS files by datacenter: `{east: {cert: ..., key: ..., ca: ...}}`."},
     {read_peer_profiles, write_peer_profiles}},
    {{.name = "peer_tls_stage",
      .type = ValueType::Enum,
      .default_text = "require",
      .doc =
          "Step by which a running ring gets TLS between nodes. With `accept` the peer port also "
          "accepts TLS, with `connect` the node connects with it too, and with `require` the "
          "port accepts nothing else.",
      .choices = kPeerTlsStageWords},
     kNodeField<&NodeConfig::peer_tls_stage>},
    {{.name = "mbuf_size",
      .type = ValueType::Int,
      .least = 512,
      .most = 512'000,
      .default_text = "16384",
      .doc = "Chunk size of encrypted messages, a multiple of 16. All nodes must agree."},
     {[](NodeDraft& draft, const Value& value, Reader& reader) {
        if (value.number % 16 != 0) {
          reader.fail_value(value, "E-range",
                            "'mbuf_size' must be a multiple of 16, found " + value.text);
        }
        config(draft).buffer_bytes = to_u32(value);
      },
      write_field<NodeDraft, &RingNodeFile::node, &NodeConfig::buffer_bytes>}},
    {{.name = "max_msgs",
      .type = ValueType::Int,
      .least = 100'000,
      .most = kMillion,
      .default_text = "200000",
      .doc = "No effect: kvferry limits memory in bytes."},
     kIgnored},
    {{.name = "hint_drain_interval_ms",
      .type = ValueType::Int,
      .least = 1,
      .most = kDayMillis,
      .default_text = "30000",
      .doc = "No effect: hints are delivered as soon as their peer is reachable."},
     kIgnored},
    {{.name = "recon_interval_seconds",
      .type = ValueType::Int,
      .least = 1,
      .most = kInt32Max,
      .default_text = "300",
      .doc = "No effect: `repair_interval` sets how often replicas are compared."},
     kIgnored},
    {{.name = "dyn_connections",
      .type = ValueType::Int,
      .least = 1,
      .most = kInt32Max,
      .default_text = "100",
      .doc = "No effect: Dynomite ignores it too."},
     kIgnored},
    {{.name = "server_connections",
      .type = ValueType::Int,
      .most = kInt32Max,
      .doc = "No effect: `datastore_connections` replaces it."},
     kIgnored},
    {{.name = "log_format",
      .type = ValueType::Enum,
      .default_text = "default",
      .doc =
          "`json` and `ndjson` write one JSON object per line. The syslog formats have no effect.",
      .choices = kNodeLogWords},
     {[](NodeDraft& draft, const Value& value, Reader& reader) {
        draft.file.logs_json = value.choice >= kFirstJsonWord;
        if (value.choice != 0 && !draft.file.logs_json) {
          ignore_key(draft, value, reader);
        }
      },
      [](const RingNodeFile& file, const Writer&) {
        return yaml_plain(file.logs_json ? "json" : "default");
      }}},
    {{.name = "transport",
      .type = ValueType::Enum,
      .doc = "Transport between nodes.",
      .choices = kTransportWords,
      .later_choices = kLaterTransportWords},
     {kNotStored, kNotWritten}},
    {{.name = "membership",
      .type = ValueType::Enum,
      .doc = "Membership protocol.",
      .choices = kMembershipWords,
      .later_choices = kLaterMembershipWords},
     {kNotStored, kNotWritten}},
    {{.name = "search_index_dir", .type = ValueType::Text, .doc = "No effect."}, kIgnored},
    {{.name = "observability",
      .type = ValueType::Mapping,
      .doc = "Export of OpenTelemetry traces."},
     {[](NodeDraft& draft, const Value& value, Reader& reader) {
        draft.file.tracing = read_node_tracing(value, reader);
      },
      [](const RingNodeFile& file, const Writer& writer) {
        return write_tracing(file.tracing, writer);
      }}},
    {{.name = "riak",
      .type = ValueType::Mapping,
      .doc = "An empty mapping only, because kvferry lacks the Riak protocol."},
     {[](NodeDraft&, const Value& value, Reader& reader) {
        if (!value.node->entries.empty()) {
          reader.fail(*value.node, "E-unsupported", "riak",
                      "'riak' is not supported: kvferry lacks the Riak protocol", "remove the key");
        }
      },
      kNotWritten}},
};

}  // namespace

void ignore_key(NodeDraft& /*draft*/, const Value& value, Reader& reader) {
  reader.note(Severity::Notice, *value.key_node, "N04", value.info->name,
              "'" + std::string(value.info->name) + "' has no effect");
}

std::span<const Key<NodeDraft>> node_keys() {
  static const std::vector<Key<NodeDraft>> kAll = [] {
    std::vector<Key<NodeDraft>> keys(std::begin(kNodeKeys), std::end(kNodeKeys));
    keys.insert(keys.end(), durable_node_keys().begin(), durable_node_keys().end());
    keys.insert(keys.end(), managed_node_keys().begin(), managed_node_keys().end());
    keys.insert(keys.end(), convergence_keys().begin(), convergence_keys().end());
    return keys;
  }();
  return kAll;
}

}  // namespace kvferry::config
