// Runs Keyv's tests for storage adapters.

import keyvTestSuite from "@keyv/test-suite";
import { Client } from "dynamo-kv";
import { KeyvStore } from "dynamo-kv/keyv";
import Keyv from "keyv";
import * as vitest from "vitest";
import { addresses } from "./nodes.mjs";

const db = new Client(addresses);
keyvTestSuite(vitest, Keyv, () => new KeyvStore(db, { prefix: "suite/" }));
