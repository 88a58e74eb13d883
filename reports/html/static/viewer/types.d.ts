// The data in a report. reports/events/schema.py and reports/html/viewer/data.py document the fields.

export type Value = null | boolean | number | string | Value[] | Fields;
export type Fields = { [segment: string]: Value };
export type Path = string[];

export type Location = { function: number; line: number };
export type SourceFunction = { file: string; name: string; first_line: number; source?: string[] };
export type Call = { function: number; lines: number[]; depth?: number; entry?: number; is_minor?: boolean };
export type Message = {
  type?: string;
  fields?: Fields;
  data?: string;
  size?: number;
  connection?: string;
  is_decoded?: boolean;
};
export type Send = { to: string; message: Message; receipts?: number[]; at?: Location };
export type Change = { path: Path; action: "set" | "delete" | "append"; before?: Value; after?: Value; at?: Location };
export type TraceNode = { name: string; kind: "server" | "client"; group?: string };
export type TraceWindow = { first: number; last: number; snapshots?: Record<string, Fields> };
export type FinalState = { node: string; is_up: boolean; timers?: string[]; in_flight?: number; tasks?: string[] };

export type FileCall = {
  call: string;
  path: string;
  new_path?: string;
  offset?: number;
  size?: number;
  data?: string;
  lost?: boolean;
  interrupted?: boolean;
  at?: Location;
};

/** An event with its row. `index` is its position among the events that the report includes. */
export type TraceEvent = {
  id: number;
  time: number;
  kind: string;
  node?: string;
  text?: string;
  sender?: string;
  message?: Message;
  sent?: number;
  server?: string;
  cause?: number;
  operation?: number;
  targets?: string[];
  role?: string;
  previous_role?: string;
  sends?: Send[];
  changes?: Change[];
  files?: FileCall[];
  synced?: boolean;
  code?: Call[];
  executed_by?: string;
  repeats_code?: boolean;
  errors?: string[];
  details?: Record<string, string>;
  approximate_time?: boolean;
  key?: { reason: string; rank: number };
  isMain: boolean;
  searchText?: string;
  index: number;
  place: string;
  label: string;
  detail: string;
  effect: string;
};

export type Trace = {
  nodes: TraceNode[];
  total: number;
  failure?: number;
  keys?: string[];
  windows?: TraceWindow[];
  functions?: SourceFunction[];
  can_stop?: boolean;
  ownership?: { key: string; group: string; start: number; end: number }[];
  final_states?: FinalState[];
};

export type Operation = {
  index: number;
  client: string;
  server: string;
  request: string;
  response: string;
  outcome: string;
  error: string;
  start: number;
  end: number | null;
  /** The outcome, or `culprit` or `counterexample`. */
  style: string;
};

export type Interval = { name: string; text: string; nodes: string[]; start: number; end: number };
export type LogLine = { server: string; time: number; text: string };
export type Range = [start: number, end: number];

export type RunData = {
  trace: Trace;
  main_events: number[];
  starting_event: number | null;
  span: Range;
  origin: number;
  warmed_at: number;
  base: string;
  times: "clock" | "nanoseconds" | "numbers" | "dates" | "positions" | "none";
  unit: number;
  zone: number;
  has_durations: boolean;
  operations: Operation[];
  omitted_spans: Range[];
  counterexample: number[];
  culprit: number | null;
  is_stuck: boolean;
  roles: Interval[];
  faults: Interval[];
  logs: LogLine[];
  is_redacted: boolean;
};

/** The selection that all tabs share. If the selected item has no event, `event` is the last one up to `time`. */
export type Selection = { time: number; event?: TraceEvent; operation?: number; log?: number };

export type Filter = {
  level: string;
  search: string;
  node: string;
  type: string;
  line?: Location;
};

export type View = {
  tab: string;
  panel: string;
  selection: Selection;
  filter: Filter;
  range?: Range;
  /** The target of the last link, such as `event #7`, if the report omits it. */
  missing?: string;
  field?: { node: string; path: Path };
  /** The source line to scroll to. */
  location?: Location;
  /** The events in the table. */
  rows: TraceEvent[];
};
