// Renaming translates names and glob patterns between a client and the server behind a `rename`
// route. A name is that of a key or a channel.
//
// Threads: A value.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace kvferry::route {

/// Returns the bytes before the first special one, with which all matches of `pattern` begin.
inline std::string_view fixed_start_of(std::string_view pattern) {
  return pattern.substr(0, pattern.find_first_of("*?[\\"));
}

/// The prefix `from` is replaced with `to`. Names without that prefix stay as they are.
struct Renaming {
  std::string from;
  std::string to;
  /// Every key that reaches the route has the prefix `from`, so the server's keys without the
  /// prefix `to` belong to someone else.
  bool covers_all_keys = false;

  friend bool operator==(const Renaming&, const Renaming&) = default;

  bool changes_names() const { return from != to; }
  bool confines() const { return covers_all_keys && !to.empty() && changes_names(); }

  /// Sets `out` to `text`, with the server's name in place of the name that begins at `at`.
  void to_server(std::string_view text, std::size_t at, std::string& out) const;
  /// Sets `out` to `text`, with a client's name in place of the name that begins at `at`. Returns
  /// false if the client has no name for it whose result `is_wanted` accepts.
  ///
  /// Unless the renaming covers all keys, a client can have two names for one key: the renamed one,
  /// and the server's own. The renamed one comes first, except that an empty `to` is no evidence of
  /// a renaming.
  template <typename IsWanted>
  bool to_client(std::string_view text, std::size_t at, std::string& out,
                 IsWanted is_wanted) const {
    const std::string_view name = text.substr(at);
    const auto as_renamed = [&] {
      return name.starts_with(to) && is_wanted(out.assign(text).replace(at, to.size(), from));
    };
    const auto as_it_is = [&] {
      return !covers_all_keys && !name.starts_with(from) && is_wanted(out.assign(text));
    };
    return to.empty() ? as_it_is() || as_renamed() : as_renamed() || as_it_is();
  }

  /// Returns whether `pattern` can match a name with the prefix `from`.
  bool may_concern(std::string_view pattern) const;
  /// Returns a pattern that matches the server's names for all matches of `pattern`. It may match
  /// more, so the caller must apply `pattern` to the client's names.
  std::string pattern_to_server(std::string_view pattern) const;
};

}  // namespace kvferry::route
