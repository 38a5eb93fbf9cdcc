#include "ring/engine/ranges/excerpts.h"

#include <algorithm>
#include <string>
#include <utility>

#include "ring/model/batch.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

void Excerpts::note(const log::Job& job) {
  const std::string& effects = job.entry.effects;
  const std::string& requests = job.submission.requests;
  if (effects.size() < kExcerptBytesMin || requests.size() < kExcerptBytesMin) {
    return;
  }
  std::vector<std::string_view> large;
  LogRequest request;
  for_each_in(requests, request, [&] {
    if (request.command.size() >= kExcerptBytesMin) {
      large.push_back(request.command);
    }
  });
  std::vector<log::Excerpt> found;
  Effect effect;
  for_each_in(effects, effect, [&] {
    if (const auto same = std::ranges::find(large, effect.command); same != large.end()) {
      found.push_back(
          {.effects_at = static_cast<std::uint64_t>(effect.command.data() - effects.data()),
           .requests_at = static_cast<std::uint64_t>(same->data() - requests.data()),
           .bytes = same->size()});
    }
  });
  if (by_submission_.size() >= kExcerptEntriesMax) {
    clear();
  }
  if (!found.empty()) {
    by_submission_[job.submission.id] = std::move(found);
  }
}

std::optional<log::ShortAppend> Excerpts::shorten(const log::Append& append, NodeId receiver) {
  const auto has_excerpts = [&](const log::Entry& entry) {
    return entry.submission.coordinator == receiver && by_submission_.contains(entry.submission);
  };
  if (std::ranges::none_of(append.entries, has_excerpts)) {
    return std::nullopt;
  }
  log::ShortAppend shortened{.append = {.term = append.term,
                                        .round = append.round,
                                        .stable = append.stable,
                                        .synced = append.synced}};
  std::vector<log::Entry>& entries = shortened.append.entries;
  for (const log::Entry& entry : append.entries) {
    std::string rest;
    std::size_t at = 0;
    if (has_excerpts(entry)) {
      const auto own = by_submission_.extract(entry.submission);
      for (const log::Excerpt& excerpt : own.mapped()) {
        rest.append(entry.effects, at, excerpt.effects_at - at);
        at = excerpt.effects_at + excerpt.bytes;
        shortened.excerpts.emplace_back(excerpt).entry = entries.size();
      }
    }
    rest.append(entry.effects, at);
    entries.push_back({entry.position, entry.time, entry.submission, entry.needs_other_datacenters,
                       std::move(rest), entry.replies, entry.is_flush, entry.flush_scope});
  }
  return shortened;
}

std::optional<log::Append> complete_append(
    log::ShortAppend shortened,
    const std::function<std::string_view(const log::SubmissionId&)>& requests_of) {
  std::vector<log::Entry>& entries = shortened.append.entries;
  for (const log::Excerpt& excerpt : shortened.excerpts) {
    if (excerpt.entry >= entries.size()) {
      return std::nullopt;
    }
    log::Entry& entry = entries[excerpt.entry];
    const std::string_view requests = requests_of(entry.submission);
    if (excerpt.effects_at > entry.effects.size() || excerpt.requests_at > requests.size() ||
        excerpt.bytes > requests.size() - excerpt.requests_at ||
        entry.effects.size() + excerpt.bytes > 2 * kWholeValueBytesMax) {
      return std::nullopt;
    }
    entry.effects.insert(excerpt.effects_at, requests.substr(excerpt.requests_at, excerpt.bytes));
  }
  return std::move(shortened.append);
}

}  // namespace kvferry::convergence
