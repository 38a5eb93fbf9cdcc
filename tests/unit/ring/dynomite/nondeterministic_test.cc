#include "ring/dynomite/nondeterministic.h"

#include <gtest/gtest.h>

#include "tests/unit/ring/dynomite/ring_request.h"

namespace kvferry::ring::nondeterministic_test {
namespace {

bool is_refused(std::string_view text) {
  return !divergence_refusal(RingRequest(read_words(text)).request()).empty();
}

TEST(Nondeterministic, RefusesStreamOptionsThatItDoesNotKnow) {
  for (const std::string_view text :
       {"XADD s IDMP p 1 * a b", "XADD s IDMPAUTO p * a b", "XADD s MAXLEN 5 FUTURE 1-1 a b",
        "XTRIM s MAXLEN 5 FUTURE", "XTRIM s MAXLEN ~", "XREADGROUP GROUP g c CLAIM 9 STREAMS s >",
        "XREADGROUP GROUP g c FUTURE STREAMS s >"}) {
    EXPECT_TRUE(is_refused(text)) << text;
  }
}

TEST(Nondeterministic, AcceptsKnownOptionsAndAnyFieldsAfterTheId) {
  for (const std::string_view text :
       {"XADD s 5 IDMP *", "XADD s NOMKSTREAM KEEPREF MINID = 3 5-* a b", "XTRIM s MAXLEN 5 ACKED",
        "XTRIM s MAXLEN", "XREADGROUP GROUP claim claim COUNT 1 NOACK STREAMS claim >"}) {
    EXPECT_FALSE(is_refused(text)) << text;
  }
}

}  // namespace
}  // namespace kvferry::ring::nondeterministic_test
