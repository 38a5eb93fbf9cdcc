#include "server/runtime/worker/worker_store.h"

#include <functional>
#include <utility>

#include "store/local/flash/flash_gate.h"
#include "store/local/flash/flash_reads.h"
#include "store/local/flash/write_barrier.h"

namespace kvferry::runtime {
namespace {

auto poster_to(net::Loop& loop) {
  return [mailbox = loop.mailbox()](std::function<void()> work) { mailbox->post(std::move(work)); };
}

}  // namespace

WorkerStore::WorkerStore(const Setup& setup)
    : loop_(setup.loop),
      budget_(setup.budget),
      registry_(setup.registry),
      clock_(setup.clock),
      exchange_(setup.exchange),
      index_(setup.index),
      hub_(setup.exchange, setup.index, poster_to(setup.loop)),
      store_(setup.items, setup.budget, setup.options, &hub_),
      clock_timer_(net::Timer::Callback::to<&WorkerStore::tick_clock>(this)) {
  registry_.add(stats::StatsRegistry::PubsubEntry{
      .pool = {}, .stats = hub_.shared_stats(), .counts = setup.exchange.shared_counts()});
  registry_.add(memcache_server().stats());
  tick_clock();
}

WorkerStore::~WorkerStore() = default;

local::StoreHub& WorkerStore::hub_of(const std::string& directory) {
  local::StoreHub& hub =
      durable_hubs_.try_emplace(directory, exchange_.sibling(directory), index_, poster_to(loop_))
          .first->second;
  registry_.add(stats::StatsRegistry::PubsubEntry{
      .pool = {}, .stats = hub.shared_stats(), .counts = hub.shared_counts()});
  return hub;
}

base::Result<void> WorkerStore::open_flash(bool tries_page_cache) {
  if (memcache_server().store().config().flash == nullptr) {
    return {};
  }
  auto reads = local::FlashReads::open(loop_, budget_, memcache_server(), tries_page_cache);
  if (!reads) {
    return std::move(reads).error();
  }
  flash_reads_ = std::move(reads).value();
  flash_gate_ = std::make_unique<local::FlashGate>(loop_, budget_, store_, *flash_reads_);
  memcache_server().set_flash_reads(flash_reads_.get());
  return {};
}

call::Target& WorkerStore::target() {
  return flash_gate_ != nullptr ? static_cast<call::Target&>(*flash_gate_) : store_;
}

call::Target& WorkerStore::guard(call::Target& routes,
                                 std::shared_ptr<local::WriteBarrier>& barrier) {
  if (flash_reads_ == nullptr) {
    return routes;
  }
  if (barrier == nullptr) {
    barrier = std::make_shared<local::WriteBarrier>(*flash_reads_, routes);
  }
  barrier->set_next(routes);
  return *barrier;
}

void WorkerStore::refuse_queued_writes() {
  if (flash_gate_ != nullptr) {
    flash_gate_->refuse_queued_writes();
  }
}

void WorkerStore::shut() {
  if (flash_gate_ != nullptr) {
    flash_gate_->shut();
    flash_reads_->shut();
  }
}

/// memcached requests use whole seconds, so the worker reads the clock as each second starts.
void WorkerStore::tick_clock() {
  const auto into_second = base::Millis(clock_.now_ms()) % base::Seconds(1);
  read_clock();
  loop_.timers().arm(clock_timer_, loop_.now() + base::Seconds(1) - into_second);
}

}  // namespace kvferry::runtime
