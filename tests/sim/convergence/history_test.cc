// The history's check is the simulation's judge, so these tests show that it convicts.
#include "tests/sim/convergence/history.h"

#include <string>

#include <gtest/gtest.h>

namespace kvferry::convergence::sim::history_test {
namespace {

using Effect = History::Effect;

class ConvergenceHistory : public ::testing::Test {
 protected:
  ConvergenceHistory() { history_.restart(key_, {{old_}}); }

  Element begin(Effect effect, Scope scope = 1) {
    const Element element = history_.new_element();
    history_.add(key_,
                 {.effect = effect, .element = element, .scope = scope, .began = history_.tick()});
    return element;
  }
  History::Change& change(Element element) { return *history_.find(key_, element); }
  Element write(Effect effect, Scope scope = 1) {
    const Element element = begin(effect, scope);
    change(element).acknowledged = history_.tick();
    return element;
  }
  bool allows(const Elements& value, Scope scope = kEverywhere) const {
    History history = history_;
    history.observe(
        key_, {.value = value, .scope = scope, .began = history.tick(), .ended = history.tick()});
    return history.check().empty();
  }

  const std::string key_ = "key";
  History history_;
  const Element old_ = history_.new_element();
};

TEST_F(ConvergenceHistory, AcknowledgedAppendsAppearOnceAndInOrder) {
  const Element first = write(Effect::Append);
  const Element second = write(Effect::Append);
  EXPECT_TRUE(allows({old_, first, second}));
  EXPECT_FALSE(allows({old_, second}));
  EXPECT_FALSE(allows({first, second}));
  EXPECT_FALSE(allows({old_, second, first}));
  EXPECT_FALSE(allows({old_, first, second, second}));
}

TEST_F(ConvergenceHistory, AnUnacknowledgedWriteIsOptionalUnlessItWasRefused) {
  const Element element = begin(Effect::Append);
  EXPECT_TRUE(allows({old_}));
  EXPECT_TRUE(allows({old_, element}));
  change(element).is_refused = true;
  EXPECT_FALSE(allows({old_, element}));
}

TEST_F(ConvergenceHistory, OnlyALaterOrConcurrentOverwriteReplacesAWrite) {
  const Element earlier = write(Effect::Set);
  const Element concurrent = begin(Effect::Set);
  const Element last = write(Effect::Set);
  EXPECT_TRUE(allows({last}));
  EXPECT_TRUE(allows({concurrent}));
  EXPECT_FALSE(allows({earlier}));
  EXPECT_FALSE(allows({}));
}

TEST_F(ConvergenceHistory, DeletedElementsStayDeleted) {
  const Element element = write(Effect::Append);
  write(Effect::Delete);
  EXPECT_TRUE(allows({}));
  EXPECT_FALSE(allows({old_}));
  EXPECT_FALSE(allows({element}));
  history_.restart(key_, {Elements{}});
  EXPECT_FALSE(allows({old_}));
}

TEST_F(ConvergenceHistory, AValueExtendsTheReplyOfEachAppendInIt) {
  const Element unknown = begin(Effect::Append);
  const Element element = write(Effect::Append);
  change(element).reply = {old_, element};
  EXPECT_TRUE(allows({old_, element, unknown}));
  EXPECT_FALSE(allows({old_, unknown, element}));
}

TEST_F(ConvergenceHistory, WritesOfDifferentDatacentersAreNotOrdered) {
  const Element here = write(Effect::Set, 1);
  EXPECT_TRUE(allows({old_}, 2));
  EXPECT_FALSE(allows({old_}, 1));
  const Element there = write(Effect::Append, 2);
  EXPECT_TRUE(allows({here}));
  EXPECT_TRUE(allows({old_, there}));
}

}  // namespace
}  // namespace kvferry::convergence::sim::history_test
