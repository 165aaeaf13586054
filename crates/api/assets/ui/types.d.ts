// The API responses that the dashboard reads, and the state that its components share.
// docs/openapi.json describes each field.

export type Child = object | string | number | boolean | null | undefined;
export type Tone = "ok" | "warning" | "critical" | "silenced" | "unknown";

export interface Group {
  label: string | null;
  nodes: string[];
}

export interface LossyPart {
  kind: string;
  addresses: string[];
  routes: {
    source: string;
    target: string;
    hops: (string | null)[];
    passes: boolean;
    sent: number;
    lost: number;
  }[];
}

export interface BriefIncident {
  id: string;
  kind: string;
  severity: string;
  headline: string;
  since: string;
  closed_at: string | null;
  planned?: string | null;
}

export interface Incident extends BriefIncident {
  subkind: string | null;
  state: string;
  confidence: string;
  summary: string;
  advice: string;
  opened_at: string;
  network?: string;
  evidence: string[];
  culprit: {
    type: string;
    node?: string;
    source?: string;
    target?: string;
    group?: Group;
    from?: Group;
    to?: Group;
  };
  pairs: { sources: string[]; targets: string[]; both_ways: boolean; explained: number };
  services?: { checks: string[]; nodes: string[] };
  parts?: { found?: string };
  lossy_part?: LossyPart;
}

export interface Notification {
  id: string;
  at: string;
  since: string;
  effect: string;
  severity: string;
  headline: string;
  receiver: string;
  sender: string;
  incidents: string[];
}

export interface IncidentRecord {
  incident: Incident;
  network: string | null;
  began_silenced: boolean;
  charts: { source: string | null; target: string; title: string }[];
  route: Route | null;
  messages: Notification[];
  occurrences?: { since: string; until: string | null }[];
  silence_covers: string[];
  runbook: string;
  runbook_url: string;
}

export interface Trace {
  at: string;
  target: string;
  hops: { address: string | null; rtt_seconds: number | null }[];
  end: string;
  end_address: string | null;
  source_port: number;
  others_work: boolean;
}

export interface Route {
  source: string;
  target: string;
  answer: string;
  loss?: string;
  there: { now: Trace | null; before: Trace | null; problem: string | null };
  back: Route["there"];
  alike?: Trace[];
}

export interface ChartPoint {
  at: string;
  low_seconds: number | null;
  p25_seconds: number | null;
  median_seconds: number | null;
  p75_seconds: number | null;
  high_seconds: number | null;
  worst_seconds: number | null;
  jitter_seconds: number | null;
  packet_loss_ratio: number | null;
  failure_ratio: number;
}

export interface Chart {
  check: string | null;
  from: string;
  to: string;
  step_seconds: number;
  lines: ({ label: string } & Record<ChartPart, ChartPoint[]>)[];
  zones_left_out: number;
  incidents: BriefIncident[];
  silences: { from: string; to: string; reason: string }[];
}

export type ChartPart = "points" | "server_points" | "look_up_points";

export interface IncidentChart extends Chart {
  metrics: string[];
  paths: number;
  is_reversed: boolean;
  is_direction_unknown: boolean;
}

export interface Verdict {
  verdict: string;
  green: boolean;
  severity: string | null;
  as_of: string;
  node: string;
  isolated: boolean;
  nodes: { known: number; visible: number };
  pairs: { ok: number; failed: number };
  coverage: {
    expected_pairs: number;
    measured_pairs: number;
    not_measured: Record<string, number>;
    summary: string;
  };
  left: { name: string; at: string }[];
  checks?: { ok: number; failed: number; not_measured: number; impaired?: Record<string, number> };
  reach?: { rules: Rule[]; problems: string[] };
  setup_problems?: { kind: string; summary: string }[];
  declared?: { not_tested: { kind: string; summary: string; is_by_design: boolean }[] };
  network?: string;
  networks?: { name: string; prefix: string; address: string | null; summary: string }[];
}

export interface Rule {
  kind: string;
  rule: string;
  pairs: number;
  holding: number;
  broken: number;
}

export interface Mesh {
  mesh: string;
  version: string;
  targets: { target: string; joined: boolean; problem: string | null }[];
}

export interface MeshNode {
  name: string;
  is_self: boolean;
  state: string;
  since: string | null;
  target: string;
  labels: Record<string, string>;
  version: string | null;
  revision?: number;
  revision_problem?: string;
  visible: boolean;
  row_age_seconds: number | null;
  clock_offset_seconds: number | null;
  certificate_expires_at: string | null;
}

export interface Direction {
  state: string;
  failure: string | null;
  not_measured: string | null;
  packet_bytes_max?: number;
  rtt_seconds: number | null;
  usual_rtt_seconds: number | null;
  request_seconds: number | null;
  jitter_seconds: number | null;
  age_seconds: number | null;
  loss_ratio: number | null;
  retransmissions: number;
  lost_to_target: number;
  lost_to_source: number;
  delay_to_target_seconds?: number | null;
  delay_to_source_seconds?: number | null;
}

export interface Pair extends Direction {
  reverse: Direction;
  detail_problem: string | null;
  detail_age_seconds: number;
  detail: {
    phases: Record<string, number | null> | null;
    failures: Record<string, number>;
    failing_since: string | null;
    last_success_at: string | null;
    successes: number;
    retransmissions: number;
    segments: number;
    lost_to_target: number;
    lost_to_source: number;
  } | null;
}

export interface HistoryPoint {
  at: string;
  state: string;
  attempts: number;
  failures: number;
  median_seconds: number | null;
}

export interface PairHistory {
  source: string;
  from: string;
  to: string;
  answer: string;
  step_seconds: number;
  points: HistoryPoint[];
  reverse_points: HistoryPoint[];
  measured: { attempts: number; failures: number };
  usual_seconds: number | null;
  noticeable: { break_seconds: number } | null;
  incidents: BriefIncident[];
  breaks?: Break[];
  pulse_facts?: { summary: string }[];
  changes: { at: string; source: string; target: string; failure: string | null }[];
}

export interface CheckResult {
  node: string;
  state: string;
  failure: string | null;
  status: number | null;
  reason?: string;
  rtt_seconds: number | null;
  total_seconds?: number;
  dead_address?: string;
  address?: string;
  since: string;
}

export interface Check {
  check: string;
  name?: string;
  labels?: Record<string, string>;
  kind: string;
  has_history: boolean;
  state: string;
  impairment?: string;
  not_measured_reason?: string;
  rtt_seconds: number | null;
  total_seconds?: number;
  error_ratio?: number;
  packet_loss_ratio?: number;
  window_seconds?: number;
  certificate_expires_at: string | null;
  results: CheckResult[];
}

export interface Silence {
  id: string;
  covers: string[];
  severity_limits?: Record<string, string>;
  reason: string;
  by: string;
  from: string;
  until: string;
  state: string;
  every?: string;
}

export interface Receiver {
  receiver: string;
  options: string | null;
  open: { id: string; severity: string | null; headline: string; since: string }[];
  unsent: { incident: string | null; subject: string; since: string | null; detail: string }[];
  failures: { node: string; failure: string; at?: string }[];
  dropped: number;
}

export interface Alerts {
  receivers: Receiver[];
  messages: Notification[];
  is_volatile: boolean;
  watchdog: { url: string; state: string; summary: string } | null;
}

export interface Break {
  kind: string;
  location: object;
  at: string;
  summary: string;
  summary_without_count?: string;
}

export interface MeshEvent {
  kind: string;
  at: string;
  node: string;
  text: string;
  break?: Break;
}

export interface Bar {
  state: string;
  text: string;
}

export interface ReportRow {
  name: string;
  availability: string;
  planned: string;
  latency: string;
  loss: string;
  bars: Bar[];
}

export interface Report {
  words: {
    sentences: string[];
    trouble: { label: string; text: string; incident?: object }[];
    figures: { label: string; text: string }[];
    tiles: { label: string; value: string; detail: string }[];
    overall: ReportRow;
    zones: ReportRow[];
    services: ReportRow[];
  };
  report: {
    from: string;
    to: string;
    pairs: number;
    incidents: BriefIncident[];
    incident_gaps: object[];
    services?: { check: string; target: string }[];
  };
  csv: string;
}

/** One cell of the matrix, or a group of them. See data/matrix.js. */
export interface Cell {
  word: string;
  tone: string;
  failure: string | null;
  value: number | null;
  usual: number | null;
  isSpike?: boolean;
}

export interface CellGroup extends Cell {
  total: number;
  counts: Record<string, number>;
  red: Record<string, number>;
}

export interface Matrix {
  n: number;
  metric: string;
  unit: string;
  asOf: string;
  hasRules: boolean;
  nodes: Pick<MeshNode, "name" | "state" | "visible" | "labels">[];
  places: Map<string, number>;
  isDead: boolean[];
  whole: CellGroup;
  cell(source: number, target: number): Cell;
  group(sources: number[], targets: number[]): CellGroup;
  tone(pair: number): string;
  isRequired(source: number, target: number): boolean;
  sentence(text: string): string;
  failures(): string[];
}

export interface Recent {
  steady(matrix: Matrix, source: number, target: number): Cell;
  steadyGroup(matrix: Matrix, sources: number[], targets: number[]): CellGroup;
  points(source: string, target: string): (Sample & { at: number })[];
  line(source: string, target: string): (number | null)[];
}

export interface Sample {
  value: number | null;
  isFailed: boolean;
}

/** The mesh now, or at the earlier time `at`. */
export interface MeshState {
  at: string | null;
  verdict: Verdict;
  incidents: Incident[];
  matrix: Matrix | null;
  mesh: Mesh;
  recent: Recent;
}

export interface Problem {
  kind: string;
  message: string;
  remedy: string;
}

/** Everything that data/follow.js keeps up to date. */
export interface Known extends MeshState {
  main: { mesh: Mesh; verdict: Verdict; incidents: Incident[] } | null;
  events: MeshEvent[];
  others: MeshNode[];
  checks: Check[] | null;
  silences: Silence[];
  isOperator: boolean;
  history: { gaps: object[] } | null | undefined;
  pulse: {
    is_beating: boolean;
    summary: string;
    facts: { kind: string; summary: string }[];
  } | null;
  problem: Problem | null;
  whileHidden: { verdict: Verdict; problem: Problem | null } | null;
}

type OptionalKey =
  | "tab" | "network" | "group" | "source" | "target" | "node" | "incident" | "time" | "chart"
  | "from" | "to" | "at" | "period";
type TextKey = "metric" | "view" | "find" | "span" | "search" | "between" | "and";

/** The part of the dashboard's state that's in the URL. */
export type Selection = Record<OptionalKey, string | null> & Record<TextKey, string>;
export type Changes = Partial<Selection & { paused: boolean }>;

export interface Address extends Selection {
  paused: boolean;
  followed: string | null;
  show(changes: Changes, options?: { replace: boolean }): void;
  query(changes?: Changes): string;
  ofIncident(incident: { id: string; since: string }): Changes;
  ofChart(source: string | null, target: string, chart?: string): Changes;
  ofNode(node: string): Changes;
  ofTab(tab: string | null): Changes;
  openPair(source: string, target: string): void;
  openNode(node: string): void;
  showNow(): void;
  close(): void;
}

export interface Page {
  bot: import("./data/bot.js").Bot & { network: string | null };
  address: Address;
  follower: {
    known: Known;
    now: number;
    age: number;
    isLate: boolean;
    isOutdated: boolean;
    askNow(): void;
    askForEvents(): void;
  };
  earlier: { known: MeshState | null; problem: Problem | null; isLoading: boolean };
  /** The mesh as it is now, or as it was at the selected time. */
  shown: MeshState;
  render(): void;
  signOut(): void;
}
