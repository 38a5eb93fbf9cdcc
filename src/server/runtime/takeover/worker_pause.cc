#include "server/runtime/takeover/worker_pause.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <iterator>
#include <memory>
#include <thread>
#include <utility>

#include "proxy/front/service.h"
#include "server/runtime/worker/worker_listeners.h"
#include "server/runtime/worker/worker_node.h"
#include "server/runtime/worker/worker_store.h"

namespace kvferry::runtime {
namespace {

constexpr base::Millis kSettlePollInterval{1};

base::Error worker_is_stuck() {
  return {base::ErrorCode::TimedOut, "a worker did not respond within takeover_timeout"};
}

void for_each_listener(const Worker::Parts& parts,
                       const std::function<void(net::Listener&)>& visit) {
  for (const ServiceSlot& slot : parts.listeners.open()) {
    visit(*slot.listener);
  }
  if (net::Listener* const peer_port = parts.node.listener()) {
    visit(*peer_port);
  }
}

/// Repeats `step` until all workers return true, and returns false if `timeout` passes first.
base::Result<bool> repeat_on_workers(const WorkerSet& workers, base::Millis timeout,
                                     const WorkerQuestion& step) {
  const base::SteadyTime deadline = std::chrono::steady_clock::now() + timeout;
  for (;;) {
    auto is_done = ask_workers(workers, timeout, step);
    if (!is_done || *is_done || std::chrono::steady_clock::now() >= deadline) {
      return is_done;
    }
    std::this_thread::sleep_for(kSettlePollInterval);
  }
}

bool transfer_leaderships(const Worker::Parts& parts) {
  convergence::WorkerService* const ring = parts.node.convergence_service();
  return ring == nullptr || ring->transfer_leaderships();
}

bool stop_accepting(const Worker::Parts& parts) {
  bool is_done = true;
  for_each_listener(parts,
                    [&](net::Listener& listener) { is_done = listener.quiesce() && is_done; });
  return is_done;
}

bool settle_sessions(const Worker::Parts& parts) {
  bool is_done = true;
  parts.listeners.for_each(
      [&](const ServiceSlot& slot) { is_done = slot.service->takeover().pause() && is_done; });
  return is_done;
}

void resume_worker(const Worker::Parts& parts) {
  parts.listeners.for_each([](const ServiceSlot& slot) { slot.service->takeover().resume(); });
  for_each_listener(parts, &net::Listener::resume);
  if (convergence::WorkerService* const ring = parts.node.convergence_service()) {
    ring->resume();
  }
}

LeavingClients export_clients(const Worker::Parts& parts,
                              const std::vector<std::string>& listeners) {
  LeavingClients clients;
  parts.listeners.for_each([&](const ServiceSlot& slot) {
    clients.remaining += slot.service->session_count();
    const std::string address = slot.address.to_string();
    if (std::ranges::find(listeners, address) == listeners.end()) {
      return;
    }
    slot.service->takeover().export_clients([&](int fd, takeover::ClientState state) {
      state.listener = address;
      state.consistency = parts.node.consistency_of(state.id);
      clients.movable.push_back({.fd = fd, .state = std::move(state)});
      --clients.remaining;
    });
  });
  return clients;
}

/// This runs before the worker handles any further event.
void end_remaining(const Worker::Parts& parts, Remaining remaining) {
  parts.listeners.for_each([remaining](const ServiceSlot& slot) {
    // The store's listener may have been removed by a reload, and still have clients.
    const bool is_store = slot.pool.empty() && slot.routes.empty();
    if (remaining != Remaining::Drain || is_store) {
      slot.service->takeover().end_sessions();
    } else {
      slot.service->takeover().resume();
    }
    slot.service->drain();
  });
  parts.store.refuse_queued_writes();
  // With Remaining::Drain, the node serves its peers until the worker's own drain, which follows.
  if (remaining != Remaining::Drain) {
    parts.node.drain();
  }
  if (remaining == Remaining::SealWithRing) {
    parts.node.shut();
  }
}

}  // namespace

base::Result<bool> ask_workers(const WorkerSet& workers, base::Millis timeout,
                               const WorkerQuestion& question) {
  // The promises are shared, so they survive if a worker has ended and drops its message. That
  // worker then counts as stuck.
  const auto answers = std::make_shared<std::vector<std::promise<bool>>>(workers.all().size());
  std::vector<std::future<bool>> futures;
  futures.reserve(answers->size());
  for (std::size_t i = 0; i < answers->size(); ++i) {
    futures.push_back((*answers)[i].get_future());
    workers.all()[i]->visit([answers, i, question](const Worker::Parts& parts) {
      (*answers)[i].set_value(question(parts));
    });
  }
  bool is_unanimous = true;
  for (std::future<bool>& answer : futures) {
    if (answer.wait_for(timeout) != std::future_status::ready) {
      return worker_is_stuck();
    }
    is_unanimous = answer.get() && is_unanimous;
  }
  return is_unanimous;
}

WorkerPause::~WorkerPause() {
  if (is_decided_) {
    return;
  }
  is_handed_over_.set_value(false);
  // Workers resume in a separate message, which runs in a new event-loop iteration. The loop's
  // clock then includes the pause.
  for (const auto& worker : workers_.all()) {
    worker->visit(resume_worker);
  }
}

base::Result<bool> WorkerPause::settle() {
  // Workers pass accepted clients to each other, so all stop accepting before any settles.
  if (const auto stopped = repeat_on_workers(workers_, timeout_, stop_accepting);
      !stopped || !*stopped) {
    return worker_is_stuck();
  }
  return repeat_on_workers(workers_, timeout_, settle_sessions);
}

base::Result<bool> WorkerPause::park_blocked() {
  return repeat_on_workers(workers_, timeout_, [](const Worker::Parts& parts) {
    bool is_done = true;
    parts.listeners.for_each([&](const ServiceSlot& slot) {
      is_done = slot.service->takeover().park_blocked() && is_done;
    });
    return is_done;
  });
}

base::Result<LeavingClients> WorkerPause::suspend(const std::vector<std::string>& listeners,
                                                  Remaining remaining) {
  // Hand over the ranges first, because a suspended leader would stall the clients of other nodes
  // until they elect a new one.
  if (auto handed = repeat_on_workers(workers_, timeout_, transfer_leaderships); !handed) {
    return std::move(handed).error();
  }
  // A session that has not settled in time stays behind.
  if (auto settled = settle(); !settled) {
    return std::move(settled).error();
  }
  const std::shared_future<bool> verdict = is_handed_over_.get_future();
  std::vector<std::future<LeavingClients>> exports;
  exports.reserve(workers_.all().size());
  for (const auto& worker : workers_.all()) {
    const auto exported = std::make_shared<std::promise<LeavingClients>>();
    exports.push_back(exported->get_future());
    worker->visit([exported, verdict, listeners, remaining](const Worker::Parts& parts) {
      exported->set_value(export_clients(parts, listeners));
      if (!verdict.get()) {
        return;
      }
      parts.listeners.for_each(
          [](const ServiceSlot& slot) { slot.service->takeover().close_exported(); });
      end_remaining(parts, remaining);
    });
  }
  LeavingClients all;
  for (std::future<LeavingClients>& exported : exports) {
    if (exported.wait_for(timeout_) != std::future_status::ready) {
      return worker_is_stuck();
    }
    LeavingClients clients = exported.get();
    std::ranges::move(clients.movable, std::back_inserter(all.movable));
    all.remaining += clients.remaining;
  }
  return all;
}

void WorkerPause::hand_over() {
  is_decided_ = true;
  is_handed_over_.set_value(true);
}

}  // namespace kvferry::runtime
