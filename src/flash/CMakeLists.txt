kvferry_library(flash
  HEADERS
    entry.h
    log.h
    options.h
    reader.h
  DEPS base)
