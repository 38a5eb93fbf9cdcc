/* hiredis, whose Debian package has no TLS. */
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Ends the program unless the reply to `command` is a text that contains `wanted`. */
static void expect(redisContext* connection, const char* command, const char* argument, const char* wanted) {
  redisReply* reply = redisCommand(connection, command, argument);
  if (reply == NULL || reply->type == REDIS_REPLY_ERROR || reply->str == NULL || strstr(reply->str, wanted) == NULL) {
    fprintf(stderr, "%s: %s\n", command, reply != NULL && reply->str != NULL ? reply->str : connection->errstr);
    exit(1);
  }
  freeReplyObject(reply);
}

int main(void) {
  redisContext* connection = redisConnect(getenv("HOST"), atoi(getenv("PORT")));
  if (*getenv("PASSWORD") != '\0') {
    expect(connection, "AUTH %s", getenv("PASSWORD"), "OK");
  }
  expect(connection, "SET hiredis %s EX 600", "two words", "OK");
  expect(connection, "GETDEL %s", "hiredis", "two words");
  expect(connection, "INFO", NULL, "redis_version:");
  redisFree(connection);
  return 0;
}
