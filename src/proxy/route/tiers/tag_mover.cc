#include "proxy/route/tiers/tag_mover.h"

#include <mutex>
#include <set>
#include <utility>

#include "core/base/text.h"
#include "core/call/reply_callbacks.h"
#include "proxy/placement/key_hash.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::route {
namespace {

/// The mover looks for wanted tags at the first interval until a script has needed it, and then at
/// the second.
constexpr base::Millis kTagIdleInterval{20};
constexpr base::Millis kTagPollInterval{1};
/// This many keys of one tag are moved at a time.
constexpr std::size_t kTagMovesInFlightMax = 64;

struct TagLists {
  std::mutex mutex;
  std::set<std::uint32_t> listed_servers;
  TagMover::KeysByTag unmoved;  // A tag stays until its last key has arrived.
  std::set<TagMover::Tag> wanted;
  std::uint64_t failures = 0;
  std::string error;  // Of the latest failure.

  void fail(std::string_view reason) {
    ++failures;
    error = reason;
    wanted.clear();
  }
};

TagLists& tag_lists() {
  static TagLists lists;
  return lists;
}

/// Returns nothing for a key without a tag. The new pool decides which keys must stay together.
std::optional<TagMover::Tag> moved_tag_of(call::Target& old_pool, call::Target& new_pool,
                                          std::string_view key, std::uint32_t database) {
  const placement::PlacementOptions& rule = snapshot_of(new_pool)->options.placement;
  const std::string_view text = placement::hashed_part(key, rule.filter, rule.hash_tag);
  if (text.size() == key.size()) {
    return std::nullopt;
  }
  std::uint64_t unused_random_state = 0;
  return TagMover::Tag{.server = snapshot_of(old_pool)->placement->select(key, unused_random_state),
                       .database = database,
                       .text = std::string(text)};
}

}  // namespace

TagWait::TagWait(call::Target& old_pool, call::Target& new_pool, base::SteadyTime now)
    : old_pool_(&old_pool), new_pool_(&new_pool), deadline_(now + kTagWaitMax), failures_([] {
        const std::scoped_lock lock(tag_lists().mutex);
        return tag_lists().failures;
      }()) {}

bool TagWait::has_moved(std::string_view key, std::uint32_t database) const {
  const auto tag = moved_tag_of(*old_pool_, *new_pool_, key, database);
  TagLists& lists = tag_lists();
  const std::scoped_lock lock(lists.mutex);
  if (!tag || (lists.listed_servers.contains(tag->server) && !lists.unmoved.contains(*tag))) {
    return true;
  }
  lists.wanted.insert(*tag);
  return false;
}

std::string TagWait::error(base::SteadyTime now) const {
  TagLists& lists = tag_lists();
  const std::scoped_lock lock(lists.mutex);
  if (lists.failures != failures_) {
    return "the resize cannot move the keys with this script's hash tag: " + lists.error;
  }
  return now < deadline_ ? "" : "the resize is still moving this script's keys; try again";
}

TagMover::TagMover(const Setup& setup)
    : setup_(setup),
      step_task_(net::Task::Callback::to<&TagMover::step>(this)),
      timer_(net::Timer::Callback::to<&TagMover::step>(this)),
      lister_({.loop = setup.loop,
               .calls = setup.calls,
               .is_redis = true,
               .is_wanted = base::Delegate<bool(std::string_view)>::to<&TagMover::note_key>(this),
               .on_listed = step_task_}) {
  setup_.loop.defer(step_task_);
}

void TagMover::stop() {
  is_stopped_ = true;
  timer_.cancel();
}

/// Also sets `listed_server_`, if a wanted tag's server has not been listed yet.
std::vector<std::pair<TagMover::Tag, std::string>> TagMover::take_due_keys() {
  std::vector<std::pair<Tag, std::string>> due;
  TagLists& lists = tag_lists();
  const std::scoped_lock lock(lists.mutex);
  for (const Tag& tag : std::exchange(lists.wanted, {})) {
    const auto found = lists.unmoved.find(tag);
    if (!lists.listed_servers.contains(tag.server)) {
      listed_server_ = tag.server;
    } else if (found != lists.unmoved.end() && found->second.empty()) {
      lists.unmoved.erase(found);
    } else if (found != lists.unmoved.end()) {
      lists.wanted.insert(tag);
      for (std::size_t i = 0; i < kTagMovesInFlightMax && !found->second.empty(); ++i) {
        due.emplace_back(tag, std::move(found->second.back()));
        found->second.pop_back();
      }
    }
  }
  return due;
}

void TagMover::step() {
  if (is_stopped_ || !is_idle()) {
    return;
  }
  if (listed_server_) {
    go_on_listing();
    return;
  }
  const auto due = take_due_keys();
  if (listed_server_) {
    has_had_work_ = true;
    lister_.rewind({{.pool = &setup_.old_pool, .index = *listed_server_}}, 0);
  }
  for (const auto& [tag, key] : due) {
    move(tag, key);
  }
  setup_.loop.timers().arm(
      timer_, setup_.loop.now() + (has_had_work_ ? kTagPollInterval : kTagIdleInterval));
}

void TagMover::go_on_listing() {
  std::string error = lister_.batch().error;
  if (listed_bytes_ > kTaggedBytesMax) {
    error = "its old server has too many keys with hash tags; try again later";
  } else if (listed_server_ >= snapshot_of(setup_.old_pool)->shard_count()) {
    error = "its old server is not known";
  }
  if (error.empty() && lister_.list_next()) {
    return;
  }
  TagLists& lists = tag_lists();
  const std::scoped_lock lock(lists.mutex);
  if (error.empty() && listed_server_) {
    lists.listed_servers.insert(*listed_server_);
    lists.unmoved.merge(listed_);
  } else {
    lists.fail(error);
  }
  listed_server_.reset();
  listed_.clear();
  listed_bytes_ = 0;
  setup_.loop.defer(step_task_);
}

bool TagMover::note_key(std::string_view key) {
  const std::uint32_t database = lister_.batch().database;
  const auto tag = moved_tag_of(setup_.old_pool, setup_.new_pool, key, database);
  if (tag && tag->server == listed_server_ &&
      setup_.route.overlap({.name = key, .database = database}) != Overlap::Whole) {
    const auto [entry, is_new] = listed_.try_emplace(*tag);
    entry->second.emplace_back(key);
    listed_bytes_ += sizeof(std::string) + key.size() + (is_new ? sizeof(*entry) : 0);
  }
  return false;
}

void TagMover::move(const Tag& tag, const std::string& key) {
  ++in_flight_;
  call::Call& call = call::collect_reply(
      setup_.calls, {.started = setup_.loop.now(), .client = setup_.route.mover_client()},
      [this, tag, key](const call::WholeReply& reply) {
        if (reply.failure || memcache::is_error(reply.code)) {
          TagLists& lists = tag_lists();
          const std::scoped_lock lock(lists.mutex);
          lists.unmoved[tag].push_back(key);
          lists.fail(base::trim(reply.bytes, "-\r\n"));
        }
        --in_flight_;
        setup_.loop.defer(step_task_);
      });
  setup_.route.move_key(call, key, tag.database);
}

}  // namespace kvferry::route
