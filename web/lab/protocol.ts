// What the page and the simulator send each other. internal/testkit/lab/view.go explains the fields.

export type Command =
  | { command: "load" | "open" | "do"; text: string }
  | { command: "play"; milliseconds: number; speed: number }
  | { command: "goto"; actions: number }
  | { command: "view" | "forward" | "back" | "finish" | "drop" };

/** key and routine say what the view of the reply shows. */
export type Request = Command & { key: string; routine: boolean };

export interface Reply {
  view?: View;
  /** The part of the link to this run that follows "#". */
  link?: string;
  /** The command has started a new cluster. */
  new?: boolean;
  problem?: string;
}

export interface View {
  seconds: number;
  fingerprint: string;
  atStart: boolean;
  atEnd: boolean;
  over: boolean;
  nodes: NodeState[];
  partitions: string[];
  messages?: Message[];
  arrived?: Message;
  duplicates: boolean;
  load: { rate: number; sent: number; succeeded: number; failed: number };
  keys?: string[];
  key: Key;
  actions?: Action[];
  done: number;
  lastWait?: string;
  off?: string[];
  everOff?: string[];
  findings?: Finding[];
  checked: boolean;
  lostWithDisks: boolean;
}

export interface NodeState {
  id: string;
  state: "off" | "paused" | "starting" | "serving";
  clock?: string;
  slowDisk?: string;
  hasSnapshot: boolean;
  keys: number;
  hints: number;
  cut?: string[];
  suspectedBy?: string[];
  deadFor?: string[];
  phi?: number[];
}

export interface Message {
  from: string;
  to: string;
  name: string;
  kind: string;
  progress: number;
  lost: boolean;
}

export interface Key {
  name: string;
  partition: number;
  copies: Copy[];
  promised?: { value: string; disks: number }[];
}

export interface Copy {
  node: string;
  owner: boolean;
  clock?: string;
  versions?: Version[];
  hinted?: Version[];
  hintFor?: string[];
  markerFor?: string[];
}

export interface Version {
  dot: string;
  value: string;
  tombstone: boolean;
  unsynced: boolean;
}

export interface Action {
  wait?: string;
  sentence: string;
  result: { text: string; level: string };
}

export interface Finding {
  kind: "lost" | "revived" | "other";
  text: string;
  detail: string;
}

/** The file content.json. */
export interface Content {
  commit: string;
  rules: Rule[];
  tour: { title: string; text: string; script: string; routine: boolean }[];
  challenges: Challenge[];
  usage: string[];
}

export interface Rule {
  bug: string;
  group: string;
  rule: string;
  failure: string;
}

export interface Challenge {
  title: string;
  bug: string;
  goal: "lost" | "revived";
  nodes: number;
  steps: string;
}
