#include "core/call/key_watch.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/call/key_path.h"

namespace kvferry::call {

/// The membership of a watch at one source.
class KeyWatch::Member final : public ChangeListener {
 public:
  Member(KeyWatch& watch, ReachedSource reached, WatchScope scope)
      : watch_(watch),
        source_(reached.source),
        path_(std::move(reached.path)),
        id_(source_->join(*this, scope)) {}
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;
  ~Member() {
    if (source_ != nullptr) {
      source_->leave(id_);
    }
  }

  /// Returns null once the source is gone.
  ChangeSource* source() const { return source_; }
  ChangeSource::ListenerId id() const { return id_; }
  /// Returns the servers' name for `key`, or nothing if the key does not reach this source.
  std::optional<std::string_view> name_of(std::string_view key) const {
    if (source_ == nullptr || (path_ != nullptr && !path_->to_server(key, watch_.name_))) {
      return std::nullopt;
    }
    return path_ == nullptr ? key : std::string_view(watch_.name_);
  }

  // ChangeListener
  void on_key_changed(std::string_view name) override {
    if (path_ == nullptr) {
      watch_.owner_.on_key_changed(name);
      return;
    }
    path_->to_clients(name, watch_.keys_);
    for (const std::string& key : watch_.keys_) {
      watch_.owner_.on_key_changed(key);
    }
  }
  void on_all_changed() override { watch_.owner_.on_all_changed(); }
  void on_source_started() override { watch_.owner_.on_source_started(); }
  void on_source_gone() override {
    source_ = nullptr;
    watch_.is_bound_ = false;
    watch_.owner_.on_source_gone();
  }

 private:
  KeyWatch& watch_;
  ChangeSource* source_;
  std::shared_ptr<const KeyPath> path_;
  ChangeSource::ListenerId id_;
};

KeyWatch::KeyWatch(ChangeListener& owner) : owner_(owner) {}

KeyWatch::~KeyWatch() = default;

std::string_view KeyWatch::bind(Trackable* target, WatchScope scope) {
  members_.clear();
  std::vector<ReachedSource> sources;
  const std::string_view error =
      target == nullptr ? kNotTrackableError : target->list_sources(sources);
  is_bound_ = error.empty();
  if (is_bound_) {
    members_.reserve(sources.size());
    for (ReachedSource& reached : sources) {
      members_.push_back(std::make_unique<Member>(*this, std::move(reached), scope));
    }
  }
  return error;
}

bool KeyWatch::is_starting() const {
  return std::ranges::any_of(members_, [](const auto& member) {
    return member->source() != nullptr && member->source()->is_starting();
  });
}

std::string_view KeyWatch::refusal() const {
  for (const auto& member : members_) {
    if (member->source() != nullptr && !member->source()->refusal().empty()) {
      return member->source()->refusal();
    }
  }
  return {};
}

bool KeyWatch::watch(std::string_view key) {
  bool is_covered = is_bound_;
  for (const auto& member : members_) {
    if (const auto name = member->name_of(key)) {
      is_covered = member->source()->watch(member->id(), *name) && is_covered;
    }
  }
  return is_covered;
}

bool KeyWatch::unwatch(std::string_view key) {
  bool was_watched = false;
  for (const auto& member : members_) {
    if (const auto name = member->name_of(key)) {
      was_watched = member->source()->unwatch(member->id(), *name) || was_watched;
    }
  }
  return was_watched;
}

}  // namespace kvferry::call
