#include "core/protocol/memcache/effect.h"

#include <gtest/gtest.h>

namespace kvferry::memcache::effect_test {
namespace {

using base::Effect;

TEST(MemcacheEffect, FollowsTheCommandAndItsFlags) {
  const struct {
    Command command;
    const char* request;
    Effect effect;
  } table[] = {
      {Command::Get, "get a b\r\n", Effect::Read},
      {Command::Gets, "gets a\r\n", Effect::Read},
      {Command::Me, "me a\r\n", Effect::Read},
      {Command::Mg, "mg a\r\n", Effect::Read},
      {Command::Mg, "mg NRT v t f k u O12\r\n", Effect::Read},
      {Command::Mg, "mg a v\r\nmg b T1\r\n", Effect::Read},
      {Command::Mg, "mg a v N30\r\n", Effect::Write},
      {Command::Mg, "mg a R30 v\r\n", Effect::Write},
      {Command::Mg, "mg a  T30\r\n", Effect::Write},
      {Command::Mg, "mg a E7\n", Effect::Write},
      {Command::Set, "set a 0 0 1\r\nx\r\n", Effect::IdempotentWrite},
      {Command::Delete, "delete a\r\n", Effect::IdempotentWrite},
      {Command::Gat, "gat 10 a\r\n", Effect::IdempotentWrite},
      {Command::Add, "add a 0 0 1\r\nx\r\n", Effect::Write},
      {Command::Append, "append a 0 0 1\r\nx\r\n", Effect::Write},
      {Command::Incr, "incr a 1\r\n", Effect::Write},
      {Command::Cas, "cas a 0 0 1 7\r\nx\r\n", Effect::Write},
      {Command::Ms, "ms a 1\r\nx\r\n", Effect::Write},
      {Command::Unknown, "what\r\n", Effect::Write},
  };
  for (const auto& row : table) {
    EXPECT_EQ(effect_of(row.command, row.request), row.effect) << row.request;
  }
}

}  // namespace
}  // namespace kvferry::memcache::effect_test
