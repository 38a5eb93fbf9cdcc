#include "ring/service/script_exchange.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "core/protocol/redis_commands/command_table.h"
#include "ring/model/codec.h"
#include "ring/service/redis_operation.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/scripts/script_installer.h"

namespace kvferry::convergence {
namespace {

constexpr base::Millis kScriptReviewInterval{100};
/// Nodes that have scripts or function libraries compare them at this interval, even if nothing
/// seems to have changed, but never more often than the nodes exchange status messages.
constexpr base::Millis kScriptUpdateInterval{1'000};
constexpr base::Millis kScriptUpdateTimeout{5'000};
/// A delegated command needs two exchanges with the other nodes, and the time of its own store.
constexpr base::Millis kDelegationTimeout = 3 * kScriptUpdateTimeout;
constexpr std::string_view kTooFewNodesText =
    "a change of function libraries needs half of the datacenter's nodes";
/// A node exchanges no scripts for this long after a SCRIPT FLUSH. The flush reaches the nodes at
/// different times, so a peer could otherwise send the flushed scripts back.
constexpr base::Millis kQuietAfterScriptFlush{1'000};

}  // namespace

ScriptExchange::ScriptExchange(ScriptCatalog& catalog, const Engine& engine,
                               Environment& environment, Network& network)
    : catalog_(catalog),
      engine_(engine),
      environment_(environment),
      network_(network),
      cache_id_(environment.random() / 2) {
  tick();
}

void ScriptExchange::tick() {
  review();
  environment_.after(catalog_.has_servers || catalog_.last_number() != 0 ? kScriptReviewInterval
                                                                         : kScriptUpdateInterval,
                     [this] { tick(); });
}

void ScriptExchange::review() {
  const bool has_nothing_to_pass_on = !catalog_.has_servers && catalog_.last_number() == 0;
  if (!catalog_.is_active || has_nothing_to_pass_on) {
    return;
  }
  for (ScriptInstaller* const server : catalog_.servers) {
    server->review(false);
  }
  const std::tuple present(engine_.peer_changes(), catalog_.last_number(),
                           catalog_.libraries.hash(), catalog_.has_overflowed());
  if (std::exchange(reviewed_, present) != present || environment_.now() >= review_at_) {
    review_peers();
  }
}

bool ScriptExchange::is_behind(const Partner& partner) const {
  return partner.cache_id == 0 || partner.script_cursor != catalog_.last_number() ||
         partner.libraries_hash != catalog_.libraries.hash();
}

void ScriptExchange::review_peers() {
  review_at_ = environment_.now() + kScriptUpdateInterval;
  const std::uint64_t last = catalog_.last_number();
  const std::uint64_t hash = catalog_.libraries.hash();
  std::uint64_t spread = catalog_.has_overflowed() ? 0 : last;
  for (const PeerView& peer : engine_.peers()) {
    Partner& partner = partners_[peer.id];
    if (peer.is_usable && partner.process != peer.process) {
      partner = {.process = peer.process};
    }
    // `spread` is the number of the last script that all peers have. Include unreachable peers,
    // unless they are known to have stopped: such a peer may still be a leader and run this node's
    // scripts, because requests can be relayed through a third node.
    if (!peer.is_stopped) {
      spread = std::min(spread, partner.has_overflowed ? 0 : partner.script_cursor);
    }
    const bool is_urgent = peer.is_usable && is_behind(partner);
    if (is_urgent) {
      review_at_ = {};
    }
    const bool is_due = (last != 0 || hash != 0) && peer.asked_at >= partner.asked_at;
    const base::Millis pause = is_urgent ? kScriptReviewInterval / 2 : kScriptUpdateInterval;
    if (peer.is_usable && !partner.is_busy && (is_urgent || is_due) &&
        environment_.now() >= partner.asked_at + pause) {
      partner.is_busy = true;
      partner.asked_at = environment_.now();
      ask(peer.id, false, [&partner](bool /*is_done*/) { partner.is_busy = false; });
    }
  }
  catalog_.spread_number = spread;
}

ScriptUpdate ScriptExchange::own_update(std::uint64_t their_libraries_hash) {
  if (const std::uint64_t flushes = catalog_.flushes(); flushes != flushes_) {
    flushes_ = flushes;
    quiet_until_ = environment_.now() + kQuietAfterScriptFlush;
  }
  ScriptUpdate update{.cache_id = environment_.now() < quiet_until_ ? 0 : cache_id_ + flushes_ + 1,
                      .has_overflowed = catalog_.has_overflowed(),
                      .libraries_hash = catalog_.libraries.hash()};
  if (update.libraries_hash != their_libraries_hash) {
    update.libraries = catalog_.libraries.all();
  }
  return update;
}

void ScriptExchange::ask(NodeId peer, bool wants_storing, StepDone done) {
  Partner& partner = partners_[peer];
  ScriptUpdate request = own_update(wants_storing ? 0 : partner.libraries_hash);
  request.is_stored = wants_storing;
  const std::uint64_t begin = partner.script_cursor;
  std::uint64_t end = begin;
  if (request.cache_id != 0) {
    request.scripts = catalog_.page_after(end);
  }
  Network::ReplyHandler on_reply =
      [this, &partner, begin, end, wants_storing, cache_id = partner.cache_id,
       finish = std::move(done)](std::optional<std::string_view> payload) mutable {
        ScriptUpdate reply;
        const bool is_sound = payload && decode(*payload, reply);
        if (is_sound) {
          const bool has_all = reply.cache_id != 0 && (begin == 0 || reply.cache_id == cache_id);
          partner.script_cursor = has_all ? end : 0;
          partner.cache_id = reply.cache_id;
          partner.libraries_hash = reply.libraries_hash;
          if (std::exchange(partner.has_overflowed, reply.has_overflowed) != reply.has_overflowed ||
              is_behind(partner)) {
            review_at_ = {};
          }
          catalog_.libraries.merge(reply.libraries);
          review();
        }
        finish(is_sound && (reply.is_stored || !wants_storing));
      };
  if (!network_.send(peer, kScriptUpdateType, encode(request), kScriptUpdateTimeout, on_reply)) {
    on_reply(std::nullopt);
  }
}

void ScriptExchange::on_request(std::string_view payload, Responder respond) {
  ScriptUpdate request;
  if (!decode(payload, request)) {
    respond({});
    return;
  }
  if (request.delegated) {
    serve_delegated(std::move(*request.delegated), std::move(respond));
    return;
  }
  catalog_.libraries.merge(request.libraries);
  ScriptUpdate reply = own_update(request.libraries_hash);
  for (std::size_t i = 0; reply.cache_id != 0 && i < request.scripts.size(); ++i) {
    catalog_.add(request.scripts[i], true);
  }
  reply.has_overflowed = catalog_.has_overflowed();
  auto answer = [update = std::move(reply), finish = std::move(respond)](bool is_stored) mutable {
    update.is_stored = is_stored;
    finish(encode(update));
  };
  if (request.is_stored) {
    install(std::move(answer));
  } else {
    answer(false);
  }
  review();
}

void ScriptExchange::install(StepDone done) {
  const auto join = Join::start(std::move(done));
  for (ScriptInstaller* const server : catalog_.servers) {
    server->install_libraries(join->branch());
  }
  join->close(!catalog_.servers.empty());
}

/// Exchanges the function libraries with all responsive peers, and then installs the libraries in
/// this node's servers. `done` receives whether enough nodes of this datacenter have answered or,
/// with `wants_storing`, have installed the libraries.
void ScriptExchange::ask_all(bool wants_storing, StepDone done) {
  const std::vector<PeerView> peers = engine_.peers();
  const auto needed =
      std::make_shared<std::ptrdiff_t>(std::ranges::count(peers, true, &PeerView::is_local) / 2);
  const auto join = Join::start(
      [this, needed, wants_storing, finish = std::move(done)](bool /*is_done*/) mutable {
        install([has_enough = *needed <= 0, wants_storing, last = std::move(finish)](
                    bool is_stored) mutable { last(has_enough && (is_stored || !wants_storing)); });
      });
  for (const PeerView& peer : peers) {
    if (peer.is_responsive) {
      ask(peer.id, wants_storing,
          [needed, counts = peer.is_local, step = join->branch()](bool is_done) {
            *needed -= counts && is_done ? 1 : 0;
            step(true);
          });
    }
  }
  join->close();
}

void ScriptExchange::execute(std::string command, OperationHandler done) {
  if (!catalog_.may_use_servers) {
    std::vector<NodeId> peers;
    for (const PeerView& peer : engine_.peers()) {
      if (peer.is_local && peer.is_responsive && peer.is_upgraded) {
        peers.push_back(peer.id);
      }
    }
    delegate(std::move(command), std::move(peers), std::move(done));
    return;
  }
  // Fetch the peers' libraries first, so that the command sees any change that this node has
  // missed.
  ask_all(false,
          [this, held = std::move(command), finish = std::move(done)](bool has_enough) mutable {
            if (has_enough && !catalog_.servers.empty()) {
              run_command(held, std::move(finish));
            } else {
              finish({.reply = std::string(kTooFewNodesText)});
            }
          });
}

void ScriptExchange::delegate(std::string command, std::vector<NodeId> peers,
                              OperationHandler done) {
  if (peers.empty()) {
    done({.reply = "this node's store is down, and " + std::string(kTooFewNodesText)});
    return;
  }
  const NodeId peer = peers.back();
  peers.pop_back();
  const std::string request = encode(ScriptUpdate{.delegated = command});
  Network::ReplyHandler on_reply =
      [this, held = std::move(command), others = std::move(peers),
       finish = std::move(done)](std::optional<std::string_view> payload) mutable {
        if (payload && payload->empty()) {
          delegate(std::move(held), std::move(others), std::move(finish));
          return;
        }
        ScriptUpdate reply;
        if (!payload || !decode(*payload, reply) || !reply.delegated || reply.delegated->empty()) {
          finish({.outcome = Outcome::Unknown});
          return;
        }
        catalog_.libraries.merge(reply.libraries);
        finish({Outcome::Done, std::move(*reply.delegated)});
      };
  if (!network_.send(peer, kScriptUpdateType, request, kDelegationTimeout, on_reply)) {
    on_reply(std::string_view());
  }
}

void ScriptExchange::serve_delegated(std::string command, Responder respond) {
  // The command runs on the connection that carries the node's own writes, so it must be checked.
  std::vector<std::string_view> words;
  const redis::Command* const known =
      resp::split_words(command, words) && !words.empty() ? redis::resolve(words).command : nullptr;
  if (known == nullptr || !changes_libraries(*known) || !catalog_.may_use_servers) {
    respond({});
    return;
  }
  execute(
      std::move(command), [this, finish = std::move(respond)](OperationResult&& result) mutable {
        const ScriptUpdate reply{.libraries = catalog_.libraries.all(),
                                 .delegated = result.outcome == Outcome::Done ? result.reply : ""};
        finish(result.outcome == Outcome::NotExecuted ? std::string() : encode(reply));
      });
}

void ScriptExchange::run_command(std::string_view command, OperationHandler done) {
  using Ending = Outcome;
  catalog_.servers.front()->run(command, [this, finish = std::move(done)](
                                             std::string_view reply) mutable {
    if (reply.empty() || reply.starts_with('-')) {
      finish({reply.empty() ? Ending::Unknown : Ending::Done, std::string(reply)});
      return;
    }
    ask_all(true, [held = std::string(reply), last = std::move(finish)](bool is_stored) mutable {
      last({is_stored ? Ending::Done : Ending::Unknown, std::move(held)});
    });
  });
}

}  // namespace kvferry::convergence
