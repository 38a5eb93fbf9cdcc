// RedisCopy composes what the other children of a replicating route get for a Redis request.
//
// A write whose result depends on chance, the clock or the moment of its waking is replaced by its
// effect, which the first child's reply shows. A partial mirror gets only its own keys.
//
// Threads: It is used on one worker.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/key_places.h"
#include "proxy/route/replicas/block_writer.h"
#include "proxy/route/replicas/key_share.h"

namespace kvferry::route {

/// Returns why the effect of `request` could not be derived, or an empty text.
std::string_view find_effect_obstacle(const redis::Request& request);

class RedisCopy {
 public:
  /// `share` must outlive this object.
  explicit RedisCopy(const KeyShare& share) : share_(share) {}

  /// Adds the part of `ask` that concerns the share.
  void add(const request::RedisCommandOrBlock& ask);
  /// Adds the effect of `ask`, to which the first child has given `reply`.
  void add_effect(const request::RedisCommandOrBlock& ask, std::string_view reply);
  /// Adds the deletion of the keys that `ask` writes, as one command.
  void add_deletion(const request::RedisCommandOrBlock& ask);
  /// Makes `out` the copy of `ask`. Returns false if there is nothing to send.
  bool move_to(request::RouteCommand& out, const request::RedisCommandOrBlock& ask);

 private:
  using Words = request::RouteCommand::Words;

  void add(const redis::Command& command, Words words);
  void add(Words words) { add(*redis::resolve(words).command, words); }
  void add(std::initializer_list<std::string_view> words) { add(Words(words)); }
  void append_written_keys(const redis::Command& command, Words words,
                           std::vector<std::string_view>& out);
  void add_covered_part(const redis::Command& command, Words words);
  void add_effect(const redis::Command& command, Words words, std::string_view reply);
  void add_script_calls(std::string_view reply);
  void add_list_pop(const redis::Command& command, Words words, std::string_view reply);
  void add_sorted_pop(std::string_view reply);
  void add_move(const redis::Command& command, Words words, std::string_view reply);
  void add_group_read(Words words, std::string_view reply);
  void add_entries(std::string_view key, std::string_view entries);
  void add_claim(const redis::Command& command, Words words, std::string_view reply);

  const KeyShare& share_;
  BlockWriter writer_;
  bool is_deletion_ = false;  // The command in `writer_` may span servers, so it is no transaction.
  redis::KeyPlaces keys_;
};

}  // namespace kvferry::route
