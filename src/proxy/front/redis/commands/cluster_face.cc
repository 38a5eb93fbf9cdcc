#include "proxy/front/redis/commands/cluster_face.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <fmt/format.h>
#include <iterator>

#include <openssl/evp.h>

namespace kvferry::front {
namespace {

std::string sha1_text(std::string_view bytes) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  EVP_Digest(bytes.data(), bytes.size(), digest.data(), &size, EVP_sha1(), nullptr);
  std::string text;
  for (unsigned i = 0; i < size; ++i) {
    text += fmt::format("{:02x}", digest[i]);
  }
  return text;
}

}  // namespace

ClusterNode make_cluster_node(std::string_view address) {
  const std::size_t colon = address.rfind(':');
  const std::string_view port = address.substr(std::min(address.size(), colon + 1));
  std::string_view host = address.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  }
  ClusterNode node{.host = std::string(host), .port = 0, .id = sha1_text(address)};
  std::from_chars(port.data(), port.data() + port.size(), node.port);
  return node;
}

ClusterFace::ClusterFace(const std::vector<std::string>& addresses) {
  std::ranges::transform(addresses, std::back_inserter(nodes_), make_cluster_node);
}

std::vector<ClusterNode> ClusterFace::nodes(std::string_view local_address) const {
  return nodes_.empty() ? std::vector<ClusterNode>{make_cluster_node(local_address)} : nodes_;
}

std::size_t find_self(const std::vector<ClusterNode>& nodes, std::string_view local_address) {
  const ClusterNode self = make_cluster_node(local_address);
  const auto found = std::ranges::find_if(nodes, [&](const ClusterNode& node) {
    return node.host == self.host && node.port == self.port;
  });
  return found == nodes.end() ? 0 : static_cast<std::size_t>(found - nodes.begin());
}

}  // namespace kvferry::front
