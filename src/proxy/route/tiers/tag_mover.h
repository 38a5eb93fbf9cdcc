// A script can form the names of further keys with the hash tag of a key that it declares, as
// BullMQ's do. While a resize moves keys, it must therefore run on the new server only once all
// keys of that tag are there.
//
// A TagWait asks for a tag, and the TagMover moves it. For that it lists the tag's old server once.
// No key is written there any more, so the list stays complete.
//
// Lifetime: What TagMover::Setup refers to must outlive the mover, which may be destroyed only when
//           idle.
// Threads:  One worker has the mover, and any may wait. They share lists that belong to the
// process.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/net/timer.h"
#include "proxy/route/tiers/key_lister.h"
#include "proxy/route/tiers/tier_route.h"

namespace kvferry::route {

/// A script fails if the keys of its tags have not moved within this time.
inline constexpr base::Millis kTagWaitMax{60'000};
/// The listing of a server fails if the names of its keys with a tag need more memory than this.
inline constexpr std::size_t kTaggedBytesMax = std::size_t{1} << 30;

class TagWait {
 public:
  /// Both are pools of servers, which must outlive it.
  TagWait(call::Target& old_pool, call::Target& new_pool, base::SteadyTime now);

  /// Returns whether the old server of `key` has no key with its tag. Otherwise it asks the mover.
  bool has_moved(std::string_view key, std::uint32_t database) const;
  /// Returns why the wait must end, or an empty text.
  std::string error(base::SteadyTime now) const;

 private:
  call::Target* old_pool_;
  call::Target* new_pool_;
  base::SteadyTime deadline_;
  std::uint64_t failures_;  // The mover's count when the wait began.
};

class TagMover {
 public:
  struct Setup {
    net::Loop& loop;
    call::CallPool& calls;
    TierRoute& route;
    call::Target& old_pool;
    call::Target& new_pool;
  };
  struct Tag {
    std::uint32_t server = 0;  // An index in the old pool.
    std::uint32_t database = 0;
    std::string text{};

    friend auto operator<=>(const Tag&, const Tag&) = default;
  };
  using KeysByTag = std::map<Tag, std::vector<std::string>>;

  explicit TagMover(const Setup& setup);

  /// Sends nothing more.
  void stop();
  bool is_idle() const { return in_flight_ == 0 && lister_.is_idle(); }

 private:
  std::vector<std::pair<Tag, std::string>> take_due_keys();
  void step();
  void go_on_listing();
  bool note_key(std::string_view key);
  void move(const Tag& tag, const std::string& key);

  Setup setup_;
  net::Task step_task_;
  net::Timer timer_;
  KeyLister lister_;
  std::optional<std::uint32_t> listed_server_;  // Set during a listing.
  KeysByTag listed_;
  std::size_t listed_bytes_ = 0;
  std::size_t in_flight_ = 0;
  bool has_had_work_ = false;
  bool is_stopped_ = false;
};

}  // namespace kvferry::route
