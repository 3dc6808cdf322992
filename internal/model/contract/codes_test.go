package contract_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

func TestEachCodeIsDescribed(t *testing.T) {
	for c := contract.CodeNotFound; c <= contract.CodeForbidden; c++ {
		info := c.Info()
		if info.Err == nil || info.HTTPStatus < 400 || info.GRPCStatus == 0 || (info.Message == "") != (c >= contract.Codes) {
			t.Errorf("code %d: %+v", c, info)
		}
		if got := contract.CodeNamed(info.Name); got != c {
			t.Errorf("the name %q has the codes %d and %d", info.Name, c, got)
		}
		if got := contract.CodeOf(fmt.Errorf("wrapped: %w", info.Err)); !errors.Is(got.Info().Err, info.Err) {
			t.Errorf("the error of %v is the one of %v", c, got)
		}
	}
	for _, c := range []contract.Code{0, contract.CodeForbidden + 1, 255} {
		if got := c.String(); got != "unknown" {
			t.Errorf("code %d is %s", c, got)
		}
	}
	if contract.CodeNamed("nonsense") != 0 || contract.CodeOf(contract.ErrInvalidConfig) != 0 {
		t.Error("there is a code for a name or an error that has none")
	}
}
