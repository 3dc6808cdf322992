package openapi

import _ "embed"

// Path is the path at which a node serves the description.
const Path = "/v1/openapi.json"

//go:embed openapi.json
var description string

// JSON returns the description.
func JSON() string { return description }
