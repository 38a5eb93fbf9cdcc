#include "tests/history/keyspace.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdlib>
#include <string_view>
#include <utility>

namespace kvferry::history {
namespace {

constexpr std::string_view kNil = "$-1\r\n";
constexpr std::string_view kNullArray = "*-1\r\n";
constexpr std::string_view kOk = "+OK\r\n";

std::string bulk(const std::string& text) {
  return "$" + std::to_string(text.size()) + "\r\n" + text + "\r\n";
}
template <typename Number>
std::string integer(Number number) {
  return ":" + std::to_string(number) + "\r\n";
}

std::string watches_of(const std::string& key) {
  return "watches of " + key;
}

/// Returns `key`, which is about to be written, even if with the same value.
std::string touch(Keyspace& keyspace, const std::string& key) {
  keyspace.erase(watches_of(key));
  return key;
}

std::string watch(Keyspace& keyspace, const Command& command) {
  std::vector<std::string>& names = keyspace[watches_of(command[1])];
  names.insert(std::ranges::lower_bound(names, command[2]), command[2]);
  return std::string(kOk);
}

std::string watched(Keyspace& keyspace, const Command& command) {
  const auto names = keyspace.find(watches_of(command[1]));
  const bool holds = names != keyspace.end() && std::ranges::count(names->second, command[2]) != 0;
  return holds ? "" : std::string(kNullArray);
}

std::string get(Keyspace& keyspace, const Command& command) {
  const auto found = keyspace.find(command[1]);
  return found == keyspace.end() ? std::string(kNil) : bulk(found->second.front());
}

std::string mget(Keyspace& keyspace, const Command& command) {
  std::string reply = "*" + std::to_string(command.size() - 1) + "\r\n";
  for (std::size_t i = 1; i < command.size(); ++i) {
    reply += get(keyspace, {"GET", command[i]});
  }
  return reply;
}

std::string exists(Keyspace& keyspace, const Command& command) {
  return integer(std::count_if(command.begin() + 1, command.end(),
                               [&](const std::string& key) { return keyspace.contains(key); }));
}

std::string mset(Keyspace& keyspace, const Command& command) {
  for (std::size_t i = 1; i + 1 < command.size(); i += 2) {
    keyspace[touch(keyspace, command[i])] = {command[i + 1]};
  }
  return std::string(kOk);
}

std::string set_if_absent(Keyspace& keyspace, const Command& command) {
  return keyspace.contains(command[1]) ? std::string(kNil) : mset(keyspace, command);
}

std::string del(Keyspace& keyspace, const Command& command) {
  std::size_t erased = 0;
  for (std::size_t i = 1; i < command.size(); ++i) {
    erased += keyspace.contains(command[i]) ? keyspace.erase(touch(keyspace, command[i])) : 0;
  }
  return integer(erased);
}

std::string& string_at(Keyspace& keyspace, const std::string& key) {
  return keyspace.try_emplace(touch(keyspace, key), 1).first->second.front();
}

std::string incr(Keyspace& keyspace, const Command& command) {
  std::string& text = string_at(keyspace, command[1]);
  const long long number = std::strtoll(text.c_str(), nullptr, 10) + 1;
  text = std::to_string(number);
  return integer(number);
}

std::string append(Keyspace& keyspace, const Command& command) {
  return integer((string_at(keyspace, command[1]) += command[2]).size());
}

std::string copy(Keyspace& keyspace, const Command& command) {
  const auto source = keyspace.find(command[1]);
  if (source != keyspace.end()) {
    keyspace[touch(keyspace, command[2])] = source->second;
  }
  return integer(source == keyspace.end() ? 0 : 1);
}

std::string rpush(Keyspace& keyspace, const Command& command) {
  std::vector<std::string>& list = keyspace[touch(keyspace, command[1])];
  list.push_back(command[2]);
  return integer(list.size());
}

/// LPOP, LMOVE and GETDEL.
std::string take_first(Keyspace& keyspace, const Command& command) {
  const auto found = keyspace.find(command[1]);
  if (found == keyspace.end()) {
    return std::string(kNil);
  }
  touch(keyspace, command[1]);
  const std::string element = std::move(found->second.front());
  found->second.erase(found->second.begin());
  if (found->second.empty()) {
    keyspace.erase(found);
  }
  if (command.size() > 2) {
    keyspace[touch(keyspace, command[2])].push_back(element);
  }
  return bulk(element);
}

/// A blocking command that times out takes its place at a moment when the list is empty.
std::string blpop(Keyspace& keyspace, const Command& command) {
  const std::string reply = take_first(keyspace, {"LPOP", command[1]});
  return reply == kNil ? std::string(kNullArray) : "*2\r\n" + bulk(command[1]) + reply;
}

std::string blmove(Keyspace& keyspace, const Command& command) {
  return keyspace.contains(command[1]) ? take_first(keyspace, command) : std::string(kNullArray);
}

std::string lrange(Keyspace& keyspace, const Command& command) {
  const auto found = keyspace.find(command[1]);
  if (found == keyspace.end()) {
    return "*0\r\n";
  }
  std::string reply = "*" + std::to_string(found->second.size()) + "\r\n";
  for (const std::string& element : found->second) {
    reply += bulk(element);
  }
  return reply;
}

struct Form {
  std::string_view name;
  /// One letter for each argument: a written key, a read key, or a value.
  std::string_view roles;
  std::string (*run)(Keyspace&, const Command&);
  std::array<std::string_view, 2> options{};  // They follow those arguments.
  bool repeats = false;
  bool ends_with_timeout = false;
};

constexpr std::array<Form, 20> kForms = {{
    {"GET", "r", get},
    {"MGET", "r", mget, {}, true},
    {"EXISTS", "r", exists, {}, true},
    {"EXPIRE", "r", exists, {"900"}},  // No history lasts until then.
    {"SET", "wv", mset},
    {"SET", "wv", set_if_absent, {"NX"}},
    {"MSET", "wv", mset, {}, true},
    {"DEL", "w", del, {}, true},
    {"GETDEL", "w", take_first},
    {"INCR", "w", incr},
    {"APPEND", "wv", append},
    {"COPY", "rw", copy, {"REPLACE"}},
    {"RPUSH", "wv", rpush},
    {"LPOP", "w", take_first},
    {"LMOVE", "ww", take_first, {"LEFT", "RIGHT"}},
    {"LRANGE", "r", lrange, {"0", "-1"}},
    {"BLPOP", "w", blpop, {}, false, true},
    {"BLMOVE", "ww", blmove, {"LEFT", "RIGHT"}, false, true},
    {"WATCH", "wv", watch},
    {"WATCHED", "rv", watched},
}};

const Form* find_form(const Command& command) {
  const auto matches = [&command](const Form& form) {
    const std::ptrdiff_t words = std::ssize(command) - (form.ends_with_timeout ? 1 : 0);
    if (words <= std::ssize(form.roles) || command.front() != form.name) {
      return false;
    }
    const auto rest = command.begin() + 1 + std::ssize(form.roles);
    const auto* const options_end = std::ranges::find(form.options, std::string_view());
    return form.repeats
               ? (command.size() - 1) % form.roles.size() == 0
               : std::equal(rest, command.begin() + words, form.options.begin(), options_end);
  };
  const auto* const form = std::ranges::find_if(kForms, matches);
  return form == kForms.end() ? nullptr : form;
}

const Form& form_of(const Command& command) {
  const Form* const form = find_form(command);
  if (form == nullptr) {
    std::abort();
  }
  return *form;
}

}  // namespace

bool is_modelled(const Command& command) {
  return find_form(command) != nullptr;
}

CommandKeys keys_of(const Command& command) {
  const Form& form = form_of(command);
  CommandKeys keys;
  for (std::size_t i = 0; i < (form.repeats ? command.size() - 1 : form.roles.size()); ++i) {
    if (const char role = form.roles[i % form.roles.size()]; role != 'v') {
      (role == 'w' ? keys.written : keys.read).push_back(command[i + 1]);
    }
  }
  return keys;
}

std::string execute(Keyspace& keyspace, const std::vector<Command>& commands) {
  std::string replies;
  for (const Command& command : commands) {
    replies += form_of(command).run(keyspace, command);
    if (command.front() == "WATCHED" && !replies.empty()) {
      break;
    }
  }
  return replies;
}

}  // namespace kvferry::history
