// Package grpcapi implements the service dynamo.v1.KV for clients, which docs/grpc-api.md
// describes. Clients use it over gRPC, and the Go client over frames. Both use the node's
// only address. The gRPC server is the one that package grpcstream has for peers.
//
// Requests have the same rules.Limits and use the same runtime as requests over HTTP. A
// session serves one Stream or one connection of frames. It runs many requests at a time,
// without a goroutine for each of them. The goroutine of the session receives and starts
// requests. The runtime adds each result to a queue of the session. When it has no further
// results, it makes the session send the queue in one message. See frame.Sender.
//
// # Decisions
//
//   - Streams use the generated decoder, after a count of their lists, and with reused structs. A
//     get or put then needs 2 or 3 allocations (BenchmarkReceive), and with new structs 4 or 5
//     more. A decoder by hand takes 240 lines, to save at most 0.3 µs of 32 µs for a get.
//   - Each request has its own traceparent and request_id, because gRPC metadata belongs to the
//     whole stream. They are text: the 24 bytes that nodes send each other have no flag for "not
//     sampled". The client does not give all requests an ID, which would cost 18 bytes and an
//     allocation each.
//   - The service reads the messages of gRPC itself, to limit their memory while they arrive. A limit on
//     the bytes of connections could only close them, with all their calls.
package grpcapi
