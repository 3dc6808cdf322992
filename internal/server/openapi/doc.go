// Package openapi has the description of the HTTP API in OpenAPI 3.1, which each node serves.
//
// Edit source.yaml, and run make docs. That writes openapi.json, with the schemas and error codes that follow from
// the Go code. Package testkit/conform compares the requests and answers of tests with the result, and make
// openapi-check tests it with schemathesis and with a generated client.
package openapi
