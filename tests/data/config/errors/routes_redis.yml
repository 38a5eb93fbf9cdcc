m: {listen: "h:1", timeout: 400, servers: ["h:2:1"]}
r: {redis: true, listen: "h:4", timeout: 400, servers: ["h:2:1"]}
kvferry:
  routes:
    - {name: a, listen: "h:3", default: m, protocol: redis}
    - {name: b, listen: "h:5", default: r}
    - {name: c, listen: "h:6", default: {hash: {children: [r]}}, protocol: redis}
