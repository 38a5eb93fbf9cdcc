kvferry_library(http DEPS base)
