// KeyWatch: watches keys, under their clients' names, at all change sources behind one target.
// A target accepts requests, and a change source reports which keys on its servers have changed.
//
// Threads: one worker.
// Lifetime: The owner must outlive the watch.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/call/key_changes.h"

namespace kvferry::call {

class KeyWatch {
 public:
  /// `owner` receives the reports of all sources, and must not call this object from them. After
  /// on_source_gone() it has to bind() again.
  explicit KeyWatch(ChangeListener& owner);
  KeyWatch(const KeyWatch&) = delete;
  KeyWatch& operator=(const KeyWatch&) = delete;
  ~KeyWatch();

  /// Leaves the present sources, and joins those of `target`, which may be null. Returns the error
  /// text for clients if the target cannot be watched. The target need not outlive the watch.
  std::string_view bind(Trackable* target, WatchScope scope);
  bool is_bound() const { return is_bound_; }

  // These combine the functions of ChangeSource over all sources that a key can reach.
  /// is_starting() is true until every server has answered or failed once. refusal() returns the
  /// error text if a server refuses to report changes, and otherwise an empty text.
  bool is_starting() const;
  std::string_view refusal() const;
  /// Call this before sending a read of `key`. Returns false if a change could go unnoticed, so
  /// that the reply must not be cached.
  bool watch(std::string_view key);
  /// Returns whether `key` was watched.
  bool unwatch(std::string_view key);

 private:
  class Member;

  ChangeListener& owner_;
  std::vector<std::unique_ptr<Member>> members_;
  std::string name_;               // A scratch buffer for a key's name at the servers.
  std::vector<std::string> keys_;  // The same for its names at the client.
  bool is_bound_ = false;
};

}  // namespace kvferry::call
