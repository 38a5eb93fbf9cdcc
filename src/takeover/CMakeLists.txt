kvferry_library(takeover
  SOURCES
    channel.cc
    messages.cc
    successor_process.cc
  HEADERS
    channel.h
    client_state.h
    messages.h
    successor_process.h
  DEPS base net
  TESTS
    channel_test.cc
    messages_test.cc)
