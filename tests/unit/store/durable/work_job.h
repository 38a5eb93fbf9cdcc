// WorkJob: a job of a durable database that runs a function, and records how it has ended.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "store/durable/job.h"
#include "store/durable/transaction.h"

namespace kvferry::test {

using Work = std::function<void(durable::Transaction&)>;

class WorkJob final : public durable::Job {
 public:
  WorkJob(Work work, std::vector<durable::JobStatus>& statuses)
      : work_(std::move(work)), statuses_(statuses) {}
  void run(durable::Transaction& transaction) override { work_(transaction); }
  void finish(const durable::JobOutcome& outcome) override { statuses_.push_back(outcome.status); }

 private:
  Work work_;
  std::vector<durable::JobStatus>& statuses_;
};

}  // namespace kvferry::test
