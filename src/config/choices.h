// These are the values that enumerated keys accept, in the order of their C++ enumerators.
//
// Threads: constant data.
#pragma once

#include <array>
#include <string_view>

namespace kvferry::config {

inline constexpr std::array<std::string_view, 16> kHashWords = {
    "one_at_a_time", "md5",   "crc16",  "crc32",   "crc32a",  "fnv1_64", "fnv1a_64",   "fnv1_32",
    "fnv1a_32",      "hsieh", "murmur", "jenkins", "murmur3", "xxh3",    "crc16_slot", "atol"};
inline constexpr std::array<std::string_view, 8> kDistributionWords = {
    "ketama", "modula", "random", "jump", "rendezvous", "ring_memcached", "ch3", "mcrouter_crc32"};
inline constexpr std::array<std::string_view, 2> kNamingWords = {"twemproxy", "libmemcached"};
inline constexpr std::array<std::string_view, 5> kOnDownWords = {"keep", "rehash", "next", "pool",
                                                                 "refuse"};
inline constexpr std::array<std::string_view, 2> kInfoKeyspaceWords = {"none", "sum"};
inline constexpr std::array<std::string_view, 2> kAuthModeWords = {"proxy", "passthrough"};
inline constexpr std::array<std::string_view, 2> kOnReturnWords = {"serve", "flush"};
inline constexpr std::array<std::string_view, 2> kOnBadSnapshotWords = {"refuse", "start_empty"};
inline constexpr std::array<std::string_view, 3> kFsyncWords = {"always", "everysec", "no"};
inline constexpr std::array<std::string_view, 3> kOnPartialWords = {"error", "element", "null"};
inline constexpr std::array<std::string_view, 2> kOnGapWords = {"resubscribe", "disconnect"};
inline constexpr std::array<std::string_view, 2> kSubscribeOnWords = {"all", "owner"};
inline constexpr std::array<std::string_view, 2> kSubscriberConnectionsWords = {"shared",
                                                                                "dedicated"};
inline constexpr std::array<std::string_view, 2> kSameSlotWords = {"backend", "strict"};
inline constexpr std::array<std::string_view, 3> kTransactionWords = {"buffered", "session", "off"};
inline constexpr std::array<std::string_view, 2> kPresentWords = {"standalone", "cluster"};
inline constexpr std::array<std::string_view, 2> kUnknownCommandsWords = {"first_key", "refuse"};
inline constexpr std::array<std::string_view, 2> kWaitWords = {"refuse", "lanes"};
inline constexpr std::array<std::string_view, 2> kSplitMsetnxWords = {"off", "nonatomic"};
inline constexpr std::array<std::string_view, 4> kKeylessScriptsWords = {"first", "any", "all",
                                                                         "refuse"};
inline constexpr std::array<std::string_view, 7> kCommandClassWords = {
    "single-key", "multi-key-same-slot", "multi-key-split", "keyless-any", "broadcast", "blocked",
    "refused"};
inline constexpr std::array<std::string_view, 7> kCommandMergeWords = {
    "sum", "minimum", "all-ok", "first-of-all", "first-success", "keyed-array", "concatenated"};
inline constexpr std::array<std::string_view, 2> kErrorStyleWords = {"kvferry", "twemproxy"};
inline constexpr std::array<std::string_view, 3> kErrorDetailWords = {"none", "pool", "full"};
inline constexpr std::array<std::string_view, 2> kRetryWritesWords = {"off", "idempotent"};
/// The words after those of PoolProtocol stand for Redis pools with a topology.
inline constexpr std::array<std::string_view, 5> kProtocolWords = {
    "memcache", "redis", "store", "redis_cluster", "redis_sentinel"};
inline constexpr std::array<std::string_view, 2> kLaterProtocolWords = {"ring", "auto"};
inline constexpr std::array<std::string_view, 5> kTopologyWords = {"fixed", "dns", "cluster",
                                                                   "sentinel", "groups"};
inline constexpr std::array<std::string_view, 2> kRoleSourceWords = {"config", "probe"};
inline constexpr std::array<std::string_view, 3> kPreferWords = {"ip", "hostname", "auto"};
inline constexpr std::array<std::string_view, 8> kReadWords = {
    "primary", "prefer_primary", "replica",  "prefer_replica",
    "any",     "zone",           "zone_any", "priority"};
inline constexpr std::array<std::string_view, 3> kListenerProtocolWords = {"memcache", "redis",
                                                                           "auto"};
inline constexpr std::array<std::string_view, 2> kHelloRejectWords = {"noproto", "unknown"};
inline constexpr std::array<std::string_view, 3> kDialectWords = {"nutcracker", "dynomite",
                                                                  "kvferry"};
inline constexpr std::array<std::string_view, 3> kListenerVerifyWords = {"none", "optional",
                                                                         "required"};
inline constexpr std::array<std::string_view, 3> kServerVerifyWords = {"none", "ca", "full"};
inline constexpr std::array<std::string_view, 2> kTlsVersionWords = {"1.2", "1.3"};
inline constexpr std::array<std::string_view, 3> kIoWords = {"auto", "uring", "epoll"};
inline constexpr std::array<std::string_view, 5> kLogLevelWords = {"error", "warning", "notice",
                                                                   "info", "debug"};
inline constexpr std::array<std::string_view, 2> kLogFormatWords = {"default", "json"};

}  // namespace kvferry::config
