// Tests of the files in /deploy for load balancers. They have a module of their own, because they need more than Go.
module github.com/dynamo-kv/dynamo/test/deploy/balancers

go 1.27.0

require github.com/dynamo-kv/dynamo v0.0.0

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/grpc v1.86.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace github.com/dynamo-kv/dynamo => ../../..
