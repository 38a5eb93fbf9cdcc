#include "server/runtime/pools/layout_keeper.h"

#include <utility>

#include "proxy/topology/carry_over.h"
#include "proxy/topology/sources.h"
#include "server/runtime/pools/layout_text.h"

namespace kvferry::runtime {

LayoutKeeper::LayoutKeeper(Setup setup, const LayoutKeeper* before)
    : setup_(std::move(setup)),
      start_timer_(net::Timer::Callback::to<&LayoutKeeper::end_start_wait>(this)) {
  status_.fresh_at = setup_.context.loop.now();
  if (before == nullptr) {
    return;
  }
  status_ = before->status_;
  if (!before->leads_to(setup_.options)) {
    return;
  }
  inherited_ = before->memory();
  if (before->layout_ != nullptr) {
    topology::Layout kept = topology::without_excluded(*before->layout_, setup_.options);
    is_starting_ = kept != *before->layout_;
    layout_ =
        is_starting_ ? std::make_shared<const topology::Layout>(std::move(kept)) : before->layout_;
  }
}

topology::SourceMemory LayoutKeeper::memory() const {
  return source_ == nullptr ? inherited_ : source_->memory();
}

bool LayoutKeeper::leads_to(const backend::PoolOptions& options) const {
  return topology::is_same_deployment(setup_.options, layout_.get(), memory(), options);
}

void LayoutKeeper::start() {
  const KeeperContext& context = setup_.context;
  if (is_starting_) {
    context.loop.timers().arm(start_timer_, context.loop.now() + kStartWait);
  }
  source_ = topology::make_source(
      {.loop = context.loop,
       .resolver = context.resolver,
       .log = context.log,
       .options = setup_.options,
       .tls = setup_.tls,
       .before = layout_,
       .on_layout = [this](topology::Layout layout) { on_layout(std::move(layout)); },
       .on_success = [this] { on_success(); },
       .on_failure = [this](std::string reason) { on_failure(std::move(reason)); },
       .memory = inherited_});
  source_->start();
}

void LayoutKeeper::refresh() {
  if (source_ != nullptr) {
    source_->refresh();
  }
}

void LayoutKeeper::confirm() {
  if (source_ != nullptr) {
    source_->confirm();
  }
}

void LayoutKeeper::on_server_failed(const placement::ServerOptions& server) {
  if (source_ != nullptr) {
    source_->on_server_failed(server);
  }
}

void LayoutKeeper::end_start_wait() {
  if (std::exchange(is_starting_, false)) {
    setup_.context.publish_soon();
  }
}

void LayoutKeeper::on_layout(topology::Layout layout) {
  has_refreshed_ = true;
  if (layout_ != nullptr && *layout_ == layout) {
    return;
  }
  const auto before =
      std::exchange(layout_, std::make_shared<const topology::Layout>(std::move(layout)));
  checked_at_ = std::make_shared<std::atomic<base::SteadyTime>>(checked_at_->load());
  ++status_.changes;
  // Notify the workers before logging, because they may still be writing to a former primary.
  setup_.on_change(before == nullptr || !place_alike(*before, *layout_));
  setup_.context.log.write(base::LogLevel::Notice, "pool",
                           before == nullptr ? "topology found" : "topology changed",
                           {{"pool", setup_.options.name},
                            {"shards", std::to_string(layout_->shards.size())},
                            {"changes", describe_changes(before.get(), *layout_)}});
}

void LayoutKeeper::end_refresh() {
  checked_at_->store(setup_.context.loop.now());
  status_.sentinels = source_->sentinels();
}

void LayoutKeeper::on_success() {
  end_refresh();
  ++status_.refreshes_ok;
  status_.fresh_at = setup_.context.loop.now();
  status_.error.clear();
  if (std::exchange(logs_recovery_, false)) {
    setup_.context.log.write(base::LogLevel::Notice, "pool", "topology refresh works again",
                             {{"pool", setup_.options.name}});
  }
}

void LayoutKeeper::on_failure(std::string reason) {
  end_refresh();
  ++status_.refreshes_failed;
  status_.error = std::move(reason);
  end_start_wait();
  const base::SteadyTime now = setup_.context.loop.now();
  if (now < next_failure_log_) {
    ++unlogged_failures_;
    return;
  }
  next_failure_log_ = now + kFailureLogInterval;
  logs_recovery_ = true;
  setup_.context.log.write(base::LogLevel::Warning, "pool",
                           layout_ == nullptr
                               ? "cannot find the topology; requests fail until it is known"
                               : "cannot refresh the topology; keeping the last one",
                           {{"pool", setup_.options.name},
                            {"error", status_.error},
                            {"suppressed", std::to_string(std::exchange(unlogged_failures_, 0))}});
}

}  // namespace kvferry::runtime
