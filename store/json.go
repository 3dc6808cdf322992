package store

import (
	"encoding/json"
	"errors"
	"log/slog"
)

// errHandle is the error of the types that only lead to data. JSON would otherwise have {} in place of that data.
var errHandle = errors.New("it is a handle, and has no data; encode its key, or what you have read with it")

// MarshalJSON returns an error, because a Collection is only a handle.
func (Collection) MarshalJSON() ([]byte, error) { return nil, errHandle }

// MarshalJSON returns an error, because a Counter is only a handle.
func (Counter) MarshalJSON() ([]byte, error) { return nil, errHandle }

// MarshalJSON returns an error, because an Expiry is only a handle.
func (Expiry) MarshalJSON() ([]byte, error) { return nil, errHandle }

// MarshalJSON returns an error, because a Guarded is only a handle.
func (Guarded) MarshalJSON() ([]byte, error) { return nil, errHandle }

// MarshalJSON returns an error, because a Lock is only a handle.
func (*Lock) MarshalJSON() ([]byte, error) { return nil, errHandle }

// MarshalJSON returns an error, because a Map is only a handle.
func (Map) MarshalJSON() ([]byte, error) { return nil, errHandle }

// MarshalJSON returns an error, because a Session is only a handle.
func (Session) MarshalJSON() ([]byte, error) { return nil, errHandle }

// MarshalJSON returns an error, because a Set is only a handle.
func (Set) MarshalJSON() ([]byte, error) { return nil, errHandle }

// MarshalJSON encodes all fields, with the messages of Kind and Cause. An error cannot be decoded again.
func (e *Error) MarshalJSON() ([]byte, error) {
	type fields Error // without this method
	message := func(err error) *string {
		if err == nil {
			return nil
		}
		return new(err.Error())
	}
	return json.Marshal(struct {
		fields
		Kind, Cause *string
	}{fields(*e), message(e.Kind), message(e.Cause)})
}

// LogValue returns the message, so that a JSON log has the same text as for other errors.
func (e *Error) LogValue() slog.Value { return slog.StringValue(e.Error()) }
