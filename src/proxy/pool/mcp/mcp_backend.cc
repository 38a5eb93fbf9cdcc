#include "proxy/pool/mcp/mcp_backend.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "core/base/number_text.h"
#include "core/call/tracer.h"

namespace kvferry::pool {

using call::Call;

std::uint16_t mcp_port_of(const McpBackendOptions& options) {
  return base::to_number<std::uint16_t>(options.port).value_or(0);
}

void answer_mcp_failure(Call& call, call::Failure failure) {
  call.sink->on_reply(call, call::ReplyPart{.bytes = kMcpFailureLine,
                                            .code = memcache::ReplyCode::ServerError,
                                            .is_first = true,
                                            .is_last = true,
                                            .origin = call::ReplyOrigin::Failure,
                                            .failure = failure});
}

McpBackend::McpBackend(McpContext context, std::shared_ptr<const McpBackendOptions> options,
                       const call::Answerer& answerer)
    : context_(std::move(context)),
      options_(std::move(options)),
      answerer_(answerer),
      port_(mcp_port_of(*options_)),
      batch_task_(net::Task::Callback::to<&McpBackend::on_batch_over>(this)) {
  context_.stats->backends.add(1);
  if (options_->is_down) {
    return;
  }
  label_stats_ = context_.stats->add_label(options_->label);
  if (auto literal = net::Address::from_ip(options_->host, port_)) {
    address_ = literal.value();
  } else {
    is_name_ = true;
  }
  for (std::uint32_t i = 0; i < options_->connections; ++i) {
    links_.push_back(std::make_unique<McpLink>(*this, context_.loop, label_stats_->lookups));
  }
  if (links_.size() > 1) {
    last_calls_.resize(kClientGroups);
  }
}

McpBackend::~McpBackend() {
  context_.stats->backends.sub(1);
}

void McpBackend::forward(Call& call, std::string_view bytes) {
  call.answerer = &answerer_;
  if (call.origin.trace != 0) [[unlikely]] {
    call::trace_call(call, call::Callee::Backend, answerer_.place);
  }
  if (links_.empty() || is_shut_) [[unlikely]] {
    answer_mcp_failure(
        call, call::not_sent(is_shut_ ? call::FailureKind::Draining : call::FailureKind::Down));
    return;
  }
  if (!batch_task_.is_queued() || links_[batch_link_]->is_bad()) {
    begin_batch();
  }
  LastCall* const last =
      last_calls_.empty()
          ? nullptr
          : &last_calls_[static_cast<std::size_t>(call.origin.client_fd) % kClientGroups];
  const std::size_t index =
      last != nullptr && links_[last->link]->is_due(last->replies_asked) ? last->link : batch_link_;
  McpLink& link = *links_[index];
  if (link.is_bad()) {
    answer_mcp_failure(call, call::not_sent(call::FailureKind::Down));
  } else if (is_too_deep_[index]) {
    context_.stats->failed_depth.add(call.reply_count);
    answer_mcp_failure(call, call::not_sent(call::FailureKind::Overload));
  } else {
    link.forward(call, bytes);
    if (last != nullptr) {
      *last = {.replies_asked = link.replies_asked(), .link = index};
    }
  }
}

void McpBackend::begin_batch() {
  batch_link_ = choose_link();
  if (options_->depth_limit != 0) {
    for (std::size_t i = 0; i < links_.size(); ++i) {
      is_too_deep_[i] = links_[i]->inflight() > options_->depth_limit;
    }
  }
  context_.loop.defer(batch_task_);
}

std::size_t McpBackend::choose_link() const {
  std::size_t best = 0;
  for (std::size_t i = 1; i < links_.size(); ++i) {
    const McpLink& link = *links_[i];
    if (!link.is_bad() && (links_[best]->is_bad() || link.inflight() < links_[best]->inflight())) {
      best = i;
    }
  }
  return best;
}

void McpBackend::ask_address() {
  if (!is_name_ || is_asked_) {
    return;
  }
  is_asked_ = true;
  if (context_.names != nullptr) {
    context_.names->resolve(options_->host, port_, options_->tls);
  }
}

void McpBackend::on_resolved(const std::string& host, std::uint16_t port,
                             const net::Address& address) {
  if (!is_name_ || port != port_ || host != options_->host) {
    return;
  }
  is_asked_ = false;
  const bool has_moved = address_.is_set() && address.is_set() && address != address_;
  if (address.is_set()) {
    address_ = address;
  }
  std::erase_if(leaving_, [](const auto& link) { return link->inflight() == 0; });
  for (auto& link : links_) {
    if (has_moved && link->stage() == McpLink::Stage::Up) {
      link->retire();
      leaving_.push_back(std::exchange(
          link, std::make_unique<McpLink>(*this, context_.loop, label_stats_->lookups)));
      std::ranges::fill(last_calls_, LastCall());
    } else {
      link->on_address(has_moved);
    }
  }
}

void McpBackend::retire(DrainedCallback on_drained) {
  on_drained_ = on_drained;
  for (const auto& link : links_) {
    link->retire();
  }
}

void McpBackend::shut() {
  is_shut_ = true;
  for (const auto* links : {&leaving_, &links_}) {
    for (const auto& link : *links) {
      if (link->inflight() != 0) {
        link->retire();
        link->shut();
      }
    }
  }
}

bool McpBackend::is_drained() const {
  const auto is_empty = [](const auto& link) { return link->inflight() == 0; };
  return std::ranges::all_of(links_, is_empty) && std::ranges::all_of(leaving_, is_empty);
}

bool McpBackend::has_reply_room() {
  return context_.memory == nullptr || context_.memory->has_reply_room();
}

void McpBackend::on_link_failed(McpFailure failure, std::size_t depth, std::string_view unread) {
  context_.events.on_backend_error(*options_, failure, depth, unread);
}

void McpBackend::on_link_retried() {
  context_.stats->failed.add(1);
}

void McpBackend::on_link_bad(bool is_flapping, base::Seconds pause) {
  context_.stats->marked_bad.add(1);
  label_stats_->bad_links.add(1);
  context_.events.on_marked_bad(*options_, is_flapping, pause);
}

void McpBackend::on_link_well() {
  label_stats_->bad_links.sub(1);
}

void McpBackend::on_link_retired() {
  if (on_drained_ && is_drained()) {
    on_drained_();
  }
}

}  // namespace kvferry::pool
