// CheckedPools: the memcached pools and rings of the YAML file, as scripts send to them.
//
// These pools trust the session to have refused unsafe lines. A script can edit a line afterwards,
// or compose its own, so its requests are checked again on their way in.
//
// Threads: one worker.
#pragma once

#include <map>

#include "call/call.h"
#include "call/target.h"
#include "protocol/memcache/request.h"

namespace kvferry::lua {

class CheckedPools {
 public:
  /// Returns a target that passes safe memcached requests to `pool`, and refuses the others. It
  /// lives as long as this object, and `pool` must do so too.
  call::Target* checked(call::Target& pool);

 private:
  class Checked final : public call::Target {
   public:
    explicit Checked(call::Target& pool) : pool_(pool) {}

    using call::Target::send;
    void send(call::Call& call, const memcache::Request& request) override;

   private:
    call::Target& pool_;
  };

  std::map<const call::Target*, Checked> by_pool_;
};

}  // namespace kvferry::lua
