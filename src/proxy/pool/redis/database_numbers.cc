#include "proxy/pool/redis/database_numbers.h"

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/request_writer.h"
#include "core/protocol/resp/words.h"

namespace kvferry::pool {

namespace {

/// No server has a database with this number.
constexpr std::int64_t kMissingDatabase = std::numeric_limits<std::int32_t>::max();

/// Empties the databases ARGV[1] to ARGV[2], as far as the server has them. Further arguments are
/// those of FLUSHDB. A script is one atomic request, and leaves the connection's database alone.
constexpr std::string_view kFlushRangeScript =
    "for db = tonumber(ARGV[1]), tonumber(ARGV[2]) do "
    "local done = redis.pcall('select', db) "
    "if done.err and string.find(done.err, 'out of range') then break end "
    "if not done.err then done = redis.pcall('flushdb', unpack(ARGV, 3)) end "
    "if done.err then return done end "
    "end return redis.status_reply('OK')";

/// Returns the positions of the arguments that are database numbers.
std::vector<std::size_t> find_database_args(const redis::Request& request) {
  if (request.command.id != redis::Id::Copy) {
    return {request.command.id == redis::Id::Move ? std::size_t{2} : std::size_t{1}};
  }
  constexpr std::size_t kFirstOption = 3;
  std::vector<std::size_t> positions;
  for (std::size_t at = kFirstOption; at + 1 < request.args.size(); ++at) {
    if (resp::is_word(request.args[at], "db")) {
      positions.push_back(++at);
    }
  }
  return positions;
}

/// Translates a client's database number for the backend. A word that is negative, too large or not
/// a number stays, for the backend to refuse.
std::string backend_database(std::string_view word, const backend::RedisOptions& options) {
  std::int64_t number = 0;
  if (!resp::read_integer(word, number) || number < 0 || number > kMissingDatabase) {
    return std::string(word);
  }
  return std::to_string(number < options.databases ? number + options.db_base : kMissingDatabase);
}

std::vector<std::string> flush_range_words(const redis::Request& request,
                                           const backend::RedisOptions& options) {
  std::vector<std::string> words = {"EVAL", std::string(kFlushRangeScript), "0",
                                    std::to_string(options.db_base),
                                    std::to_string(options.db_base + options.databases - 1)};
  words.insert(words.end(), request.args.begin() + 1, request.args.end());
  return words;
}

}  // namespace

bool reaches_other_databases(const redis::Command& command) noexcept {
  using redis::Id;
  return command.id == Id::Select || command.id == Id::Move || command.id == Id::Copy ||
         command.id == Id::Flushall;
}

std::string translate_databases(const redis::Request& request,
                                const backend::RedisOptions& options) {
  const bool is_flush = request.command.id == redis::Id::Flushall;
  if (!reaches_other_databases(request.command) || !request.is_complete() ||
      (is_flush && options.db_base == 0)) {
    return {};
  }
  std::vector<std::string> words;
  if (is_flush) {
    words = flush_range_words(request, options);
  } else {
    words.assign(request.args.begin(), request.args.end());
    for (const std::size_t at : find_database_args(request)) {
      if (at < words.size()) {
        words[at] = backend_database(words[at], options);
      }
    }
  }
  const std::vector<std::string_view> views(words.begin(), words.end());
  std::string bytes;
  resp::append_request(views, bytes);
  return bytes;
}

}  // namespace kvferry::pool
