#include "store/durable/client.h"

#include <utility>

#include "store/durable/database.h"
#include "store/durable/executor.h"
#include "store/durable/port.h"
#include "store/durable/reads/snapshot_reader.h"

namespace kvferry::durable {

Client::Client(net::Loop& loop, std::shared_ptr<Database> database)
    : loop_(loop),
      database_(std::move(database)),
      port_(std::make_shared<Port>()),
      task_(net::Task::Callback::to<&Client::send_jobs>(this)),
      read_task_(net::Task::Callback::to<&Client::finish_reads>(this)) {
  port_->mailbox = loop.mailbox();
}

Client::~Client() {
  send_jobs();
  port_->is_closed = true;
}

void Client::submit(std::unique_ptr<Job> job) {
  ++port_->outstanding;
  unsent_.push_back(std::move(job));
  if (!task_.is_queued()) {
    loop_.defer(task_);
  }
}

void Client::submit_read(std::unique_ptr<Job> job) {
  std::unique_lock lock(port_->mutex);
  const bool is_next = port_->outstanding == port_->finished.size();
  lock.unlock();
  if (!is_next || !database_->try_read(*job)) {
    submit(std::move(job));
    return;
  }
  finish_soon(std::move(job));
}

ReadResult Client::read_now(Job& job) {
  Shared& shared = *database_->shared_;
  // Prefer the executor's cache, which is larger and faster than the engine's.
  if (const std::unique_lock lock(shared.mutex, std::try_to_lock);
      lock && shared.sleeping_executor != nullptr) {
    if (const ReadResult result = shared.sleeping_executor->try_read(job);
        result != ReadResult::Declined) {
      return result;
    }
  }
  if (reader_ == nullptr) {
    reader_ = std::make_unique<SnapshotReader>(shared);
  }
  was_reader_used_ = true;
  return reader_->run(job, Reach::Memory);
}

void Client::prefetch(std::span<const std::string_view> keys) {
  Shared& shared = *database_->shared_;
  if (const std::unique_lock lock(shared.mutex, std::try_to_lock);
      lock && shared.sleeping_executor != nullptr) {
    shared.sleeping_executor->prefetch(keys);
  }
}

void Client::submit_beside(Path path, const std::shared_ptr<Strand>& strand,
                           std::unique_ptr<ReadJob> job) {
  Shared& shared = *database_->shared_;
  ++port_->outstanding;
  (path == Path::Lookups ? shared.lookups : shared.listings).add(strand, std::move(job), port_);
  must_wake_readers_ = true;
  loop_.defer(task_);
}

void Client::trim() {
  if (!std::exchange(was_reader_used_, false)) {
    reader_.reset();
  }
}

void Client::finish_soon(std::unique_ptr<Job> job) {
  ++port_->outstanding;
  const std::lock_guard lock(port_->mutex);
  port_->finished.push_back({.job = std::move(job)});
  loop_.defer(read_task_);
}

void Client::finish_reads() {
  const std::shared_ptr<Port> port = port_;  // A job may destroy the client.
  deliver_finished(*port);
}

std::size_t Client::outstanding() const noexcept {
  return port_->outstanding;
}

void Client::send_jobs() {
  if (std::exchange(must_wake_readers_, false)) {
    database_->shared_->lookups.wake();
    database_->shared_->listings.wake();
  }
  if (!unsent_.empty()) {
    database_->enqueue(port_, unsent_);
    unsent_.clear();
  }
}

}  // namespace kvferry::durable
