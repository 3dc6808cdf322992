# The source of openapi.json, which `make docs` writes. It is OpenAPI 3.1, with these short forms:
#
#   parameters: [r, w]   refers to components.parameters. A list in this list is flattened.
#   headers: [ETag]      refers to components.headers, likewise.
#   404: NotFound        refers to components.responses.
#   json: Status         is a body in JSON with this schema.
#   codes: 404           is an error, whose description lists the codes that have this status.
#   go: pkg.Type         is a schema with the fields and comments of a Go struct. Further keywords are merged into it.
#                        The structs in its fields get schemas too; they need an entry only for another name.
#                        With additionalProperties: false it is a request, whose optional fields may be null.
#   head: false          says that the path of a GET has no HEAD. Otherwise that is added.
#
# All paths get the parameter Dynamo-Request-Id, all answers that header and Dynamo-Clock, and paths that end in {key} the parameter key.

shared: # only for the aliases below
  - &read [r, quorum, repair, timeout, Dynamo-Seen, traceparent]
  - &write [r, w, quorum, timeout, Idempotency-Key, Dynamo-Attempt, Dynamo-Begin-By, Dynamo-Receipts, traceparent]
  - &replace [overwrite, Dynamo-Context]
  - &lifetime [ttl, expires]
  - &page [prefix, limit, cursor, values]
  - &guarded [db, timeout, If-Match, If-None-Match, traceparent]
  - &result [Dynamo-Context, Dynamo-Acknowledged, Dynamo-Required, Dynamo-Quorum, Dynamo-Receipt]
  - &bytes {application/octet-stream: {schema: {type: string, format: binary}}}
  - &nodeId {type: string, pattern: '^[-._0-9A-Za-z]{1,64}$', examples: [n4]}
  - &errors {400: BadRequest, 401: Unauthenticated, 403: Forbidden, 503: Unavailable}
  - &clusterErrors {<<: *errors, 500: Unexpected, 501: Unsupported, 504: Timeout}
  - &readErrors {<<: *clusterErrors, 404: NotFound, 409: Conflict}
  - &writeErrors {<<: *clusterErrors, 409: Conflict, 413: TooLarge, 507: StorageFull}
  - &changeErrors {<<: *clusterErrors, 409: Conflict}
  - &deleted {<<: *writeErrors, 204: {description: 'The key is deleted, or did not exist.', headers: *result}}
  - &deleteTyped
    description: Deletes a key of any type. Without a context, it deletes everything that the replicas store.
    parameters: [*replace, *write]
    responses: *deleted
  - &changed
    <<: *changeErrors
    200: {description: More than half of the nodes have agreed. The data moves from now on., json: ClusterChange}

openapi: 3.1.0
info:
  title: Dynamo
  version: '1'
  summary: A replicated key-value store without a leader.
  description: |
    Any node accepts any request. Later releases add operations, JSON fields and error codes, so ignore those that you do not know.

    - A node refuses a query parameter that it does not know, or that is repeated.
    - A request that deletes data or changes the cluster must have no body other than `{}` or `null`.
    - A node ignores the `Content-Type` of a request, and does not store that of a value.
    - In JSON, bytes that are not UTF-8 are in base64, in a field whose name ends in `_base64`.
    - An error has a `code`, and that of a write also an `outcome`. After `unknown` the write may still take effect:
      read the key, or retry a put or delete with the same `Idempotency-Key`. Do not retry an increment.
    - An unknown path gets 404 with the code `no_such_path`, and a wrong method 405 with `method_not_allowed`.
externalDocs:
  description: The manual
  url: https://github.com/dynamo-kv/dynamo/blob/main/docs/http-api.md
security: [{basic: []}, {bearer: []}, {certificate: []}, {}] # the last one is for nodes without users
tags:
  - name: values
    description: Keys whose values are bytes. Concurrent writes all stay, as siblings, until a write replaces them.
  - name: rows
    description: >
      Keys in a collection, which are read in the order of their sort keys and can be watched. A row that is a counter, set or map
      uses their paths with the `row` parameter.
  - name: counters
    description: 64-bit integers. Concurrent additions all count.
  - name: sets
    description: Sets of strings. A member that is added and removed at the same time stays.
  - name: maps
    description: Maps of strings, in which each field merges independently.
  - name: ttl
    description: When a key of any type expires. With `db` the key is a guarded one, and the only other parameter is `timeout`.
  - name: guarded
    description: Keys for which only one conditional write wins. A majority of the owners decides each request.
  - name: monitoring
    description: What a node knows of itself, of the cluster and of a key.
  - name: cluster
    description: Cluster changes. They need the `admin` right for all keys, and can be repeated.
  - name: backups
    description: The requests of `dynamo backup` and `dynamo restore`. Their bodies are the blocks of a backup file.
  - name: console
    description: What the console requests besides the status. These paths exist unless the console is off.
  - name: head
    description: Reads that return only the status and the headers.

paths:
  /v1/kv/{key}:
    get:
      operationId: getValue
      tags: [values]
      summary: Read a value
      description: >
        Returns the value, or all siblings if writes were concurrent. To avoid losing other clients' changes, merge the siblings, and
        write the result with the context of this read.
      parameters: [latest, wait, waitTag, *read]
      responses: &got
        <<: *readErrors
        200: {description: The value., headers: [*result, Dynamo-Timestamp, Dynamo-Expires, ETag], content: *bytes}
        300: {description: The key has several values., headers: [*result, ETag], json: Siblings}
        304: {description: The key has not changed within `wait`., headers: [ETag]}
    put:
      operationId: putValue
      tags: [values]
      summary: Write a value
      description: >
        Replaces what `Dynamo-Context` covers, or with `overwrite` all stored values. With neither it adds a sibling, of which a
        key can have 100. Without `ttl` or `expires` the value never expires.
      parameters: [*replace, *lifetime, *write]
      requestBody: {description: 'The value, which may be empty. By default it can have 1 MiB.', content: *bytes}
      responses:
        <<: *writeErrors
        204: {description: The value is stored., headers: *result}
    delete:
      operationId: deleteValue
      tags: [values]
      summary: Delete a key
      description: Needs `Dynamo-Context`, which deletes what you have read, or `overwrite`, which deletes all stored values.
      parameters: [*replace, *write]
      responses: *deleted

  /v1/keys:
    get:
      operationId: listKeys
      tags: [values]
      summary: List keys
      description: >
        Returns a page of the values, counters, sets and maps, in no particular order. Repeat the request with the `cursor` of each page until
        one has none, even if a page is empty. Nodes read all keys to find a prefix, so the default `timeout` is `30s`.
      parameters: [*page, latest, r, quorum, timeout, Dynamo-Confirm-Deletes]
      responses: &keys
        <<: *clusterErrors
        200: {description: A page of keys., json: KeyPage}
        507: StorageFull

  /v1/sizes:
    get:
      operationId: getSizes
      tags: [values]
      summary: Measure the keys by prefix
      description: >
        Estimates the keys and bytes of each prefix from a sample, guarded keys and rows included. The default `timeout` is `10s`.
      parameters:
        - prefix
        - {name: limit, in: query, description: 'The maximum number of prefixes and keys in the answer: 20 by default, and never more than 1,000.', schema: {type: integer, minimum: 1}}
        - name: all
          in: query
          description: >
            Counts every key of a part of the ring. Repeat the request with the `cursor` of each page until one has none, and add
            the pages up. `timeout` is then for each read of the node, and `30s` by default.
          schema: {type: boolean}
        - cursor
        - r
        - quorum
        - timeout
      responses:
        <<: *clusterErrors
        200: {description: The sizes., json: Sizes}

  /v1/collections:
    get:
      operationId: listCollections
      tags: [rows]
      summary: List collections
      description: >
        Returns a page of the collections that have a row, in no particular order. Repeat the request with the `cursor` of each page until
        one has none, even if a page is empty. The default `timeout` is `30s`.
      parameters: [prefix, limit, cursor, r, quorum, timeout, Dynamo-Confirm-Deletes]
      responses:
        <<: *clusterErrors
        200: {description: A page of collections., json: CollectionPage}
        507: StorageFull

  /v1/collections/{collection}:
    parameters: [collection]
    get:
      operationId: countRows
      tags: [rows]
      summary: Count the rows of a collection
      description: >
        Counts for about a second. Until `done` is true, repeat the request with the `cursor` of the answer, and add up the counts.
      parameters: &sweep
        - {name: from, in: query, description: The lowest sort key., schema: {type: string, maxLength: 512}}
        - {name: to, in: query, description: The sort keys are below this one., schema: {type: string, maxLength: 512}}
        - [prefix, limit, cursor, r, quorum, timeout]
      responses:
        <<: *clusterErrors
        200: {description: The rows that this request has counted., json: RowCount}
    delete:
      operationId: deleteRows
      tags: [rows]
      summary: Delete the rows of a collection
      description: >
        Deletes for about a second. Until `done` is true, repeat the request with the `cursor` of the answer. Rows that are written
        meanwhile may stay. It is safe to repeat after a failure. It needs the `read` and `write` rights.
      parameters: [*sweep, w]
      responses:
        <<: *writeErrors
        200: {description: The rows that this request has deleted., json: RowCount}

  /v1/batch:
    post:
      operationId: runBatch
      tags: [values]
      summary: Get, put and delete many values
      description: >
        Each request has its own result, and needs the rights of the single request. A batch is not a transaction. Requests for the
        same key run in order, and others at the same time. The parameters apply to each request. Requests that have not begun
        after 30 s fail with `timeout`, and gets that would take the values of the answer above 16 MiB with `too_large`.
      parameters: [r, w, quorum, repair, timeout, Dynamo-Attempt, Dynamo-Begin-By, traceparent]
      requestBody: {description: At most 16 MiB., required: true, json: Batch}
      responses: &batched
        <<: *errors
        200: {description: 'The results, even if requests have failed.', json: BatchResults}
        413: TooLarge

  /v1/rows/{collection}:
    parameters: [collection]
    get:
      operationId: getRows
      tags: [rows]
      summary: Read a range of rows, or one row
      description: >
        With `row` it is `getValue`, and has only that operation's parameters. Without `row` it is `getRange`; in a generated client use
        that operation, whose answer has the type of a page.
      parameters:
        - row
        - &from {name: from, in: query, description: The lowest sort key., schema: {type: string, maxLength: 512}}
        - &to {name: to, in: query, description: The sort keys are below this one., schema: {type: string, maxLength: 512}}
        - &reverse {name: reverse, in: query, description: Begins with the highest sort key., allowEmptyValue: true, schema: {type: boolean}}
        - [prefix, limit, cursor, latest, wait, waitTag]
        - *read
      responses:
        <<: *got
        200:
          description: A page of rows, or with `row` the value.
          headers: [*result, Dynamo-Timestamp, Dynamo-Expires, ETag]
          content: {<<: *bytes, application/json: {schema: {$ref: '#/components/schemas/RowPage'}}}
    put:
      operationId: putRow
      tags: [rows]
      summary: Write a row
      description: Works like `putValue`. Collections are created implicitly.
      parameters: [neededRow, *replace, *lifetime, *write]
      requestBody: {description: The value., content: *bytes}
      responses:
        <<: *writeErrors
        204: {description: The value is stored., headers: *result}
    delete:
      operationId: deleteRow
      tags: [rows]
      summary: Delete a row
      description: Works like `deleteValue`.
      parameters: [neededRow, *replace, *write]
      responses: *deleted
    post:
      operationId: runRowBatch
      tags: [rows]
      summary: Get, put and delete many rows
      description: Works like `runBatch`. The requests have `row` in place of `key`.
      parameters: [r, w, quorum, repair, timeout, Dynamo-Attempt, Dynamo-Begin-By, traceparent]
      requestBody: {description: At most 16 MiB., required: true, json: Batch}
      responses: *batched

  /v1/range/{collection}:
    parameters: [collection]
    get:
      operationId: getRange
      tags: [rows]
      summary: Read a range of rows
      description: >
        Returns a page of up to 1,000 rows and 2 MiB, in order. Repeat the request with the `cursor` of each page until one has none,
        even if a page is empty.
      parameters: [*from, *to, *reverse, prefix, limit, cursor, latest, r, quorum, timeout]
      responses:
        <<: *clusterErrors
        200: {description: A page of rows., headers: [Dynamo-Quorum], json: RowPage}

  /v1/watch/{collection}:
    parameters:
      - collection
      - {name: Last-Event-ID, in: header, description: 'The latest `id` of the server-sent events. It replaces `cursor`.', schema: {type: string}}
    get:
      operationId: watchRows
      tags: [rows]
      summary: Watch a collection
      head: false
      description: >
        Streams JSON lines indefinitely. Each is a `Row`, or else a `WatchLine`. First come `reset` and the existing rows, then
        `current`, and then each row that changes, is deleted or expires. After a failure, repeat the request at any node with the
        latest `cursor`, unless a `reset` has followed it. With a strict quorum, the first rows are those of a strict range.
      parameters:
        - prefix
        - {name: cursor, in: query, description: The cursor of an earlier line., schema: {type: string}}
        - {name: progress, in: query, description: Also send the lines `listed` and `progress`., schema: {type: boolean}}
        - r
        - quorum
      responses:
        <<: *clusterErrors
        200:
          description: 'The lines. With `Accept: text/event-stream`, each is the data of a server-sent event.'
          content:
            application/x-ndjson: {schema: {anyOf: [{$ref: '#/components/schemas/Row'}, {$ref: '#/components/schemas/WatchLine'}]}}
            text/event-stream: {schema: {type: string}}

  /v1/counters/{key}:
    parameters: [row, context]
    get:
      operationId: getCounter
      tags: [counters]
      summary: Read a counter
      parameters: [*read]
      responses:
        <<: *readErrors
        200: {description: The number., headers: [*result, Dynamo-Expires], json: Counter}
    post:
      operationId: addToCounter
      tags: [counters]
      summary: Add to a counter
      description: >
        Creates the counter if it does not exist. Two clients can get the same number, so do not use it for IDs. After the outcome
        `unknown`, do not retry: the increment can count twice, even with the same `Idempotency-Key`.
      parameters: [*lifetime, *write, window]
      requestBody: {description: 'Without a body, 1 is added.', json: CounterChange}
      responses:
        <<: *writeErrors
        200: {description: The new number., headers: *result, json: Counter}
    delete: {operationId: deleteCounter, tags: [counters], summary: Delete a counter, <<: *deleteTyped}

  /v1/sets/{key}:
    parameters: [row, context]
    get:
      operationId: getSet
      tags: [sets]
      summary: Read a set
      description: A set without members does not exist.
      parameters: [*read]
      responses:
        <<: *readErrors
        200: {description: The members., headers: [*result, Dynamo-Expires], json: SetMembers}
    post:
      operationId: changeSet
      tags: [sets]
      summary: Add and remove members
      description: Makes 1 to 10,000 changes in one step, at most one per member. A set can have 10,000 members of 2,048 bytes.
      parameters: [*lifetime, *write]
      requestBody: {required: true, json: SetChange}
      responses: &updated
        <<: *writeErrors
        200: {description: The changes are stored., headers: *result, json: ChangeResult}
    delete: {operationId: deleteSet, tags: [sets], summary: Delete a set, <<: *deleteTyped}

  /v1/maps/{key}:
    parameters: [row, context]
    get:
      operationId: getMap
      tags: [maps]
      summary: Read a map
      description: A map without fields does not exist.
      parameters: [*read]
      responses:
        <<: *readErrors
        200: {description: The fields., headers: [*result, Dynamo-Expires], json: MapFields}
    post:
      operationId: changeMap
      tags: [maps]
      summary: Put, add to and remove fields
      description: >
        Makes 1 to 10,000 changes in one step, at most one per field. A map can have 10,000 fields. Of two concurrent puts of
        a field the later one wins, and all additions count.
      parameters: [*lifetime, *write]
      requestBody: {required: true, json: MapChange}
      responses: *updated
    delete: {operationId: deleteMap, tags: [maps], summary: Delete a map, <<: *deleteTyped}

  /v1/ttl/{key}:
    parameters:
      - row
      - context
      - {name: db, in: query, description: The database of a guarded key. Without it the key is an ordinary one., schema: &database {type: integer, minimum: 0, maximum: 16}}
    get:
      operationId: getTtl
      tags: [ttl]
      summary: Read when a key expires
      description: Of several siblings, the newest one counts.
      parameters: [*read]
      responses:
        <<: *readErrors
        200: {description: 'The expiry, or an empty object if the key never expires.', headers: *result, json: Expiry}
    put:
      operationId: setTtl
      tags: [ttl]
      summary: Set when a key expires
      description: Needs `ttl` or `expires`, and no body. The content stays; a guarded key gets a new version.
      parameters: [*lifetime, *write]
      responses: &expirySet
        <<: *writeErrors
        204: {description: The expiry is changed., headers: *result}
        404: NotFound
    delete:
      operationId: removeTtl
      tags: [ttl]
      summary: Remove a key's TTL
      parameters: [*write]
      responses: *expirySet

  /v1/guarded/{key}:
    get:
      operationId: getGuarded
      tags: [guarded]
      summary: Read a guarded key
      description: Returns the latest value, and its version in `ETag`. A set or hash of a Redis client is `wrong_type`.
      parameters: [wait, *guarded]
      responses:
        <<: *readErrors
        200: {description: The value., headers: [ETag, Dynamo-Expires], content: *bytes}
        304: {description: The key has a version that `If-None-Match` names., headers: [ETag, Dynamo-Expires]}
        412: ConditionFailed
    put:
      operationId: putGuarded
      tags: [guarded]
      summary: Write a guarded key
      description: >
        Without a condition the write always succeeds. After the outcome `unknown`, read the key, and do not let a proxy repeat
        the write.
      parameters: [*lifetime, *guarded]
      requestBody: {description: 'The value. By default it can have 1 MiB.', content: *bytes}
      responses: &guardedWritten
        <<: *writeErrors
        204: {description: 'The write has won, and has this version.', headers: [ETag]}
        412: ConditionFailed
    delete:
      operationId: deleteGuarded
      tags: [guarded]
      summary: Delete a guarded key
      description: The conditions are those of a write.
      parameters: [*guarded]
      responses: *guardedWritten
    post:
      operationId: addToGuarded
      tags: [guarded]
      summary: Add to a guarded key
      description: >
        Adds to the integer in the key in one step. A missing key counts as 0, unless the request has `If-Match: *`, which is its
        only condition. Without `ttl` and `expires` the key keeps its expiry. After the outcome `unknown`, do not retry.
      parameters: [*lifetime, *guarded]
      requestBody: {description: 'Without a body, 1 is added.', json: CounterChange}
      responses:
        <<: *writeErrors
        200: {description: The new number., json: Counter}
        412: ConditionFailed

  /v1/guarded:
    get:
      operationId: listGuardedKeys
      tags: [guarded]
      summary: List guarded keys
      description: Returns a page of the guarded keys of a database, as `listKeys` does for the others.
      parameters:
        - db
        - *page
        - timeout
        - name: Dynamo-Confirm-Deletes
          in: header
          description: For a client that deletes what is listed. With any value, the node logs the prefix.
          schema: {type: string}
      responses: *keys

  /health:
    get:
      operationId: getHealth
      tags: [monitoring]
      summary: Check whether the node is serving
      description: For load balancers and readiness probes. It ignores unknown parameters.
      security: []
      parameters:
        - {name: peers, in: query, description: The node must also reach this many other members., schema: {type: integer, minimum: 0, maximum: 1023}}
        - name: filled
          in: query
          description: The node must also have refilled its disk with ordinary and guarded keys, unless no filled node is alive.
          schema: {type: boolean}
        - name: available
          in: query
          description: Reads and writes through the node must also work in all partitions, for ordinary keys or also for guarded ones.
          schema: {type: string, enum: [ordinary, all]}
        - name: majority
          in: query
          description: If Redis database 0 is guarded, a node that passes all other checks answers with 404 unless it reaches most members.
          schema: {type: boolean}
      responses:
        200: {description: 'The node is serving, even if it is isolated.', json: Health}
        400: BadRequest
        403: Forbidden
        404: {description: 'The node serves ordinary keys, but lacks the majority that the request asks for.', json: Health}
        503: {description: 'The node is waiting, is stopping, or lacks what the request asks for.', headers: [Retry-After], json: Health}

  /live:
    get:
      operationId: getLiveness
      tags: [monitoring]
      summary: Check whether the process is responsive
      description: For probes that restart the process. The answer does not depend on other nodes.
      security: []
      responses:
        200: {description: The process is responsive., json: Liveness}
        403: Forbidden
        503: {description: The process is stuck., json: Liveness}

  /metrics:
    get:
      operationId: getMetrics
      tags: [monitoring]
      summary: Read the metrics
      description: The path exists unless metrics are off. The `Accept` header selects the Prometheus format.
      responses:
        <<: *errors
        200:
          description: The metrics of this node.
          content:
            text/plain: &text {schema: {type: string}}
            application/openmetrics-text: *text
            application/vnd.google.protobuf: {}
        503: {description: Four other scrapes are running., content: {text/plain: *text}}

  /v1/status:
    get:
      operationId: getStatus
      tags: [monitoring]
      summary: Read the status
      description: >
        Returns what the node knows of the cluster and of its own work, and whether clients can read and write. It ignores
        unknown parameters.
      parameters:
        - name: all
          in: query
          description: Adds the overdue keys and client certificates of the other members. They get `timeout` to answer, by default `1s`.
          schema: {type: boolean}
        - timeout
      responses:
        <<: *errors
        200: {description: The status., json: Status}

  /v1/explain/{key}:
    get:
      operationId: explainKey
      tags: [monitoring]
      summary: Show where a key is stored
      description: >
        Returns what the owners and up to 16 fallbacks store, without values. It needs the `admin` right for the key. A node
        explains four keys at a time.
      parameters:
        - {name: db, in: query, description: Explains the guarded key in this database. It cannot be combined with `own`., schema: *database}
        - row
        - own
        - timeout
      responses:
        <<: *clusterErrors
        200: {description: 'The report; with `own` that of one replica, and with `db` that of a guarded key.', json: Explanation}

  /v1/openapi.json:
    get:
      operationId: getDescription
      tags: [monitoring]
      summary: Read this description
      security: []
      responses:
        200: {description: The description of the release that the node runs., content: {application/json: {schema: {type: object}}}}
        403: Forbidden
        503: Unavailable

  /v1/layout:
    get:
      operationId: getLayout
      tags: [monitoring]
      summary: Read the progress of a change
      description: >
        A change is complete when `waits_for` is empty and `phase` is `stable`, also in all `datacentres`. Disks are filled when
        no node has a `refill`. Other nodes get `timeout` to answer, by default `1s`.
      parameters:
        - name: all
          in: query
          description: Asks all owners for their health, which also finds a node that has just started with an empty disk.
          schema: {type: boolean}
        - own
        - timeout
      responses:
        <<: *errors
        200: {description: The layout and its progress., json: LayoutProgress}
    post:
      operationId: setReplicas
      tags: [cluster]
      summary: Set the number of replicas
      description: The division into datacentres needs `force` if the guarded Redis database 0 has keys.
      parameters:
        - name: replicas
          in: query
          required: true
          description: N, from 1 to 16; or the copies in each datacentre, such as `eu=3,us=3`.
          schema: {type: string, pattern: '[0-9] *$', examples: ['3']}
        - {name: r, in: query, description: The new default of R. Datacentres have none., schema: &replicas {type: integer, minimum: 1, maximum: 16}}
        - {name: w, in: query, description: The new default of W. Datacentres have none., schema: *replicas}
        - force
        - &change [dry_run, changeTimeout]
      responses: *changed

  /v1/layout/fallbacks:
    post:
      operationId: setFallbacks
      tags: [cluster]
      summary: Limit the fallbacks per partition
      parameters:
        - name: limit
          in: query
          required: true
          description: The fallbacks per partition in this node's datacentre, from 1 to 16; or `all`.
          schema: {type: string, pattern: '^(all|\+?0*([1-9]|1[0-6]))$', examples: ['3']}
        - *change
      responses: *changed

  /v1/layout/redis-database-0:
    post:
      operationId: setRedisDatabase0
      tags: [cluster]
      summary: Change which keys Redis clients find in database 0
      description: All members must be running. It needs `force` if the present database 0 has keys. No key is moved or deleted.
      parameters:
        - name: meaning
          in: query
          required: true
          description: '`guarded`, `ordinary`, or a database from 1 to 15.'
          schema: {type: string, pattern: '^(guarded|ordinary|[1-9]|1[0-5])$', examples: [guarded]}
        - force
        - *change
      responses: *changed

  /v1/layout/cancel:
    post:
      operationId: cancelChange
      tags: [cluster]
      summary: Cancel the current change
      parameters: [*change]
      responses: *changed

  /v1/layout/accept-loss:
    post:
      operationId: acceptLoss
      tags: [cluster]
      summary: Continue with the remaining data after losing too many disks
      description: It concerns guarded keys, and the loss of all voters. Acknowledged writes may be lost, so it needs `force`.
      parameters: [force, *change]
      responses: *changed

  /v1/leave:
    post:
      operationId: leaveCluster
      tags: [cluster]
      summary: Decommission a node or a datacentre
      description: Needs either `node` or `datacentre`. The `drain` field of the status shows the progress of a datacentre.
      parameters:
        - {name: node, in: query, description: The ID of the node., schema: *nodeId}
        - {name: datacentre, in: query, description: The datacentre of the node that gets the request. It refuses clients from then on., schema: {type: string}}
        - *change
      responses: *changed

  /v1/remove:
    post:
      operationId: removeNodes
      tags: [cluster]
      summary: Remove lost nodes
      description: Needs either `node` or `datacentre`.
      parameters:
        - {name: node, in: query, description: The IDs of the lost nodes., schema: {type: array, items: *nodeId}}
        - {name: datacentre, in: query, description: The name of a lost datacentre., schema: {type: string}}
        - force
        - *change
      responses: *changed

  /v1/replace:
    post:
      operationId: replaceNode
      tags: [cluster]
      summary: Give the partitions of a node to a spare one
      parameters:
        - node
        - {name: with, in: query, required: true, description: The ID of the spare node., schema: *nodeId}
        - force
        - *change
      responses: *changed

  /v1/may-stop:
    post:
      operationId: askMayStop
      tags: [cluster]
      summary: Ask whether a node may stop
      description: If it may, no other node may stop until it is back, or the permission has expired while it still runs. Otherwise the answer is `refused`.
      parameters: [node, changeTimeout]
      responses:
        <<: *changeErrors
        200: {description: The node may stop before the time in `until`., json: StopPermit}

  /v1/backup:
    parameters:
      - {name: partition, in: query, required: true, description: 'The partition, below `layout.partitions` of the status.', schema: {type: integer, minimum: 0, examples: [7]}}
      - {name: after, in: query, description: The last key of the previous answer., schema: {type: string}}
      - {name: after_database, in: query, description: 'The database of that key, if it is guarded.', schema: *database}
      - {name: after_row, in: query, description: 'The sort key, if that key is the name of a collection.', schema: {type: string}}
      - {name: skip_guarded, in: query, description: Leaves out guarded keys., allowEmptyValue: true, schema: {type: boolean}}
      - &transferPrefix
        name: Dynamo-Backup-Prefix
        in: header
        description: Limits the request to the keys with this prefix, which is percent-encoded.
        schema: {type: string, examples: [cart%2F]}
      - name: Dynamo-Backup-Partial
        in: header
        description: With `true`, a `GET` returns the keys that can be read even if too few filled owners answer. Otherwise it fails.
        schema: {type: boolean}
      - name: Dynamo-Backup-Format
        in: header
        description: >
          The latest version of the format that the client can store, by default 1. Sets and maps need 2, guarded keys 3, and rows 4;
          otherwise the answer is `unsupported`.
        schema: {type: string, examples: ['3']}
    get:
      operationId: backUpPartition
      tags: [backups]
      summary: Read the keys of a partition
      description: The answer may end early; then continue with `after`. It needs the `read` right for all keys, or for the prefix.
      head: false
      responses: &blocks
        <<: *clusterErrors
        200: {description: Blocks of a backup., headers: [Dynamo-Backup-Partial], content: *bytes}
        413: TooLarge
    post:
      operationId: backUpDifferences
      tags: [backups]
      summary: Read the keys of a partition that have changed
      description: Like `backUpPartition`, but returns only what differs from the posted keys. It needs the `read` right for all keys.
      requestBody: {description: A block of keys and their digests., required: true, content: *bytes}
      responses: *blocks

  /v1/restore:
    post:
      operationId: restoreKeys
      tags: [backups]
      summary: Write the keys of a block
      description: It needs the `read` and `write` rights for the prefix. Without one, with `above`, or with higher versions than the cluster's, it needs them for all keys.
      parameters:
        - *transferPrefix
        - {name: replace, in: query, description: Also writes keys that have values., allowEmptyValue: true, schema: {type: boolean}}
        - {name: above, in: query, description: All later versions of guarded keys are higher than this one., schema: {type: integer, format: int64, minimum: 0}}
        - dry_run
      requestBody: {description: 'A block of a backup, of at most 34 MiB.', required: true, content: *bytes}
      responses:
        <<: *writeErrors
        200: {description: What became of the keys., json: Restored}

  /v1/top:
    get:
      operationId: getTop
      tags: [cluster]
      summary: Read the busiest keys and clients, and the slow requests
      description: >
        Asks all members that are not dead. They get `timeout` to answer, by default `2s`. The answer names only the keys that the
        user may read.
      parameters:
        - {name: limit, in: query, description: The maximum number of rows per table., schema: {type: integer, minimum: 1, maximum: 100, default: 10}}
        - timeout
      responses:
        <<: *errors
        200: {description: The last minute of the whole cluster., json: Top}

  /v1/overview:
    get:
      operationId: getOverview
      tags: [console]
      summary: Read the reports of all members
      description: Asks all members that are not dead. They get `timeout` to answer, by default `2s`.
      parameters:
        - {name: last, in: query, description: 'How much history the reports have, at most and by default `1h`.', schema: {$ref: '#/components/schemas/Duration'}}
        - own
        - timeout
      responses:
        <<: *errors
        200: {description: A report or an error for each member., json: Overview}

  /v1/rights:
    get:
      operationId: getRightsForPrefix
      tags: [console]
      summary: Ask what the client may do with all keys with a prefix
      parameters:
        - {name: prefix, in: query, description: The beginning of the keys. Without it the rights are those for all keys., schema: {type: string}}
      responses:
        <<: *errors
        200: {description: The rights of the client's user., json: Rights}

  /v1/rights/{key}:
    get:
      operationId: getRights
      tags: [console]
      summary: Ask what the client may do with a key
      responses:
        <<: *errors
        200: {description: The rights of the client's user., json: Rights}

  /v1/content/{key}:
    get:
      operationId: getContent
      tags: [console]
      summary: Read a key of any type
      description: Returns the type, the content and the expiry from one read. A missing key has the type `none`.
      parameters:
        - row
        - {name: db, in: query, description: The database of a guarded key. Without it the key is an ordinary one., schema: *database}
        - timeout
      responses:
        <<: *clusterErrors
        200: {description: The content., json: KeyContent}
        409: Conflict
    post:
      operationId: changeGuardedEntry
      tags: [console]
      summary: Change an entry, the value or the expiry of a key
      description: >
        Puts or removes one entry of a set, map or sorted set, replaces a single value, or sets the expiry. It needs the rights `read`
        and `write`, and one condition: `if` with what the client has read of that part, or `If-Match` for a guarded key. Without
        `ttl` the key keeps its expiry. It is deleted with its last entry. For an ordinary key, a condition can have several winners
        during failures and in several datacentres, so do not use it for locks.
      parameters:
        - row
        - {name: db, in: query, description: The database of a guarded key. Without it the key is an ordinary one., schema: *database}
        - timeout
        - If-Match
      requestBody: {required: true, json: EntryChange}
      responses:
        <<: *writeErrors
        204: {description: The key was changed. A guarded key has this version., headers: [*result, ETag]}
        404: NotFound
        412: ConditionFailed

components:
  securitySchemes:
    basic: {type: http, scheme: basic, description: 'The name and the secret of a user, if the nodes have users.'}
    bearer: {type: http, scheme: bearer, bearerFormat: 'NAME:SECRET', description: 'The same as one token, with a colon between them.'}
    certificate: {type: mutualTLS, description: 'Without `Authorization`, the common name of a client certificate names the user.'}

  parameters: # The default of name is the key of the entry.
    key:
      in: path
      required: true
      description: >
        The key, of 1 to 2,048 bytes. Percent-encode each byte except letters, digits and `-._~`. A slash may stay as it is. Nodes
        do not clean `..` and `//`, but many clients do.
      schema: {type: string, minLength: 1, maxLength: 2048, examples: [cart]}
    collection:
      in: path
      required: true
      description: The name of the collection, of 1 to 512 bytes. Encode it like a key.
      schema: {type: string, minLength: 1, maxLength: 512, examples: [inbox]}
    row:
      in: query
      description: The sort key of a row, of 1 to 512 bytes. The path then has the name of its collection.
      schema: &sortKey {type: string, minLength: 1, maxLength: 512}
    neededRow: {name: row, in: query, required: true, description: 'The sort key, of 1 to 512 bytes.', schema: *sortKey}
    wait:
      in: query
      description: >
        Delays the answer by up to this time, at most `60s`, while the key has the `ETag` in `If-None-Match`. Without that header
        the answer comes at once, and has an `ETag` even if the key does not exist.
      schema: {$ref: '#/components/schemas/Duration'}
    waitTag: {name: If-None-Match, in: header, description: With `wait`; the `ETag` of an earlier read with `wait`., schema: {type: string}}
    r:
      in: query
      description: How many replicas must answer a read, or the read before a write, from 1 to N. The default is the cluster's.
      schema: *replicas
    w:
      in: query
      description: How many replicas must store the write, from 1 to N. The default is the cluster's.
      schema: *replicas
    quorum: {in: query, schema: {$ref: '#/components/schemas/Quorum'}, description: Which nodes count. The default is the node's.}
    repair: {in: query, schema: {$ref: '#/components/schemas/Repair'}, description: When the read repairs owners. The default is the node's.}
    timeout: {in: query, schema: {$ref: '#/components/schemas/Duration'}, description: 'The time limit, from `1ms` to `60s`.'}
    changeTimeout:
      name: timeout
      in: query
      description: >
        How long the nodes have to agree, from `1ms` to `60s`, by default `10s`. Then the answer is `quorum`. The change may still
        take effect, so repeat the request.
      schema: {$ref: '#/components/schemas/Duration'}
    overwrite:
      in: query
      description: Replaces everything that the replicas store, so that the last write wins. It cannot be combined with `Dynamo-Context`. Alone it means `true`.
      allowEmptyValue: true
      schema: {type: boolean}
    context:
      in: query
      description: >
        With `false`, the answer has no `Dynamo-Context` header, which grows with the age of a set or map. Guarded keys have no
        context, and do not take this parameter.
      allowEmptyValue: true
      schema: {type: boolean}
    latest:
      in: query
      description: Returns only the newest of several siblings, with a context that covers all. A list also needs `values`.
      allowEmptyValue: true
      schema: {type: boolean}
    ttl:
      in: query
      description: >
        The time to live, such as `90s`, `12h` or `7d`, of at most 100 years. It cannot be combined with `expires`. A change to a counter, set or
        map sets it for the whole key in the same step, and keeps the expiry without these two.
      schema: {$ref: '#/components/schemas/Duration'}
    window:
      in: query
      description: >
        For rate limits: the time to live of a counter that has none yet. It cannot be combined with `ttl` and `expires`. The increment goes to
        the key's first live owner, so concurrent ones get different numbers within one healthy datacentre.
      schema: {$ref: '#/components/schemas/Duration'}
    expires:
      in: query
      description: The time of expiry, in RFC 3339 such as `2030-01-31T10:00:00Z`, or in Unix seconds.
      schema: {type: string, pattern: '^ *[-+]?[0-9][-+:.,0-9TtZz ]*$'}
    prefix: {in: query, description: Lists only the keys that begin with these bytes., schema: {type: string, examples: [user/]}}
    limit:
      in: query
      description: The maximum number of keys per page. A page never has more than 32,768 keys and 2 MiB.
      schema: {type: integer, minimum: 1, examples: [100]}
    cursor: {in: query, description: 'The cursor of the previous page. It stays valid indefinitely, on any node.', schema: {type: string}}
    values: {in: query, description: Adds the content of each key., allowEmptyValue: true, schema: {type: boolean}}
    db: {in: query, description: 'The database of guarded keys, by default 1. 16 is the same as 0.', schema: *database}
    own: {in: query, description: Asks no other node., schema: {type: boolean}}
    node: {in: query, required: true, description: The ID of the node., schema: *nodeId}
    force:
      in: query
      description: Proceeds even if acknowledged writes may be lost, or if half of the nodes or more are lost, or if Redis database 0 has keys.
      allowEmptyValue: true
      schema: {type: boolean}
    dry_run: {in: query, description: 'Changes nothing, and answers as if it had.', allowEmptyValue: true, schema: {type: boolean}}
    Dynamo-Context:
      in: header
      description: The context of an earlier read or write of this key. The write replaces what that covers. An empty one means none.
      schema: {$ref: '#/components/schemas/Context'}
    Dynamo-Seen:
      in: header
      description: >
        The context of an earlier read or write of this key. The read returns at least that state, whichever node answers, or
        fails with `stale`.
      schema: {$ref: '#/components/schemas/Context'}
    Dynamo-Confirm-Deletes:
      in: header
      description: >
        For a client that deletes what is listed: the `w` of its deletes, or `default`. The list leaves out a deleted key or row
        only when that many nodes store the delete, and the node logs the prefix. An empty header has no effect.
      schema: {type: string, pattern: '^(default|\+?0*[1-9][0-9]*)?$'}
    Idempotency-Key:
      in: header
      description: A new name for each write. Retry a put or delete with the same name. A retried increment can still count twice.
      schema: {type: string, minLength: 1, maxLength: 255}
    Dynamo-Attempt:
      in: header
      description: >
        The number of this attempt at a write, from 1. It cancels the attempts with lower numbers, and needs `Dynamo-Begin-By` and a
        random `Idempotency-Key`. 0 only asks for a `Dynamo-Receipt`.
      schema: {type: integer, minimum: 0, maximum: 255}
    Dynamo-Begin-By:
      in: header
      description: The time on the node's clock after which the write must not begin, in milliseconds since 1970.
      schema: {type: integer, format: int64, minimum: 1}
    Dynamo-Receipts:
      in: header
      description: >
        Up to 32 receipts of your earlier writes of the key, and idempotency keys of numbered writes that have failed, separated by
        commas. An overwrite removes all these writes.
      schema: {type: string}
    If-Match:
      in: header
      description: >
        The request succeeds only if the key has one of up to 100 versions, such as `"42"` or `"42", "43"`; with `*`, if it
        exists. It cannot be combined with `If-None-Match`.
      schema: {type: string, minLength: 1}
    If-None-Match:
      in: header
      description: With `*`, a write succeeds only if the key does not exist. A read gets 304 while the key has one of these versions.
      schema: {type: string, minLength: 1}
    Dynamo-Request-Id:
      in: header
      description: Names the request in logs. The node generates an ID unless this has 1 to 64 letters, digits and `._-`.
      schema: {type: string}
    traceparent: {in: header, description: 'The trace that the request belongs to, as in W3C Trace Context.', schema: {type: string}}

  headers:
    Dynamo-Context: {description: 'Covers what the request has read or written, even for a deleted key.', schema: {$ref: '#/components/schemas/Context'}}
    Dynamo-Acknowledged: {description: How many replicas have answered., schema: {type: integer}}
    Dynamo-Receipt: {description: 'After a write with `Dynamo-Attempt`: the receipt that takes the place of those in the request.', schema: {type: string}}
    Dynamo-Clock: {description: 'After a request with `Dynamo-Attempt`, `Dynamo-Begin-By` or an allowed `Origin`: the time of the node, in milliseconds since 1970.', schema: {type: integer, format: int64}}
    Dynamo-Required: {description: How many replicas had to answer. It is above `Dynamo-Acknowledged` with a reduced quorum., schema: {type: integer}}
    Dynamo-Quorum:
      description: How many replicas have answered, how many of them are fallbacks (`hinted` in a write), and how many had to.
      schema: {type: string, examples: [replicas=2; fallbacks=0; required=2]}
    Dynamo-Timestamp: {description: When the value was written. It decides nothing., schema: &time {type: string, format: date-time}}
    Dynamo-Expires: {description: When it expires; absent if it never does., schema: *time}
    Dynamo-Request-Id: {description: The request ID in the node's logs., schema: {type: string}}
    Dynamo-Backup-Partial: {description: Present if too few filled owners were read. Only a request with this header gets such an answer., schema: {type: boolean}}
    ETag: {description: 'The version of a guarded key, in quotes. With `wait`, another key has an opaque tag.', schema: {type: string, pattern: '^".+"$', examples: ['"8796093022209"']}}
    Retry-After: {description: Seconds to wait before the next attempt., schema: {type: integer}}
    WWW-Authenticate: {description: The schemes that the node accepts., schema: {type: string}}

  responses:
    BadRequest: {codes: 400, headers: [Dynamo-Quorum]}
    Unauthenticated: {codes: 401, headers: [WWW-Authenticate]}
    Forbidden: {codes: 403}
    NotFound: {codes: 404, headers: [*result, ETag]}
    Conflict: {codes: 409, headers: [Dynamo-Quorum]}
    ConditionFailed: {codes: 412, headers: [ETag, Dynamo-Expires]}
    TooLarge: {codes: 413}
    Unexpected:
      description: |
        The node has a bug.

        - `unknown`: The request has ended without a result.
        - `refused`: It has ended with a result that only changes of the cluster have.
      json: ErrorResponse
    Unsupported: {codes: 501, headers: [Dynamo-Quorum]}
    Unavailable: {codes: 503, headers: [Retry-After, Dynamo-Quorum]}
    Timeout: {codes: 504, headers: [Dynamo-Quorum]}
    StorageFull: {codes: 507, headers: [Dynamo-Quorum]}

  schemas:
    Context:
      description: An opaque token that says which writes of one key a client has seen.
      type: string
      pattern: '^[-_0-9A-Za-z]*$'
    Duration:
      description: Numbers with the units `ms`, `s`, `m` or `h`, such as `500ms` or `1h30m`. A TTL can also be in days, such as `7d`.
      type: string
      pattern: '^ *\+?([0-9.]+([nuµμmNUM]?[sS]|[mhdMHD]))+ *$'
      examples: [30s]
    Quorum:
      description: |
        - `sloppy`: fallbacks count in place of unreachable owners, so a read may miss a recent write. Lists and ranges are sloppy only on request, and can then miss keys.
        - `strict`: only owners count. If R + W > N, a read sees each strict write that was acknowledged before it.
        - `local`: the node's datacentre needs a quorum.
        - `each`: each datacentre needs a strict quorum.
      type: string
      enum: [sloppy, strict, local, each]
    Repair:
      description: |
        - `background`: the read answers first.
        - `blocking`: it answers when R owners store its result, so that a later such read never returns an older state. It
          cannot be `sloppy`.
      type: string
      enum: [background, blocking]

    ErrorResponse:
      go: httpapi.failureJSON
      examples: [{error: {code: not_found, message: the key is not found, request_id: f18cc3a8b116749e}}]
    Error:
      go: httpapi.failure
      description: Why a request has failed.
      properties:
        code:
          description: What programs compare. Later releases may add codes.
          anyOf: [{$ref: '#/components/schemas/ErrorCode'}, {type: string}]
        message: {description: 'A human-readable cause and remedy.'}
        acknowledged: {description: With `quorum` and `timeout`; how many replicas have answered.}
        required: {description: With `quorum` and `timeout`; how many replicas had to answer.}
        outcome:
          description: >
            Only for writes. After `not_written` no node has stored the write, and none will. After `unknown` it may still take effect.
          enum: [not_written, unknown]
        version: {description: 'With `condition_failed`; the current version of the guarded key, or `"0"` if it does not exist.'}
        request_id: {description: The request ID in the node's logs.}
    ErrorCode: # The codes of package contract are added.
      description: The cause of an error. Each response describes its codes.
      type: string
      enum: [no_such_path, method_not_allowed, unknown]

    Siblings:
      description: The values of concurrent writes.
      type: object
      required: [context, siblings]
      properties:
        context: {$ref: '#/components/schemas/Context'}
        siblings: {type: array, minItems: 2, items: {$ref: '#/components/schemas/Sibling'}}
    Sibling:
      description: One of several values of a key.
      type: object
      required: [data, timestamp]
      properties:
        data: {description: 'The value, in base64.', type: string, format: byte, contentEncoding: base64}
        timestamp: {description: When it was written., <<: *time}
        expires: {description: When it expires; absent if it never does., <<: *time}
      examples: [{data: bWlsaw==, timestamp: '2026-11-27T01:47:30.269505014Z'}]
    CollectionPage:
      go: httpapi.collectionsJSON
      examples: [{collections: [{name: inbox/ada}]}]
    Collection: {go: httpapi.collectionJSON}
    RowCount:
      go: httpapi.sweptJSON
      examples: [{count: 152, done: true}]
    KeyPage:
      go: httpapi.keysJSON
      description: A page of a list of keys.
      examples: [{keys: [{key: user/2}], cursor: AcRAAAAAAAAAMaQbxg}]
    Entry: {go: httpapi.entryJSON, properties: {expires: *time}}
    Value: {go: httpapi.valueJSON, properties: {timestamp: *time, expires: *time}}
    RowPage:
      go: httpapi.rowsJSON
      examples: [{rows: [{row: '2026-12-26', values: [{data: aGk=, timestamp: '2026-12-26T10:00:00Z'}], context: ATLG13}]}]
    Row: {go: httpapi.rowJSON, properties: {expires: *time}}
    RowValue: {go: httpapi.rowValueJSON, properties: {timestamp: *time, expires: *time}}
    WatchLine: {go: httpapi.watchJSON}
    Expiry:
      go: httpapi.ttlJSON
      properties: {expires: *time}
      examples: [{expires: '2030-01-31T10:00:00Z', ttl_ms: 1800000}]

    Batch:
      go: httpapi.batchJSON
      required: []
      additionalProperties: false
      properties: {requests: {type: array, maxItems: 1000, items: {$ref: '#/components/schemas/BatchRequest'}}}
      examples: [{requests: [{op: put, key: a, value: text, overwrite: true, ttl: 1h}, {op: get, key: a}, {op: delete, key: b, overwrite: true}]}]
    BatchRequest:
      go: httpapi.batchRequestJSON
      additionalProperties: false
      properties:
        op: {enum: [get, put, delete]}
        db: {description: 'Only for a get, which then reads the guarded key in this database. The quorum parameters do not apply to it.', maximum: 15}
        value: {description: A put needs this or `value_base64`.}
        context: {description: 'For a write, as the `Dynamo-Context` header.'}
        seen: {description: 'For a get, as the `Dynamo-Seen` header.'}
        receipts: {description: 'For a write, as the `Dynamo-Receipts` header.'}
    BatchResults:
      go: httpapi.batchResultsJSON
      examples: [{results: [{values: [{value: text, timestamp: '2026-11-27T01:47:30.269505014Z'}], context: ATLG13}]}]

    Counter: {go: httpapi.counterJSON, description: The value of a counter., examples: [{value: 42}]}
    CounterChange:
      go: httpapi.counterChangeJSON
      description: A change to a counter.
      required: [add]
      additionalProperties: false
      properties: {add: {description: The number to add; a negative one subtracts.}}
      examples: [{add: 41}]
    SetMembers: {go: httpapi.setMembersJSON, examples: [{members: [bread, tea]}]}
    SetChange:
      go: httpapi.setChangeJSON
      description: The members to add to a set, and those to remove.
      required: []
      additionalProperties: false
      minProperties: 1
      examples: [{add: [bread], remove: [milk]}]
    MapFields: {go: httpapi.mapFieldsJSON, examples: [{fields: {name: Ada, visits: '1'}}]}
    MapChange:
      go: httpapi.mapChangeJSON
      description: The changes to the fields of a map.
      required: []
      additionalProperties: false
      minProperties: 1
      properties:
        put: {description: The new values of fields.}
        add: {description: The numbers to add to fields.}
        remove: {description: The names of fields to remove.}
        put_base64: {description: 'Like `put`, with names and values in base64.'}
        add_base64: {description: 'Like `add`, with names in base64.'}
      examples: [{put: {name: Ada}, add: {visits: 1}, remove: [old]}]
    ChangeResult:
      description: What a change of a set or map has done. It is empty if the change has added to a number, and done more than that.
      type: object
      properties:
        changed: {description: 'The members or fields that it has created or removed, if it has added to no number.', type: integer, format: int64}
        value: {description: 'The new number, if it has only added to one.', type: integer, format: int64}
      examples: [{changed: 2}]

    Health: {go: httpapi.healthJSON, examples: [{status: serving, node: n1}]}
    Liveness: {go: httpapi.liveJSON, examples: [{status: working, node: n1}]}
    Status: {go: nodestatus.Status}
    LayoutProgress: {go: nodestatus.Progress}
    LayoutNode: {go: nodestatus.Node}
    GuardedStatus: {go: nodestatus.Guarded}
    ClusterChange: {go: nodestatus.Change}
    StopPermit: {go: nodestatus.Stop}
    Explanation:
      oneOf:
        - $ref: '#/components/schemas/ExplainedKey'
        - $ref: '#/components/schemas/ExplainedReplica'
        - $ref: '#/components/schemas/ExplainedGuardedKey'
    ExplainedKey: {go: httpapi.explainJSON}
    ExplainedReplica: {go: explain.Replica}
    ExplainedGuardedKey: {go: httpapi.explainGuardedJSON}
    ExplainedLayout: {go: explain.Layout}
    ExplainedNode: {go: explain.Node}
    ExplainedSet: {go: explain.Set}
    ExplainedSibling: {go: explain.Sibling}
    Restored: {go: backup.Restored}
    Overview: {go: overview.Overview}
    OverviewNode: {go: overview.Node}
    Top: {go: top.Report}
    TopNode: {go: top.Node}
    TopClient: {go: top.Client}
    Rights: {go: httpapi.rightsJSON}
    KeyContent: {go: httpapi.keyContentJSON}
    KeyEntry: {go: httpapi.keyEntryJSON}
    StreamGroup: {go: httpapi.streamGroupJSON}
    PendingEntry: {go: httpapi.pendingEntryJSON}
    SeenContent: {go: httpapi.seenContentJSON, additionalProperties: false}
    EntryChange: {go: httpapi.contentChangeJSON, additionalProperties: false, examples: [{name_base64: bmFtZQ==, value_base64: QWRh}]}
    Sizes: {go: sizes.Report}
    SizeUsage: {go: sizes.Usage}
    PrefixSize: {go: sizes.Prefix}
    KeySize: {go: sizes.Key}
