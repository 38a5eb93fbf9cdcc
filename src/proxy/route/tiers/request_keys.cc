#include "proxy/route/tiers/request_keys.h"

#include <algorithm>

#include "core/protocol/memcache/effect.h"
#include "core/protocol/redis_commands/key_spec.h"
#include "core/request/key_effect.h"
#include "proxy/placement/mcrouter_hash.h"
#include "store/cache/key.h"

namespace kvferry::route {

void RequestKeys::assign(const request::RouteRequest& request) {
  names_.clear();
  keys_.clear();
  const request::RouteCommand* const command = request.redis();
  if (command == nullptr) {
    request::KeyBuffer buffer;
    const std::string_view plain = request::plain_key(request.shown(), buffer);
    add(request.key(), plain.substr(placement::routing_prefix_of(plain).size()),
        memcache::effect_of(request.shown()) != base::Effect::Read);
  } else if (command->is_block()) {
    request::RouteCommand queued;
    for (std::size_t i = 0; i < command->queued().size(); ++i) {
      command->show_queued(i, queued);
      add_keys_of(queued);
    }
  } else {
    add_keys_of(*command);
  }
}

bool RequestKeys::has_written() const {
  return std::ranges::any_of(keys_, &Key::is_written);
}

void RequestKeys::add(std::string_view name, std::string_view hashed, bool is_written) {
  keys_.push_back({.at = names_.size(),
                   .bytes = name.size(),
                   .hash = store::hash_of(hashed),
                   .is_written = is_written});
  names_.append(name);
}

void RequestKeys::add_keys_of(const request::RouteCommand& command) {
  const auto words = command.words();
  redis::find_keys(command.command(), words, places_);
  for (const redis::KeyPlace& place : places_.all()) {
    if ((place.access & redis::kAccessNotKey) == 0) {
      add(words[place.index], words[place.index],
          request::may_write(command.command()) && (place.access & redis::kAccessRo) == 0);
    }
  }
}

}  // namespace kvferry::route
