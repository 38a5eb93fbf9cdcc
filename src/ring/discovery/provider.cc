#include "ring/discovery/provider.h"

#include <algorithm>
#include <fmt/format.h>
#include <sys/stat.h>
#include <utility>
#include <variant>

#include "core/base/text_file.h"
#include "ring/discovery/etcd_provider.h"
#include "ring/discovery/polled_provider.h"
#include "ring/discovery/seed_overlay.h"

namespace kvferry::ring {
namespace {

constexpr base::Millis kRetryMin{100};
constexpr int kLookupTries = 2;

Seed own_seed(const NodeConfig& config) {
  return {.host = config.peer_address().host,
          .port = config.peer_address().port,
          .rack = config.rack,
          .datacenter = config.datacenter,
          .tokens = config.tokens,
          .name = {}};
}

base::Result<Transport> open_transport(const ProviderContext& context, const SeedOptions& options) {
  auto resolver = net::Resolver::open(context.loop, {.timeout = options.timeout / kLookupTries,
                                                     .tries = kLookupTries,
                                                     .servers = options.name_servers});
  if (!resolver) {
    return base::Error(resolver.error().code(), "name_servers: " + resolver.error().text());
  }
  Transport transport{.loop = context.loop,
                      .resolver = std::move(resolver).value(),
                      .tls = nullptr,
                      .timeout = options.timeout};
  if (std::ranges::any_of(options.endpoints, &SeedEndpoint::has_tls)) {
    const net::TlsOptions tls{.role = net::TlsRole::Client,
                              .cert = options.tls_cert,
                              .key = options.tls_key,
                              .ca = options.tls_ca,
                              .verify = net::TlsVerify::Full};
    auto opened = net::TlsContext::open(tls, "seeds", context.tls_monitor);
    if (const auto* const problem = std::get_if<net::TlsProblem>(&opened)) {
      return base::Error(base::ErrorCode::InvalidInput, problem->text);
    }
    transport.tls = std::get<net::TlsContextPtr>(std::move(opened));
  }
  return transport;
}

}  // namespace

base::Result<std::unique_ptr<Provider>> Provider::open(const ProviderContext& context,
                                                       const NodeConfig& config) {
  auto transport = open_transport(context, config.seed_options);
  if (!transport) {
    return base::Error(transport.error().code(), "dyn_seed_options: " + transport.error().text());
  }
  if (config.seed_provider != SeedProvider::Etcd) {
    return {std::make_unique<PolledProvider>(context, config, std::move(transport).value())};
  }
  if (!Claims::can_name(own_seed(config))) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "etcd_provider: 'rack' and 'datacenter' must be valid in a seed, without "
                       "spaces, commas or colons");
  }
  return {std::make_unique<EtcdProvider>(context, config, std::move(transport).value())};
}

Provider::Provider(ProviderContext context, const NodeConfig& config, Transport transport,
                   base::Millis retry_max)
    : context_(std::move(context)),
      options_(config.seed_options),
      self_(own_seed(config)),
      configured_(config.seeds),
      transport_(std::move(transport)),
      peers_(configured_.empty() ? Peers() : Peers(configured_)),
      backoff_(std::min(kRetryMin, retry_max), retry_max),
      random_(static_cast<std::uint64_t>(context_.loop.now().time_since_epoch().count()) | 1U) {}

void Provider::publish(std::span<const Seed> listed) {
  set_peers(subtract(overlay(listed, configured_), {&self_, 1}));
}

void Provider::set_peers(Peers peers) {
  if (peers != peers_) {
    peers_ = std::move(peers);
    ++figures_.changes;
    context_.on_changed(peers_);
  }
}

void Provider::note_success() {
  ++figures_.answers;
  failure_.clear();
  backoff_.on_success();
  if (!std::exchange(figures_.is_up, true)) {
    log().write(base::LogLevel::Notice, "seeds", "the seed provider is available");
  }
}

base::Millis Provider::note_failure(const base::Error& error) {
  ++figures_.failures;
  failure_ = error.text();
  figures_.is_up = false;
  transport_.address_choice = backend::next_random(random_);
  const base::Millis delay = backoff_.on_failure(backend::next_random(random_));
  if (throttle_.allows(context_.loop.now())) {
    log().write(base::LogLevel::Warning, "seeds", "the seed provider failed; the ring is unchanged",
                {{"error", error.text()}, {"retry_ms", std::to_string(delay.count())}});
  }
  return delay;
}

void Provider::arm(net::Timer& timer, base::Millis delay) const {
  context_.loop.timers().arm(timer, context_.loop.now() + delay);
}

const SeedEndpoint& Provider::endpoint() const {
  return options_.endpoints[figures_.failures % options_.endpoints.size()];
}

base::Result<std::string> read_regular_file(const std::string& path, std::size_t bytes_max) {
  struct stat status{};
  if (::stat(path.c_str(), &status) == 0 && !S_ISREG(status.st_mode)) {
    return base::Error(base::ErrorCode::InvalidInput,
                       fmt::format("'{}' is not a regular file", path));
  }
  return base::read_text_file(path, bytes_max);
}

}  // namespace kvferry::ring
