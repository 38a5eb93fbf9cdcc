#include "ring/model/compound.h"

namespace kvferry::convergence {
namespace {

bool is_valid_plain_request(const LogRequest& request) {
  if (request.keys.empty() || request.command.empty() || request.kind > LogRequest::Kind::Update) {
    return false;
  }
  return request.kind != LogRequest::Kind::Overwrite || request.keys.size() == 1;
}

std::optional<RequestTraits> examine_transaction(std::string_view command) {
  Transaction transaction;
  WatchedKey key;
  if (!decode(command, transaction) || !for_each_in(transaction.watched, key, [] {})) {
    return std::nullopt;
  }
  const bool has_watched_keys = !transaction.watched.empty();
  RequestTraits traits{
      .is_compound = true, .has_watched_keys = has_watched_keys, .is_alone = has_watched_keys};
  LogRequest part;
  Decoder parts(transaction.parts);
  for (bool is_first = true; is_first || !parts.rest().empty(); is_first = false) {
    if (!parts.get(part) || !is_valid_plain_request(part) || part.is_joined == is_first) {
      return std::nullopt;
    }
    traits.is_read = traits.is_read && part.kind == LogRequest::Kind::Read;
  }
  return traits;
}

}  // namespace

std::optional<RequestTraits> examine(const LogRequest& request) {
  using Kind = LogRequest::Kind;
  if (request.is_joined || request.keys.empty()) {
    return std::nullopt;
  }
  if (is_valid_plain_request(request)) [[likely]] {
    return RequestTraits{.is_read = request.kind == Kind::Read};
  }
  if (request.kind == Kind::Transaction) {
    return examine_transaction(request.command);
  }
  if (request.kind == Kind::Watch) {
    return RequestTraits{.is_compound = true, .has_watched_keys = true, .is_alone = true};
  }
  Attempt attempt;
  if (request.kind != Kind::Attempt || !decode(request.command, attempt)) {
    return std::nullopt;
  }
  const bool awaits_own_keys =
      attempt.awaited_keys != 0 && attempt.awaited_keys <= request.keys.size();
  if (attempt.command.empty() || !awaits_own_keys || attempt.since > kWaitSinceMax) {
    return std::nullopt;
  }
  return RequestTraits{.is_read = attempt.queue.empty(), .is_compound = true, .is_alone = true};
}

std::optional<RequestTraits> examine(std::string_view requests) {
  RequestTraits sum;
  LogRequest request;
  Decoder decoder(requests);
  for (bool is_first = true; is_first || !decoder.rest().empty(); is_first = false) {
    const std::optional<RequestTraits> one = decoder.get(request) ? examine(request) : std::nullopt;
    if (!one || sum.is_alone || (one->is_alone && !is_first)) {
      return std::nullopt;
    }
    sum = {.is_read = sum.is_read && one->is_read,
           .is_compound = sum.is_compound || one->is_compound,
           .has_watched_keys = one->has_watched_keys,
           .is_alone = one->is_alone};
  }
  return sum;
}

bool decode_attempt(std::string_view requests, LogRequest& request, Attempt& attempt) {
  return decode(requests, request) && request.kind == LogRequest::Kind::Attempt &&
         decode(request.command, attempt);
}

}  // namespace kvferry::convergence
