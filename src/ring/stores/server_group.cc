#include "ring/stores/server_group.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "core/base/check.h"
#include "core/base/number_text.h"
#include "ring/model/audit.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/ring_time.h"

namespace kvferry::convergence {

static_assert(StoreOutcome::Done < StoreOutcome::Rejected &&
                  StoreOutcome::Rejected < StoreOutcome::Failed,
              "the outcome of several parts is their maximum");

ServerGroup::ServerGroup(const StoreContext& context, const StorePlace& place)
    : layout_(context.options, place), order_(layout_.server_count()) {
  for (std::size_t i = 0; i < layout_.server_count(); ++i) {
    if (place.durable != nullptr) {
      servers_.push_back(make_durable_store(context, place));
    } else if (place.pool == nullptr) {
      servers_.push_back(make_embedded_store(context, place));
    } else if (context.options.is_redis) {
      servers_.push_back(make_redis_store(context, *place.pool, i));
    } else {
      servers_.push_back(make_memcached_store(context, *place.pool, i));
    }
  }
}

template <typename Result>
ServerGroup::Gathering<Result> ServerGroup::gather(std::size_t server_count, Result initial,
                                                   Done<Result> done) {
  KVF_CHECK(server_count != 0);
  Gathering<Result> gathering{std::make_shared<Result>(std::move(initial)),
                              std::make_shared<CallbackOrder::Operation>()};
  gathering.operation->server_count = server_count;
  gathering.operation->finish = [result = gathering.result, finish = std::move(done)]() mutable {
    finish(std::move(*result));
  };
  return gathering;
}

void ServerGroup::inspect(std::span<const std::string> keys, Detail detail, Done<Inspection> done) {
  if (const std::optional<std::size_t> index = server_of_all(layout_, keys)) {
    inspect_in_ring_time(*servers_[*index], keys, detail, in_turn(*index, std::move(done)));
    return;
  }
  std::vector<std::vector<std::size_t>> positions(servers_.size());
  std::size_t server_count = 0;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    std::vector<std::size_t>& own = positions[layout_.server_of(keys[i])];
    server_count += own.empty() ? 1U : 0U;
    own.push_back(i);
  }
  const Gathering<Inspection> whole =
      gather(server_count,
             Inspection{.outcome = StoreOutcome::Done, .keys = std::vector<KeyState>(keys.size())},
             std::move(done));
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    std::vector<std::string> own_keys;
    for (const std::size_t position : positions[index]) {
      own_keys.push_back(keys[position]);
    }
    if (own_keys.empty()) {
      continue;
    }
    inspect_in_ring_time(*servers_[index], own_keys, detail,
                         [this, index, whole, own = std::move(positions[index])](Inspection part) {
                           whole.result->outcome = std::max(whole.result->outcome, part.outcome);
                           if (!part.reply.empty()) {
                             whole.result->reply = std::move(part.reply);
                           }
                           for (std::size_t i = 0; i < part.keys.size(); ++i) {
                             whole.result->keys[own.at(i)] = part.keys[i];
                           }
                           order_.on_arrival(index, whole.operation);
                         });
  }
}

void ServerGroup::load(const std::string& key, const LoadOptions& load_options, Done<Loaded> done) {
  const std::size_t index = layout_.server_of(key);
  load_in_ring_time(*servers_[index], key, load_options, in_turn(index, std::move(done)));
}

void ServerGroup::install(const std::string& key, const Item& item, Done<StoreOutcome> done) {
  const std::size_t index = layout_.server_of(key);
  install_in_ring_time(*servers_[index], key, item, in_turn(index, std::move(done)));
}

template <typename Element, typename Name, typename Result, typename Start>
void ServerGroup::divide_wave(std::vector<Element> elements, Name name, WaveDone<Result> done,
                              Start start) {
  if (servers_.size() == 1) {
    start(*servers_.front(), std::move(elements), std::move(done));
    return;
  }
  struct Share {
    std::vector<Element> elements;
    std::vector<std::size_t> positions;
  };
  std::map<std::size_t, Share> shares;
  for (std::size_t i = 0; i < elements.size(); ++i) {
    Share& share = shares[layout_.server_of(std::invoke(name, elements[i]))];
    share.elements.push_back(std::move(elements[i]));
    share.positions.push_back(i);
  }
  const auto wave = OpenWave<Result>::start(shares.size(), std::move(done));
  for (auto& [index, share] : shares) {
    auto on_key = [this, server = index, wave, positions = std::move(share.positions)](
                      std::size_t at, Result&& result) {
      in_turn<Result>(server, [wave, position = positions[at]](Result&& due) {
        wave->report(position, std::move(due));
      })(std::move(result));
    };
    auto on_end = [this, server = index, wave] {
      in_turn<bool>(server, [wave](bool /*has_ended*/) { wave->end_part(); })(true);
    };
    start(*servers_[index], std::move(share.elements),
          WaveDone<Result>{std::move(on_key), std::move(on_end)});
  }
}

void ServerGroup::load_wave(std::vector<std::string> keys, const LoadOptions& load_options,
                            WaveDone<Loaded> done) {
  divide_wave(
      std::move(keys), std::identity(), std::move(done),
      [&load_options](ServerStore& server, std::vector<std::string> own, WaveDone<Loaded> part) {
        load_wave_in_ring_time(server, std::move(own), load_options, std::move(part));
      });
}

void ServerGroup::install_wave(std::vector<KeyedItem> items, WaveDone<StoreOutcome> done) {
  divide_wave(std::move(items), &KeyedItem::key, std::move(done), install_wave_in_ring_time);
}

void ServerGroup::stage(const std::string& key, const Piece& piece, Done<StoreOutcome> done) {
  const std::size_t index = layout_.server_of(key);
  stage_in_ring_time(*servers_[index], key, piece, in_turn(index, std::move(done)));
}

void ServerGroup::list(std::span<const std::uint16_t> segments, Done<Listing> done) {
  if (servers_.size() == 1) {
    servers_.front()->list(segments, std::move(done));
    return;
  }
  const Gathering<Listing> whole =
      gather(servers_.size(), Listing{.outcome = StoreOutcome::Done}, std::move(done));
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    servers_[index]->list(segments, [this, index, whole](const Listing& part) {
      whole.result->outcome = std::max(whole.result->outcome, part.outcome);
      std::ranges::copy_if(
          part.records, std::back_inserter(whole.result->records),
          [&](const Record& record) { return layout_.server_of(record.key) == index; });
      order_.on_arrival(index, whole.operation);
    });
  }
}

// The cursor consists of a server's index, a colon, and that server's own cursor, as in "1:384".
void ServerGroup::scan(const std::string& cursor, Done<ScanPage> done) {
  const std::size_t index =
      std::min<std::size_t>(base::leading_number(cursor), servers_.size() - 1);
  servers_[index]->scan(cursor.substr(cursor.find(':') + 1),
                        [this, index, finish = std::move(done)](ScanPage page) mutable {
                          std::erase_if(page.keys, [&](const std::string& key) {
                            return layout_.server_of(key) != index;
                          });
                          const std::size_t next = page.cursor.empty() ? index + 1 : index;
                          if (page.outcome == StoreOutcome::Done && next < servers_.size()) {
                            page.cursor = std::to_string(next) + ":" + page.cursor;
                          }
                          finish(std::move(page));
                        });
}

void ServerGroup::check_wipe(Done<FlushRefusals> done) {
  const Gathering<FlushRefusals> whole =
      gather(servers_.size(), FlushRefusals{.outcome = StoreOutcome::Done}, std::move(done));
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    servers_[index]->check_wipe([this, index, whole](const FlushRefusals& part) {
      FlushRefusals& all = *whole.result;
      all.outcome = std::max(all.outcome, part.outcome);
      if (!part.any.empty() && (all.any.empty() || all.is_failing)) {
        all.any = part.any;
        all.is_failing = part.is_failing;
      }
      all.flushall = all.flushall.empty() ? part.flushall : all.flushall;
      all.databases.insert(all.databases.end(), part.databases.begin(), part.databases.end());
      order_.on_arrival(index, whole.operation);
    });
  }
}

template <typename Start>
void ServerGroup::run_on_all(Done<StoreOutcome> done, Start start) {
  const Gathering<StoreOutcome> whole =
      gather(servers_.size(), StoreOutcome::Done, std::move(done));
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    start(index, [this, index, whole](StoreOutcome part) {
      *whole.result = std::max(*whole.result, part);
      order_.on_arrival(index, whole.operation);
    });
  }
}

void ServerGroup::save(std::span<const std::string> states, bool wipes, Done<StoreOutcome> done) {
  KVF_CHECK(states.size() == servers_.size());
  run_on_all(std::move(done), [&](std::size_t index, Done<StoreOutcome> on_part) {
    if (wipes) {
      servers_[index]->wipe(states[index], std::move(on_part));
    } else {
      servers_[index]->save(states[index], std::move(on_part));
    }
  });
}

void ServerGroup::clear(std::uint32_t database, std::string_view stamps, Done<StoreOutcome> done) {
  run_on_all(std::move(done), [&](std::size_t index, Done<StoreOutcome> on_part) {
    servers_[index]->clear(database, stamps, std::move(on_part));
  });
}

}  // namespace kvferry::convergence
