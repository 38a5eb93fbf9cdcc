#include "ring/members/messages.h"

#include <algorithm>

#include "ring/model/codec.h"

namespace kvferry::convergence::members {
namespace {

bool get_optional_fields(Decoder& decoder, Hello& hello) {
  const bool is_sound = decoder.get(hello.trace) && decoder.get(hello.profile) &&
                        (hello.format < kFlagsHelloFormat || decoder.get(hello.flags));
  hello.client_ports.reports_roles = (hello.flags.value_or(0) & kReportsRolesFlag) != 0;
  if (!is_sound || (hello.flags.value_or(0) & kClusterPortFlag) == 0) {
    return is_sound;
  }
  const bool has_port = decoder.get(hello.client_ports.cluster);
  hello.cluster_port = hello.client_ports.cluster;
  return has_port;
}

}  // namespace

base::Result<Hello> parse_hello(std::string_view bytes) {
  const auto problem = [](std::string text) {
    return base::Error(base::ErrorCode::InvalidInput, std::move(text));
  };
  Hello hello;
  Decoder decoder(bytes);
  const auto get_all = [&decoder](auto&... field) { return (decoder.get(field) && ...); };
  if (!std::apply(get_all, Hello::first_fields(hello)) || !get_optional_fields(decoder, hello)) {
    return problem("the hello is incomplete");
  }
  if (hello.format == 0 || (hello.format <= kHelloFormat && !decoder.rest().empty())) {
    return problem("the hello does not have the length of its format");
  }
  if (hello.process() == 0 || hello.role > Role::Foreign || !is_well_formed(hello.entry)) {
    return problem("the hello names no valid process, role or tokens");
  }
  if (std::max({hello.address.size(), hello.store.size(), hello.held_address.size(),
                hello.dialed.size(), hello.entry.datacenter.size(), hello.entry.rack.size(),
                hello.client_ports.data.host.size(), hello.client_ports.sentinel.host.size(),
                hello.client_ports.cluster.host.size()}) > kAddressBytesMax) {
    return problem("the hello has a name or address of more than " +
                   std::to_string(kAddressBytesMax) + " bytes");
  }
  if (hello.profile && !is_well_formed(*hello.profile)) {
    return problem("the profile in the hello has too long a name, or too many servers");
  }
  if (hello.trace && hello.trace->earlier.size() > kTracedProcessesMax) {
    return problem("the hello lists too many earlier processes");
  }
  const bool lacks_id = hello.list.exists() && hello.ring_id() == 0;
  if (lacks_id || (!hello.list.members.empty() && !is_well_formed(hello.list))) {
    return problem("the list of members in the hello is malformed");
  }
  return hello;
}

bool is_successor(const MemberList& list, const ListVersion& base) {
  const bool is_next = list.exists() && list.version.generation == base.generation + 1;
  const bool is_same_ring = base.ring_id == 0 || list.version.ring_id == base.ring_id;
  return is_next && is_same_ring && list.version.forced >= base.forced && is_well_formed(list);
}

bool is_valid(const Proposal& request, unsigned /*segment_bits*/) {
  return !request.ballot.is_zero() &&
         (request.list == MemberList() || is_successor(request.list, request.base));
}

}  // namespace kvferry::convergence::members
