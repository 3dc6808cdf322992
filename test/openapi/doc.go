// Package openapi tests the OpenAPI description that nodes serve, with tools in Python: schemathesis sends generated
// requests to a cluster, and a generated client runs examples/openapi. `make openapi-check` installs the tools and
// runs these tests, which have the build tag openapi.
package openapi
