#include "store/local/redis/script_storage.h"

#include <algorithm>
#include <utility>

#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/redis_commands/request.h"
#include "store/flash/log.h"
#include "store/local/redis/expiry.h"

namespace kvferry::local {
namespace {

/// Values from flash are kept from one command to the next while they take less than the first
/// size. One command may need the second.
constexpr std::size_t kFetchedBytesKept = std::size_t{4} << 20;
constexpr std::size_t kFetchedBytesMax = std::size_t{64} << 20;

}  // namespace

ScriptStorage::ScriptStorage(store::Store& store, StoreCommands& commands, std::int64_t now_ms,
                             std::string& value)
    : store_(store),
      commands_(commands),
      now_ms_(now_ms),
      now_(base::Instant::from_millis(now_ms)),
      offset_(store.wall_offset()),
      value_(value) {
  if (store.config().flash != nullptr) {
    value_scope_.emplace(store, static_cast<const store::FlashValueSource*>(this));
  }
}

void ScriptStorage::hold(script::Words keys, std::uint32_t database) {
  store::ShardSet shards;
  for (const std::string_view plain : keys) {
    value_.clear();
    base::append_key_name(value_, database, plain);
    const store::Key key(value_);
    shards.add(key);
    held_.set(shard_of(key));
  }
  hold_.emplace(store_, shards);
}

void ScriptStorage::hold_all() {
  held_.set();
  hold_.emplace(store_);
}

bool ScriptStorage::admit(const redis::Command& command, script::Words keys) {
  command_ = &command;
  keys_ = keys;
  if (command.has(redis::Trait::AllKeys)) {
    return held_.all();
  }
  return std::ranges::all_of(
      keys, [this](std::string_view key) { return held_[shard_of(store::Key(key))]; });
}

void ScriptStorage::run(script::Words words, std::uint32_t database, resp::ReplyWriter& reply,
                        const std::string& /*text*/) {
  drop_fetched_above(kFetchedBytesKept);
  const redis::Request request{.command = *command_,
                               .args = words,
                               .arg_count = static_cast<std::uint32_t>(words.size()),
                               .bytes = {}};
  const bool may_need_flash = value_scope_ && redis::reads_old_value(request);
  for (const std::string_view key : may_need_flash ? keys_ : script::Words()) {
    if (fetched_bytes_ > kFetchedBytesMax) {
      reply.error(
          "ERR kvferry: the values on flash do not fit in a script's memory; name fewer keys");
      return;
    }
    fetch(store::Key(key));
  }
  if (commands_.run(words, database, now_ms_, reply) == StoreCommands::Outcome::Refused) {
    commands_.drop_overwritten(words, database, now_ms_);
  }
}

void ScriptStorage::on_item(const store::ItemView& view) {
  value_.clear();
  if (view.is_large && !view.is_on_flash) {
    value_.reserve(view.value_bytes);
    // The shard is locked, so the pieces need no pin.
    for (const store::Piece* piece = view.pieces; piece != nullptr; piece = piece->next) {
      value_.append(piece->view());
    }
  }
  value_.append(view.value);
  found_ = {.value = value_,
            .cas = view.cas,
            .expiry_ms = view.exptime == base::kNever ? 0 : milliseconds_of(view.exptime, offset_),
            .client_flags = view.client_flags,
            .is_base64_key = view.is_base64_key,
            .is_stale = view.is_stale,
            .was_won = view.was_won};
}

std::optional<script::Item> ScriptStorage::find(std::string_view key) {
  const store::Key hashed(key);
  if (value_scope_) {
    drop_fetched_above(kFetchedBytesKept);
    fetch(hashed);
  }
  found_.reset();
  store_.read(hashed, {.is_use = false}, now_,
              store::ItemVisitor::to<&ScriptStorage::on_item>(this));
  return found_;
}

std::size_t ScriptStorage::value_bytes(std::string_view key) {
  struct Visit {
    std::size_t bytes = 0;
    void on_item(const store::ItemView& view) { bytes = view.value_bytes; }
  };
  Visit visit;
  store_.read(store::Key(key), {.is_use = false, .needs_value = false}, now_,
              store::ItemVisitor::to<&Visit::on_item>(&visit));
  return visit.bytes;
}

void ScriptStorage::restore(std::string_view key, const std::optional<script::Item>& item) {
  if (!item) {
    store_.remove(store::Key(key), {}, now_);
    return;
  }
  const store::StoreOptions options{
      .is_base64_key = item->is_base64_key,
      .client_flags = item->client_flags,
      .exptime = item->expiry_ms == 0 ? base::kNever : instant_of(item->expiry_ms, offset_),
      .new_cas = item->cas,
      .is_stale = item->is_stale,
      .was_won = item->was_won};
  store_.store(store::Key(key), options, item->value, now_);
}

/// No value moves to flash while its shard is held, so a fetched one stays available.
void ScriptStorage::fetch(const store::Key& key) {
  // A failed read removes the item, unless its value has moved. The loop then looks again.
  for (;;) {
    const std::optional<flash::Entry> entry = store_.locate(key, now_);
    if (!entry || store::FlashValueScope::borrow(*entry)) {
      return;
    }
    std::string buffer;
    const flash::Fetched fetched = store_.config().flash->read_blocking(*entry, buffer);
    store_.finish_read(key, fetched, now_);
    if (fetched.status == flash::FetchStatus::Ok) {
      fetched_[entry->checksum] = fetched.value;
      fetched_bytes_ += fetched.value.size();
    }
  }
}

void ScriptStorage::drop_fetched_above(std::size_t bytes) {
  if (fetched_bytes_ > bytes) {
    fetched_.clear();
    fetched_bytes_ = 0;
  }
}

std::optional<std::string_view> ScriptStorage::find(const flash::Entry& entry) const noexcept {
  const auto found = fetched_.find(entry.checksum);
  if (found == fetched_.end() || found->second.size() != entry.value_bytes) {
    return std::nullopt;
  }
  return found->second;
}

}  // namespace kvferry::local
