#include "proxy/front/memcache/text_client.h"

#include <array>
#include <string>

#include "core/call/wide_get.h"
#include "core/protocol/memcache/base64.h"
#include "core/protocol/memcache/line_check.h"
#include "proxy/front/memcache/binary_refusal.h"

namespace kvferry::front {

using call::Call;
using memcache::ReplyCode;

namespace {

constexpr std::string_view kLateBodyLine =
    "SERVER_ERROR kvferry: the rest of the value did not come in time\r\n";
constexpr std::string_view kLateRequestLine =
    "SERVER_ERROR kvferry: the rest of the request did not come in time\r\n";
constexpr std::string_view kNoMemoryLine = "SERVER_ERROR out of memory\r\n";
/// A client that has not logged in cannot make the session buffer more than a login.
constexpr memcache::ParserLimits kLoginLimits{.value_bytes_max = kAuthenticationBytesMax,
                                              .close_on_long_line = true};

void forget_item(const memcache::ParseFailure& failure,
                 const base::Delegate<void(std::string_view)>& forget) {
  std::array<char, memcache::kDecodedKeyBytesMax> decoded{};
  const std::string_view key = failure.base64_key
                                   ? memcache::decode_base64_key(failure.key, decoded).value_or("")
                                   : failure.key;
  if (!key.empty()) {
    forget(key);
  }
}

}  // namespace

TextClient::TextClient(SessionPort& session)
    : MemcacheClient(session, takeover::ClientProtocol::MemcacheText),
      parser_(is_locked() ? kLoginLimits : host_.options().parser) {}

void TextClient::set_locked(bool is_locked) {
  MemcacheClient::set_locked(is_locked);
  if (!is_locked) {
    parser_ = memcache::RequestParser(host_.options().parser);
  }
}

std::size_t TextClient::consume(std::string_view bytes) {
  if (dump_timer_ != nullptr) [[unlikely]] {
    dump_timer_.reset();
  }
  const auto parsed = parser_.parse(bytes);
  if (parsed.is_need_more()) {
    return 0;
  }
  if (parsed.is_failed()) {
    return on_parse_failure(parsed.error(), bytes);
  }
  session_.count_request();
  const memcache::Request& request = parsed.value();
  return dispatch(request) ? request.size_bytes : 0;
}

/// Deletes a cache's old item after a set that was too large, so that no outdated value is served.
/// Other commands leave the item alone.
void TextClient::delete_replaced_item(const memcache::ParseFailure& failure) {
  if (failure.command != memcache::Command::Set && failure.command != memcache::Command::Ms) {
    return;
  }
  if (host_.forget()) {
    forget_item(failure, host_.forget());
  } else if (const RespOptions& resp = host_.options().resp; resp.is_ring && resp.serves_cache()) {
    const std::string key(failure.key);
    const std::string line = failure.base64_key ? "md " + key + " b\r\n" : "delete " + key + "\r\n";
    memcache::RequestParser parser({});
    if (const auto parsed = parser.parse(line); parsed.is_done()) {
      Call& call = make_call(parsed.value());
      call.quiet = call::Quiet::All;
      send(call, parsed.value());
    }
  }
}

std::size_t TextClient::on_parse_failure(const memcache::ParseFailure& failure,
                                         std::string_view bytes) {
  using memcache::RequestError;
  // The removal of the item must not overtake requests that wait for flash.
  if (failure.error == RequestError::TooLarge && host_.forget() && session_.hold_if_outstanding()) {
    return 0;
  }
  session_.skip_input(failure.skip_bytes);
  if (failure.error == RequestError::None) {
    return failure.size_bytes;  // The rest of a line that was refused before.
  }
  host_.stats().parse_errors.add(1);
  if (is_locked() && !memcache::closes_connection(failure.error)) {
    refuse_before_login(failure);
    return failure.size_bytes;
  }
  if (failure.error == RequestError::TooLarge) {
    report_large_value(failure.skip_bytes - memcache::kValueEndBytes);
    delete_replaced_item(failure);
  }
  if (failure.error == RequestError::NotText && bytes.front() == memcache_binary::kRequestMagic) {
    host_.context().commands.on_binary_client(session_.stream().fd());
    session_.answer_with(compose_binary_refusal(bytes), ReplyCode::ClientError);
  }
  // Hide the error from a client with noreply, which would take it for its next reply. Listeners
  // that imitate memcached's built-in proxy (`judges_lines` is off) send it, as that proxy does.
  const bool is_silent = failure.noreply && host_.options().judges_lines;
  const std::string_view line = memcache::error_line(failure.error, host_.options().words);
  if (!is_silent && !line.empty()) {
    session_.answer_with(line, failure.error == RequestError::TooLarge ? ReplyCode::ServerError
                                                                       : ReplyCode::ClientError);
  }
  if (memcache::closes_connection(failure.error)) {
    session_.stop_input(SessionPort::Framing::Lost);
  }
  session_.hold_if_full();
  return failure.size_bytes;
}

bool TextClient::dispatch(const memcache::Request& request) {
  if (is_locked()) [[unlikely]] {
    authenticate(request);
    return true;
  }
  if (!request.has_complete_value) [[unlikely]] {
    return dispatch_streamed(request);
  }
  host_.stats().requests[static_cast<std::size_t>(request.command)].add(1);
  if (request.key_count == 0 && !host_.options().hooked[static_cast<std::size_t>(request.command)])
      [[unlikely]] {
    answer_locally(request);
  } else if (host_.context().budget.is_exhausted_for(session_.replies().size())) [[unlikely]] {
    refuse_memory(request);
  } else if (is_sound(request)) [[likely]] {
    Call& call = make_call(request);
    if (request.value.size() >= net::kDirectBytesMin && host_.options().has_value_window)
        [[unlikely]] {
      send_in_window(call, request);
    } else {
      send(call, request);
    }
    if (request.key_count > call::kGetWindowKeys && !session_.replies().empty()) [[unlikely]] {
      session_.hold(SessionPort::kBarrier);
    }
  }
  session_.hold_if_full();
  return true;
}

void TextClient::send_in_window(Call& call, const memcache::Request& request) {
  ValueWindow& window = host_.value_window();
  call.window_kib = window.add(request.value.size());
  send(call, request);
  if (!session_.replies().empty() && session_.is_open() &&
      window.is_full(host_.loop().blocks().live_bytes())) {
    session_.hold(SessionPort::kBarrier);
    session_.stream().expect_large_input();
  }
}

bool TextClient::dispatch_streamed(const memcache::Request& request) {
  if (session_.hold_if_outstanding()) {
    return false;
  }
  host_.stats().requests[static_cast<std::size_t>(request.command)].add(1);
  if (host_.context().budget.is_exhausted()) {
    refuse_memory(request);
    return true;
  }
  if (!is_sound(request)) {
    session_.skip_input(request.value_bytes + 2);
    return true;
  }
  Call& call = make_call(request);
  send_streamed(call, request, request.value_bytes + memcache::kValueEndBytes);
  return true;
}

/// Returns whether a line that announces a value may be forwarded. A server that refuses the line
/// reads the value as commands, whose replies would be matched to other clients' requests on the
/// same connection. The proxy therefore refuses such lines. The store does its own checks.
bool TextClient::is_sound(const memcache::Request& request) {
  if (host_.options().words == memcache::ErrorWords::Store || !host_.options().judges_lines) {
    return true;
  }
  const std::string_view line = memcache::find_line_error(request);
  if (line.empty()) {
    return true;
  }
  host_.stats().parse_errors.add(1);
  if (!request.noreply) {
    session_.answer_with(line, ReplyCode::ClientError);
  }
  return false;
}

void TextClient::refuse_memory(const memcache::Request& request) {
  host_.stats().memory_refusals.add(1);
  if (!request.has_complete_value) {
    session_.skip_input(request.value_bytes + 2);
  }
  if (!request.noreply) {
    session_.answer_with(kNoMemoryLine, ReplyCode::ServerError);
  }
}

void TextClient::report_late_body(const Call& call) {
  if (call.quiet != call::Quiet::All) {
    session_.replies().write(kLateBodyLine);
  }
}

void TextClient::report_unfinished(Unfinished cause) {
  session_.answer_with(cause == Unfinished::Late ? kLateRequestLine : kNoMemoryLine,
                       ReplyCode::ServerError);
}

void TextClient::check_again() {
  if (watcher_ != nullptr && !watcher_->limit_to(host_.reach_of(nullptr))) {
    session_.abort("normal");
  }
}

}  // namespace kvferry::front
