kvferry_library(http
  SOURCES
    request.cc
    response.cc
    response_parser.cc
  HEADERS
    field_text.h
    request.h
    response.h
    response_parser.h
  DEPS base
  TESTS
    request_test.cc
    response_parser_test.cc
    response_test.cc)
