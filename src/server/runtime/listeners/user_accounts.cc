#include "server/runtime/listeners/user_accounts.h"

#include <array>
#include <cstdint>
#include <utility>

#include "config/access_reader.h"
#include "core/base/file.h"
#include "proxy/front/redis/resp_connection.h"

namespace kvferry::runtime {
namespace {

/// The first sentence is Redis's own, because clients may match it.
constexpr std::string_view kNoFileReply =
    "-ERR This Redis instance is not configured to use an ACL file. kvferry: 'acl_file' in the "
    "configuration names one\r\n";

/// Returns `text` as a RESP error, which must be one line.
std::string error_reply(std::string text) {
  for (char& byte : text) {
    byte = byte == '\r' || byte == '\n' ? ' ' : byte;
  }
  return "-ERR kvferry: " + text + "\r\n";
}

}  // namespace

void UserAccounts::configure(acl::UserList users, std::string acl_file) {
  acl_file_ = std::move(acl_file);
  replace(std::move(users));
}

std::string UserAccounts::load_file() {
  if (acl_file_.empty()) {
    return std::string(kNoFileReply);
  }
  auto users = config::load_user_file(acl_file_);
  if (!users) {
    return error_reply(users.error().text() + "; the users are unchanged");
  }
  const acl::UserPtr present = users_.users()->default_user();
  if (!users->has_own_default() && !(present->is_open() && present->has_everything())) {
    return error_reply(acl_file_ +
                       " does not define the user 'default', which would let clients run every "
                       "command without a login; add that user; the users are unchanged");
  }
  replace(std::move(users).value());
  return "+OK\r\n";
}

std::string UserAccounts::save_file() {
  if (acl_file_.empty()) {
    return std::string(kNoFileReply);
  }
  const auto written = base::replace_file(acl_file_, users_.users()->text());
  return written ? "+OK\r\n" : error_reply(written.error().text());
}

void UserAccounts::replace(acl::UserList users) {
  if (users_.replace(std::move(users))) {
    log_.write(base::LogLevel::Notice, "app",
               "users were reloaded, which discards the changes of ACL SETUSER and ACL DELUSER",
               {});
  }
  const auto now = users_.users();
  for (const auto& client_info : clients_.list()) {
    // Every other client checks the new rules with its next command.
    const bool is_subscribed = client_info->subscriptions() != std::array<std::uint32_t, 3>{};
    if (is_subscribed || now->find(client_info->texts().user) == nullptr) {
      front::ClientInfo::post(client_info,
                              [](front::RespConnection& client) { client.follow_rules(); });
    }
  }
}

}  // namespace kvferry::runtime
