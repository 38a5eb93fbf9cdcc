// The parts of the admin server's JSON that the page reads.

export type Counts = Record<string, number>;

export interface Listener {
  name: string;
  address: string;
  connections: number;
  commands: Record<string, { requests: number }>;
  errors: Counts;
  /** The number of requests in each bucket, under the bucket's upper bound. */
  latency_buckets_us: Counts;
}

export interface Backend {
  pool: string;
  label: string;
  address: string;
  state: string;
  /** Only backends of a pool with a topology source have these three. */
  role?: string;
  shard?: string;
  zone?: string;
  links: number;
  inflight: number;
  requests: number;
  hits?: number;
  misses?: number;
  errors: Counts;
  latency_us: { count: number; sum: number };
}

export interface Topology {
  pool: string;
  source: string;
  shards: number;
  slots_covered?: number;
  age_seconds: number;
  error: string;
}

/** /stats.json */
export interface Stats {
  process: {
    version: string;
    io: string;
    uptime_seconds: number;
    workers: number;
    draining: boolean;
    resident_memory_bytes: number;
    last_reload_error: string;
  };
  listeners: Listener[];
  backends: Backend[];
  /** The memcached backends of Lua scripts that have been read from. */
  script_backends?: { label: string; hits: number; misses: number }[];
  topologies?: Topology[];
  store: Counts;
}

export interface RingNode {
  address: string;
  datacenter: string;
  rack: string;
  self: boolean;
  state: string;
}

export interface Member {
  name: string;
  address: string;
  state: string;
  behind_seconds: number | null;
  synced_age_seconds: number | null;
  records: number;
  hint_bytes: number;
}

/** /ring.json */
export interface Ring {
  nodes: (RingNode & { share_ppm: number; missed_writes: number })[];
  read_consistency?: string;
  write_consistency?: string;
  report?: { blocked_by: string; members: Member[] } | null;
}

export interface KeyPath {
  listener: string;
  steps: string;
  pool: string;
  key: string;
  target: "backend" | "ring" | "store" | "route" | "random" | "none";
  hashed?: string;
  hash?: string;
  hash_function?: string;
  reason?: string;
  gutter?: string;
  backend?: { label: string; address: string; state: string };
  read_replicas?: string[];
  replicas?: RingNode[];
}

/** /explain */
export interface Explanation {
  key: string;
  script: boolean;
  paths: KeyPath[];
}

export interface SampledKey {
  pool: string;
  key: string | null;
  key_hash: string;
}

export interface KeyList<Key> {
  enabled: boolean;
  sampling: number;
  expose_keys: boolean;
  keys: Key[];
}

/** /hotkeys */
export type HotKeys = KeyList<SampledKey & { requests_per_second: number; share: number }>;

/** /bigkeys */
export type BigKeys = KeyList<SampledKey & { bytes: number; command: string; seen_at: number }>;

/** /slowlog */
export interface SlowLog {
  threshold_us: number;
  total: number;
  expose_keys: boolean;
  entries: { time: number; duration_us: number; protocol: string; command: string[]; client: string; client_name: string }[];
}
