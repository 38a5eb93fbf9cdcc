#include "ring/engine/state/readiness.h"

#include <algorithm>
#include <fmt/format.h>
#include <string>

namespace kvferry::convergence {
namespace {

class MemberLinks {
 public:
  MemberLinks(const MemberFacts& own, std::span<const MemberFacts> others)
      : own_(own), others_(others) {}

  bool is_live(const MemberFacts& member) const {
    if (member.is_up) {
      return !is_cut_off(member);
    }
    return member.is_untried || std::ranges::any_of(others_, [&](const MemberFacts& witness) {
             return reaches(witness, member);
           });
  }

  /// Describes what is missing between this node and `member`, or returns an empty string.
  std::string own_fault_with(const MemberFacts& member) const {
    if (!member.is_up) {
      return fault_text(own_, member);
    }
    return reaches_own(member) ? "" : fault_text(member, own_);
  }

  /// Describes a connection that `member` lacks to a third node, or returns an empty string.
  std::string fault_of(const MemberFacts& member) const {
    for (const NodeId id : member.unreached) {
      if (const auto other = std::ranges::find(others_, id, &MemberFacts::id);
          other != others_.end()) {
        return fault_text(member, *other);
      }
    }
    return {};
  }

 private:
  static std::string fault_text(const MemberFacts& from, const MemberFacts& to) {
    return fmt::format(
        "{} does not reach {}; if that lasts longer than a DNS cache keeps an address, check the "
        "name and the firewall",
        from.name, to.name);
  }

  static bool reaches(const MemberFacts& from, const MemberFacts& to) {
    return from.is_up && from.id != to.id && !std::ranges::contains(from.unreached, to.id);
  }

  bool reaches_own(const MemberFacts& from) const {
    return from.has_connected && reaches(from, own_);
  }

  /// Whether `member` accepts connections, but reaches no node of this datacenter although these
  /// nodes reach each other. The fault is then the member's, and would otherwise keep every
  /// restarted node of the datacenter from becoming ready.
  bool is_cut_off(const MemberFacts& member) const {
    const auto is_reached = [&](const MemberFacts& one) {
      return one.is_local && reaches(member, one);
    };
    const auto is_linked = [this](const MemberFacts& one) {
      return one.is_local && reaches_own(one);
    };
    return !reaches_own(member) && std::ranges::none_of(others_, is_reached) &&
           std::ranges::any_of(others_, is_linked);
  }

  const MemberFacts& own_;
  std::span<const MemberFacts> others_;
};

std::string catch_up_text(const MemberFacts& member) {
  return member.catch_up == CatchUp::Done
             ? ""
             : fmt::format("{} has not caught up with the leaders of its ranges", member.name);
}

}  // namespace

Readiness judge_readiness(const MemberFacts& own, std::span<const MemberFacts> others) {
  const MemberLinks links(own, others);
  Readiness result{.catch_up = own.catch_up};
  const auto note = [&result](std::string obstacle) {
    if (result.stop_obstacle.empty()) {
      result.stop_obstacle = std::move(obstacle);
    }
  };
  for (const MemberFacts& member : others) {
    std::string fault = links.own_fault_with(member);
    if (fault.empty()) {
      continue;
    }
    if (!links.is_live(member)) {
      result.lacks_partner = result.lacks_partner || member.is_partner;
      fault = fmt::format("{} is down or cut off", member.name);
    } else if (member.is_partner) {
      result.is_connected = false;
    }
    note(std::move(fault));
  }
  for (const MemberFacts& member : others) {
    if (result.stop_obstacle.empty()) {
      note(links.fault_of(member));
      note(catch_up_text(member));
    }
  }
  note(catch_up_text(own));
  return result;
}

}  // namespace kvferry::convergence
