// These tables define the keys of the entries of `bucket_types` and `peer_tls_profiles`.
#include <span>

#include "config/keys/key_table.h"
#include "config/ring/dynomite_reader.h"

namespace kvferry::config {
namespace {

constexpr KeyInfo kBucketKeys[] = {
    {.name = "name", .doc = "The part of a key before its first `/`. Required."},
    {.name = "read_consistency",
     .default_text = "the node's",
     .doc = "Consistency level of reads."},
    {.name = "write_consistency",
     .default_text = "the node's",
     .doc = "Consistency level of writes."},
    {.name = "n_val",
     .type = ValueType::Int,
     .most = kBucketReplicasMax,
     .default_text = "0",
     .doc = "[Number of replicas](../reference/ring.md#consistency-levels); 0 means all."},
    {.name = "ordering_datacenter",
     .default_text = "the node's",
     .doc = "Ordering datacenter of these keys. If it is not the ring's, they are written without "
            "leaders."},
};

constexpr KeyInfo kProfileKeys[] = {
    {.name = "cert", .doc = "Certificate for connections with the nodes of this datacenter."},
    {.name = "key", .doc = "Private key for `cert`."},
    {.name = "ca", .doc = "CA of those nodes' certificates."},
};

}  // namespace

std::span<const KeyInfo> bucket_type_keys() {
  return kBucketKeys;
}

std::span<const KeyInfo> peer_profile_keys() {
  return kProfileKeys;
}

}  // namespace kvferry::config
