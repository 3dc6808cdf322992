package rules

import (
	"context"
	"errors"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
)

// CheckAccess returns a *Refused if a client may not make a request. See users.Session.
func CheckAccess(ctx context.Context, s *users.Session, n users.Need, keys string) error {
	err := s.Check(ctx, n, keys)
	if refused, ok := errors.AsType[*users.Refused](err); ok {
		return &Refused{Code: refused.Code, Message: refused.Message}
	}
	return err
}
