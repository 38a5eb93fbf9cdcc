#include "durable/client.h"

#include <utility>

#include "durable/database.h"
#include "durable/port.h"

namespace kvferry::durable {

Client::Client(net::Loop& loop, std::shared_ptr<Database> database)
    : loop_(loop),
      database_(std::move(database)),
      port_(std::make_shared<Port>()),
      task_(net::Task::Callback::to<&Client::send_jobs>(this)) {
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
