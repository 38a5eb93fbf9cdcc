#include "ring/replication/reply_match.h"

#include <algorithm>
#include <vector>

#include "fanout/redis_merge.h"
#include "protocol/memcache/token_walker.h"
#include "protocol/resp/request_writer.h"

namespace kvferry::ring {
namespace {

using Elements = std::vector<std::string_view>;

bool have_the_same_elements(std::string_view left, std::string_view right) {
  Elements first;
  Elements second;
  if (!fanout::read_elements(left, first) || !fanout::read_elements(right, second)) {
    return false;
  }
  std::ranges::sort(first);
  std::ranges::sort(second);
  return first == second;
}

/// The first line without its end; the reply goes on behind it.
std::string_view first_line(std::string_view reply) {
  return reply.substr(0, reply.find("\r\n"));
}

/// "VALUE key flags bytes unique", or the flag c of a meta reply: "VA 5 c123".
bool are_alike_but_for_cas(std::string_view left, std::string_view right) {
  constexpr std::size_t kUniqueWord = 4;
  const std::string_view first = first_line(left);
  const std::string_view second = first_line(right);
  if (left.substr(first.size()) != right.substr(second.size())) {
    return false;
  }
  const bool is_value = first.starts_with("VALUE ");
  memcache::TokenWalker ours(first);
  memcache::TokenWalker theirs(second);
  for (std::size_t word = 0;; ++word) {
    const std::string_view one = ours.next();
    const std::string_view other = theirs.next();
    const bool is_unique =
        is_value ? word == kUniqueWord : one.starts_with('c') && other.starts_with('c');
    if (one.empty() != other.empty() || (one != other && !is_unique)) {
      return false;
    }
    if (one.empty()) {
      return true;
    }
  }
}

}  // namespace

bool are_alike(ReplyMatch match, std::string_view left, std::string_view right) {
  if (left == right) {
    return true;
  }
  if (match == ReplyMatch::ButForCas) {
    return are_alike_but_for_cas(left, right);
  }
  return match == ReplyMatch::Unordered && left.size() == right.size() &&
         have_the_same_elements(left, right);
}

bool reconcile_elements(std::span<const std::string_view> replies, std::size_t votes,
                        std::string& out) {
  std::vector<Elements> arrays(replies.size());
  for (std::size_t i = 0; i < replies.size(); ++i) {
    if (!fanout::read_elements(replies[i], arrays[i]) || arrays[i].size() != arrays[0].size()) {
      return false;
    }
  }
  const std::size_t count = arrays.empty() ? 0 : arrays[0].size();
  out = resp::LengthLine('*', count).text();
  for (std::size_t place = 0; place < count; ++place) {
    const auto chosen = std::ranges::find_if(arrays, [&](const Elements& candidate) {
      const auto equal = std::ranges::count_if(
          arrays, [&](const Elements& other) { return other[place] == candidate[place]; });
      return static_cast<std::size_t>(equal) >= votes;
    });
    if (chosen == arrays.end()) {
      return false;
    }
    out += (*chosen)[place];
  }
  return !arrays.empty();
}

}  // namespace kvferry::ring
