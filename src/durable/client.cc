#include "durable/client.h"

#include <utility>

#include "durable/database.h"
#include "durable/port.h"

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
  ++port_->outstanding;
  lock.lock();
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
  if (!unsent_.empty()) {
    database_->enqueue(port_, unsent_);
    unsent_.clear();
  }
}

}  // namespace kvferry::durable
