kvferry_library(resp DEPS base)
