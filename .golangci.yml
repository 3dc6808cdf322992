version: "2"

run:
  allow-parallel-runners: true # two checkouts on one machine
  build-tags: [changes, churn, clients, curl, export, long, openapi, pods, tier3, upgrade, watchers] # the suites

linters:
  default: none
  enable:
    - bodyclose
    - contextcheck
    - errcheck
    - errorlint
    - exhaustive
    - fatcontext
    - forbidigo
    - funlen
    - gochecknoglobals
    - gochecknoinits
    - govet
    - modernize
    - nilerr
    - noctx
    - nolintlint
    - revive
    - sloglint
    - staticcheck
    - unparam
    - unused
    - usetesting
  settings:
    exhaustive:
      default-signifies-exhaustive: true
    forbidigo:
      analyze-types: true
      forbid:
        # Where time is no argument, TestWaits in internal/testkit/archtest decides who may sleep.
        - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$
          msg: time is an argument here
    funlen:
      lines: 70
      statements: -1
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: exported
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
    sloglint: # one name for one thing in every log
      forbidden-keys: [err]
      key-naming-case: snake
    staticcheck:
      checks: [all, -ST1000]
  exclusions:
    generated: strict
    rules:
      # S2 is the format of stored records and of messages, which earlier releases must be able to read.
      - linters: [staticcheck]
        text: S2 is superseded
      - path: _test\.go
        linters: [funlen, gochecknoglobals]
      - path-except: ^internal/(model|calc|machine)/|^internal/testkit/(audit|coretest|lab|membertest|sim)/
        linters: [forbidigo]
        text: time is an argument here
      - path: ^internal/.*_test\.go
        linters: [forbidigo]
        text: time is an argument here

formatters:
  enable:
    - gci
    - gofumpt
  settings:
    gci:
      sections: [standard, default, prefix(github.com/dynamo-kv/dynamo)]
    gofumpt:
      extra-rules: false
  exclusions:
    generated: strict
