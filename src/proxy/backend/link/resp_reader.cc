#include "proxy/backend/link/resp_reader.h"

#include "core/call/target.h"

namespace kvferry::backend {

namespace {

bool is_line(char type) noexcept {
  return std::string_view("+-:_,#(").find(type) != std::string_view::npos;
}

}  // namespace

memcache::ReplyCode RespReader::code_of(char first, char second) noexcept {
  return call::redis_reply_code(first, second);
}

/// Whether an incomplete reply of `bytes` may be passed on in parts. A line stays in one piece,
/// because receivers inspect it whole, unless it is too long, which only a script's can be.
bool RespReader::may_pass_on(std::size_t bytes) const noexcept {
  return is_begun_ || (bytes >= kReplyPartBytesMin &&
                       (!is_line(scanner_.type()) || bytes > resp::kReplyLineBytesMax));
}

RespReader::Outcome RespReader::scan(std::string_view bytes) noexcept {
  const resp::ReplyScanner::Scan scan = scanner_.scan(bytes.substr(seen_bytes_));
  if (scan.state == resp::ReplyScanner::State::Bad) {
    return Outcome::failed(true);
  }
  const std::size_t size = seen_bytes_ + scan.taken_bytes;
  const bool is_last = scan.state == resp::ReplyScanner::State::End;
  if (!is_last && !may_pass_on(size)) {
    seen_bytes_ = size;
    return Outcome::need_more();
  }
  const bool is_first = !is_begun_;
  if (is_first) {
    // An attribute precedes the reply that it describes, so the code comes from that reply.
    const bool has_attribute = bytes[0] == '|';
    is_push_ = bytes[0] == '>';
    code_ = has_attribute ? code_of(scanner_.type(), 0) : code_of(bytes[0], bytes[1]);
  }
  seen_bytes_ = 0;
  is_begun_ = !is_last;
  return Outcome::done(RespChunk{.size_bytes = size,
                                 .code = code_,
                                 .is_first = is_first,
                                 .is_last = is_last,
                                 .is_push = is_push_});
}

}  // namespace kvferry::backend
