#include "server/embed/seed_poller.h"

#include <fmt/format.h>
#include <pthread.h>
#include <string>
#include <utility>

#include "server/embed/signal_mask.h"

namespace kvferry::embed {
namespace {

thread_local bool is_seed_thread = false;

}  // namespace

class SeedPoller::NodeSide final : public ring::Provider {
 public:
  NodeSide(SeedPoller& poller, const ring::ProviderContext& context, const ring::NodeConfig& config)
      : Provider(context, config,
                 {.loop = context.loop, .resolver = nullptr, .tls = nullptr, .timeout = {}},
                 poller.interval_),
        poller_(poller),
        mailbox_(context.loop.mailbox()),
        timer_(net::Timer::Callback::to<&NodeSide::poll>(this)) {}

  void start() override { poll(); }

 private:
  /// Capturing `this` is safe, because the control loop runs no message once the node is gone.
  void poll() {
    poller_.request([this, mailbox = mailbox_](Listing listing) {
      mailbox->post([this, listing = std::move(listing)] { on_polled(listing); });
    });
  }

  void on_polled(const Listing& listing) {
    if (!listing) {
      arm(timer_, note_failure(listing.error()));
      return;
    }
    note_success();
    publish(*listing);
    arm(timer_, poller_.interval_);
  }

  SeedPoller& poller_;
  std::shared_ptr<net::Mailbox> mailbox_;
  net::Timer timer_;
};

SeedPoller::SeedPoller(std::shared_ptr<SeedProvider> provider, base::Millis interval)
    : provider_(std::move(provider)), interval_(interval) {
  const SignalMask mask(SignalMask::Scope::All);
  thread_ = std::thread(&SeedPoller::run, this);
}

SeedPoller::~SeedPoller() {
  {
    const std::scoped_lock lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

bool SeedPoller::is_current() {
  return is_seed_thread;
}

std::unique_ptr<ring::Provider> SeedPoller::open(const ring::ProviderContext& context,
                                                 const ring::NodeConfig& config) {
  return std::make_unique<NodeSide>(*this, context, config);
}

void SeedPoller::request(std::function<void(Listing)> on_fetched) {
  const std::scoped_lock lock(mutex_);
  requested_ = std::move(on_fetched);
  changed_.notify_one();
}

void SeedPoller::run() {
  is_seed_thread = true;
  pthread_setname_np(pthread_self(), "kvf-seeds");
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return is_stopping_ || requested_ != nullptr; });
    if (is_stopping_) {
      return;
    }
    const auto on_fetched = std::exchange(requested_, nullptr);
    lock.unlock();
    on_fetched(fetch());
    lock.lock();
  }
}

SeedPoller::Listing SeedPoller::fetch() {
  const Result<std::vector<std::string>> texts = provider_->fetch();
  if (!texts) {
    return base::Error(base::ErrorCode::Refused, texts.error().message);
  }
  // An empty list would turn a new node into a ring of its own.
  if (texts.value().empty() || texts.value().size() > ring::kSeedsMax) {
    return base::Error(base::ErrorCode::InvalidInput,
                       fmt::format("the list must name from 1 to {} nodes", ring::kSeedsMax));
  }
  std::vector<ring::Seed> seeds;
  seeds.reserve(texts.value().size());
  for (const std::string& text : texts.value()) {
    auto seed = ring::parse_seed(text);
    if (!seed) {
      return std::move(seed).error();
    }
    seeds.push_back(std::move(seed).value());
  }
  return seeds;
}

}  // namespace kvferry::embed
