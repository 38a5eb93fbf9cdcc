#include "proxy/front/client_choice.h"

#include "proxy/front/memcache/binary_client.h"
#include "proxy/front/memcache/text_client.h"
#include "proxy/front/redis/resp_client.h"

namespace kvferry::front {

using takeover::ClientProtocol;

namespace {

/// memcached's commands are in lower case. An HTTP request is left to its parser, which refuses it.
bool is_inline_redis(std::string_view bytes) {
  return bytes.front() >= 'A' && bytes.front() <= 'Z' &&
         bytes.substr(0, bytes.find('\n')).find(" HTTP/1.") == std::string_view::npos;
}

bool is_default_user_free(const SessionHost& host) {
  const acl::UserPtr user = host.context().users->users()->default_user();
  return user->is_open() && user->has_everything();
}

}  // namespace

std::unique_ptr<ProtocolClient> choose_client(SessionPort& session, std::string_view bytes) {
  const ServiceOptions& options = session.host().options();
  const bool is_binary = bytes.front() == memcache_binary::kRequestMagic;
  // Redis clients have no way to log in with the passwords of memcached's -Y.
  if (options.resp.is_served && !session.has_met_credentials() && !is_binary &&
      (bytes.front() == '*' || is_inline_redis(bytes) || options.resp.is_only)) {
    return make_client(session, ClientProtocol::Resp2);
  }
  const bool needs_user = options.obeys_default_user && !is_default_user_free(session.host());
  if (needs_user && !is_binary) {
    session.answer_with(
        "CLIENT_ERROR kvferry: this listener has users, and only Redis clients can log in\r\n",
        memcache::ReplyCode::ClientError);
  }
  if (needs_user || (!options.serves_text && !is_binary)) {
    session.stop_input();
    return nullptr;
  }
  // If the binary protocol is off, the text client sends the refusal.
  return make_client(session, is_binary && options.serves_binary ? ClientProtocol::MemcacheBinary
                                                                 : ClientProtocol::MemcacheText);
}

std::unique_ptr<ProtocolClient> make_client(SessionPort& session, ClientProtocol protocol) {
  switch (protocol) {
    case ClientProtocol::MemcacheText:
      return std::make_unique<TextClient>(session);
    case ClientProtocol::MemcacheBinary:
      return std::make_unique<BinaryClient>(session);
    case ClientProtocol::Resp2:
    case ClientProtocol::Resp3:
      return std::make_unique<RespClient>(session);
    case ClientProtocol::Unknown:
      break;
  }
  return nullptr;
}

}  // namespace kvferry::front
