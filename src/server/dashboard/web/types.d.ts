// The parts of the admin server's JSON that the page reads.

export type Counts = Record<string, number>;

export interface Listener {
  name: string;
  address: string;
  connections: number;
  connections_rejected: number;
  commands: Record<string, { requests: number; latency_us: { count: number; sum: number } }>;
  errors: Counts;
  redis_errors: Counts;
  /** The number of requests in each bucket, under the bucket's upper bound. */
  latency_buckets_us: Counts;
  /** Only a ring's listener has these two, once a Redis client has read. */
  hits?: number;
  misses?: number;
}

export interface Backend {
  pool: string;
  label: string;
  address: string;
  state: string;
  /** Only a backend that is not up has these two: its latest failure, and the Unix time at which it went down. */
  down_reason?: string;
  down_since?: number;
  /** Whether the backend gets regular health checks. */
  checked: boolean;
  /** Only a backend that has refused a request has these two. The first is a key of REFUSALS. */
  last_refusal?: string;
  last_refusal_age_seconds?: number;
  /** Whether missed deletes keep the backend from serving. */
  withheld?: boolean;
  /** Only backends of a pool with a topology source have these three. */
  role?: string;
  shard?: string;
  zone?: string;
  circuit_open: boolean;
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
  shards_without_primary: number;
  shards_without_replica?: number;
  slots_covered?: number;
  servers_down?: number;
  replicas?: number;
  replicas_unusable?: number;
  sentinels?: number;
  sentinels_down?: number;
  age_seconds: number;
  error: string;
}

export interface DurableStore {
  pool: string;
  writable: boolean;
  full: boolean;
  damaged: boolean;
  items: number;
  disk_bytes: number;
  room_bytes: number;
  hits: number;
  misses: number;
  read_errors: number;
  write_errors: number;
}

export interface RingStore {
  items: number;
  bytes: number;
  limit_bytes: number;
  evictions: number;
  refuses_writes: boolean;
  write_refusal: string;
  /** It continues a sentence about the node, and is empty while the store has room for a copy. */
  copy_shortage: string;
  disk_warning: string;
  memory_warning: string;
  server: string;
}

export interface Convergence {
  state: string;
  blocked_by: string;
  backup_age_seconds?: number;
  /** Empty while the ring has no id. */
  ring_id: string;
  generation: number;
  /** One sentence per line, which may equal `blocked_by`. Parts of the text come from peers. */
  notices: string;
  /** One line for each large key that a member is copying. */
  transfers: string;
  copy_obstacle: string;
  unrepairable_keys: number;
  ranges: { without_leader: number; copying_replicas: number; behind_entries_max: number };
  hints: Counts;
  reads_without_quorum: number;
  writes_without_quorum: number;
  store_resets: number;
  /** By the reason for which the node doubted its store. */
  refills: Counts;
  content_mismatches: number;
}

export interface RingPeer {
  name: string;
  state: string;
  synced_age_seconds?: number;
  clock_offset_seconds: number;
  refuses_writes: boolean;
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
    memory_budget_used_bytes: number;
    memory_budget_limit_bytes: number;
    open_descriptors: number;
    descriptors_limit: number;
    config_digest: string;
    last_reload_error: string;
  };
  listeners: Listener[];
  backends: Backend[];
  /** The memcached backends of Lua scripts that have been read from. */
  script_backends?: { label: string; hits: number; misses: number }[];
  failing_script_backends?: { label: string }[];
  /** The pools whose servers are known, with those of scripts and the `hash` routes. */
  placements?: { pool: string; digest: string }[];
  topologies?: Topology[];
  pubsub: { gaps: number }[];
  tls: { failures: Counts }[];
  /** The expiry of each certificate, as Unix time. */
  certificates: Counts;
  store: Counts;
  near_caches?: Counts;
  durable_stores?: DurableStore[];
  /** Only a ring node has the remaining members. */
  ring?: Counts;
  ring_now?: { spare_replicas?: Counts; missing_replicas?: Counts; store_pool: string };
  gossip?: Counts;
  seeds?: { state: { up: boolean } };
  convergence?: Convergence;
  ring_peers?: RingPeer[];
  ring_store?: RingStore;
}

export interface RingNode {
  address: string;
  datacenter: string;
  rack: string;
  self: boolean;
  state: string;
}

export interface NodeLoad {
  requests_per_second: number;
  clients: number;
  memory_bytes: number;
  memory_limit_bytes: number;
  disk_bytes: number;
  disk_limit_bytes: number;
}

export interface Member {
  load: NodeLoad | null;
  name: string;
  address: string;
  self: boolean;
  state: string;
  behind_seconds: number | null;
  synced_age_seconds: number | null;
  records: number;
  hint_bytes: number;
  refuses_writes?: boolean;
}

export interface RingRange {
  name: string;
  slots: string;
  leader: string;
  term: number;
  replicas: { name: string; role: string; behind_entries: number | null }[];
}

/** /ring.json */
export interface Ring {
  nodes: (RingNode & { share_ppm: number; missed_writes: number })[];
  ports?: Record<string, string>;
  read_consistency?: string;
  write_consistency?: string;
  report?: { members: Member[]; protocol: number; ranges: RingRange[]; counters: Counts; hints: Counts } | null;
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
export type HotKeys = KeyList<SampledKey & { requests_per_second: number; share: number; samples: number }>;

/** /bigkeys */
export type BigKeys = KeyList<SampledKey & { bytes: number; command: string; seen_at: number }>;

export interface SlowRequest {
  time: number;
  duration_us: number;
  protocol: string;
  command: string[];
  client: string;
  client_name: string;
  pool: string;
  /** It is empty unless the request went to a single backend. */
  backend: string;
}

/** /slowlog */
export interface SlowLog {
  threshold_us: number;
  total: number;
  expose_keys: boolean;
  entries: SlowRequest[];
}
