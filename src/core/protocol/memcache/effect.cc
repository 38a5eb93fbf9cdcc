#include "core/protocol/memcache/effect.h"

#include "core/protocol/memcache/token_walker.h"

namespace kvferry::memcache {
namespace {

/// N creates a missing item, E sets the CAS unique of that item, T sets the exptime, and R may
/// grant the lease to refresh the item, which only one reply carries.
constexpr bool is_writing_flag(char letter) noexcept {
  return letter == 'N' || letter == 'E' || letter == 'T' || letter == 'R';
}

bool has_writing_flag(std::string_view line) noexcept {
  TokenWalker words(line.substr(0, line.find('\n')));
  words.next();  // The command.
  words.next();  // The key.
  for (std::string_view flag = words.next_short(); !flag.empty(); flag = words.next_short()) {
    if (is_writing_flag(flag.front())) {
      return true;
    }
  }
  return false;
}

}  // namespace

base::Effect effect_of(Command command, std::string_view line) noexcept {
  using base::Effect;
  switch (command) {
    case Command::Get:
    case Command::Gets:
    case Command::Me:
      return Effect::Read;
    case Command::Mg:
      return has_writing_flag(line) ? Effect::Write : Effect::Read;
    case Command::Set:
    case Command::Delete:
    case Command::Touch:
    case Command::Gat:
    case Command::Gats:
      return Effect::IdempotentWrite;
    default:
      return Effect::Write;
  }
}

}  // namespace kvferry::memcache
