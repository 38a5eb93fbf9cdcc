#include "runtime/pool_keeper.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "placement/placement.h"

namespace kvferry::runtime {

using Change = backend::ServerWatch::Change;

namespace {

/// Emptying a server may take it a while.
constexpr base::Millis kFlushTimeout{30'000};

bool is_same_server(const placement::ServerOptions& left, const placement::ServerOptions& right) {
  return left.host == right.host && left.port == right.port && left.name == right.name &&
         left.is_unix == right.is_unix;
}

/// `probe` has just failed. It is null for a server that has never had an address.
std::string_view failed_check_reason(const backend::Probe* probe) {
  if (probe == nullptr) {
    return "its name has no address";
  }
  if (!probe->refusal().empty()) {
    return probe->refusal();
  }
  return probe->is_unreachable() ? "cannot connect" : "no reply to the health check";
}

placement::Placement::Absent absent_rule(backend::OnDown on_down) {
  using Absent = placement::Placement::Absent;
  return on_down == backend::OnDown::Next   ? Absent::Succeeded
         : on_down == backend::OnDown::Pool ? Absent::Vacant
                                            : Absent::LeftOut;
}

}  // namespace

base::Result<std::unique_ptr<PoolKeeper>> PoolKeeper::make(const Context& context,
                                                           const backend::PoolOptions& options,
                                                           const PoolKeeper* before) {
  std::unique_ptr<PoolKeeper> keeper(new PoolKeeper(context, options));
  if (options.protocol == backend::Protocol::Redis) {
    // Sessions go on listening over a reload.
    keeper->subscriptions_ = before != nullptr && before->subscriptions_ != nullptr
                                 ? before->subscriptions_
                                 : std::make_shared<pool::SharedSubscriptionCounts>();
  }
  keeper->connect_rate_ =
      before != nullptr ? before->connect_rate_ : std::make_shared<backend::ConnectRate>();
  if (auto opened = keeper->open_tls(); !opened) {
    return std::move(opened).error();
  }
  if (auto filled = keeper->fill_servers(before); !filled) {
    return std::move(filled).error();
  }
  if (options.protocol == backend::Protocol::Redis) {
    keeper->redis_ = before != nullptr && before->redis_ != nullptr
                         ? before->redis_
                         : std::make_shared<pool::RedisShared>();
  }
  if (auto made = keeper->make_snapshot(); !made) {
    return std::move(made).error();
  }
  return keeper;
}

/// Reads the files anew for each configuration, so that a reload is what brings new certificates.
base::Result<void> PoolKeeper::open_tls() {
  if (!options_.tls) {
    return {};
  }
  auto opened = net::TlsContext::open(*options_.tls, "pool " + options_.name, context_.tls_monitor);
  if (auto* const problem = std::get_if<net::TlsProblem>(&opened)) {
    return base::Error(base::ErrorCode::InvalidInput, "tls: " + problem->text);
  }
  tls_ = std::get<net::TlsContextPtr>(std::move(opened));
  return {};
}

void PoolKeeper::take_over(Server& server, const placement::ServerOptions& options,
                           const PoolKeeper& before) {
  for (const auto& old : before.servers_) {
    if (is_same_server(before.options_.servers[old->index], options)) {
      server.address = old->address;
      server.addresses = old->addresses;
      server.health = old->health;
      server.watch = old->watch;
      server.ejections = old->ejections;
      server.ejected_at = old->ejected_at;
    }
  }
}

base::Result<void> PoolKeeper::fill_servers(const PoolKeeper* before) {
  for (const placement::ServerOptions& options : options_.servers) {
    auto server = std::make_unique<Server>(*this, rules());
    server->index = servers_.size();
    if (before != nullptr) {
      take_over(*server, options, *before);
    }
    if (server->health == nullptr) {
      server->health = std::make_shared<backend::BackendHealth>(options_.failure_limit);
    }
    auto address = options.is_unix ? net::Address::from_path(options.host)
                                   : net::Address::from_ip(options.host, options.port);
    if (address) {
      server->address = *address;
    } else if (options.is_unix) {
      return std::move(address).error();
    } else {
      server->dns = std::make_unique<net::DnsTracker>(
          context_.loop, context_.resolver, options.host, options.port,
          [this, named = server.get()](const auto& answer) { on_resolved(*named, answer); });
    }
    servers_.push_back(std::move(server));
  }
  return {};
}

base::Result<void> PoolKeeper::make_snapshot() const {
  auto snapshot = std::make_shared<pool::PoolSnapshot>();
  snapshot->options = options_;
  snapshot->tls = tls_;
  snapshot->connect_rate = connect_rate_;
  snapshot->redis = redis_;
  snapshot->subscriptions = subscriptions_;
  std::vector<bool> is_live;
  for (const auto& server : servers_) {
    const bool is_out = server->health->order() != backend::BackendHealth::Order::None;
    // Without an address nothing is sent there, and where keys are stays as it is.
    snapshot->addresses.push_back(is_out ? net::Address() : server->address);
    snapshot->health.push_back(server->health);
    is_live.push_back(options_.on_down == backend::OnDown::Keep ||
                      (!is_out && !has_fallen(*server)));
  }
  if (snapshot_ != nullptr && is_live == is_live_) {
    snapshot->placement = snapshot_->placement;
  } else {
    auto placement = placement::Placement::make(options_.placement, options_.servers, is_live,
                                                absent_rule(options_.on_down));
    if (!placement) {
      return std::move(placement).error();
    }
    snapshot->placement = std::move(placement).value();
  }
  snapshot_ = std::move(snapshot);
  is_live_ = std::move(is_live);
  return {};
}

const std::shared_ptr<const pool::PoolSnapshot>& PoolKeeper::snapshot() const {
  if (std::exchange(is_snapshot_stale_, false)) {
    if (auto made = make_snapshot(); !made) {
      context_.log.write(base::LogLevel::Error, "pool",
                         "cannot place keys anew, keeping the placement",
                         {{"pool", options_.name}, {"error", made.error().text()}});
    }
  }
  return snapshot_;
}

void PoolKeeper::publish_now() {
  is_snapshot_stale_ = true;
  context_.publish();
}

void PoolKeeper::publish_soon() {
  is_snapshot_stale_ = true;
  context_.publish_soon();
}

bool PoolKeeper::is_resolving() const {
  return std::ranges::any_of(servers_, [](const std::unique_ptr<Server>& server) {
    return server->dns != nullptr && !server->address.is_set() && !server->health->is_down();
  });
}

void PoolKeeper::start() {
  connect_rate_->set(options_.connect_rate);
  if (redis_ != nullptr) {
    redis_->scripts.set_limit(options_.redis.script_cache_bytes);
  }
  for (auto& server : servers_) {
    server->health->set_failure_limit(options_.failure_limit);
    server->watch.set_rules(rules());
    if (server->dns != nullptr) {
      server->dns->start();
    }
    await_check(*server);
  }
}

backend::ServerWatch::Rules PoolKeeper::rules() const {
  return {.interval = options_.check_interval,
          .out = backend::returns_by_itself(options_) ? base::Millis(0) : options_.retry_timeout,
          .hold = options_.return_hold,
          .rise = options_.rise,
          .fall = options_.fall};
}

/// Whether it was taken out of use, and is not back yet.
bool PoolKeeper::has_fallen(const Server& server) const {
  return server.watch.state() != backend::ServerWatch::State::In &&
         !backend::returns_by_itself(options_);
}

void PoolKeeper::await_check(Server& server) {
  const base::SteadyTime now = context_.loop.now();
  const bool is_checked = options_.check_interval.count() != 0 || has_fallen(server);
  if (const auto next = server.watch.next_check(now); next && is_checked) {
    context_.loop.timers().arm(server.timer, *next);
  }
}

void PoolKeeper::on_resolved(Server& server, const base::Result<net::Resolution>& answer) {
  if (!answer) {
    context_.log.write(base::LogLevel::Warning, "pool", "cannot resolve the name of a backend",
                       {{"pool", options_.name},
                        {"backend", options_.servers[server.index].label},
                        {"error", answer.error().text()}});
    if (!server.address.is_set()) {
      server.health->set_down();
      on_down(server);
    }
    return;
  }
  server.addresses = answer->addresses;
  if (net::update_address(server.address, *answer)) {
    on_moved(server);
  }
}

void PoolKeeper::search_addresses(Server& server) {
  if (server.addresses.size() < 2) {
    return;
  }
  if (server.search == nullptr) {
    const auto on_found = [this, &server](const net::Address& address) {
      // The name may have lost the address during the search.
      if (std::ranges::find(server.addresses, address) == server.addresses.end()) {
        return;
      }
      context_.log.write(base::LogLevel::Notice, "pool", "using another address of a backend",
                         {{"pool", options_.name},
                          {"backend", options_.servers[server.index].label},
                          {"unreachable", server.address.to_string()},
                          {"address", address.to_string()}});
      server.address = address;
      on_moved(server);
    };
    server.search = std::make_unique<backend::AddressSearch>(
        backend::AddressSearch::Setup{.loop = context_.loop,
                                      .timeout = options_.check_timeout,
                                      .question = backend::probe_question(options_),
                                      .tls = tls_,
                                      .host = options_.servers[server.index].host,
                                      .on_found = on_found});
  }
  server.search->start(server.address, server.addresses);
}

void PoolKeeper::on_moved(Server& server) {
  // Workers go on failing at the old address until they have the new snapshot. Those failures count
  // in the old object.
  const backend::BackendHealth::Order order = server.health->order();
  server.health = std::make_shared<backend::BackendHealth>(options_.failure_limit);
  server.health->set_order(order);
  if (server.watch.state() != backend::ServerWatch::State::In) {
    server.health->set_down();
    // A check or a flush that is under way concerns the old address.
    server.prober.reset();
    server.flusher.reset();
    server.timer.cancel();
    server.watch.on_moved(context_.loop.now());
    probe(server);
  }
  publish_soon();
}

base::WallTime PoolKeeper::ejected_at(const std::string& label) const {
  base::WallTime last{};
  for (const auto& server : servers_) {
    if (server->ejected_at > last && options_.servers[server->index].label == label) {
      last = server->ejected_at;
    }
  }
  return last;
}

std::uint64_t PoolKeeper::ejections(const std::string& label) const {
  std::uint64_t count = 0;
  for (const auto& server : servers_) {
    if (options_.servers[server->index].label == label) {
      count += server->ejections;
    }
  }
  return count;
}

PoolKeeper::Server* PoolKeeper::find(const std::string& label) {
  const auto found = std::find_if(servers_.begin(), servers_.end(), [&](const auto& server) {
    return options_.servers[server->index].label == label;
  });
  return found == servers_.end() ? nullptr : found->get();
}

void PoolKeeper::on_failed(const std::string& label) {
  Server* server = find(label);
  if (server != nullptr && server->dns != nullptr) {
    server->dns->refresh();
    search_addresses(*server);
  }
}

void PoolKeeper::on_down(const std::string& label) {
  // The server may have moved to a new address since the worker sent its report.
  if (Server* const server = find(label); server != nullptr && server->health->is_down()) {
    on_down(*server);
  }
}

void PoolKeeper::on_down(Server& server) {
  if (!backend::returns_by_itself(options_) &&
      server.watch.on_failures(context_.loop.now()) == Change::Fallen) {
    eject(server);
  }
}

bool PoolKeeper::take_out(const std::string& label, base::Millis grace) {
  Server* const server = find(label);
  if (server == nullptr) {
    return false;
  }
  context_.log.write(
      base::LogLevel::Notice, "pool", "an operator takes a backend out of use",
      {{"pool", options_.name}, {"backend", label}, {"grace_ms", std::to_string(grace.count())}});
  server->health->set_order(backend::BackendHealth::Order::Drain);
  publish_now();
  context_.loop.timers().arm(server->grace_timer, context_.loop.now() + grace);
  return true;
}

void PoolKeeper::cut(Server& server) {
  server.health->set_order(backend::BackendHealth::Order::Out);
  publish_now();
}

bool PoolKeeper::let_in(const std::string& label) {
  Server* const server = find(label);
  if (server == nullptr) {
    return false;
  }
  context_.log.write(base::LogLevel::Notice, "pool", "an operator lets a backend back into use",
                     {{"pool", options_.name}, {"backend", label}});
  server->grace_timer.cancel();
  server->timer.cancel();
  server->watch.on_returned(context_.loop.now());
  server->health->set_order(backend::BackendHealth::Order::None);
  server->health->on_probed();
  await_check(*server);
  publish_now();
  return true;
}

void PoolKeeper::eject(Server& server) {
  ++server.ejections;
  server.ejected_at = base::WallTime::clock::now();
  context_.log.write(base::LogLevel::Warning, "pool", "backend ejected",
                     {{"pool", options_.name},
                      {"backend", options_.servers[server.index].label},
                      {"for_ms", std::to_string(server.watch.out_time().count())}});
  await_check(server);
  publish_soon();
}

void PoolKeeper::probe(Server& server) {
  if (!server.address.is_set()) {
    on_probed(server, false);
    return;
  }
  if (server.prober != nullptr && server.prober->is_asking()) {
    return;  // Its verdict goes on from here.
  }
  if (server.prober == nullptr) {
    server.prober = std::make_unique<backend::Probe>(
        context_.loop, options_.check_timeout,
        [this, &server](bool is_well) {
          if (server.prober->lacked_descriptor()) {
            probe(server);  // The verdict took check_timeout, so this does not spin.
          } else {
            on_probed(server, is_well);
          }
        },
        backend::probe_question(options_));
  }
  server.prober->start(server.address, tls_, options_.servers[server.index].host);
}

void PoolKeeper::on_probed(Server& server, bool is_well) {
  if (!is_well) {
    search_addresses(server);
  }
  switch (server.watch.on_checked(is_well, context_.loop.now())) {
    case Change::None:
      break;
    case Change::Fallen:
      server.health->set_down();
      context_.log.write(base::LogLevel::Warning, "pool", "backend does not answer",
                         {{"pool", options_.name},
                          {"backend", options_.servers[server.index].label},
                          {"reason", failed_check_reason(server.prober.get())}});
      if (has_fallen(server)) {
        eject(server);
        return;
      }
      break;
    case Change::Ready:
      if (options_.on_return == backend::OnReturn::Flush) {
        flush(server);
        return;
      }
      bring_back(server);
      return;
  }
  await_check(server);
}

/// What it holds is older than what its clients have written elsewhere, or could not write.
void PoolKeeper::flush(Server& server) {
  if (server.flusher == nullptr) {
    server.flusher = std::make_unique<backend::Probe>(
        context_.loop, kFlushTimeout,
        [this, &server](bool is_done) { on_flushed(server, is_done); },
        backend::flush_question(options_));
  }
  server.flusher->start(server.address, tls_, options_.servers[server.index].host);
}

void PoolKeeper::on_flushed(Server& server, bool is_done) {
  if (is_done) {
    bring_back(server);
    return;
  }
  report(server, base::LogLevel::Warning, "backend could not be flushed and stays out of use");
  await_check(server);
}

void PoolKeeper::bring_back(Server& server) {
  server.watch.on_returned(context_.loop.now());
  server.health->on_probed();
  report(server, base::LogLevel::Notice, "backend is back");
  await_check(server);
  publish_soon();
}

void PoolKeeper::report(const Server& server, base::LogLevel level, std::string_view what) const {
  context_.log.write(level, "pool", what,
                     {{"pool", options_.name}, {"backend", options_.servers[server.index].label}});
}

}  // namespace kvferry::runtime
