// KeyWatch: watches keys, under their clients' names, at all change sources behind one target.
//
// Threads: one worker.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "call/key_changes.h"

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
  bool is_starting() const;
  std::string_view refusal() const;
  bool watch(std::string_view key);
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
