#include "proxy/front/memcache/binary_client.h"

#include <array>
#include <climits>
#include <unistd.h>

#include "core/protocol/memcache_binary/meta_request.h"
#include "proxy/front/admin_commands.h"

namespace kvferry::front {

using call::Call;
using memcache::ReplyCode;
using memcache_binary::Opcode;
using memcache_binary::RequestError;
using memcache_binary::Shape;
using memcache_binary::Status;
using Framing = SessionPort::Framing;

namespace {

constexpr std::string_view kPlain = "PLAIN";
constexpr std::string_view kAuthenticated = "Authenticated";
constexpr std::string_view kValueEnd = "\r\n";
constexpr std::string_view kLateBodyText = "kvferry: the rest of the value did not come in time";
constexpr std::string_view kStat = "STAT ";
/// The name that memcached gives to the table of `stats detail dump`.
constexpr std::string_view kDetailed = "detailed";

/// Returns the code under which the statistics count a local answer.
ReplyCode code_of(Status status) {
  switch (status) {
    case Status::Ok:
      return ReplyCode::Ok;
    case Status::UnknownCommand:
      return ReplyCode::Error;
    case Status::OutOfMemory:
    case Status::TooLarge:
    case Status::InternalError:
      return ReplyCode::ServerError;
    default:
      return ReplyCode::ClientError;
  }
}

/// Returns the command under which the statistics count a locally answered packet.
memcache::Command command_of(Opcode plain) {
  switch (plain) {
    case Opcode::Noop:
      return memcache::Command::Mn;
    case Opcode::Version:
      return memcache::Command::Version;
    case Opcode::Quit:
      return memcache::Command::Quit;
    case Opcode::Stat:
      return memcache::Command::Stats;
    case Opcode::Verbosity:
      return memcache::Command::Verbosity;
    default:
      return memcache::Command::Unknown;
  }
}

bool is_allowed_before_login(const memcache_binary::Order& order) {
  return order.plain == Opcode::Version || order.plain == Opcode::SaslListMechs ||
         order.shape == Shape::Auth;
}

call::Quiet quiet_of(const memcache::Request& request) {
  switch (request.command) {
    case memcache::Command::Mg:
      return call::Quiet::Miss;
    case memcache::Command::FlushAll:
      return call::Quiet::Good;
    default:
      return call::Quiet::Success;
  }
}

/// Converts a SASL PLAIN message (RFC 4616) to the "user password" that Credentials expects. The
/// message has an identity, which is ignored, a name and a password, separated by NUL bytes.
/// `realm` is appended to a name without an @. Returns an empty text if the message is malformed.
std::string credentials_of(std::string_view value, std::string_view realm = {}) {
  const std::size_t name_at = value.find('\0') + 1;
  if (name_at == 0) {
    return {};
  }
  std::string words(value.substr(name_at));
  const std::size_t password_at = words.find('\0');
  if (password_at == std::string::npos) {
    return {};
  }
  words[password_at] = ' ';
  return words.insert(password_at, words.find('@') < password_at ? std::string_view() : realm);
}

/// memcached's SASL library appends this to a plain user name, so password files have it too.
std::string host_realm() {
  std::array<char, HOST_NAME_MAX + 1> name{};
  return ::gethostname(name.data(), name.size() - 1) == 0 ? "@" + std::string(name.data()) : "";
}

void add_stat(std::string& out, Opcode opcode, std::uint32_t opaque, std::string_view key,
              std::string_view value) {
  out += memcache_binary::view_of(memcache_binary::compose_header(
      {.opcode = opcode, .opaque = opaque, .key_bytes = key.size(), .value_bytes = value.size()}));
  out.append(key).append(value);
}

/// Converts each line of a reply to `stats` into a packet, and appends the empty final packet.
std::string compose_stats(Opcode opcode, std::uint32_t opaque, std::string_view reply) {
  std::string out;
  for (std::string_view rest = reply; rest.starts_with(kStat);) {
    std::string_view line = rest.substr(0, rest.find(kValueEnd));
    rest.remove_prefix(std::min(rest.size(), line.size() + kValueEnd.size()));
    line.remove_prefix(kStat.size());
    const std::size_t blank = std::min(line.find(' '), line.size());
    add_stat(out, opcode, opaque, line.substr(0, blank),
             line.substr(std::min(line.size(), blank + 1)));
  }
  if (reply.starts_with("PREFIX")) {
    add_stat(out, opcode, opaque, kDetailed, reply);
  }
  add_stat(out, opcode, opaque, {}, {});
  return out;
}

}  // namespace

std::size_t BinaryClient::consume(std::string_view bytes) {
  const auto parsed = memcache_binary::parse_request(bytes, host_.options().parser);
  if (parsed.is_need_more()) {
    return 0;
  }
  if (parsed.is_failed()) {
    return on_failure(parsed.error());
  }
  const Packet& packet = parsed.value();
  if (!dispatch(packet)) {
    return 0;
  }
  session_.count_request();
  session_.hold_if_full();
  return packet.size_bytes;
}

std::size_t BinaryClient::on_failure(const memcache_binary::ParseFailure& failure) {
  // The removal of the item must not overtake requests that wait for flash.
  if (failure.error == RequestError::TooLarge && host_.forget() && session_.hold_if_outstanding()) {
    return 0;
  }
  host_.stats().parse_errors.add(1);
  if (failure.error == RequestError::NoRequest) {
    session_.stop_input(Framing::Lost);
    return failure.size_bytes;
  }
  const Packet packet{.opcode = failure.opcode,
                      .order = memcache_binary::order_of(failure.opcode),
                      .opaque = failure.opaque};
  if (is_locked()) {
    refuse(packet, Status::AuthError);
    session_.stop_input();
    return failure.size_bytes;
  }
  session_.skip_input(failure.skip_bytes);
  if (failure.error == RequestError::TooLarge) {
    report_large_value(failure.skip_bytes);
    if (packet.order.plain == Opcode::Set) {
      delete_replaced_item(failure.key);
    }
  }
  refuse(packet, memcache_binary::status_of(failure.error));
  if (memcache_binary::closes_connection(failure.error)) {
    session_.stop_input(Framing::Lost);
  }
  session_.hold_if_full();
  return failure.size_bytes;
}

/// Deletes a cache's old item after a set that was too large, so that no outdated value is served.
void BinaryClient::delete_replaced_item(std::string_view key) {
  if (host_.forget()) {
    host_.forget()(key);
    return;
  }
  const Packet packet{
      .opcode = Opcode::Delete, .order = memcache_binary::order_of(Opcode::Delete), .key = key};
  memcache::Request request;
  if (const RespOptions& resp = host_.options().resp;
      resp.is_ring && resp.serves_cache() &&
      memcache_binary::compose_text_request(packet, memcache_binary::KeyLimit::Wire,
                                            host_.binary_context().request_text(), request)) {
    Call& call = make_call(request);
    call.quiet = call::Quiet::All;
    send(call, request);
  }
}

/// Returns false if the packet must wait. None of it is consumed then.
bool BinaryClient::dispatch(const Packet& packet) {
  if (is_locked() && !is_allowed_before_login(packet.order)) [[unlikely]] {
    refuse(packet, Status::AuthError);
    session_.stop_input();
    return true;
  }
  switch (packet.order.shape) {
    case Shape::Bare:
    case Shape::KeyMaybe:
    case Shape::Level:
    case Shape::Auth:
      answer_locally(packet);
      return true;
    case Shape::Flush:
      if (!may_flush()) {
        refuse(packet, Status::UnknownCommand);
        return true;
      }
      report_admin_command("flush_all");
      break;
    default:
      break;
  }
  if (!packet.has_complete_value && session_.hold_if_outstanding()) [[unlikely]] {
    return false;
  }
  forward(packet);
  return true;
}

void BinaryClient::forward(const Packet& packet) {
  BinaryContext& context = host_.binary_context();
  const auto key_limit = host_.options().words == memcache::ErrorWords::Store
                             ? memcache_binary::KeyLimit::Decoded
                             : memcache_binary::KeyLimit::Wire;
  const bool is_refused = host_.context().budget.is_exhausted_for(session_.replies().size());
  memcache::Request request;
  if (is_refused || !memcache_binary::compose_text_request(
                        packet, key_limit, context.request_text(), request)) [[unlikely]] {
    if (is_refused) {
      host_.stats().memory_refusals.add(1);
    }
    session_.skip_input(packet.has_complete_value ? 0 : packet.value_bytes);
    refuse(packet, is_refused ? Status::OutOfMemory : Status::InvalidArguments);
    return;
  }
  host_.stats().requests[static_cast<std::size_t>(request.command)].add(1);
  Call& call = make_call(request);
  call.sink = &context.open_reply(*this, packet);
  if (packet.order.is_quiet) {
    call.quiet = quiet_of(request);
  }
  if (packet.has_complete_value) [[likely]] {
    send(call, request);
  } else {
    streamed_opcode_ = packet.opcode;
    streamed_opaque_ = packet.opaque;
    // The target expects a line end behind the value, which a binary client does not send.
    send_streamed(call, request, packet.value_bytes, kValueEnd);
  }
  context.shrink_request_text();
}

void BinaryClient::report_late_body(const Call& /*call*/) {
  std::string text;
  compose_binary_text(text, streamed_opcode_, streamed_opaque_, Status::InternalError,
                      kLateBodyText);
  session_.replies().write(text);
}

void BinaryClient::answer_locally(const Packet& packet) {
  host_.stats().requests[static_cast<std::size_t>(command_of(packet.order.plain))].add(1);
  switch (packet.order.plain) {
    case Opcode::Noop:
      answer(packet, Status::Ok, {}, ReplyCode::MetaMn);
      return;
    case Opcode::Version:
      answer(packet, Status::Ok, host_.context().commands.version(), ReplyCode::Version);
      return;
    case Opcode::Quit:
      if (!packet.order.is_quiet) {
        answer(packet, Status::Ok, {}, ReplyCode::Ok);
      }
      session_.stop_input();
      return;
    case Opcode::Verbosity:
      if (!host_.reach_of(nullptr).is_total()) {
        refuse(packet, Status::AuthError);
        return;
      }
      report_admin_command("verbosity");
      host_.context().commands.set_verbosity(
          memcache_binary::read_big_endian<std::uint32_t>(packet.extras));
      answer(packet, Status::Ok, {}, ReplyCode::Ok);
      return;
    case Opcode::Stat:
      answer_stats(packet);
      return;
    default:
      authenticate(packet);
      return;
  }
}

void BinaryClient::answer(const Packet& packet, Status status, std::string_view text,
                          ReplyCode code) {
  std::string& bytes = host_.binary_context().reply_text();
  compose_binary_text(bytes, packet.opcode, packet.opaque, status, text);
  session_.answer_with(bytes, code);
}

void BinaryClient::refuse(const Packet& packet, Status status) {
  answer(packet, status, memcache_binary::status_text(status), code_of(status));
}

void BinaryClient::answer_stats(const Packet& packet) {
  if (Call* const call = begin_stats(packet.key)) {
    host_.context().commands.ask_store_for_stats(
        packet.key, call->origin,
        [call, opcode = packet.opcode, opaque = packet.opaque](std::string_view reply) {
          call::answer(*call, compose_stats(opcode, opaque, reply), ReplyCode::Other);
        });
    return;
  }
  std::string reply;
  if (!host_.compose_stats(packet.key, reply) ||
      memcache::is_error(memcache::find_reply_code(reply))) {
    refuse(packet, Status::NotFound);
    return;
  }
  if (is_stats_change(reply)) {
    report_admin_command("stats " + std::string(packet.key));
  }
  session_.answer_with(compose_stats(packet.opcode, packet.opaque, reply), ReplyCode::Other);
}

/// Checks a SASL login against the credentials of text clients. Without credentials, SASL is an
/// unknown command, as in a memcached that was started without it.
void BinaryClient::authenticate(const Packet& packet) {
  // A reload may have removed the listener's credentials, and then no client has to log in.
  const auto& credentials = host_.options().credentials;
  if (credentials == nullptr) {
    set_locked(false);
    refuse(packet, Status::UnknownCommand);
    return;
  }
  if (packet.order.plain == Opcode::SaslListMechs) {
    answer(packet, Status::Ok, kPlain, ReplyCode::Other);
    return;
  }
  // PLAIN needs only one packet, so a SASL step is always refused.
  const bool is_plain = packet.order.plain == Opcode::SaslAuth && packet.key == kPlain;
  const std::string words = is_plain ? credentials_of(packet.value) : std::string{};
  const bool is_refused =
      words.empty() || !(credentials->allow(words) ||
                         credentials->allow(credentials_of(packet.value, host_realm())));
  set_locked(is_refused);
  host_.stats().authentications.add(1);
  if (is_refused) {
    host_.stats().authentications_failed.add(1);
    refuse(packet, Status::AuthError);
    return;
  }
  answer(packet, Status::Ok, kAuthenticated, ReplyCode::Ok);
}

}  // namespace kvferry::front
