#include "proxy/front/redis/tracking/tracking_mode.h"

#include <algorithm>
#include <fmt/format.h>
#include <iterator>
#include <utility>

#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"

namespace kvferry::front {

namespace {

using ClientExists = std::function<bool(std::uint64_t id)>;

std::string_view read_redirect(std::string_view word, const ClientExists& client_exists,
                               TrackingMode& mode) {
  if (mode.redirect != 0) {
    return "ERR A client can only redirect to a single other client";
  }
  std::int64_t id = 0;
  if (!resp::read_integer(word, id)) {
    return "ERR value is not an integer or out of range";
  }
  mode.redirect = static_cast<std::uint64_t>(id);
  return client_exists(mode.redirect) ? ""
                                      : "ERR The client ID you want redirect to does not exist";
}

/// Reads the words into `mode`, and leaves its prefixes in the order of the command.
std::string_view read_tracking_words(std::span<const std::string_view> words,
                                     const ClientExists& client_exists, TrackingMode& mode) {
  constexpr std::string_view kSyntax = "ERR syntax error";
  for (std::size_t i = 1; i < words.size(); ++i) {
    const bool has_value = i + 1 < words.size();
    if (resp::is_word(words[i], "redirect") && has_value) {
      if (const auto error = read_redirect(words[++i], client_exists, mode); !error.empty()) {
        return error;
      }
    } else if (resp::is_word(words[i], "prefix") && has_value) {
      mode.prefixes.emplace_back(words[++i]);
    } else if (resp::is_word(words[i], "bcast")) {
      mode.is_broadcast = true;
    } else if (resp::is_word(words[i], "optin")) {
      mode.is_opt_in = true;
    } else if (resp::is_word(words[i], "optout")) {
      mode.is_opt_out = true;
    } else if (resp::is_word(words[i], "noloop")) {
      mode.is_no_loop = true;
    } else {
      return kSyntax;
    }
  }
  mode.is_on = resp::is_word(words[0], "on");
  return mode.is_on || resp::is_word(words[0], "off") ? "" : kSyntax;
}

std::string_view find_mode_conflict(const TrackingMode& before, const TrackingMode& asked) {
  if (!asked.is_broadcast && !asked.prefixes.empty()) {
    return "ERR PREFIX option requires BCAST mode to be enabled";
  }
  if (before.is_on && before.is_broadcast != asked.is_broadcast) {
    return "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and "
           "then re-enabling it with a different mode.";
  }
  if (asked.is_broadcast && (asked.is_opt_in || asked.is_opt_out)) {
    return "ERR OPTIN and OPTOUT are not compatible with BCAST";
  }
  if (asked.is_opt_in && asked.is_opt_out) {
    return "ERR You can't specify both OPTIN mode and OPTOUT mode";
  }
  if ((asked.is_opt_in && before.is_opt_out) || (asked.is_opt_out && before.is_opt_in)) {
    return "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and "
           "then re-enabling it with a different mode.";
  }
  return {};
}

std::string find_prefix_conflict(std::span<const std::string> before,
                                 std::span<const std::string> asked) {
  const auto is_long = [](const std::string& text) {
    return text.size() > kTrackingPrefixBytesMax;
  };
  if (before.size() + asked.size() > kTrackingPrefixesMax || std::ranges::any_of(asked, is_long)) {
    return fmt::format("ERR kvferry: a client can track up to {} prefixes of up to {} bytes",
                       kTrackingPrefixesMax, kTrackingPrefixBytesMax);
  }
  for (std::size_t i = 0; i < asked.size(); ++i) {
    const std::string& prefix = asked[i];
    const auto overlaps = [&prefix](const std::string& other) {
      return prefix.starts_with(other) || other.starts_with(prefix);
    };
    const auto describe = [&prefix](std::string_view kind, const std::string& other) {
      return fmt::format(
          "ERR Prefix '{}' overlaps with {} prefix '{}'. Prefixes for a single client must not "
          "overlap.",
          prefix, kind, other);
    };
    if (const auto other = std::ranges::find_if(before, overlaps); other != before.end()) {
      return describe("an existing", *other);
    }
    const std::span<const std::string> later = asked.subspan(i + 1);
    if (const auto other = std::ranges::find_if(later, overlaps); other != later.end()) {
      return describe("another provided", *other);
    }
  }
  return {};
}

}  // namespace

const std::string* TrackingMode::prefix_of(std::string_view key) const {
  const auto after = std::upper_bound(prefixes.begin(), prefixes.end(), key);
  const std::string* const nearest = after == prefixes.begin() ? nullptr : &*std::prev(after);
  return nearest != nullptr && key.starts_with(*nearest) ? nearest : nullptr;
}

std::string change_tracking_mode(std::span<const std::string_view> words,
                                 const ClientExists& client_exists, TrackingMode& mode) {
  TrackingMode asked;
  if (const auto error = read_tracking_words(words, client_exists, asked); !error.empty()) {
    return std::string(error);
  }
  if (!asked.is_on) {
    mode = {};
    return {};
  }
  if (const auto error = find_mode_conflict(mode, asked); !error.empty()) {
    return std::string(error);
  }
  if (std::string error = find_prefix_conflict(mode.prefixes, asked.prefixes); !error.empty()) {
    return error;
  }
  if (asked.is_broadcast && asked.prefixes.empty()) {
    asked.prefixes.emplace_back();  // The empty prefix replaces all earlier ones.
  } else {
    asked.prefixes.insert(asked.prefixes.end(), mode.prefixes.begin(), mode.prefixes.end());
    std::ranges::sort(asked.prefixes);
  }
  mode = std::move(asked);
  return {};
}

}  // namespace kvferry::front
