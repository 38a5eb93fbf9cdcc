#include "cluster/memcache_plan.h"

#include <string_view>

#include "protocol/memcache/token_walker.h"

namespace kvferry::cluster {
namespace {

/// Whether a meta request has one of `letters` among its flags. The key is word 1, and of ms the
/// length word 2; no letter of interest begins a number.
bool has_flag(const memcache::Request& request, std::string_view letters) noexcept {
  memcache::TokenWalker words(request.line_text());
  words.next();
  words.next();
  for (std::string_view word = words.next_short(); !word.empty(); word = words.next_short()) {
    if (letters.find(word.front()) != std::string_view::npos) {
      return true;
    }
  }
  return false;
}

bool may_change(const memcache::Request& request) noexcept {
  switch (request.command) {
    case memcache::Command::Get:
    case memcache::Command::Gets:
    case memcache::Command::Me:
      return false;
    case memcache::Command::Mg:
      return has_flag(request, "NTE");  // Makes an item, touches it, gives it a number.
    default:
      return true;
  }
}

}  // namespace

bool counts_on_cas(const memcache::Request& request) noexcept {
  return request.command == memcache::Command::Cas ||
         (memcache::is_meta(request.command) && has_flag(request, "C"));
}

Quorum::Terms memcache_terms(const memcache::Request& request, const Levels& levels) noexcept {
  const bool is_write = may_change(request);
  return {.level = is_write ? levels.write : levels.read,
          .is_write = is_write,
          .fails_over = levels.fails_over && levels.read == Consistency::DcOne,
          .match = ReplyMatch::ButForCas,
          .prefers_own_rack = request.command == memcache::Command::Gets ||
                              request.command == memcache::Command::Gats};
}

}  // namespace kvferry::cluster
