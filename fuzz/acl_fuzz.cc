// Rules of users and files of them: what is accepted is the same when it is written and read again,
// and allows the same.
//
// Byte 0 chooses: a file, or the rules of one user with line ends between them.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/acl/user_list.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_table.h"
#include "fuzz/fuzz_support.h"

namespace kvferry::acl {
namespace {

using fuzz::require;

/// Requests whose keys and channels patterns may fit.
constexpr std::string_view kWords[] = {"a", "b:1", "", "*", "0"};

void check_same_answers(const User& one, const User& other) {
  redis::KeyPlaces keys;
  for (const redis::Command& command : redis::all_commands()) {
    for (const std::string_view word : kWords) {
      const std::string_view args[] = {command.name, word, word};
      if (!redis::has_good_count(command, 3)) {
        continue;
      }
      redis::find_keys(command, args, keys);
      const AccessRequest ask{.command = command, .args = args, .keys = keys};
      require(one.check(ask) == other.check(ask));
    }
  }
}

void check_rules(std::string_view text) {
  User user{"u"};
  while (!text.empty()) {
    const std::string_view rule = text.substr(0, text.find('\n'));
    const User before = user;
    const RuleError error = user.apply(rule);
    require(error == RuleError::None || user == before);
    require(rule_error_text(error).empty() == (error == RuleError::None));
    text.remove_prefix(std::min(rule.size() + 1, text.size()));
  }
  std::vector<ListProblem> problems;
  UserListReader reader;
  reader.read_line(user_line(user), 1, problems);
  require(problems.empty());
  const UserPtr again = reader.list().find("u");
  require(again->rules_text() == user.rules_text());
  check_same_answers(user, *again);
}

void check_file(std::string_view text) {
  std::vector<ListProblem> problems;
  const UserList list = UserList::read(text, problems);
  for (const ListProblem& problem : problems) {
    require(problem.line > 0 &&
            (problem.kind == ListProblem::Kind::Rule) == (problem.error != RuleError::None));
  }
  require(list.find(kDefaultName) != nullptr);
  std::vector<ListProblem> none;
  const UserList again = UserList::read(list.text(), none);
  require(none.empty() && again.text() == list.text());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) {
    return 0;
  }
  const std::string_view text(reinterpret_cast<const char*>(data) + 1, size - 1);
  if (data[0] % 2 == 0) {
    check_file(text);
  } else {
    check_rules(text);
  }
  return 0;
}

}  // namespace kvferry::acl
