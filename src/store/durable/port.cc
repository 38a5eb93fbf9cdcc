#include "store/durable/port.h"

#include <utility>

namespace kvferry::durable {

void deliver_finished(Port& port) {
  std::vector<Port::Finished> finished;
  {
    const std::lock_guard lock(port.mutex);
    finished.swap(port.finished);
  }
  for (Port::Finished& each : finished) {
    if (port.is_closed) {
      return;
    }
    --port.outstanding;
    const Verdict& verdict = each.verdict;
    each.job->finish({.status = verdict.status,
                      .error = verdict.error == nullptr ? std::string_view() : *verdict.error});
    each.job.reset();
  }
}

void finish_jobs(std::span<QueuedJob> jobs) {
  for (std::size_t next = 0; next < jobs.size();) {
    const std::shared_ptr<Port>& port = jobs[next].port;
    bool was_empty = false;
    {
      const std::lock_guard lock(port->mutex);
      was_empty = port->finished.empty();
      for (; next < jobs.size() && jobs[next].port == port; ++next) {
        port->finished.push_back({std::move(jobs[next].job), std::move(jobs[next].verdict)});
      }
    }
    if (was_empty) {
      port->mailbox->post([port] { deliver_finished(*port); });
    }
  }
}

}  // namespace kvferry::durable
