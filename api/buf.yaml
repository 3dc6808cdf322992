# The protocols in this folder. `make generate` writes their code, which is committed.
version: v2
lint:
  use:
    - STANDARD
  except:
    # The peers' one stream carries the same message both ways, and the service
    # is called what it is.
    - RPC_REQUEST_RESPONSE_UNIQUE
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
    - SERVICE_SUFFIX
    # Both protocols share one protobuf package, but the Go code of the peer protocol is internal.
    - PACKAGE_SAME_GO_PACKAGE
breaking:
  use:
    # Nodes of two versions speak to each other during an upgrade, in JSON too.
    - WIRE_JSON
