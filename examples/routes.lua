-- Gives the keys that begin with user/ a server of their own. README.md shows how to start it.
pools{
    main = { backends = { "127.0.0.1:11215" } },
    users = { backends = { "127.0.0.1:11216" } },
}
routes{
    map = { user = route_direct{ child = "users" } },
    default = route_direct{ child = "main" },
}
