#include "proxy/route/rename/channel_names.h"

#include <algorithm>
#include <utility>

#include "core/protocol/resp/integer.h"

namespace kvferry::route {
namespace {

/// The channel of a notification consists of `start`, the database, kDatabaseEnd and a rest.
struct NotificationForm {
  std::string_view start;
  NamePlace::Part part;
  std::string_view event_end{};  // If it is not empty, the rest has an event before the key.
};
constexpr std::string_view kDatabaseEnd = "__:";
constexpr NotificationForm kNotificationForms[] = {
    {"__keyspace@", NamePlace::Part::Channel},
    {"__keyevent@", NamePlace::Part::Payload},
    {"__subkeyspace@", NamePlace::Part::Channel},
    {"__subkeyevent@", NamePlace::Part::CountedPayload},
    {"__subkeyspaceitem@", NamePlace::Part::Channel},
    {"__subkeyspaceevent@", NamePlace::Part::Channel, "|"}};
/// All forms begin with this, and match the pattern.
constexpr std::string_view kFormsStart = "__";
constexpr std::string_view kFormsPattern = "__*key*@*__:*";

/// Sets `out` to `payload`, with the key that `translate(key, out)` gives.
template <typename Translate>
bool translate_payload(NamePlace place, std::string_view payload, std::string& out,
                       Translate translate) {
  if (place.part == NamePlace::Part::Payload) {
    return translate(payload, out);
  }
  const std::size_t colon = payload.find(':');
  std::int64_t length = 0;
  if (colon == std::string_view::npos || !resp::read_integer(payload.substr(0, colon), length)) {
    return false;
  }
  const std::string_view rest = payload.substr(colon + 1);
  const auto size = static_cast<std::size_t>(length);
  if (size > rest.size() || !translate(rest.substr(0, size), out)) {
    return false;
  }
  out.insert(0, std::to_string(out.size()).append(":")).append(rest.substr(size));
  return true;
}

}  // namespace

NamePlace name_place_of(std::string_view channel) {
  for (const NotificationForm& form : kNotificationForms) {
    if (!channel.starts_with(form.start)) [[likely]] {
      continue;
    }
    const std::size_t database_end = channel.find(kDatabaseEnd);
    const std::size_t event_end =
        database_end == std::string_view::npos
            ? database_end
            : channel.find(form.event_end, database_end + kDatabaseEnd.size());
    if (event_end != std::string_view::npos) {
      return {.part = form.part, .at = event_end + form.event_end.size()};
    }
  }
  return {};
}

void channel_to_server(const Renaming& renaming, std::string_view channel, std::string& out) {
  if (const NamePlace place = name_place_of(channel); place.part == NamePlace::Part::Channel) {
    renaming.to_server(channel, place.at, out);
  } else {
    out.assign(channel);
  }
}

bool payload_to_server(const Renaming& renaming, NamePlace place, std::string_view payload,
                       std::string& out) {
  return translate_payload(place, payload, out, [&](std::string_view key, std::string& name) {
    renaming.to_server(key, 0, name);
    return true;
  });
}

bool payload_to_client(const Renaming& renaming, NamePlace place, std::string_view payload,
                       std::string& out) {
  return translate_payload(place, payload, out, [&](std::string_view key, std::string& name) {
    return renaming.to_client(key, 0, name, [](std::string_view /*name*/) { return true; });
  });
}

ServerPatterns channel_patterns_to_server(const Renaming& renaming, std::string_view pattern) {
  const std::string_view start = fixed_start_of(pattern);
  if (const NamePlace place = name_place_of(start); place.is_notification()) {
    std::string renamed(pattern);
    if (place.part == NamePlace::Part::Channel) {
      renamed.resize(place.at);
      renamed.append(renaming.pattern_to_server(pattern.substr(place.at)));
    }
    return {.ordinary = std::nullopt, .notifications = std::move(renamed)};
  }
  ServerPatterns patterns{.ordinary = renaming.pattern_to_server(pattern), .notifications = {}};
  const auto may_match = [start](const NotificationForm& form) {
    return start.starts_with(form.start) || form.start.starts_with(start);
  };
  if (kFormsStart.starts_with(start)) {
    patterns.notifications = kFormsPattern;
  } else if (std::ranges::any_of(kNotificationForms, may_match)) {
    patterns.notifications = std::string(start).append("*");
  }
  return patterns;
}

}  // namespace kvferry::route
