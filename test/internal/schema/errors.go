package schema

import (
	"fmt"

	"google.golang.org/grpc/codes"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// Errors lists the codes with which requests end, and how each API reports them.
func Errors() (lines []string) {
	for c := contract.CodeOK; c.String() != "unknown"; c++ {
		info := c.Info()
		line := fmt.Sprintf("%s: status %d over HTTP, %v over gRPC", info.Name, info.HTTPStatus, codes.Code(info.GRPCStatus))
		if info.RetryAfter {
			line += ", with Retry-After"
		}
		lines = append(lines, line)
	}
	return lines
}
