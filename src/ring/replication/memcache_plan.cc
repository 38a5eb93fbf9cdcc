#include "ring/replication/memcache_plan.h"

#include <string_view>

#include "protocol/memcache/effect.h"
#include "protocol/memcache/token_walker.h"

namespace kvferry::ring {
namespace {

/// Whether a meta request has the flag `letter`. The key is word 1, and of ms the
/// length word 2; no letter of interest begins a number.
bool has_flag(const memcache::Request& request, char letter) noexcept {
  memcache::TokenWalker words(request.line_text());
  words.next();
  words.next();
  for (std::string_view word = words.next_short(); !word.empty(); word = words.next_short()) {
    if (word.front() == letter) {
      return true;
    }
  }
  return false;
}

}  // namespace

bool counts_on_cas(const memcache::Request& request) noexcept {
  return request.command == memcache::Command::Cas ||
         (memcache::is_meta(request.command) && has_flag(request, 'C'));
}

Quorum::Terms memcache_terms(const memcache::Request& request, const Levels& levels) noexcept {
  const bool is_write = memcache::effect_of(request) != base::Effect::Read;
  return {.level = is_write ? levels.write : levels.read,
          .is_write = is_write,
          .fails_over = levels.fails_over && levels.read == Consistency::DcOne,
          .match = ReplyMatch::ButForCas,
          .prefers_own_rack = request.command == memcache::Command::Gets ||
                              request.command == memcache::Command::Gats};
}

}  // namespace kvferry::ring
