// The memcached text commands without a key, which kvferry mostly answers itself, and the
// login.
#include <charconv>
#include <string>

#include "core/protocol/memcache/reply_lines.h"
#include "core/protocol/memcache/token_walker.h"
#include "proxy/front/admin_commands.h"
#include "proxy/front/memcache/text_client.h"

namespace kvferry::front {

using memcache::ReplyCode;

namespace {

constexpr std::string_view kErrorLine = "ERROR\r\n";
constexpr std::string_view kBadLine = "CLIENT_ERROR bad command line format\r\n";
/// After a refused or failed dump, a client that sends nothing more for this long is closed.
constexpr base::Millis kRefusedDumpWait{2'000};
constexpr std::string_view kUnauthenticatedLine = "CLIENT_ERROR unauthenticated\r\n";

/// Returns the words after the command, without leading and trailing spaces.
std::string_view arguments_of(const memcache::Request& request) {
  memcache::TokenWalker walker(request.line_text());
  walker.next();
  std::string_view rest = walker.rest();
  while (rest.starts_with(' ')) {
    rest.remove_prefix(1);
  }
  while (rest.ends_with(' ')) {
    rest.remove_suffix(1);
  }
  return rest;
}

/// Returns true for the subcommands of lru_crawler that list the store's items.
bool is_dump(const memcache::Request& request) {
  const std::string_view word = memcache::token_at(request.line_text(), 1);
  return word == "metadump" || word == "mgdump";
}

}  // namespace

void TextClient::answer_locally(const memcache::Request& request) {
  switch (request.command) {
    case memcache::Command::Mn:
      session_.answer_with("MN\r\n", ReplyCode::MetaMn);
      return;
    case memcache::Command::Version: {
      std::string line = "VERSION ";
      line.append(host_.context().commands.version()).append("\r\n");
      session_.answer_with(line, ReplyCode::Version);
      return;
    }
    case memcache::Command::Quit:
      if (!arguments_of(request).empty() && !host_.options().quits_with_words) {
        break;  // Any argument is an error, even noreply.
      }
      session_.stop_input();
      return;
    case memcache::Command::Stats:
      answer_stats(arguments_of(request));
      return;
    case memcache::Command::Verbosity:
      set_verbosity(request);
      return;
    case memcache::Command::LruCrawler:
      if (is_dump(request) && host_.options().allows_admin) {
        host_.target().send(make_call(request), request);
        return;
      }
      if (is_dump(request)) {
        on_dump_failed();
      } else if (host_.options().allows_admin && administer(request)) {
        return;
      }
      break;
    case memcache::Command::FlushAll:
      if (may_flush()) {
        report_admin_command(request.line_text());
        host_.target().send(make_call(request), request);
        return;
      }
      break;
    case memcache::Command::Watch:
      watcher_ = Watcher::start_watch(session_, arguments_of(request));
      return;
    default:
      if (host_.options().allows_admin && administer(request)) {
        return;
      }
      break;
  }
  if (!request.noreply || request.command == memcache::Command::Quit) {
    session_.answer_with(kErrorLine, ReplyCode::Error);
  }
}

/// Closes a client that stays silent after a failed dump. memcached-tool skips every line until
/// END, so only a close ends its wait.
void TextClient::on_dump_failed() {
  host_.arm<&SessionPort::end>(dump_timer_, &session_, kRefusedDumpWait);
}

/// These commands concern the cache, whichever pool the listener serves.
bool TextClient::administer(const memcache::Request& request) {
  std::string reply;
  if (host_.reach_of(nullptr).lacks(kCacheName) ||
      !host_.context().commands.administer(request, reply)) {
    return false;
  }
  if (reply.empty() || memcache::find_reply_code(reply) == ReplyCode::Ok) {
    report_admin_command(request.line_text());
  }
  if (!request.noreply && !reply.empty()) {
    session_.answer_with(reply, memcache::find_reply_code(reply) == ReplyCode::Ok
                                    ? ReplyCode::Ok
                                    : ReplyCode::Error);
  }
  return true;
}

/// A client logs in with a set (of any key) whose value is "user password". Until then its other
/// requests get an error, and the connection stays open.
void TextClient::authenticate(const memcache::Request& request) {
  if (request.command == memcache::Command::Quit) {
    session_.stop_input();
    return;
  }
  if (request.command != memcache::Command::Set) {
    session_.answer_with(kUnauthenticatedLine, ReplyCode::ClientError);
    return;
  }
  if (request.value.find(' ') == std::string_view::npos) {
    session_.answer_with("CLIENT_ERROR bad authentication token format\r\n",
                         ReplyCode::ClientError);
    return;
  }
  // A reload may have removed the listener's credentials, and then any login succeeds.
  const auto& credentials = host_.options().credentials;
  set_locked(credentials != nullptr && !credentials->allow(request.value));
  host_.stats().authentications.add(1);
  if (is_locked()) {
    host_.stats().authentications_failed.add(1);
    session_.answer_with("CLIENT_ERROR authentication failure\r\n", ReplyCode::ClientError);
  } else {
    session_.answer_with(memcache::kStored.text, memcache::kStored.code);
  }
}

void TextClient::refuse_before_login(const memcache::ParseFailure& failure) {
  std::string_view line = kUnauthenticatedLine;
  if (failure.command == memcache::Command::Set) {
    if (failure.error == memcache::RequestError::TooLarge) {
      line = "CLIENT_ERROR auth token too long\r\n";
    } else if (failure.error == memcache::RequestError::BadDataChunk) {
      line = "CLIENT_ERROR bad command line termination\r\n";
    }
  }
  session_.answer_with(line, ReplyCode::ClientError);
}

void TextClient::answer_stats(std::string_view words) {
  if (call::Call* const call = begin_stats(words)) {
    host_.context().commands.ask_store_for_stats(
        words, call->origin,
        [call](std::string_view reply) { call::answer(*call, reply, ReplyCode::Other); });
    return;
  }
  std::string reply;
  if (host_.compose_stats(words, reply)) {
    if (is_stats_change(reply)) {
      report_admin_command("stats " + std::string(words));
    }
    session_.answer_with(reply, ReplyCode::Other);
  } else {
    session_.answer_with(kErrorLine, ReplyCode::Error);
  }
}

void TextClient::set_verbosity(const memcache::Request& request) {
  const std::string_view word = memcache::token_at(request.line_text(), 1);
  unsigned level = 0;
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), level);
  if (word.empty() || error != std::errc{} || end != word.data() + word.size()) {
    if (!request.noreply) {
      session_.answer_with(kBadLine, ReplyCode::ClientError);
    }
    return;
  }
  if (!host_.reach_of(nullptr).is_total()) {
    if (!request.noreply) {
      session_.answer_with(kOutOfReachLine, ReplyCode::ClientError);
    }
    return;
  }
  report_admin_command(request.line_text());
  host_.context().commands.set_verbosity(level);
  if (!request.noreply) {
    session_.answer_with("OK\r\n", ReplyCode::Ok);
  }
}

}  // namespace kvferry::front
