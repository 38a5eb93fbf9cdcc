// A fleet of proxies shares three servers through outages, with delayed messages and crashes. The
// decisions come from Diversion, Settling and ServerWatch. The simulation supplies the network, the
// logs, and what ServerKeeper and DivertedKeys do with those decisions.
#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <random>
#include <set>
#include <span>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "proxy/backend/health.h"
#include "proxy/pool/diversion.h"

namespace kvferry::pool::diversion_sim_test {
namespace {

using backend::KeyAccess;
using backend::ServerWatch;
using base::Millis;
using placement::kNoServer;
using Action = KeyTreatment::Action;
using Keys = std::set<std::string>;

constexpr std::uint32_t kServers = 3;
constexpr std::uint32_t kGutter = kServers;
constexpr std::size_t kProxies = 4;
constexpr std::size_t kKeys = 12;
constexpr int kOutages = 4;
constexpr Millis kTimeout{200};
constexpr int kReplayMillisMax = 250;  // What settle_time() allows for a log of 1 MiB.
constexpr Millis kRestartWait{1000};
constexpr int kShortOutageMillisMax = 450;  // No check can take it for one of kRestartWait.

enum class Without : std::uint8_t {
  Nothing,
  Settling,
  DeleteOnOwner,
  DeleteOnSubstitute,
  SecondDelete,  // That of an overwrite while the key settles.
  PromptReturn,  // A server stays ejected for a time that depends on its past.
  Doubt,
  LogOnDisk,
  RestartWait,    // A proxy diverts at once, although the others allow for `restart_wait`.
  FirstSettling,  // That of a server which was ejected before its first answer.
};

struct Counts {
  int hits = 0;
  int wrong = 0;
  int diverted = 0;
  int unsettled = 0;  // Reads of a key that settles.
};

class Fleet {
 public:
  Fleet(std::uint32_t seed, Without without) : random_(seed), without_(without) {
    constexpr std::array kPolicies = {backend::OnDown::Next, backend::OnDown::Rehash,
                                      backend::OnDown::Pool};
    options_.on_down = kPolicies.at(seed % kPolicies.size());
    options_.placement.hash = placement::HashKind::Murmur;
    options_.placement.distribution =
        seed % 2 == 0 ? placement::DistributionKind::Ketama : placement::DistributionKind::Modula;
    options_.check_interval = Millis(250);
    options_.check_timeout = kTimeout;
    options_.restart_wait = seed % 5 == 0 ? Millis(0) : kRestartWait;
    options_.delete_log.bytes_max = std::uint64_t{1} << 20;
    options_.diversion.by_ejection = true;
    for (std::uint32_t i = 0; i < kServers; ++i) {
      placement::ServerOptions& server = options_.servers.emplace_back();
      server.name = server.label = server.point_label = "server" + std::to_string(i);
    }
  }

  Counts run(int outages = kOutages, bool are_short = false) {
    are_short_ = are_short;
    for (Proxy& proxy : proxies_) {
      start(proxy);
    }
    for (std::size_t i = 0; i < kKeys; ++i) {
      const std::string key = std::to_string(draw(0, 1'000'000)) + ":" + std::to_string(i);
      allowed_[key] = {0};
      after(draw(0, 50), [this, key] { request(key); });
    }
    int at = 1000;
    for (int i = 0; i < outages; ++i) {
      at = plan_outage(at);
    }
    const base::SteadyTime end = now_ + Millis(at + 3000);
    while (events_.begin()->first < end) {
      const auto event = events_.extract(events_.begin());
      now_ = event.key();
      event.mapped()();
    }
    return counts_;
  }

  bool has_logged_keys() const {
    return std::ranges::any_of(proxies_, [](const Proxy& proxy) {
      return std::ranges::any_of(proxy.logs, [](const Logs& logs) {
        return !logs.missed.empty() || !logs.of_others.empty() || !logs.in_gutter.empty();
      });
    });
  }

 private:
  enum class Reach : std::uint8_t { Answers, Refuses, Silent };
  struct Server {
    Reach reach = Reach::Answers;
    std::map<std::string, int> values;
  };
  struct Logs {
    Keys missed;
    Keys of_others;
    Keys in_gutter;
  };
  struct Watch {
    ServerWatch watch;
    std::shared_ptr<backend::BackendHealth> health{};
    int failed_checks = 0;
    bool is_suspect = false;
    bool is_doubted = false;
    bool is_replaying = false;
    base::SteadyTime doubted_until{};
    base::SteadyTime passed_at{};
    base::SteadyTime well_at{};
    base::SteadyTime fell_at{};
  };
  struct Proxy {
    int life = 0;  // A crash ends the events of the earlier life.
    bool is_running = false;
    std::array<Logs, kServers> logs;
    std::vector<Watch> watches;
    Settling settling;
    std::shared_ptr<const Diversion> diversion;  // As the workers have it.
    base::SteadyTime published_at{};
  };
  /// One client's request, which ends when all its parts have.
  struct Request {
    std::string key;
    int version = 0;  // 0 for a delete.
    int open = 1;
    bool has_failed = false;
  };

  int draw(int least, int most) {
    return least + static_cast<int>(random_() % static_cast<std::uint32_t>(most - least + 1));
  }
  void after(int millis, std::function<void()> event) {
    events_.emplace(now_ + Millis(millis), std::move(event));
  }
  void at(Proxy& proxy, base::SteadyTime when, std::function<void()> event) {
    events_.emplace(when, [&proxy, life = proxy.life, event = std::move(event)] {
      if (proxy.life == life) {
        event();
      }
    });
  }

  /// Returns when the next one may begin. That can be while the server still settles.
  int plan_outage(int begin) {
    const auto first = static_cast<std::uint32_t>(draw(0, 3) == 0 ? 1 : 0);
    const Reach reach = draw(0, 1) == 0 ? Reach::Refuses : Reach::Silent;
    // Without `restart_wait`, the proxies may disagree about a shorter outage.
    const int wait = static_cast<int>(options_.restart_wait.count());
    const int least = wait != 0 ? 1 : (reach == Reach::Refuses ? 400 : 1100);
    const int length = draw(least, are_short_ ? kShortOutageMillisMax : 3000 + 3 * wait);
    const auto cut = [&](std::uint32_t server, int from) {
      after(from, [this, server, reach] { servers_.at(server).reach = reach; });
      after(from + length, [this, server] { servers_.at(server).reach = Reach::Answers; });
    };
    cut(first, begin);
    const int lag = draw(0, 3) == 0 ? draw(0, 1000) : -1;
    if (lag >= 0) {
      cut(2, begin + lag);
    } else if (length > 2000 + wait) {
      // Each proxy runs again in time to notice the outage.
      for (Proxy& proxy : std::span(proxies_).first(static_cast<std::size_t>(draw(1, 3)))) {
        after(begin + draw(length / 2 - 800, length - 1300 - wait),
              [this, &proxy] { crash(proxy); });
      }
    }
    // One proxy has no clients during the outage, so only its checks can notice it.
    after(begin, [this] { idle_proxy_ = random_() % kProxies; });
    after(begin + length, [this] { idle_proxy_ = kProxies; });
    return begin + length + std::max(lag, 0) + draw(1000, 4000);
  }

  void crash(Proxy& proxy) {
    ++proxy.life;
    proxy.is_running = false;
    if (without_ == Without::LogOnDisk) {
      proxy.logs = {};
    }
    after(draw(10, 200), [this, &proxy] { start(proxy); });
  }

  void start(Proxy& proxy) {
    ServerWatch::Rules rules = diverting_watch_rules(options_);
    if (without_ == Without::PromptReturn) {
      rules.out = Millis(draw(1000, 6000));
    }
    proxy.is_running = true;
    proxy.settling = {};
    proxy.watches.assign(kServers, Watch{.watch = ServerWatch(rules)});
    for (std::uint32_t server = 0; server < kServers; ++server) {
      Watch& kept = proxy.watches[server];
      kept.health = std::make_shared<backend::BackendHealth>(options_.failure_limit);
      kept.is_doubted = !proxy.logs.at(server).missed.empty();
      at(proxy, now_ + Millis(draw(0, 250)), [this, &proxy, server] { check(proxy, server); });
    }
    proxy.diversion = follow(proxy);
  }

  /// Runs `effect` on the server and then `done(true)`, or fails after a delay of the proper kind.
  void send(Proxy& proxy, std::uint32_t index, const std::function<void(Server&)>& effect,
            const std::function<void(bool)>& done) {
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): events_ holds the closure
    after(draw(0, 8), [this, &proxy, life = proxy.life, index, effect, done] {
      Server& server = servers_.at(index);
      const bool answers = server.reach == Reach::Answers;
      if (answers) {
        effect(server);
      }
      if (proxy.life == life) {
        at(proxy, now_ + (server.reach == Reach::Silent ? kTimeout : Millis(draw(0, 8))),
           [done, answers] { done(answers); });
      }
    });
  }

  void check(Proxy& proxy, std::uint32_t server) {
    const bool is_refused = servers_.at(server).reach == Reach::Refuses;
    send(
        proxy, server, [](Server&) {},
        [this, &proxy, server, is_refused](bool is_well) {
          Watch& kept = proxy.watches[server];
          follow_doubt(proxy, kept, is_well, is_refused);
          const bool may_fall = !is_well && kept.health->outlasts(now_, delay());
          const ServerWatch::Change change = kept.watch.on_checked(is_well, now_, may_fall);
          if (change == ServerWatch::Change::Fallen) {
            kept.fell_at = now_;
            publish(proxy);
          } else if (change == ServerWatch::Change::Ready ||
                     (is_in(kept) && !proxy.logs.at(server).missed.empty())) {
            replay(proxy, server);
          }
          at(proxy, kept.watch.next_check(now_).value_or(now_),
             [this, &proxy, server] { check(proxy, server); });
        });
  }

  Millis delay() const {
    return without_ == Without::RestartWait ? Millis(0) : backend::diversion_delay(options_);
  }

  void follow_doubt(Proxy& proxy, Watch& kept, bool is_well, bool is_refused) {
    kept.failed_checks = is_well ? 0 : kept.failed_checks + 1;
    kept.is_suspect = kept.is_suspect || (!is_well && (is_refused || kept.failed_checks > 1));
    const bool was_doubted = kept.is_doubted;
    const bool is_long =
        was_doubted || (without_ != Without::Doubt && kept.is_suspect &&
                        (kept.health->has_answered() || (!is_well && !is_refused)) &&
                        may_be_diverted(options_, now_ - kept.passed_at));
    kept.is_doubted = is_long && !is_well;
    if (is_long && (is_well || !was_doubted)) {
      doubt(proxy, kept);
    }
    if (is_well && is_in(kept)) {
      kept.health->on_reply();
      kept.well_at = now_ >= kept.doubted_until ? now_ : kept.well_at;
    }
    if (is_well) {
      kept.is_suspect = false;
      kept.passed_at = now_;
    }
  }

  void doubt(Proxy& proxy, Watch& kept) {
    kept.doubted_until = now_ + settle_time(options_, now_ - kept.well_at);
    publish(proxy);
  }

  static bool is_in(const Watch& kept) { return kept.watch.state() == ServerWatch::State::In; }

  void replay(Proxy& proxy, std::uint32_t server) {
    if (std::exchange(proxy.watches[server].is_replaying, true)) {
      return;
    }
    const Watch& fallen = proxy.watches[server];
    const Millis logged =
        is_in(fallen) ? Millis(0) : std::chrono::floor<Millis>(now_ - fallen.fell_at);
    const Millis time = std::min(Millis(draw(0, kReplayMillisMax)), logged / kReplaySpeedupMin);
    at(proxy, now_ + time, [this, &proxy, server] {
      Watch& kept = proxy.watches[server];
      kept.is_replaying = false;
      if (servers_.at(server).reach != Reach::Answers) {
        return;
      }
      for (const std::string& key : std::exchange(proxy.logs.at(server).missed, {})) {
        if (without_ != Without::DeleteOnOwner) {
          servers_.at(server).values.erase(key);
        }
      }
      if (kept.watch.state() == ServerWatch::State::Held) {
        kept.watch.on_returned(now_);
        if (without_ == Without::FirstSettling && !kept.health->has_answered()) {
          proxy.settling = {};
          kept.doubted_until = {};
          publish(proxy);
        } else {
          doubt(proxy, kept);
        }
        kept.health->on_probed();
      }
    });
  }

  Diversion::PlacementPtr place(const std::vector<bool>& is_absent) {
    Diversion::PlacementPtr& placed = placements_[is_absent];
    if (placed == nullptr) {
      std::vector<bool> is_live = is_absent;
      is_live.flip();
      placed = placement::Placement::make(options_.placement, options_.servers, is_live,
                                          absent_rule(options_))
                   .value();
    }
    return placed;
  }

  std::shared_ptr<const Diversion> follow(Proxy& proxy) {
    std::vector<Settling::Server> states;
    for (const Watch& kept : proxy.watches) {
      states.push_back(
          {.id = std::to_string(states.size()),
           .is_absent = !is_in(kept),
           .doubted_until = kept.is_doubted ? base::SteadyTime::max() : kept.doubted_until,
           .well_at = kept.well_at});
    }
    std::shared_ptr<const Diversion> made = proxy.settling.follow(
        options_, states, [this](const std::vector<bool>& is_absent) { return place(is_absent); },
        now_);
    if (const auto due = proxy.settling.due()) {
      at(proxy, *due, [this, &proxy, due] {
        if (proxy.settling.due() == due) {
          publish(proxy);
        }
      });
    }
    return made;
  }

  /// The workers get each snapshot late, but in order.
  void publish(Proxy& proxy) {
    proxy.published_at = std::max(proxy.published_at, now_ + Millis(draw(0, 20)));
    at(proxy, proxy.published_at, [this, &proxy, made = follow(proxy)] {
      proxy.diversion = made;
      at(proxy, now_ + Millis(draw(0, kReplayMillisMax)), [this, &proxy] { sweep(proxy); });
    });
  }

  static bool is_absent(const Proxy& proxy, std::uint32_t server) {
    return proxy.diversion != nullptr && server < kServers && proxy.diversion->is_absent[server];
  }

  KeyTreatment treat(const Proxy& proxy, const std::string& key, KeyAccess access) {
    if (proxy.diversion == nullptr) {
      std::uint64_t unused = 1;
      const std::uint32_t home = place(std::vector<bool>(kServers))->select(key, unused);
      return {.server = home, .home = home};
    }
    KeyTreatment treatment = proxy.diversion->treat(key, access);
    if (treatment.is_settling && without_ == Without::Settling) {
      treatment.action = Action::Send;
    }
    if (treatment.is_settling && without_ == Without::SecondDelete) {
      treatment.copy_count = treatment.home == treatment.server ? 0 : 1;
    }
    return treatment;
  }

  void sweep(Proxy& proxy) {
    const bool is_last_pass =
        proxy.diversion == nullptr || std::ranges::count(proxy.diversion->is_unsettled, true) == 0;
    for (std::uint32_t server = 0; server < kServers; ++server) {
      Logs& logs = proxy.logs.at(server);
      bool has_kept = false;
      for (const std::string& key : logs.of_others) {
        if (treat(proxy, key, KeyAccess::Read).server == server) {
          has_kept = true;
        } else if (is_absent(proxy, server) || servers_.at(server).reach != Reach::Answers) {
          logs.missed.insert(key);
        } else if (without_ != Without::DeleteOnSubstitute) {
          servers_.at(server).values.erase(key);
        }
      }
      if (is_last_pass && !has_kept) {
        logs.of_others.clear();
      }
      if (is_absent(proxy, server)) {
        continue;
      }
      for (const std::string& key :
           is_last_pass ? std::exchange(logs.in_gutter, {}) : logs.in_gutter) {
        if (without_ != Without::DeleteOnSubstitute) {
          servers_.at(kGutter).values.erase(key);
        }
      }
    }
  }

  void request(const std::string& key) {
    const std::size_t number = random_() % kProxies;
    Proxy& proxy = proxies_.at(number);
    const auto made = std::make_shared<Request>(Request{.key = key});
    if (!proxy.is_running || number == idle_proxy_) {
      after(1, [this, key] { request(key); });
      return;
    }
    // Some keys are written so rarely that only one proxy remembers them in an outage.
    if (draw(0, key.back() < '5' ? 99 : 4) != 0) {
      read(proxy, made);
    } else {
      made->version = draw(0, 4) == 0 ? 0 : ++last_version_;
      allowed_[key].insert(made->version);  // It may take effect even if it fails.
      write(proxy, made);
    }
    // The client gives a request up if its proxy has crashed.
    after(2 * static_cast<int>(kTimeout.count()), [this, made] {
      if (std::exchange(made->open, 0) != 0) {
        request(made->key);
      }
    });
  }

  void end_part(const std::shared_ptr<Request>& made, bool is_write) {
    if (--made->open != 0) {
      return;
    }
    if (is_write && !made->has_failed) {
      allowed_[made->key] = {made->version};
    }
    after(draw(1, 60), [this, key = made->key] { request(key); });
  }

  /// Sends the client's own part. A server that has missed deletes is withheld.
  void send_main(Proxy& proxy, const KeyTreatment& treatment, const std::shared_ptr<Request>& made,
                 bool is_write, const std::function<void(Server&)>& effect) {
    const std::uint32_t server = treatment.server == kNoServer ? kGutter : treatment.server;
    const bool is_withheld = server != kGutter && !proxy.logs.at(server).missed.empty() &&
                             !(is_write && (treatment.is_settling || made->version == 0));
    if (is_withheld || (server == kGutter && options_.on_down != backend::OnDown::Pool)) {
      made->has_failed = true;
      end_part(made, is_write);
      return;
    }
    send(proxy, server, effect, [this, &proxy, server, made, is_write](bool has_run) {
      made->has_failed = !has_run;
      if (server != kGutter) {
        note_outcome(proxy, server, has_run, is_write ? &made->key : nullptr);
      }
      end_part(made, is_write);
    });
  }

  void note_outcome(Proxy& proxy, std::uint32_t server, bool has_run, const std::string* written) {
    Watch& kept = proxy.watches[server];
    if (has_run) {
      kept.health->on_reply();
      return;
    }
    if (written != nullptr) {
      proxy.logs.at(server).missed.insert(*written);
    }
    if (kept.health->on_failure(now_, delay()) &&
        kept.watch.on_failures(now_) == ServerWatch::Change::Fallen) {
      kept.fell_at = now_;
      publish(proxy);
    }
  }

  void read(Proxy& proxy, const std::shared_ptr<Request>& made) {
    const KeyTreatment treatment = treat(proxy, made->key, KeyAccess::Read);
    counts_.unsettled += treatment.is_settling ? 1 : 0;
    if (treatment.action != Action::Send) {
      end_part(made, false);
      return;
    }
    send_main(proxy, treatment, made, false, [this, made](Server& server) {
      if (const auto found = server.values.find(made->key); found != server.values.end()) {
        ++(allowed_[made->key].contains(found->second) ? counts_.hits : counts_.wrong);
      }
    });
  }

  void write(Proxy& proxy, const std::shared_ptr<Request>& made) {
    const std::string& key = made->key;
    const KeyTreatment treatment =
        treat(proxy, key, made->version == 0 ? KeyAccess::Delete : KeyAccess::Overwrite);
    if (treatment.is_leftover) {
      ++counts_.diverted;
      (treatment.server == kNoServer ? proxy.logs.at(treatment.home).in_gutter
                                     : proxy.logs.at(treatment.server).of_others)
          .insert(key);
    }
    for (const std::uint32_t copy : treatment.copies()) {
      if (is_absent(proxy, copy)) {
        proxy.logs.at(copy).missed.insert(key);
        continue;
      }
      ++made->open;
      send(
          proxy, copy == kNoServer ? kGutter : copy,
          [key](Server& server) { server.values.erase(key); },
          [this, &proxy, copy, made](bool has_run) {
            if (copy != kNoServer) {
              note_outcome(proxy, copy, has_run, &made->key);
            }
            end_part(made, true);
          });
    }
    send_main(proxy, treatment, made, true, [made](Server& server) {
      if (made->version == 0) {
        server.values.erase(made->key);
      } else {
        server.values[made->key] = made->version;
      }
    });
  }

  std::mt19937 random_;
  Without without_;
  backend::PoolOptions options_;
  base::SteadyTime now_ = base::SteadyTime() + std::chrono::hours(1);
  std::multimap<base::SteadyTime, std::function<void()>> events_;
  std::map<std::vector<bool>, Diversion::PlacementPtr> placements_;
  std::array<Server, kServers + 1> servers_;
  std::array<Proxy, kProxies> proxies_;
  std::size_t idle_proxy_ = kProxies;
  std::map<std::string, std::set<int>> allowed_;  // The versions that a read of each key may find.
  int last_version_ = 0;
  bool are_short_ = false;
  Counts counts_;
};

constexpr std::uint32_t kSeeds = 200;

TEST(DivertingFleet, NeverReadsAReplacedValueAndForgetsItsKeysAfterwards) {
  int diverted = 0;
  for (std::uint32_t seed = 0; seed < kSeeds; ++seed) {
    Fleet fleet(seed, Without::Nothing);
    const Counts counts = fleet.run();
    EXPECT_EQ(counts.wrong, 0) << "seed " << seed;
    EXPECT_GT(counts.hits, 100) << "seed " << seed;
    EXPECT_FALSE(fleet.has_logged_keys()) << "seed " << seed;
    diverted += counts.diverted;
  }
  EXPECT_GT(diverted, 10 * static_cast<int>(kSeeds));
}

TEST(DivertingFleet, RemembersNothingWithoutAnOutage) {
  Fleet fleet(1, Without::Nothing);
  EXPECT_EQ(fleet.run(0).diverted, 0);
  EXPECT_FALSE(fleet.has_logged_keys());
}

TEST(DivertingFleet, NeitherDivertsNorSettlesInAShortOutage) {
  for (const std::uint32_t seed : {1U, 2U, 3U, 4U, 6U, 7U, 8U, 9U}) {  // These have a restart_wait.
    const Counts counts = Fleet(seed, Without::Nothing).run(kOutages, true);
    EXPECT_EQ(counts.wrong, 0) << "seed " << seed;
    EXPECT_EQ(counts.diverted, 0) << "seed " << seed;
    EXPECT_EQ(counts.unsettled, 0) << "seed " << seed;
  }
}

TEST(SettleTime, GrowsWithTheOutageUpToTheReplayOfAFullLog) {
  const backend::PoolOptions pool;
  EXPECT_EQ(settle_time(pool, pool.restart_wait), Millis(1500));
  EXPECT_EQ(settle_time(pool, pool.restart_wait + Millis(2000)), Millis(2500));
  EXPECT_EQ(settle_time(pool, std::chrono::hours(1)), Millis(5500));
}

TEST(DivertingFleet, ReadsAReplacedValueWithoutAnyOneRule) {
  for (const Without without :
       {Without::Settling, Without::DeleteOnOwner, Without::DeleteOnSubstitute,
        Without::SecondDelete, Without::PromptReturn, Without::Doubt, Without::LogOnDisk,
        Without::RestartWait, Without::FirstSettling}) {
    std::uint32_t seed = 0;
    while (seed < kSeeds && Fleet(seed, without).run().wrong == 0) {
      ++seed;
    }
    EXPECT_LT(seed, kSeeds) << "no read is wrong without rule " << static_cast<int>(without);
  }
}

}  // namespace
}  // namespace kvferry::pool::diversion_sim_test
