# The plugins are pinned in tools/gen/go.mod. Paths begin at the root of the repository.
# The option go_package of each .proto file says where its code goes.
version: v2
plugins:
  - local: [go, tool, -modfile=tools/gen/go.mod, protoc-gen-go]
    out: .
    opt: module=github.com/dynamo-kv/dynamo
  - local: [go, tool, -modfile=tools/gen/go.mod, protoc-gen-go-grpc]
    out: .
    opt: module=github.com/dynamo-kv/dynamo
  - local: [go, tool, -modfile=tools/gen/go.mod, protoc-gen-go-vtproto]
    out: .
    opt:
      - module=github.com/dynamo-kv/dynamo
      - features=marshal+unmarshal+size
