# The plugins are pinned in tools/gen/go.mod. Paths begin at the root of the repository.
version: v2
plugins:
  - local: [go, tool, -modfile=tools/gen/go.mod, protoc-gen-go]
    out: api
    opt: paths=source_relative
  - local: [go, tool, -modfile=tools/gen/go.mod, protoc-gen-go-grpc]
    out: api
    opt: paths=source_relative
  - local: [go, tool, -modfile=tools/gen/go.mod, protoc-gen-go-vtproto]
    out: api
    opt:
      - paths=source_relative
      - features=marshal+unmarshal+size
