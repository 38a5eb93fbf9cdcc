#include "server/runtime/worker/mcrouter_front.h"

#include <algorithm>
#include <ctime>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.h"
#include "core/call/reply_callbacks.h"
#include "core/request/null_answer.h"
#include "core/request/route_request.h"
#include "proxy/fanout/split_get.h"
#include "proxy/pool/memcache/pool.h"
#include "server/stats/version.h"

namespace kvferry::runtime {
namespace {

constexpr std::string_view kServiceKeyPrefix = "__mcrouter__.";

/// Returns the line of some valid request with this command and key.
std::string sample_line(memcache::Command command, std::string_view key) {
  using enum memcache::Command;
  const bool has_number = command == Incr || command == Decr || command == Touch;
  return fmt::format("{}{} {}{}{}\r\n", memcache::command_name(command),
                     command == Gat || command == Gats ? " 0" : "", key,
                     memcache::is_storage(command) ? " 0 0 0" : "",
                     command == Cas || has_number ? " 1" : "");
}

}  // namespace

/// Stands in for one pool. It records each request's server, and answers as an empty server would.
class McrouterFront::Recorder final : public call::Target {
 public:
  using call::Target::send;

  Recorder(call::Target& target, std::vector<std::string>& reached)
      : pool(dynamic_cast<pool::Pool&>(target)), reached_(reached) {}

  void send(call::Call& call, const memcache::Request& request) override {
    const backend::PoolOptions& options = pool.options();
    const auto placed = placement::Placement::make(options.placement, options.servers,
                                                   std::vector<bool>(options.servers.size(), true));
    const placement::ServerOptions& server =
        options.servers.at(placed.value()->explain(request.key).index);
    const std::string address = config::Endpoint{
        .host = server.host,
        .port = server.port,
        .path = server.is_unix ? server.host : "",
        .mode = {}}.to_string();
    if (std::ranges::count(reached_, address) == 0) {
      reached_.push_back(address);
    }
    const request::NullAnswer null = request::null_answer(request.command);
    call::answer(call, null.line, null.code);
  }

  pool::Pool& pool;

 private:
  std::vector<std::string>& reached_;
};

McrouterFront::McrouterFront(const route::RouteTree::Setup& setup,
                             const config::RouteConfig& config, route::RouteTree& tree)
    : tree_(tree),
      compat_(config.mcrouter.value_or(config::McrouterCompat())),
      spec_(config.spec),
      dry_setup_(setup) {
  route::for_each_route(spec_, [&](const route::RouteSpec& each) {
    if (each.kind == route::RouteKind::Pool && !pools_.contains(each.pool_name)) {
      pools_[each.pool_name] = std::make_unique<Recorder>(setup.pool(each.pool_name), reached_);
    }
  });
  dry_setup_.pool = [this](std::string_view name) -> call::Target& {
    return *pools_.find(name)->second;
  };
  dry_setup_.counter = [](std::string_view) -> base::Counter* { return nullptr; };
}

McrouterFront::~McrouterFront() = default;

void McrouterFront::send(call::Call& call, const memcache::Request& request) {
  if (request.key.empty() || request.key.front() == '_' || compat_.misses_on_errors) [[unlikely]] {
    send_unusual(call, request);
  } else {
    tree_.send(call, request);
  }
}

void McrouterFront::send_unusual(call::Call& call, const memcache::Request& request) {
  const bool is_question =
      request.command == memcache::Command::Get && request.key.starts_with(kServiceKeyPrefix);
  if (request.command == memcache::Command::FlushAll) {
    flush(call, request);
  } else if (!is_question &&
             !(compat_.misses_on_errors && memcache::is_retrieval(request.command))) {
    tree_.send(call, request);
  } else if (request.key_count > 1) {
    ++held_;
    call::watch_reply(call, {}, [this] { --held_; });
    fanout::SplitGet::start(dry_setup_.calls, call, request, *this);
  } else if (is_question) {
    const std::string value = describe(call, request.key.substr(kServiceKeyPrefix.size()));
    call::answer(call,
                 fmt::format("VALUE {} 0 {}\r\n{}\r\nEND\r\n", request.key, value.size(), value),
                 memcache::ReplyCode::Value);
  } else {
    ++held_;
    call.outer_sink = std::exchange(call.sink, static_cast<call::ReplySink*>(this));
    tree_.send(call, request);
  }
}

/// Sees only the first part of the reply to a get.
call::Flow McrouterFront::on_reply(call::Call& call, const call::ReplyPart& part) {
  --held_;
  call.sink = call.outer_sink;
  if (!part.is_last || !memcache::is_error(part.code) ||
      part.code == memcache::ReplyCode::ClientError) {
    return call.sink->on_reply(call, part);
  }
  call::answer(call, memcache::kEndLine, memcache::ReplyCode::End);
  return call::Flow::Continue;
}

/// The client gets OK, or the first error.
void McrouterFront::flush(call::Call& call, const memcache::Request& request) {
  struct Progress {
    std::size_t open = 1;
    call::WholeReply reply{.bytes = "OK\r\n", .code = memcache::ReplyCode::Ok};
  };
  const auto progress = std::make_shared<Progress>();
  const auto end_one = [progress, &call](call::WholeReply&& reply) {
    if (memcache::is_error(reply.code) && !memcache::is_error(progress->reply.code)) {
      progress->reply = std::move(reply);
    }
    if (--progress->open == 0) {
      call::answer(call, progress->reply.bytes, progress->reply.code);
    }
  };
  for (const auto& [name, recorder] : pools_) {
    ++progress->open;
    call::Call& part = call::collect_reply(dry_setup_.calls, call.origin, end_one);
    part.command = request.command;
    recorder->pool.send(part, request);
  }
  end_one({});
}

std::string McrouterFront::describe(const call::Call& call, std::string_view question) {
  if (question == "version") {
    return fmt::format("kvferry {}", stats::kVersion);
  }
  if (question == "config_md5_digest") {
    return compat_.config_digest;
  }
  if (question == "config_age") {
    return std::to_string(std::max<std::int64_t>(std::time(nullptr) - compat_.loaded_at, 0));
  }
  if (question == "config_file") {
    return compat_.config_path.empty() ? "ERROR: the configuration is not a file"
                                       : compat_.config_path;
  }
  const std::string_view name = base::take_until(question, "(");
  if (name != "route") {
    return fmt::format("ERROR: unknown command: {}", name);
  }
  const std::string_view command = base::take_until(question, ",");
  if (question.size() < 2 || !question.ends_with(')')) {
    return "ERROR: write route(COMMAND,KEY)";
  }
  return trace_route(call, command, question.substr(0, question.size() - 1));
}

std::string McrouterFront::trace_route(const call::Call& call, std::string_view command,
                                       std::string_view key) {
  const memcache::Command found = memcache::find_command(command);
  request::RouteRequest sample;
  if (!memcache::has_key(found) || memcache::is_meta(found) ||
      !sample.assign(sample_line(found, key), memcache::is_storage(found) ? "\r\n" : "")) {
    return fmt::format("ERROR: route: unknown request {}", command);
  }
  if (dry_tree_ == nullptr) {
    dry_tree_ = std::make_unique<route::RouteTree>(dry_setup_, spec_);
  }
  reached_.clear();
  call::Call& dry = call::collect_reply(dry_setup_.calls, call.origin, [](call::WholeReply&&) {});
  dry.command = found;
  dry_tree_->send(dry, sample.shown());
  return fmt::format("{}", fmt::join(reached_, "\r\n"));
}

}  // namespace kvferry::runtime
