#include "proxy/backend/request_bytes.h"

#include "core/protocol/memcache/token_walker.h"

namespace kvferry::backend {
namespace {

void append_word(std::string& out, std::string_view word) {
  if (!out.empty()) {
    out += ' ';
  }
  out += word;
}

/// Appends the words of `text` without any trailing noreply. All of them are removed, because the
/// server would obey whichever is last.
void append_classic(std::string& out, std::string_view text) {
  constexpr std::string_view kNoreply = " noreply";
  while (text.ends_with(' ') || text.ends_with(kNoreply)) {
    text.remove_suffix(text.ends_with(' ') ? 1 : kNoreply.size());
  }
  memcache::TokenWalker walker(text);
  for (std::string_view word = walker.next(); !word.empty(); word = walker.next()) {
    append_word(out, word);
  }
}

/// Appends the words of `text` without any q flag, because one that remained would suppress the
/// reply.
void append_meta(std::string& out, std::string_view text, std::size_t fixed_words) {
  memcache::TokenWalker walker(text);
  for (std::string_view word = walker.next(); !word.empty(); word = walker.next()) {
    if (fixed_words > 0) {
      --fixed_words;
    } else if (word.front() == 'q') {
      continue;
    }
    append_word(out, word);
  }
}

}  // namespace

std::string_view unmute(const memcache::Request& request, std::string& scratch) {
  scratch.clear();
  if (request.noreply) {
    append_classic(scratch, request.line_text());
    if (scratch == "delete") {
      return memcache::kDeleteOfNoreply;  // The first noreply was the key.
    }
  } else {
    // The fixed words are the command, the key and, for ms, the length.
    append_meta(scratch, request.line_text(), request.command == memcache::Command::Ms ? 3 : 2);
  }
  scratch += "\r\n";
  if (request.has_complete_value && request.size_bytes > request.line.size()) {
    scratch.append(request.line.data() + request.line.size(),
                   request.size_bytes - request.line.size());
  }
  return scratch;
}

}  // namespace kvferry::backend
