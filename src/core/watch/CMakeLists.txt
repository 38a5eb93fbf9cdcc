kvferry_library(watch DEPS base)
