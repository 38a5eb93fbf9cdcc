kvferry_library(call
  SOURCES call.cc subscriptions.cc target.cc tracer.cc key_path.cc key_watch.cc
  HEADERS
    answerer.h
    call.h
    channel_table.h
    explanation.h
    failure.h
    key_changes.h
    key_path.h
    key_watch.h
    redis_logins.h
    redis_pin.h
    relay.h
    reordering.h
    subscriptions.h
    target.h
    tracer.h
    wide_get.h
  DEPS base memcache resp redis_commands
  TESTS call_test.cc subscriptions_test.cc target_test.cc key_path_test.cc)
