#include "convergence/log/journal.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace kvferry::convergence::log {

Journal::Journal(Storage& storage, Marks marks)
    : storage_(storage), marks_(std::move(marks)), tail_(marks_.position) {}

Ticket Journal::save() {
  return is_dirty_ ? replay({}) : issued_;
}

void Journal::restart_tail(const Position& last) {
  executing_.clear();
  tail_ = Tail(last);
}

void Journal::advance(const Entry& entry) {
  KVF_CHECK(entry.position.sequence == marks_.position.sequence + 1);
  marks_.lineage.extend(entry.position);
  marks_.position = entry.position;
  marks_.time = std::max(marks_.time, entry.time);
}

Ticket Journal::execute(Entry entry, std::string_view requests, std::int64_t unix_ms) {
  entry.position = {marks_.term, marks_.position.sequence + 1};
  entry.time = std::max(marks_.time + 1, Stamp::at(unix_ms).time);
  advance(entry);
  is_dirty_ = false;
  storage_.execute(requests, entry.version(), marks_);
  executing_.push_back({++issued_, std::move(entry)});
  return issued_;
}

Ticket Journal::read(std::string_view requests) {
  storage_.read(requests);
  return ++issued_;
}

Ticket Journal::follow(std::vector<Entry> entries) {
  KVF_CHECK(executing_.empty() && tail_.last() == marks_.position);
  for (const Entry& entry : entries) {
    advance(entry);
  }
  const Ticket ticket = replay(entries);
  for (Entry& entry : entries) {
    tail_.append(std::move(entry));
  }
  return ticket;
}

Ticket Journal::replay(std::span<const Entry> entries) {
  KVF_CHECK(entries.empty() || !is_copying_);
  is_dirty_ = false;
  storage_.apply(entries, marks_);
  return ++issued_;
}

Ticket Journal::inspect(std::span<const std::string> keys) {
  storage_.inspect(keys);
  return ++issued_;
}

void Journal::copy(NodeId source, std::span<const std::string> keys) {
  KVF_CHECK(is_idle() && marks_.standing != Standing::Current);
  is_copying_ = true;
  if (keys.empty()) {
    storage_.copy_all(source);
  } else {
    storage_.copy_keys(source, keys);
  }
}

Ticket Journal::on_stored(StorageResult& result) {
  KVF_CHECK(completed_ < issued_);
  ++completed_;
  if (!executing_.empty() && executing_.front().ticket == completed_) {
    Entry& entry = executing_.front().entry;
    entry.effects = std::move(result.effects);
    entry.replies = result.replies;
    tail_.append(std::move(entry));
    executing_.pop_front();
  }
  return completed_;
}

}  // namespace kvferry::convergence::log
