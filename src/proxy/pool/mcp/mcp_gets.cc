#include "proxy/pool/mcp/mcp_gets.h"

#include "proxy/pool/mcp/mcp_failure.h"

namespace kvferry::pool {

using call::Call;

namespace {

constexpr fanout::MergeWords kMcpMergeWords{.cut_line = kMcpFailureLine,
                                            .foreign_key_line = kMcpFailureLine};
/// The buffer for one part's requests is freed after use if it has grown beyond this.
constexpr std::size_t kBytesKeptMax = std::size_t{64} * 1024;

bool can_be_wide(const memcache::Request& request) {
  return fanout::may_line_be_long(request.command) ||
         request.line.size() <= fanout::kTouchLineBytesMax;
}

}  // namespace

void McpGets::begin(const memcache::Request& request) {
  fanout::MultiGets::begin(request.key_count);
}

bool McpGets::add(std::string_view key, McpPool& pool) {
  McpServer* const server = pool.select(key);
  if (server == nullptr) {
    return false;
  }
  if (server->get_part_ == 0) {
    if (servers_.size() == fanout::kGetPartsMax) {
      return false;
    }
    servers_.push_back(server);
    server->get_part_ = static_cast<std::uint32_t>(servers_.size());
  }
  places().push_back(Place{.key = key, .part = server->get_part_ - 1});
  return true;
}

void McpGets::forget_servers() {
  for (McpServer* const server : servers_) {
    server->get_part_ = 0;
  }
}

void McpGets::abandon() {
  forget_servers();
  servers_.clear();
  end();
}

void McpGets::send(Call& parent, const memcache::Request& request, fanout::GetForm form) {
  if (!can_be_wide(request)) {
    form = fanout::GetForm::Row;
  }
  forget_servers();
  fanout::MultiGet& multiget =
      make(parent, request.keys.size(), servers_.size(),
           fanout::MergeRules{
               .on_partial = backend::OnPartial::Element, .form = form, .words = kMcpMergeWords});
  const auto head_bytes = static_cast<std::size_t>(request.keys.data() - request.line.data());
  for (std::uint16_t part = 0; part < part_count(multiget); ++part) {
    send_part(multiget, part, request.line.substr(0, head_bytes), form);
  }
  servers_.clear();
  end();
  start_passing(multiget);
}

void McpGets::send_part(const fanout::MultiGet& multiget, std::uint16_t index,
                        std::string_view head, fanout::GetForm form) {
  Call& call = call_of(multiget, index);
  bytes_.clear();
  if (form == fanout::GetForm::Row) {
    call.reply_count = key_count_of(multiget, index);
    for_each_key(multiget, index,
                 [&](std::string_view key) { bytes_.append(head).append(key).append("\r\n"); });
  } else {
    call.is_wide = true;
    call.key_count = key_count_of(multiget, index);
    bytes_.append(head.substr(0, head.find_last_not_of(' ') + 1));
    for_each_key(multiget, index, [&](std::string_view key) { bytes_.append(" ").append(key); });
    bytes_.append("\r\n");
  }
  servers_[index]->forward(call, bytes_);
  if (bytes_.capacity() > kBytesKeptMax) [[unlikely]] {
    std::string().swap(bytes_);
  }
}

}  // namespace kvferry::pool
