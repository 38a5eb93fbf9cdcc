#include "proxy/pool/redis/redirects/kept_request.h"

#include <functional>
#include <utility>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/pool/redis/redis_scripts.h"

namespace kvferry::pool {

using redis::Request;

KeptRequest KeptRequest::parse(std::string bytes, redis::KeyPlaces& scratch) {
  KeptRequest kept;
  const auto add_key = [&](std::string_view key) {
    if (!kept.first_key) {
      kept.first_key = key;
    }
    kept.key_hashes.push_back(std::hash<std::string_view>()(key));
  };
  const bool is_complete =
      parse_requests(bytes, resp::Version::Two, 0, [&](const Request& request) {
        const redis::Command& command = request.command;
        const std::size_t keys_before = kept.key_hashes.size();
        for_each_key(request, scratch, add_key);
        const std::size_t keys = kept.key_hashes.size() - keys_before;
        ++kept.reply_count;
        kept.exec_left += kept.is_block() || command.id == redis::Id::Exec ? 1 : 0;
        kept.last_begin = static_cast<std::size_t>(request.bytes.data() - bytes.data());
        kept.is_read = !kept.is_block() && redis::effect_of(request) == base::Effect::Read;
        kept.writes_all_keys = kept.writes_all_keys || (command.is_write() && keys == 0);
      });
  if (!is_complete) {
    return {};
  }
  kept.bytes = std::move(bytes);
  return kept;
}

void KeptRequest::replace(std::string request) {
  bytes = std::move(request);
  last_begin = 0;
  reply_count = 1;
}

/// The probe uses the client's own command, so the user's permissions cannot refuse it.
std::string KeptRequest::script_probe() const {
  constexpr std::string_view kNoSuchScript = "0000000000000000000000000000000000000000";
  std::string probe;
  parse_requests(last(), resp::Version::Two, 0, [&](const Request& request) {
    std::vector<std::string_view> words(request.args.begin(),
                                        request.args.begin() + 3 + std::ssize(key_hashes));
    words[1] = script_use(request.command) == ScriptUse::Eval ? "return 0" : kNoSuchScript;
    resp::append_request(words, probe);
  });
  return probe;
}

}  // namespace kvferry::pool
