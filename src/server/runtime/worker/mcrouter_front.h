// McrouterFront stands before the routes of `kvferry mcrouter`, and does what mcrouter does outside
// its routes: it answers gets of `__mcrouter__.` keys, sends flush_all to every pool, and can turn
// failed gets into misses.
//
// Source:   mcrouter at commit 9d7f4342.
// Lifetime: The plan, the tree and the pools must outlive it. It may be destroyed when it is idle.
// Threads:  One worker.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "config/model.h"
#include "proxy/route/route_tree.h"

namespace kvferry::runtime {

class McrouterFront final : public call::Target, private call::ReplySink {
 public:
  using call::Target::send;

  /// `tree` was built from `setup` and `config`, which has the member `mcrouter`.
  McrouterFront(const route::RouteTree::Setup& setup, const config::RouteConfig& config,
                route::RouteTree& tree);
  ~McrouterFront() override;

  void send(call::Call& call, const memcache::Request& request) override;
  bool is_idle() const { return held_ == 0 && (dry_tree_ == nullptr || dry_tree_->is_idle()); }

 private:
  class Recorder;

  void send_unusual(call::Call& call, const memcache::Request& request);
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override { call.outer_sink->on_blocked(call); }

  void flush(call::Call& call, const memcache::Request& request);
  std::string describe(const call::Call& call, std::string_view question);
  /// Returns the servers that a request reaches while all of them are empty and healthy.
  std::string trace_route(const call::Call& call, std::string_view command, std::string_view key);

  route::RouteTree& tree_;
  const config::McrouterCompat compat_;
  const route::RouteSpec& spec_;
  route::RouteTree::Setup dry_setup_;
  std::map<std::string, std::unique_ptr<Recorder>, std::less<>> pools_;
  std::unique_ptr<route::RouteTree> dry_tree_;  // The same routes over `pools_`, once it is needed.
  std::vector<std::string> reached_;
  std::size_t held_ = 0;
};

}  // namespace kvferry::runtime
