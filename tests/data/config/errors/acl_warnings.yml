kvferry:
  users:
    - "user default on >hunter2 ~* +@all"
  lua: {file: routes.lua, listen: 127.0.0.1:1}
