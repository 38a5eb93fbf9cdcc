#include "core/protocol/redis_commands/command_help.h"

#include <string>

#include <gtest/gtest.h>

#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::redis::command_help_test {
namespace {

std::string help_of(const Command& container) {
  std::string text;
  resp::ReplyWriter reply(resp::Version::Two, text);
  compose_help(container, reply);
  return text;
}

TEST(CommandHelp, NamesEachSubcommandThatIsNotRefused) {
  std::size_t count = 0;
  for (const Command& container : all_commands()) {
    if (!container.is_container()) {
      continue;
    }
    const std::string text = help_of(container);
    std::size_t lines = 1;
    for (const CommandId id : container.subcommands) {
      const Command& part = command(id);
      std::string word(part.name.substr(container.name.size() + 1));
      for (char& byte : word) {
        byte = byte >= 'a' && byte <= 'z' ? static_cast<char>(byte - 0x20) : byte;
      }
      const bool is_told = text.find("\r\n+" + word + ":") != std::string::npos ||
                           text.find("\r\n+" + word + " ") != std::string::npos;
      EXPECT_EQ(is_told, part.routing != Routing::Refused) << part.name;
      lines += is_told ? 1 : 0;
    }
    EXPECT_TRUE(text.starts_with("*" + std::to_string(lines) + "\r\n")) << text;
    ++count;
  }
  EXPECT_GT(count, 12U);
}

}  // namespace
}  // namespace kvferry::redis::command_help_test
