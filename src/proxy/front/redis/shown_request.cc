#include "proxy/front/redis/shown_request.h"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>

#include "core/protocol/resp/words.h"

namespace kvferry::front {
namespace {

using resp::is_word;
using Args = std::span<const std::string_view>;

/// Returns the index in `args` of the request that KVFERRY BACKEND forwards, or 0 for any other
/// command.
std::size_t begin_of_passed(Args args) noexcept {
  constexpr std::size_t kBegin = 3;
  const bool is_ours = is_word(args[0], "kvferry") || is_word(args[0], "proxy");
  return args.size() > kBegin && is_ours && is_word(args[1], "backend") ? kBegin : 0;
}

/// Whether the setting `name` of a server holds a password or the like.
bool is_secret_setting(std::string_view name) noexcept {
  const auto contains = [name](std::string_view part) {
    return !std::ranges::search(name, part, [](char byte, char wanted) {
              return resp::small_letter(byte) == wanted;
            }).empty();
  };
  return contains("pass") || contains("auth");
}

}  // namespace

ShownRequest::ShownRequest(Args args) noexcept : args_(args) {
  if (args.empty()) {
    return;
  }
  const std::size_t begin = begin_of_passed(args);
  const std::string_view name = args[begin];
  const std::string_view second = begin + 1 < args.size() ? args[begin + 1] : std::string_view();
  if (is_word(name, "auth")) {
    secret_begin_ = begin + 1;
    secret_end_ = args.size();
  } else if (is_word(name, "acl") && is_word(second, "setuser")) {
    secret_begin_ = begin + 2;
    secret_end_ = args.size();
  } else if (is_word(name, "config") && is_word(second, "set")) {
    settings_begin_ = begin + 2;
  } else if (is_word(name, "hello") || is_word(name, "migrate")) {
    const auto is_login = [](std::string_view word) {
      return is_word(word, "auth") || is_word(word, "auth2");
    };
    const auto word = std::ranges::find_if(args.subspan(begin + 1), is_login);
    secret_begin_ = static_cast<std::size_t>(word - args.begin()) + 1;
    secret_end_ = secret_begin_ + 2;
  }
}

bool ShownRequest::is_secret(std::size_t index) const noexcept {
  if (index >= secret_begin_ && index < secret_end_) {
    return true;
  }
  return settings_begin_ != 0 && index > settings_begin_ && (index - settings_begin_) % 2 == 1 &&
         is_secret_setting(args_[index - 1]);
}

void append_quoted(std::string_view bytes, std::string& out) {
  constexpr std::string_view kPlain = "\n\r\t\a\b";
  constexpr std::string_view kLetters = "nrtab";
  out.push_back('"');
  for (const char byte : bytes) {
    if (const std::size_t at = kPlain.find(byte); at != std::string_view::npos) {
      out.push_back('\\');
      out.push_back(kLetters[at]);
    } else if (byte == '"' || byte == '\\') {
      out.push_back('\\');
      out.push_back(byte);
    } else if (byte >= ' ' && byte <= '~') {
      out.push_back(byte);
    } else {
      out += fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
    }
  }
  out.push_back('"');
}

std::string monitor_line(base::WallTime now, std::uint32_t database, std::string_view address,
                         const ShownRequest& request) {
  constexpr std::int64_t kMicros = 1'000'000;
  const std::int64_t since =
      std::chrono::duration_cast<base::Micros>(now.time_since_epoch()).count();
  std::string line =
      fmt::format("+{}.{:06} [{} {}]", since / kMicros, since % kMicros, database, address);
  for (std::size_t i = 0; i < request.size(); ++i) {
    if (line.size() > kMonitorLineBytesMax) {
      line += fmt::format(" \"... ({} more arguments)\"", request.size() - i);
      break;
    }
    const std::string_view word = request[i];
    line.push_back(' ');
    append_quoted(word.substr(0, kMonitorWordBytesMax), line);
    if (word.size() > kMonitorWordBytesMax) {
      line.pop_back();
      line += fmt::format("... ({} more bytes)\"", word.size() - kMonitorWordBytesMax);
    }
  }
  return line.append("\r\n");
}

}  // namespace kvferry::front
