#include "store/durable/port.h"

#include <utility>

namespace kvferry::durable {

void deliver_finished(Port& port) {
  std::vector<Port::Finished> finished;
  std::vector<Job*> syncing;
  {
    const std::lock_guard lock(port.mutex);
    finished.swap(port.finished);
    syncing.swap(port.syncing);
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
  // These jobs still exist, because only a later call or the end of the port can destroy them.
  for (Job* const job : syncing) {
    if (!port.is_closed) {
      job->on_syncing();
    }
  }
}

void announce_sync(std::span<const QueuedJob> jobs) {
  for (const QueuedJob& queued : jobs) {
    if (!queued.has_written || queued.verdict.status != JobStatus::Done ||
        !queued.job->wants_sync_notice()) {
      continue;
    }
    {
      const std::lock_guard lock(queued.port->mutex);
      queued.port->syncing.push_back(queued.job.get());
    }
    queued.port->mailbox->post([port = queued.port] { deliver_finished(*port); });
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
        std::erase(port->syncing, jobs[next].job.get());
        port->finished.push_back({std::move(jobs[next].job), std::move(jobs[next].verdict)});
      }
    }
    if (was_empty) {
      port->mailbox->post([port] { deliver_finished(*port); });
    }
  }
}

}  // namespace kvferry::durable
