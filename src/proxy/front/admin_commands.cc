#include "proxy/front/admin_commands.h"

#include <algorithm>
#include <array>
#include <cstddef>

#include "core/protocol/resp/words.h"
#include "proxy/front/redis/shown_request.h"

namespace kvferry::front {
namespace {

struct AdminCommand {
  std::string_view name;
  std::size_t words_logged;
};

constexpr std::size_t kLoggedWordsMax = 32;

constexpr auto kAdminCommands = std::to_array<AdminCommand>({
    {"acl|deluser", kLoggedWordsMax},
    {"acl|load", 2},
    {"acl|log", 3},
    {"acl|save", 2},
    {"acl|setuser", 3},
    {"client|kill", kLoggedWordsMax},
    {"client|pause", 4},
    {"client|unblock", 4},
    {"client|unpause", 2},
    {"config|resetstat", 2},
    {"config|set", kLoggedWordsMax},
    {"flushall", 2},
    {"flushdb", 2},
    {"function|delete", 3},
    {"function|flush", 3},
    {"kvferry|admit", 3},
    {"kvferry|backend", 4},
    {"kvferry|drain", 4},
    {"kvferry|eject", 3},
    {"kvferry|reload", 2},
    {"latency|reset", kLoggedWordsMax},
    {"script|flush", 3},
    {"slowlog|reset", 2},
});

/// Recognises the forms that only read. `kvferry copy --follow` asks each backend for its INFO
/// several times a second, which would bury the changes in the log.
bool is_query(std::string_view name, std::span<const std::string_view> args) {
  if (name == "acl|log") {
    return !resp::is_word(args.back(), "reset");
  }
  return name == "kvferry|backend" && args.size() > 3 && resp::is_word(args[3], "info");
}

}  // namespace

bool is_stats_change(std::string_view reply) noexcept {
  return reply == "RESET\r\n" || reply == "OK\r\n";
}

std::string describe_admin_command(const redis::Command& command,
                                   std::span<const std::string_view> args) {
  const auto* const found = std::ranges::find(kAdminCommands, command.name, &AdminCommand::name);
  if (found == kAdminCommands.end() || is_query(found->name, args)) {
    return {};
  }
  std::string text;
  const ShownRequest shown(args);
  // ShownRequest hides all arguments of ACL SETUSER, but the log needs the user's name.
  const bool is_setuser = found->name == "acl|setuser";
  for (std::size_t i = 0; i < std::min(args.size(), found->words_logged); ++i) {
    text.append(i == 0 ? "" : " ").append(is_setuser ? args[i] : shown[i]);
  }
  return args.size() > found->words_logged ? text + " ..." : text;
}

}  // namespace kvferry::front
