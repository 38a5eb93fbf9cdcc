#include "ring/members/messages.h"

#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "ring/model/codec.h"
#include "tests/unit/ring/members/lists.h"

namespace kvferry::convergence::members::messages_test {
namespace {

using ::testing::HasSubstr;

Hello sound_hello() {
  return {.clock = {1, 2}, .entry = test::entry('a'), .list = test::list_of("abc")};
}

std::string problem_of(const std::string& bytes) {
  const base::Result<Hello> hello = parse_hello(bytes);
  return hello ? "" : hello.error().text();
}

TEST(Hello, EveryTruncationIsRejected) {
  const std::string bytes = encode(sound_hello());
  EXPECT_EQ(problem_of(bytes), "");
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_THAT(problem_of(bytes.substr(0, size)), HasSubstr("incomplete")) << size;
  }
}

TEST(Hello, OnlyALaterFormatMayAppendFields) {
  Hello hello = sound_hello();
  hello.profile.emplace();
  hello.trace.emplace();
  EXPECT_THAT(problem_of(encode(hello) + "x"), HasSubstr("length"));
  ++hello.format;
  EXPECT_EQ(problem_of(encode(hello) + "x"), "");
}

TEST(Hello, TheFlagsSayThatThePortReportsRoles) {
  Hello hello = sound_hello();
  hello.profile.emplace();
  hello.trace.emplace();
  EXPECT_FALSE(parse_hello(encode(hello)).value().client_ports.reports_roles);
  hello.format = kFlagsHelloFormat;
  hello.flags = kReportsRolesFlag;
  EXPECT_TRUE(parse_hello(encode(hello)).value().client_ports.reports_roles);
}

TEST(Hello, AFlagAnnouncesTheClusterPort) {
  Hello hello = sound_hello();
  hello.profile.emplace();
  hello.trace.emplace();
  hello.format = kFlagsHelloFormat;
  hello.flags = kClusterPortFlag;
  EXPECT_THAT(problem_of(encode(hello)), HasSubstr("incomplete"));
  hello.cluster_port = {std::string(kAddressBytesMax, 'h'), 8105};
  EXPECT_EQ(parse_hello(encode(hello)).value().client_ports.cluster, hello.cluster_port);
  hello.cluster_port->host += 'h';
  EXPECT_THAT(problem_of(encode(hello)), HasSubstr("address of more than"));
}

TEST(Hello, AProfileHasLimits) {
  Hello hello = sound_hello();
  hello.trace.emplace();
  Profile& profile = hello.profile.emplace();
  profile.servers.resize(kProfileServersMax);
  EXPECT_EQ(parse_hello(encode(hello)).value().profile, hello.profile);
  profile.servers.emplace_back();
  EXPECT_THAT(problem_of(encode(hello)), HasSubstr("too many servers"));
  profile = {.hash_tag = std::string(kAddressBytesMax + 1, 'x')};
  EXPECT_THAT(problem_of(encode(hello)), HasSubstr("too long a name"));
}

TEST(Hello, AnAddressHasALimit) {
  Hello hello = sound_hello();
  hello.dialed.assign(kAddressBytesMax, 'x');
  EXPECT_EQ(problem_of(encode(hello)), "");
  hello.dialed += 'x';
  EXPECT_THAT(problem_of(encode(hello)), HasSubstr("1024 bytes"));
}

TEST(Hello, ASenderNeedsTokensAndAProcess) {
  std::vector<Hello> hellos(2, sound_hello());
  hellos[0].entry.tokens.clear();
  hellos[1].clock.origin = 0;
  for (const Hello& hello : hellos) {
    EXPECT_THAT(problem_of(encode(hello)), HasSubstr("no valid process, role or tokens"));
  }
}

TEST(Hello, AMalformedListIsNamed) {
  std::vector<Hello> hellos(7, sound_hello());
  hellos[0].list.version.ring_id = 0;
  hellos[1].list.version.generation = 0;
  std::swap(hellos[2].list.members[0], hellos[2].list.members[1]);
  hellos[3].list.members[1] = hellos[3].list.members[0];
  hellos[4].list.members[0].entry.rack = "other";
  hellos[5].list.members[0].address.clear();
  for (ListedMember& member : hellos[6].list.members) {
    member.entry.member_state = MemberState::Leaving;
  }
  for (std::size_t i = 0; i < hellos.size(); ++i) {
    EXPECT_THAT(problem_of(encode(hellos[i])), HasSubstr("list of members")) << i;
  }
}

TEST(ListProposal, ItsListMustBeTheNextGenerationOfTheSameRing) {
  Proposal proposal{.base = test::list_of("a").version, .ballot = {1, 1}};
  EXPECT_TRUE(is_valid(proposal, 0));
  proposal.list = test::list_of("ab");
  EXPECT_FALSE(is_valid(proposal, 0));
  ++proposal.list.version.generation;
  EXPECT_TRUE(is_valid(proposal, 0));
  ++proposal.list.version.ring_id;
  EXPECT_FALSE(is_valid(proposal, 0));
}

}  // namespace
}  // namespace kvferry::convergence::members::messages_test
