kvferry_library(admin DEPS base net http)
