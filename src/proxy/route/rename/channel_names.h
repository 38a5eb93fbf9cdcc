// Translates channels, their patterns and their messages between a client and the server behind a
// `rename` route.
//
// An ordinary channel is renamed like a key. The channel of a keyspace notification has a fixed
// start, and the key is renamed where the notification has it, in the channel or in the payload.
// Shard channels carry no notifications, so a Renaming translates them by itself.
//
// Source:  redis.io, "Redis keyspace notifications".
// Threads: Pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/route/rename/renaming.h"

namespace kvferry::route {

/// Where the messages of a channel have the name that a route renames.
struct NamePlace {
  enum class Part : std::uint8_t {
    Channel,
    Payload,
    CountedPayload,  // The payload begins with the name's length and a colon.
  };
  Part part = Part::Channel;
  std::size_t at = 0;  // The name's offset, if it is in the channel.

  bool is_notification() const { return part != Part::Channel || at != 0; }
};

NamePlace name_place_of(std::string_view channel);

/// Sets `out` to the server's name for `channel`.
void channel_to_server(const Renaming& renaming, std::string_view channel, std::string& out);
/// Sets `out` to the client's name for `channel`, like Renaming::to_client().
template <typename IsWanted>
bool channel_to_client(const Renaming& renaming, std::string_view channel, std::string& out,
                       IsWanted is_wanted) {
  const NamePlace place = name_place_of(channel);
  return place.part == NamePlace::Part::Channel
             ? renaming.to_client(channel, place.at, out, is_wanted)
             : is_wanted(out.assign(channel));
}

/// These translate a payload that names a key. They return false if it is malformed, or if the
/// client has no name for the key.
bool payload_to_server(const Renaming& renaming, NamePlace place, std::string_view payload,
                       std::string& out);
bool payload_to_client(const Renaming& renaming, NamePlace place, std::string_view payload,
                       std::string& out);

/// The patterns that together match the server's names for all channels of a client's pattern. Each
/// may match more, also channels that the other one is meant for.
struct ServerPatterns {
  std::optional<std::string> ordinary;
  std::optional<std::string> notifications;
};
ServerPatterns channel_patterns_to_server(const Renaming& renaming, std::string_view pattern);

}  // namespace kvferry::route
