#include "tests/sim/convergence/commands.h"

#include <algorithm>

#include "ring/model/codec.h"

namespace kvferry::convergence::sim {
namespace {

void push(Entry& entry, Element element, const Command& command) {
  entry.content.elements.push_back(element);
  entry.content.salt = command.salt != 0 ? command.salt : entry.content.salt;
  entry.expiry =
      command.expiry != Command::kKeepExpiry ? command.expiry : std::max(entry.expiry, kPersistent);
}

void remove_value(Entry& entry) {
  entry = {.version = entry.version};
}

void change(const Command& command, std::span<Entry> entries) {
  using enum Command::Kind;
  Entry& first = entries.front();
  const Command::Kind kind = command.kind;
  if (kind == Set || kind == Delete || kind == Take) {
    remove_value(first);
  }
  if (kind == Set || command.is_append() || (kind == Create && !first.is_present())) {
    for (Entry& entry : entries) {
      push(entry, command.element, command);
    }
  } else if (kind == Renew && first.is_present() && command.expiry != Command::kKeepExpiry) {
    first.expiry = command.expiry;
  } else if (Elements& source = first.content.elements;
             (kind == Move || kind == Copy) && !source.empty()) {
    push(entries.back(), source.front(), command);
    source.erase(source.begin(), source.begin() + (kind == Move ? 1 : 0));
    if (source.empty()) {
      remove_value(first);
    }
  }
}

std::string encoded_contents(std::span<const Entry> entries) {
  std::vector<Content> contents;
  for (const Entry& entry : entries) {
    contents.push_back(entry.content);
  }
  return encode(contents);
}

std::string attempt_pop(const Command& command, std::span<Entry> entries) {
  const auto list = std::ranges::find_if(
      entries, [](const Entry& entry) { return !entry.content.elements.empty(); });
  if (list == entries.end()) {
    return std::string(kMissReply);
  }
  std::string reply = encoded_contents(entries);
  Elements& elements = list->content.elements;
  elements.erase(elements.begin(), elements.begin() + (command.is_read() ? 0 : 1));
  if (elements.empty()) {
    remove_value(*list);
  }
  return reply;
}

}  // namespace

std::string run_command(const Command& command, std::span<Entry> entries) {
  if (command.is_blocking()) {
    return attempt_pop(command, entries);
  }
  const std::string taken = command.kind == Command::Kind::Take ? encoded_contents(entries) : "";
  change(command, entries);
  if (command.is_overwrite()) {
    return std::string(kOkReply);
  }
  return taken.empty() ? encoded_contents(entries) : taken;
}

}  // namespace kvferry::convergence::sim
