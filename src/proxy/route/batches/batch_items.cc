#include "proxy/route/batches/batch_items.h"

#include "core/base/check.h"
#include "core/protocol/memcache/token_walker.h"
#include "core/protocol/memcache/value_scanner.h"

namespace kvferry::route {

memcache::Request read_batch(memcache::Command command, std::string_view line,
                             std::vector<std::string_view>& keys) {
  memcache::Request request;
  request.command = command;
  request.line = line;
  request.size_bytes = line.size();
  request.keys = request.line_text().substr(line.find(' ') + 1);
  keys.clear();
  memcache::KeyWalker walker(request.keys);
  for (std::string_view key = walker.next(); !key.empty(); key = walker.next()) {
    keys.push_back(key);
  }
  KVF_CHECK(!keys.empty());
  request.key = keys.front();
  request.key_count = static_cast<std::uint32_t>(keys.size());
  return request;
}

bool find_items(std::span<const std::string_view> keys, std::string_view reply,
                std::vector<std::string_view>& items) {
  using Kind = memcache::ScanEvent::Kind;
  items.assign(keys.size(), {});
  memcache::ValueScanner scanner;
  scanner.feed(reply);
  std::size_t at = 0;
  memcache::ScanEvent event = scanner.next();
  for (; event.kind == Kind::Item && event.is_item_complete; event = scanner.next()) {
    std::size_t left = keys.size();
    for (; left != 0 && (!items[at].empty() || keys[at] != event.key); --left) {
      at = at + 1 == keys.size() ? 0 : at + 1;
    }
    if (left == 0) {
      return false;
    }
    items[at] = event.bytes;
  }
  return event.kind == Kind::End;
}

}  // namespace kvferry::route
