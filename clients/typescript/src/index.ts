export { type Data, toBytes } from "./bytes.js";
export { Client, type Database, type ListOptions } from "./client.js";
export type { ClientOptions } from "./cluster.js";
export type { Collection, Page, RangeOptions, SelectOptions } from "./collection.js";
export {
  AccessError,
  BatchError,
  ConditionFailedError,
  DynamoError,
  InvalidRequestError,
  LockedError,
  LockLostError,
  NotFoundError,
  UnavailableError,
  WrongTypeError,
} from "./errors.js";
export type { Guarded, GuardedOptions, GuardedValue } from "./guarded.js";
export type { Lock, LockOptions } from "./lock.js";
export type { RequestReport } from "./node.js";
export type { Result, Row } from "./results.js";
export type { DeleteOptions, GetOptions, PutOptions, Store } from "./store.js";
export type { Counter, DynamoMap, DynamoSet, Expiry, Hit } from "./typed.js";
export type { UpdateOptions } from "./update.js";
export type { WatchEvent, WatchOptions } from "./watch.js";
export type { Limits, Options, WaitOptions, WriteOptions } from "./wire.js";
