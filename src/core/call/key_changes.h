// The interfaces through which a target reports that keys have changed. CLIENT TRACKING and tracked
// near caches use them, by way of KeyWatch (key_watch.h).
// A target is anything that accepts requests, such as a pool. A near cache keeps backend replies in
// the proxy.
//
// Lifetime:  a listener leaves its source before it is destroyed. A source that ends first calls
//            on_source_gone().
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

namespace kvferry::call {

class KeyPath;

/// Whether a listener receives one report for each key that it watches, or every change.
enum class WatchScope : std::uint8_t { WatchedKeys, AllKeys };

/// None of these functions may call the source.
class ChangeListener {
 public:
  /// `key` may have changed, and is no longer watched.
  virtual void on_key_changed(std::string_view key) = 0;
  /// Any key may have changed, and none is watched any longer.
  virtual void on_all_changed() = 0;
  /// ChangeSource::is_starting() has become false.
  virtual void on_source_started() = 0;
  /// The source has ended and has forgotten the listener.
  virtual void on_source_gone() = 0;

 protected:
  ~ChangeListener() = default;
};

class ChangeSource {
 public:
  using ListenerId = std::uint64_t;

  /// Adds a listener. The first one starts the source.
  virtual ListenerId join(ChangeListener& listener, WatchScope scope) = 0;
  virtual void leave(ListenerId id) = 0;
  /// Returns true until every server has answered or failed once.
  virtual bool is_starting() const = 0;
  /// Returns the error text for clients if a server refuses to report changes.
  virtual std::string_view refusal() const = 0;
  /// Call this before sending a read of `key`. Returns false if a change could go unnoticed, so
  /// that the reply must not be cached. It may report other keys as changed to make room.
  virtual bool watch(ListenerId id, std::string_view key) = 0;
  /// Returns whether the listener was watching `key`.
  virtual bool unwatch(ListenerId id, std::string_view key) = 0;

 protected:
  ~ChangeSource() = default;
};

/// A source, and the way by which keys reach its servers.
struct ReachedSource {
  ChangeSource* source = nullptr;
  std::shared_ptr<const KeyPath> path{};  // Null if all keys reach them under their own names.
};

/// A second base of the targets whose keys can be watched.
class Trackable {
 public:
  /// Appends the sources of all data behind this target. Returns the error text for clients if some
  /// of that data has none.
  virtual std::string_view list_sources(std::vector<ReachedSource>& sources) = 0;

 protected:
  ~Trackable() = default;
};

inline constexpr std::string_view kNotTrackableError =
    "ERR kvferry: CLIENT TRACKING needs Redis servers; the embedded stores, bridges and Lua routes "
    "do not report changed keys, so turn off client-side caching";

}  // namespace kvferry::call
