#include "ring/discovery/polled_provider.h"

#include <fmt/format.h>
#include <utility>

#include "ring/discovery/seed_overlay.h"

namespace kvferry::ring {

base::Result<std::vector<Seed>> read_seed_file(const std::string& path) {
  const auto text = read_regular_file(path, kSeedTextBytesMax);
  if (!text) {
    return text.error();
  }
  auto seeds = parse_seed_file(*text);
  // An empty list is refused, because a file is briefly empty while it is rewritten in place.
  if (!seeds || seeds->empty()) {
    return base::Error(
        base::ErrorCode::InvalidInput,
        fmt::format("{}: {}", path,
                    seeds ? "the file lists no nodes; it must list at least this node"
                          : seeds.error().text()));
  }
  return seeds;
}

PolledProvider::PolledProvider(const ProviderContext& context, const NodeConfig& config,
                               Transport transport)
    : Provider(context, config, std::move(transport), config.seed_options.interval),
      kind_(config.seed_provider),
      client_(this->transport(), kSeedTextBytesMax),
      timer_(net::Timer::Callback::to<&PolledProvider::poll>(this)) {}

void PolledProvider::poll() {
  if (kind_ == SeedProvider::File) {
    on_polled(read_seed_file(options().file));
  } else if (kind_ == SeedProvider::Dns) {
    ask_dns();
  } else {
    ask_florida();
  }
}

void PolledProvider::ask_dns() {
  // Capturing `this` is safe: the provider owns the resolver, whose destructor runs no callback.
  transport().resolver->resolve_txt(
      options().dns_name, [this](const base::Result<net::TxtRecords>& records) {
        on_polled(records ? add_to_known(join_txt_records(*records)) : records.error());
      });
}

void PolledProvider::ask_florida() {
  const std::string& given = options().request;
  client_.send(endpoint(), given.empty() ? compose_request(endpoint(), options().path) : given,
               [this](const base::Result<std::string>& body) {
                 on_polled(body ? add_to_known(*body) : body.error());
               });
}

PolledProvider::Listing PolledProvider::add_to_known(std::string_view text) const {
  Listing seeds = parse_seed_list(text);
  // An empty list is refused. A service may send one while it starts, and a new node would then
  // form a ring of its own.
  if (seeds && seeds->empty()) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "the response lists no nodes; it must list at least this node");
  }
  const Peers& known = peers();
  if (!seeds || !known) {
    return seeds;
  }
  std::vector<Seed> all = overlay(*seeds, *known);
  if (all.size() > kSeedsMax) {
    return base::Error(
        base::ErrorCode::Exhausted,
        fmt::format("the new and the known seeds together are more than {} seeds", kSeedsMax));
  }
  return all;
}

void PolledProvider::on_polled(const Listing& listing) {
  if (!listing) {
    arm(timer_, note_failure(listing.error()));
    return;
  }
  note_success();
  publish(*listing);
  arm(timer_, options().interval);
}

}  // namespace kvferry::ring
