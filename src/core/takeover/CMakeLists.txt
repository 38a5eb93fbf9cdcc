kvferry_library(takeover DEPS base net)
