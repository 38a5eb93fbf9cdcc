#include "proxy/route/keys/key_rewrite.h"

#include "proxy/route/keys/routing_prefix.h"

namespace kvferry::route {

KeyRewrite::KeyRewrite(const RouteSpec& spec)
    : from_(spec.rename.old_prefix),
      to_(spec.rename.new_prefix),
      suffix_(spec.rename.suffix),
      routing_prefix_(spec.rename.routing_prefix),
      other_keys_(spec.rename.other_keys),
      knows_routing_prefix_(spec.knows_routing_prefix),
      edits_only_routing_prefix_(from_.empty() && to_.empty() && suffix_.empty() &&
                                 routing_prefix_.empty()) {}

KeyRewrite::Parts KeyRewrite::split(std::string_view key) const noexcept {
  Parts parts;
  if (knows_routing_prefix_) {
    const std::string_view own = placement::routing_prefix_of(key);
    key.remove_prefix(own.size());
    parts.routing_prefix =
        routing_prefix_ == kKeepRoutingPrefix ? own : std::string_view(routing_prefix_);
  }
  if (key.starts_with(from_)) {
    parts.prefix = to_;
    key.remove_prefix(from_.size());
  } else if (other_keys_ != OtherKeys::Keep && !key.starts_with(to_)) {
    parts.prefix = to_;
    key.remove_prefix(other_keys_ == OtherKeys::Overwrite && key.size() >= to_.size() ? to_.size()
                                                                                      : 0);
  }
  parts.rest = key;
  return parts;
}

bool KeyRewrite::differs(std::string_view key) const noexcept {
  const Parts parts = split(key);
  key.remove_suffix(parts.rest.size());
  return !suffix_.empty() || !key.starts_with(parts.routing_prefix) ||
         key.substr(parts.routing_prefix.size()) != parts.prefix;
}

void KeyRewrite::apply(std::string_view key, std::string& out) const {
  const Parts parts = split(key);
  out.assign(parts.routing_prefix).append(parts.prefix).append(parts.rest).append(suffix_);
}

}  // namespace kvferry::route
