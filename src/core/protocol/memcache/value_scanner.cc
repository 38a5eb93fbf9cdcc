#include "core/protocol/memcache/value_scanner.h"

#include <algorithm>

#include "core/base/check.h"
#include "core/protocol/memcache/item_header.h"
#include "core/protocol/memcache/reply_parser.h"
#include "core/protocol/memcache/request.h"

namespace kvferry::memcache {
namespace {

std::string_view take_front(std::string_view& bytes, std::uint64_t size_max) {
  const auto size = static_cast<std::size_t>(std::min<std::uint64_t>(size_max, bytes.size()));
  const std::string_view front = bytes.substr(0, size);
  bytes.remove_prefix(size);
  return front;
}

/// Describes the first line of `chunk` in `event`. Returns the line's size with its line end.
std::size_t read_any_line(std::string_view chunk, ScanEvent& event) {
  // A chunk never ends inside a line, so a missing line end would be a bug.
  const std::size_t newline = chunk.find('\n');
  KVF_DCHECK(newline != std::string_view::npos);
  const std::string_view line = chunk.substr(0, newline);
  const std::size_t line_bytes = line.size() + 1;
  const ReplyCode code = find_reply_code(line);
  ValueHeader header;
  if (code == ReplyCode::Value && read_value_header(line, header)) {
    event.kind = ScanEvent::Kind::Item;
    event.key = header.key;
    event.total_bytes = line_bytes + header.value_bytes + kValueEndBytes;
  } else {
    event.kind = code == ReplyCode::End ? ScanEvent::Kind::End : ScanEvent::Kind::Error;
  }
  return line_bytes;
}

}  // namespace

void ValueScanner::feed(std::string_view chunk) noexcept {
  KVF_DCHECK(rest_.empty());
  rest_ = chunk;
}

ScanEvent ValueScanner::next() noexcept {
  ScanEvent event;
  if (rest_.empty()) {
    return event;
  }
  if (left_bytes_ != 0) {
    event.kind = ScanEvent::Kind::ItemRest;
    event.bytes = take_front(rest_, left_bytes_);
    left_bytes_ -= event.bytes.size();
    event.is_item_complete = left_bytes_ == 0;
    return event;
  }
  if (const ItemHeader item = peek_item_header(rest_); item.line_bytes != 0) {
    event.kind = ScanEvent::Kind::Item;
    event.key = rest_.substr(ItemHeader::kWord.size(), item.key_bytes);
    event.total_bytes = item.line_bytes + item.value_bytes + kValueEndBytes;
  } else if (const std::size_t line_bytes = read_any_line(rest_, event);
             event.kind != ScanEvent::Kind::Item) {
    event.bytes = take_front(rest_, line_bytes);
    return event;
  }
  event.bytes = take_front(rest_, event.total_bytes);
  left_bytes_ = event.total_bytes - event.bytes.size();
  event.is_item_complete = left_bytes_ == 0;
  return event;
}

}  // namespace kvferry::memcache
