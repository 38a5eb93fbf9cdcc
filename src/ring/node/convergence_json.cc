#include "ring/node/convergence_json.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <fmt/format.h>
#include <limits>
#include <nlohmann/json.hpp>
#include <span>
#include <utility>
#include <vector>

#include "core/base/json_text.h"
#include "core/base/json_writer.h"

namespace kvferry::ring {
namespace {

using convergence::Condition;
using convergence::MemberReport;
using convergence::Report;
using ReplicaRole = convergence::RangeReplicaReport::Role;
using RepairedKeys = decltype(convergence::Counters::repaired_keys);
using Refills = decltype(convergence::Counters::refills);
using CopyCauses = decltype(convergence::Counters::copy_causes);

// Each overload of visit_fields() lists the members of one JSON object. ReportWriter and
// ReportReader both use these lists, so the two cannot disagree.

template <typename Visitor>
void visit_fields(Visitor& visit, convergence::Progress& progress) {
  visit("running", progress.is_running);
  visit("done", progress.done);
  visit("total", progress.total);
  visit("runs", progress.runs);
}

template <typename Visitor>
void visit_fields(Visitor& visit, RepairedKeys& keys) {
  for (std::size_t cause = 0; cause < keys.size(); ++cause) {
    visit(convergence::kRepairCauseNames.at(cause), keys.at(cause));
  }
}

template <typename Visitor>
void visit_fields(Visitor& visit, Refills& refills) {
  for (std::size_t reason = 0; reason < refills.size(); ++reason) {
    visit(convergence::kDoubtReasonNames.at(reason), refills.at(reason));
  }
}

template <typename Visitor>
void visit_fields(Visitor& visit, CopyCauses& counts) {
  for (std::size_t cause = 0; cause < counts.size(); ++cause) {
    visit(convergence::kCopyCauses.at(cause).name, counts.at(cause));
  }
}

template <typename Visitor>
void visit_fields(Visitor& visit, convergence::Counters& counters) {
  visit("direct_overwrites", counters.direct_overwrites);
  visit("leader_overwrites", counters.leader_overwrites);
  visit("updates", counters.updates);
  visit("reads", counters.reads);
  visit("reads_without_quorum", counters.reads_without_quorum);
  visit("writes_without_quorum", counters.writes_without_quorum);
  visit("prepares", counters.prepares);
  visit("unknown_outcomes", counters.unknown_outcomes);
  visit("repaired_keys", counters.repaired_keys);
  visit("digest_bytes", counters.digest_bytes);
  visit("listing_bytes", counters.listing_bytes);
  visit("value_bytes", counters.value_bytes);
  visit("purged", counters.purged);
  visit("store_resets", counters.store_resets);
  visit("content_mismatches", counters.content_mismatches);
  visit("conflicts", counters.conflicts);
  visit("adopted_keys", counters.adopted_keys);
  visit("malformed_messages", counters.malformed_messages);
  visit("elections_won", counters.elections_won);
  visit("leader_handovers", counters.leader_handovers);
  visit("logs_founded", counters.logs_founded);
  visit("rollbacks", counters.rollbacks);
  visit("log_copies", counters.log_copies);
  visit("log_refetches", counters.log_refetches);
  visit("log_gaps", counters.log_gaps);
  visit("stored_replies", counters.stored_replies);
  visit("unlogged_waits", counters.unlogged_waits);
  visit("refills", counters.refills);
  visit("copy_causes", counters.copy_causes);
}

template <typename Visitor>
void visit_fields(Visitor& visit, convergence::HintCounters& hints) {
  visit("stored", hints.stored);
  visit("delivered", hints.delivered);
  visit("expired", hints.expired);
  visit("dropped", hints.dropped);
  visit("disk_errors", hints.disk_errors);
}

template <typename Visitor>
void visit_fields(Visitor& visit, convergence::ReplicaStoreStats& store) {
  visit("items", store.items);
  visit("bytes", store.bytes);
  visit("limit_bytes", store.limit_bytes);
  visit("evictions", store.evictions);
  visit("write_refusal", store.write_refusal);
  visit("eviction_policy", store.eviction_policy);
  visit("slow_commit_ms", store.slow_commit_ms);
  visit("copy_shortage_bytes", store.copy_shortage_bytes);
  visit("copy_shortage", store.copy_shortage);
  visit("server", store.server);
  visit("disk_warning", store.disk_warning);
  visit("memory_warning", store.memory_warning);
}

template <typename Visitor>
void visit_fields(Visitor& visit, convergence::TransferReport& transfer) {
  visit("node", transfer.node);
  visit("source", transfer.source);
  visit("key", transfer.key);
  visit("bytes", transfer.bytes);
  visit("per_mille", transfer.per_mille);
}

template <typename Visitor>
void visit_fields(Visitor& visit, convergence::NodeLoad& load) {
  visit("requests_per_second", load.requests_per_second);
  visit("clients", load.clients);
  visit("memory_bytes", load.memory_bytes);
  visit("memory_limit_bytes", load.memory_limit_bytes);
  visit("disk_bytes", load.disk_bytes);
  visit("disk_limit_bytes", load.disk_limit_bytes);
}

template <typename Visitor>
void visit_fields(Visitor& visit, MemberReport& member) {
  visit("name", member.name);
  visit("address", member.address);
  visit("self", member.is_self);
  visit("state", member.condition);
  visit("behind_seconds", member.behind_seconds);
  visit("synced_age_seconds", member.synced_age_seconds);
  visit("clock_offset_seconds", member.clock_offset_seconds);
  visit("records", member.records);
  visit("hint_bytes", member.hint_bytes);
  visit("refuses_writes", member.refuses_writes);
  visit("tokens", member.tokens);
  visit("load", member.load);
}

template <typename Visitor>
void visit_fields(Visitor& visit, convergence::RangeReplicaReport& replica) {
  visit("name", replica.name);
  visit("role", replica.role);
  visit("voter", replica.is_voter);
  visit("behind_entries", replica.behind_entries);
}

template <typename Visitor>
void visit_fields(Visitor& visit, convergence::RangeReport& range) {
  visit("name", range.name);
  visit("own", range.is_own);
  visit("leader", range.leader);
  visit("term", range.term);
  visit("replicas", range.replicas);
  visit("slots", range.slots);
  visit("copy_cause", range.copy_cause);
}

template <typename Visitor>
void visit_fields(Visitor& visit, convergence::SiteReport& site) {
  visit("name", site.name);
  visit("lag_seconds", site.lag_seconds);
}

template <typename Visitor>
void visit_fields(Visitor& visit, convergence::OrderingReport& ordering) {
  visit("datacenter", ordering.datacenter);
  visit("in_file", ordering.in_file);
  visit("failovers", ordering.failovers);
  visit("moving", ordering.is_moving);
  visit("fenced", ordering.is_fenced);
  visit("without", ordering.without);
  visit("followers", ordering.followers);
}

template <typename Visitor>
void visit_fields(Visitor& visit, convergence::Notice& notice) {
  visit("kind", notice.kind);
  visit("node", notice.node);
  visit("address", notice.address);
  visit("text", notice.text);
  visit("tokens", notice.tokens);
  visit("blocks", notice.is_blocking);
}

template <typename Visitor>
void visit_fields(Visitor& visit, convergence::ForceReport& force) {
  visit("action", force.action);
  visit("refusal", force.refusal);
  visit("keeps", force.keeps);
  visit("discards", force.discards);
}

template <typename Visitor>
void visit_fields(Visitor& visit, Report& report) {
  visit("name", report.name);
  visit("state", report.condition);
  visit("blocked_by", report.blocked_by);
  visit("members", report.members);
  visit("records", report.records);
  visit("tombstones", report.tombstones);
  visit("unrepairable_keys", report.unrepairable_keys);
  visit("horizon_age_seconds", report.horizon_age_seconds);
  visit("backup_age_seconds", report.backup_age_seconds);
  visit("read_repairs", report.repairs_reads);
  visit("repair", report.repair);
  visit("recovery", report.recovery);
  visit("scrub", report.scrub);
  visit("handover", report.handover);
  visit("counters", report.counters);
  visit("hints", report.hints);
  visit("store", report.store);
  visit("ordering", report.ordering);
  visit("protocol", report.protocol);
  visit("ranges", report.ranges);
  visit("ring_id", report.ring_id);
  visit("generation", report.generation);
  visit("notices", report.notices);
  visit("block_passes", report.is_block_passing);
  visit("force", report.force);
  visit("token_max", report.token_max);
  visit("transfers", report.transfers);
  visit("copy_obstacle", report.copy_obstacle);
  visit.if_present("stop_obstacle", report.readiness.stop_obstacle);
  visit.if_present("contacting", report.is_contacting);
}

/// The visitor that writes each field that visit_fields() lists as a member of the JSON object that
/// is currently open in `out`.
class ReportWriter {
 public:
  explicit ReportWriter(base::JsonWriter& out) : out_(out) {}

  template <typename Value>
  void operator()(std::string_view name, Value& value) {
    out_.key(name);
    write(value);
  }
  template <typename Value>
  void if_present(std::string_view name, Value& value) {
    (*this)(name, value);
  }

 private:
  void write(bool& flag) { out_.value(flag); }
  void write(std::uint64_t& count) { out_.value(count); }
  void write(std::uint32_t& number) { out_.value(std::uint64_t{number}); }
  void write(std::string& text) { out_.value(std::string_view(text)); }
  void write(Condition& condition) { out_.value(name_of(condition)); }
  void write(ReplicaRole& role) {
    out_.value(convergence::kRoleNames.at(static_cast<std::size_t>(role)));
  }
  void write(convergence::Notice::Kind& kind) {
    out_.value(convergence::kNoticeNames.at(static_cast<std::size_t>(kind)));
  }
  void write(convergence::ForceReport::Action& action) {
    out_.value(convergence::kForceActionNames.at(static_cast<std::size_t>(action)));
  }
  void write(double& seconds) {
    out_.literal(fmt::format("{:.3f}", std::isfinite(seconds) ? seconds : 0.0));
  }
  template <typename Value>
  void write(std::optional<Value>& value) {
    if (value) {
      write(*value);
    } else {
      out_.literal("null");
    }
  }
  template <typename Object>
  void write(std::vector<Object>& objects) {
    out_.open('[');
    for (Object& object : objects) {
      write(object);
    }
    out_.close(']');
  }
  template <typename Object>
  void write(Object& object) {
    out_.open('{');
    visit_fields(*this, object);
    out_.close('}');
  }

  base::JsonWriter& out_;
};

/// Reads the members of one JSON object. The JSON library throws on a value of the wrong type, so
/// every read() checks the type first.
class ReportReader {
 public:
  /// `bad_member` receives the name of the first member that is missing or has a wrong value.
  ReportReader(const nlohmann::json& object, std::string_view& bad_member)
      : object_(object), bad_member_(bad_member) {}

  template <typename Value>
  void operator()(std::string_view name, Value& value) {
    const auto found = object_.find(std::string(name));
    if ((found == object_.end() || !read(*found, value)) && bad_member_.empty()) {
      bad_member_ = name;
    }
  }
  /// Reads a JSON member that the report of a node of the previous release lacks.
  template <typename Value>
  void if_present(std::string_view name, Value& value) {
    if (object_.contains(std::string(name))) {
      (*this)(name, value);
    }
  }

 private:
  template <typename Value>
  static bool read_if(bool has_type, const nlohmann::json& json, Value& value) {
    if (has_type) {
      value = json.get<Value>();
    }
    return has_type;
  }
  static bool read(const nlohmann::json& json, bool& flag) {
    return read_if(json.is_boolean(), json, flag);
  }
  static bool read(const nlohmann::json& json, std::uint64_t& count) {
    return read_if(json.is_number_unsigned(), json, count);
  }
  static bool read(const nlohmann::json& json, std::uint32_t& number) {
    std::uint64_t wide = 0;
    return read_if(read(json, wide) && wide <= std::numeric_limits<std::uint32_t>::max(), json,
                   number);
  }
  static bool read(const nlohmann::json& json, std::string& text) {
    return read_if(json.is_string(), json, text);
  }
  static bool read(const nlohmann::json& json, double& seconds) {
    return read_if(json.is_number(), json, seconds);
  }
  template <typename Value>
  bool read(const nlohmann::json& json, std::optional<Value>& value) {
    return json.is_null() || read(json, value.emplace());
  }
  template <typename Enum>
  static bool read_name(const nlohmann::json& json, std::span<const std::string_view> names,
                        Enum& value) {
    std::string name;
    const auto found = read(json, name) ? std::ranges::find(names, name) : names.end();
    if (found == names.end()) {
      return false;
    }
    value = static_cast<Enum>(found - names.begin());
    return true;
  }
  static bool read(const nlohmann::json& json, Condition& condition) {
    return read_name(json, convergence::kConditionNames, condition);
  }
  static bool read(const nlohmann::json& json, ReplicaRole& role) {
    return read_name(json, convergence::kRoleNames, role);
  }
  static bool read(const nlohmann::json& json, convergence::Notice::Kind& kind) {
    return read_name(json, convergence::kNoticeNames, kind);
  }
  static bool read(const nlohmann::json& json, convergence::ForceReport::Action& action) {
    return read_name(json, convergence::kForceActionNames, action);
  }
  template <typename Object>
  bool read(const nlohmann::json& json, std::vector<Object>& objects) {
    return json.is_array() && std::all_of(json.begin(), json.end(), [&](const auto& element) {
             return this->read(element, objects.emplace_back()) && bad_member_.empty();
           });
  }
  template <typename Object>
  bool read(const nlohmann::json& json, Object& object) {
    if (!json.is_object()) {
      return false;
    }
    ReportReader inner(json, bad_member_);
    visit_fields(inner, object);
    return true;
  }

  const nlohmann::json& object_;
  std::string_view& bad_member_;
};

}  // namespace

std::string compose_report_json(const Report& report) {
  base::JsonWriter out;
  out.open('{');
  out.field("convergence", "on");
  // Copy the report, because visit_fields() also serves the parser and so takes non-const fields.
  Report visited = report;
  ReportWriter writer(out);
  visit_fields(writer, visited);
  out.close('}');
  return out.take() + '\n';
}

std::string compose_convergence_off_json() {
  return R"({"convergence":"off","message":)" + base::json_string(kConvergenceOffText) + "}\n";
}

base::Result<std::optional<Report>> parse_report_json(std::string_view body) {
  const nlohmann::json whole = nlohmann::json::parse(body, nullptr, /*allow_exceptions=*/false);
  if (!whole.is_object()) {
    return base::Error(base::ErrorCode::InvalidInput, "the response is not a JSON object");
  }
  std::string_view bad_member;
  ReportReader reader(whole, bad_member);
  std::string mode;
  reader("convergence", mode);
  if (mode == "off") {
    return std::optional<Report>();
  }
  if (mode != "on") {
    bad_member = "convergence";
  }
  Report report;
  visit_fields(reader, report);
  if (!bad_member.empty()) {
    return base::Error(base::ErrorCode::InvalidInput,
                       fmt::format("the response has no valid '{}'", bad_member));
  }
  return std::optional(std::move(report));
}

}  // namespace kvferry::ring
