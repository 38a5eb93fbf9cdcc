/* A Redis module whose commands are unknown to kvferry. It declares the few functions of the module interface itself. */

typedef int (*Lookup)(const char *name, void *address);
typedef int (*Handler)(void *context, void **words, int count);

static void *(*call)(void *context, const char *command, const char *format, ...);
static void (*free_reply)(void *reply);
static int (*reply_with_text)(void *context, const char *text);

/* STANDIN.MSET key value [key value ...] */
static int set_pairs(void *context, void **words, int count) {
  for (int key = 1; key + 1 < count; key += 2) {
    free_reply(call(context, "SET", "!ss", words[key], words[key + 1]));
  }
  return reply_with_text(context, "OK");
}

/* STANDIN.SEARCH reads without naming a key, as FT.SEARCH does. */
static int search(void *context, void **words, int count) {
  return reply_with_text(context, "FOUND");
}

#ifdef WITH_REDIS_8_12
static int (*reply_with_array)(void *context, long length);
static int (*reply_with_number)(void *context, long long number);

/* SPEXPIRETIME key MEMBERS 1 member. Each member of each set has a lifetime. */
static int report_lifetime(void *context, void **words, int count) {
  reply_with_array(context, 1);
  return reply_with_number(context, 4102444800000);
}
#endif

int RedisModule_OnLoad(void *context) {
  const Lookup look_up = *(Lookup *)context;
  void (*set_attributes)(void *context, const char *name, int version, int interface_version);
  int (*add_command)(void *context, const char *name, Handler handler, const char *flags, int first, int last, int step);
  look_up("RedisModule_Call", &call);
  look_up("RedisModule_FreeCallReply", &free_reply);
  look_up("RedisModule_ReplyWithSimpleString", &reply_with_text);
  look_up("RedisModule_SetModuleAttribs", &set_attributes);
  look_up("RedisModule_CreateCommand", &add_command);
  set_attributes(context, "standin", 1, 1);
#ifdef WITH_REDIS_8_12
  look_up("RedisModule_ReplyWithArray", &reply_with_array);
  look_up("RedisModule_ReplyWithLongLong", &reply_with_number);
  add_command(context, "spexpiretime", report_lifetime, "readonly", 1, 1, 1);
  /* These only store their first argument, which shows that they have run. */
  const char *writes[] = {"bless", "himport", "saddex", "sexpire", "sexpireat", "spexpire", "spexpireat"};
  for (unsigned i = 0; i < sizeof writes / sizeof *writes; ++i) {
    add_command(context, writes[i], set_pairs, "write", 1, 1, 1);
  }
#endif
  add_command(context, "standin.search", search, "readonly", 0, 0, 0);
  return add_command(context, "standin.mset", set_pairs, "write", 1, -1, 2);
}
