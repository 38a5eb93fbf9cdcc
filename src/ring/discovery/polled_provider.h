// PolledProvider: a list of seeds that is fetched once an interval, from a file, from the TXT
// records of a name, or from a Florida service.
//
// A file says all: who is not in it leaves the ring. DNS and Florida only add and replace, as with
// nodes of Netflix Dynomite, which may be in the same ring and have to agree on where keys are.
//
// Threads:   control.
#pragma once

#include <string>
#include <vector>

#include "ring/discovery/provider.h"

namespace kvferry::ring {

class PolledProvider final : public Provider {
 public:
  PolledProvider(const ProviderContext& context, const NodeConfig& config, Transport transport);

  void start() override { poll(); }

 private:
  using Listing = base::Result<std::vector<Seed>>;

  void poll();
  Listing read_file() const;
  void ask_dns();
  void ask_florida();
  /// The seeds of `text`, and what they leave of those known so far.
  Listing add_to_known(std::string_view text) const;
  void on_polled(const Listing& listing);

  SeedProvider kind_;
  HttpClient client_;
  net::Timer timer_;
};

}  // namespace kvferry::ring
