// A pool of several fake backends, and keys that belong to each of them.
#pragma once

#include <string>
#include <vector>

#include "proxy/pool/memcache/pool.h"
#include "tests/unit/proxy/pool/memcache/placed_rig.h"

namespace kvferry::pool {

class MultiGetRig : public PlacedRig {
 protected:
  ~MultiGetRig() override {
    if (pool_) {
      pool_->shut();
    }
  }

  void make(std::size_t backends) {
    start(backends);
    pool_ = std::make_unique<Pool>(context(), snapshot_);
  }

  static std::string item(std::string_view key, std::string_view value) {
    return "VALUE " + std::string(key) + " 0 " + std::to_string(value.size()) + "\r\n" +
           std::string(value) + "\r\n";
  }
  test::Outcome& get(const std::vector<std::string>& keys, std::string_view command = "get") {
    std::string line(command);
    for (const std::string& text : keys) {
      line += " " + text;
    }
    line += "\r\n";
    const auto parsed = memcache::RequestParser(memcache::ParserLimits{}).parse(line);
    KVF_CHECK(parsed.is_done());
    test::Outcome& outcome = sink_.make(parsed.value().command);
    pool_->send(*outcome.call, parsed.value());
    return outcome;
  }
  std::unique_ptr<Pool> pool_;
};

}  // namespace kvferry::pool
