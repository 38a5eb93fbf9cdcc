#include "proxy/route/bridge/memcache_op.h"

#include <algorithm>
#include <array>
#include <utility>

#include "core/base/line_end.h"
#include "core/protocol/memcache/number.h"

namespace kvferry::route {

using memcache::Command;
using Verb = MemcacheOp::Verb;

namespace {

constexpr std::string_view kBadLine = "CLIENT_ERROR bad command line format\r\n";
constexpr std::string_view kNoFlags =
    "CLIENT_ERROR kvferry: this bridge to Redis does not store client flags\r\n";
constexpr std::string_view kNoMetaFlag =
    "CLIENT_ERROR kvferry: a bridge to Redis does not support this flag\r\n";
constexpr std::string_view kNoCommand =
    "CLIENT_ERROR kvferry: a bridge to Redis does not support this command\r\n";
constexpr std::string_view kBadKey = "CLIENT_ERROR error decoding key\r\n";
constexpr std::string_view kBadDelta = "CLIENT_ERROR invalid numeric delta argument\r\n";

constexpr std::size_t kDeltaDigitsMax = 20;

std::string_view without_end(std::string_view value) {
  return value.substr(0,
                      value.size() < base::kLineEndBytes ? 0 : value.size() - base::kLineEndBytes);
}

bool read_times(std::string_view text, MemcacheOp& op) {
  op.has_exptime = true;
  return memcache::read_number(text, op.exptime);
}

Verb verb_of(Command command) {
  switch (command) {
    case Command::Set:
      return Verb::Set;
    case Command::Add:
      return Verb::Add;
    case Command::Replace:
      return Verb::Replace;
    case Command::Append:
      return Verb::Append;
    case Command::Prepend:
      return Verb::Prepend;
    case Command::Cas:
      return Verb::Swap;
    case Command::Delete:
    case Command::Md:
      return Verb::Delete;
    case Command::Touch:
      return Verb::Touch;
    case Command::Incr:
    case Command::Ma:
      return Verb::Increase;
    case Command::Decr:
      return Verb::Decrease;
    case Command::Ms:
      return Verb::Set;
    default:
      return Verb::Read;
  }
}

bool is_delta(std::string_view text) {
  return !text.empty() && text.size() <= kDeltaDigitsMax &&
         text.find_first_not_of("0123456789") == std::string_view::npos;
}

/// Reads the tokens of a classic command, as memcached's protocol.txt defines them.
std::string_view read_classic(const request::RouteRequest& request, MemcacheOp& op) {
  switch (request.command()) {
    case Command::Get:
    case Command::Delete:
      return {};
    case Command::Gets:
      op.shows_unique = true;
      return {};
    case Command::Gats:
      op.shows_unique = true;
      [[fallthrough]];
    case Command::Gat:
      return read_times(request.token(2), op) ? std::string_view() : kBadLine;
    case Command::Touch:
      return read_times(request.token(3), op) ? std::string_view() : kBadLine;
    case Command::Incr:
    case Command::Decr:
      op.delta = request.token(3);
      return is_delta(op.delta) ? std::string_view() : kBadDelta;
    case Command::Cas:
      if (!memcache::read_number(request.token(6), op.unique)) {
        return kBadLine;
      }
      [[fallthrough]];
    case Command::Set:
    case Command::Add:
    case Command::Replace:
    case Command::Append:
    case Command::Prepend:
      return memcache::read_number(request.token(3), op.client_flags) &&
                     read_times(request.token(4), op)
                 ? std::string_view()
                 : kBadLine;
    default:
      return kNoCommand;
  }
}

/// Reads the mode flag of ms or ma.
bool read_mode(Command command, std::string_view text, Verb& verb) {
  const char mode = text.empty() ? '\0' : static_cast<char>(text.front() & ~0x20);
  if (command == Command::Ma) {
    verb = mode == 'D' || text == "-" ? Verb::Decrease : Verb::Increase;
    return mode == 'D' || mode == 'I' || text == "+" || text == "-";
  }
  constexpr std::array<std::pair<char, Verb>, 5> kModes = {{{'S', Verb::Set},
                                                            {'E', Verb::Add},
                                                            {'R', Verb::Replace},
                                                            {'A', Verb::Append},
                                                            {'P', Verb::Prepend}}};
  for (const auto& [letter, meant] : kModes) {
    if (letter == mode) {
      verb = meant;
      return true;
    }
  }
  return false;
}

std::string_view refusal_unless(bool is_valid, std::string_view refusal) {
  return is_valid ? std::string_view() : refusal;
}

/// Reads one flag of a meta request. Returns the refusal, or an empty text.
std::string_view read_flag(Command command, char letter, std::string_view text, MemcacheOp& op) {
  if (letter == 'q' || letter == 'k' || letter == 'O' || letter == 'b') {
    return {};
  }
  const bool reads = command == Command::Mg;
  const bool stores = command == Command::Ms;
  const bool counts = command == Command::Ma;
  switch (letter) {
    case 'v':
      return refusal_unless(reads || counts, kNoMetaFlag);
    case 'f':
    case 's':
      return refusal_unless(reads, kNoMetaFlag);
    case 'c':
      op.shows_unique = true;
      return refusal_unless(reads, kNoMetaFlag);
    case 't':
      op.shows_ttl = true;
      return refusal_unless(reads, kNoMetaFlag);
    case 'T':
      if (!reads && !stores) {
        return kNoMetaFlag;
      }
      return refusal_unless(read_times(text, op), kBadLine);
    case 'F':
      if (!stores) {
        return kNoMetaFlag;
      }
      return refusal_unless(memcache::read_number(text, op.client_flags), kBadLine);
    case 'C':
      if (command == Command::Md) {
        op.has_exptime = true;
        op.exptime = -1;
      } else if (!stores) {
        return kNoMetaFlag;
      }
      op.verb = Verb::Swap;
      return refusal_unless(memcache::read_number(text, op.unique), kBadLine);
    case 'D':
      op.delta = text;
      return refusal_unless(counts && is_delta(text), kBadDelta);
    case 'M':
      return refusal_unless((stores || counts) && read_mode(command, text, op.verb), kNoMetaFlag);
    default:
      return kNoMetaFlag;
  }
}

std::string_view read_meta(const request::RouteRequest& request, MemcacheOp& op) {
  const Command command = request.command();
  if (command == Command::Me || command == Command::Mn) {
    return kNoCommand;
  }
  if (command == Command::Ma) {
    op.delta = "1";
  }
  const std::string_view refusal = for_each_flag(request, [&](char letter, std::string_view text) {
    return read_flag(command, letter, text, op);
  });
  if (command == Command::Ms && request.find_flag('C').is_found) {
    const bool has_mode = request.find_flag('M').is_found;
    op.verb = Verb::Swap;
    return refusal.empty() && has_mode ? kNoMetaFlag : refusal;
  }
  return refusal.empty() && op.shows_ttl && op.has_exptime ? kNoMetaFlag : refusal;
}

}  // namespace

std::string_view read_memcache_op(const request::RouteRequest& request, bool keeps_flags,
                                  MemcacheOp& op) {
  op = {.verb = verb_of(request.command()),
        .is_meta = request.is_meta(),
        .value = without_end(request.value_with_end())};
  op.key = request::plain_key(request.shown(), op.key_buffer);
  if (request.shown().base64_key && op.key.data() != op.key_buffer.data()) {
    return kBadKey;
  }
  const std::string_view refusal = op.is_meta ? read_meta(request, op) : read_classic(request, op);
  if (!refusal.empty()) {
    return refusal;
  }
  if (op.verb == Verb::Append || op.verb == Verb::Prepend) {
    op.client_flags = 0;  // The item keeps its own flags.
  }
  return op.client_flags != 0 && !keeps_flags ? kNoFlags : std::string_view();
}

}  // namespace kvferry::route
