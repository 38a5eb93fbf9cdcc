// One host's file only proposes: it neither adds a phantom member nor founds a second ring.
#include <cstdint>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/members/rig.h"

namespace kvferry::convergence::members::files_test {
namespace {

using test::addition;
using test::hello_of;
using test::list_of;
using test::newcomer;
using test::restarted;
using test::Rig;
using ::testing::HasSubstr;

std::string all_notices(const Rig& rig) {
  std::string texts;
  for (const Notice& notice : rig.node.notices().all()) {
    texts += notice.text + "\n";
  }
  return texts;
}

Change commanded(Change change) {
  change.is_commanded = true;
  return change;
}

TEST(FurtherMember, IsAddedAloneInItsGeneration) {
  Rig rig(list_of("abc"));
  for (const char rack : {'x', 'y'}) {
    Hello hello = newcomer(rack, list_of("abc"));
    hello.clock.origin = static_cast<unsigned char>(rack);
    rig.seeds[rack] = std::string(1, rack);
    rig.start(rig.seeds[rack], hello);
  }
  rig.run(3'000);
  EXPECT_EQ(rig.node.list().members.size(), 5U);
  EXPECT_EQ(rig.node.list().version.generation, 3U);
}

TEST(FurtherMember, WaitsForThePresentOnesButAReplacementDoesNot) {
  Rig rig(list_of("abc"));
  rig.host.delay = "another one is copying";
  rig.start("x", newcomer('x', list_of("abc")));
  ASSERT_TRUE(rig.node.request(commanded(addition('x', "x"))));
  rig.run();
  EXPECT_EQ(rig.address_of('x'), "");
  EXPECT_THAT(all_notices(rig), HasSubstr("another one is copying"));

  rig.stop('c');
  Hello successor = newcomer('c', list_of("abc"));
  ++successor.clock.origin;
  rig.start("new", successor);
  ASSERT_TRUE(rig.node.request(commanded(addition('c', "new"))));
  rig.run();
  EXPECT_EQ(rig.address_of('c'), "new");

  rig.host.delay.clear();
  rig.run();
  EXPECT_EQ(rig.address_of('x'), "x");
}

TEST(FurtherMember, IsNotAdmittedAtAMembersAddressInAnySpelling) {
  for (const std::string address : {"c", "another name of c"}) {
    Rig rig(list_of("abc"));
    rig.start("c", newcomer('x', list_of("abc")));
    rig.start(address, newcomer('x', list_of("abc")));
    rig.seeds['x'] = address;
    ASSERT_TRUE(rig.node.request(commanded(addition('x', address))));
    rig.run();
    EXPECT_EQ(rig.node.list(), list_of("abc")) << address;
    EXPECT_THAT(all_notices(rig), HasSubstr("dc/c/0 at c answers as dc/x/0"));
    EXPECT_THAT(all_notices(rig), HasSubstr("the address or the store of the member dc/c/0"));
    EXPECT_EQ(rig.node.notices().condition_at(test::id('c')), Condition::Mismatched);
  }
}

TEST(FurtherMember, NeedsACommandIfItHasAMembersStore) {
  Rig rig(list_of("abc"));
  rig.stop('c');
  Hello hello = newcomer('x', list_of("abc"));
  hello.profile = Profile{.store_held_at = "c"};
  rig.start("x", hello);
  rig.seeds['x'] = "x";
  rig.run();
  EXPECT_EQ(rig.address_of('x'), "");

  ASSERT_TRUE(rig.node.request(commanded(addition('x', "x"))));
  rig.run();
  EXPECT_EQ(rig.address_of('x'), "x");
}

TEST(FurtherMember, IsToldWhichOfItsSettingsDiffer) {
  Rig rig(list_of("abc"));
  Hello hello = newcomer('x', list_of("abc"));
  hello.can_join = false;
  hello.profile = Profile{.hash = 1, .hash_tag = "{}"};
  rig.start("x", hello);
  rig.seeds['x'] = "x";
  rig.run();
  EXPECT_THAT(all_notices(rig), HasSubstr("it has another hash and hash_tag; correct its file"));
}

TEST(MovedMember, GetsItsPlaceByACommandThatTheSeedsDoNotRepeat) {
  Rig rig(list_of("abc"));
  rig.stop('c');
  rig.start("moved", restarted(hello_of('c', list_of("abc"))));
  ASSERT_TRUE(rig.node.request(commanded(addition('c', "moved"))));
  rig.run();
  EXPECT_EQ(rig.address_of('c'), "moved");
}

/// Returns the role of a node without seeds after `caller` has called it.
Role role_after_call(const Hello& caller, bool began_empty) {
  Rig rig("");
  rig.node.on_store_opened(nullptr, true, false, !began_empty);
  rig.call(caller);
  rig.run();
  return rig.node.role();
}

Hello call_to_member(bool is_listed) {
  Hello hello = hello_of('b', list_of("ab"));
  hello.profile = Profile{.lists_receiver = is_listed};
  return hello;
}

TEST(LoneNode, StaysOutOnlyIfItBeganEmptyAndARingListsIt) {
  EXPECT_EQ(role_after_call(call_to_member(true), true), Role::Unconfirmed);
  EXPECT_EQ(role_after_call(call_to_member(true), false), Role::Member);
  EXPECT_EQ(role_after_call(call_to_member(false), true), Role::Member);
}

TEST(LoneNode, StaysOutWithoutFurtherCallsUntilItsSeedsNameTheRing) {
  Rig rig("");
  rig.open_empty();
  rig.call(call_to_member(true));
  rig.run(10'000);
  rig.node.tick();
  rig.run();
  EXPECT_THAT(all_notices(rig), HasSubstr("its seeds name no other member"));

  rig.seeds['b'] = "b";
  rig.start("b", call_to_member(true));
  rig.run();
  EXPECT_EQ(rig.node.role(), Role::Member);
  EXPECT_EQ(rig.node.list(), list_of("ab"));
}

TEST(OwnProfile, SaysWhetherTheReceiverIsAMember) {
  Rig rig(list_of("abc"));
  EXPECT_TRUE(rig.call(hello_of('b', list_of("abc"))).profile.value_or(Profile()).lists_receiver);
}

}  // namespace
}  // namespace kvferry::convergence::members::files_test
