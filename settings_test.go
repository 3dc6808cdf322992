package dynamo_test

import (
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
)

// fields returns the names of the fields of a struct that can be set as text. Those of a nested
// struct are Struct.Field.
func fields(of reflect.Type, prefix string) (names []string) {
	for f := range of.Fields() {
		switch {
		case f.Name == "Logger", f.Name == "TLS":
		case f.Type.Kind() == reflect.Struct:
			names = append(names, fields(f.Type, f.Name+".")...)
		default:
			names = append(names, prefix+f.Name)
		}
	}
	return names
}

// The table of package settings has a row for each field of dynamo.Config, in the same order.
func TestSettingsCoverAllFields(t *testing.T) {
	var rows []string
	for _, s := range settings.All() {
		rows = append(rows, s.Field)
		if s.Flag == "" || s.Text == "" {
			t.Errorf("%s has the flag %q and the text %q; it needs both", s.Field, s.Flag, s.Text)
		}
	}
	if diff := cmp.Diff(fields(reflect.TypeFor[dynamo.Config](), ""), rows); diff != "" {
		t.Errorf("fields of dynamo.Config, and rows (-fields +rows):\n%s", diff)
	}
}

func TestInvalidSettings(t *testing.T) {
	config := dynamo.DefaultConfig()
	if faults := settings.Check(config); len(faults) > 0 {
		t.Errorf("the defaults are invalid: %v", faults)
	}
	config.N, config.Quorum, config.MaxHintBytes, config.ScrubInterval, config.Partitions = 17, "loose", 0, 1, 1000
	var got []string
	for _, fault := range settings.Check(config) {
		got = append(got, fault.Error())
	}
	want := []string{
		"N is 17; it must be between 1 and 16",
		`Quorum is "loose"; it must be sloppy, strict or each`,
		"MaxHintBytes is 0; it must be at least 1048576",
		"Partitions is 1000; it must be a power of two up to 65536",
		"ScrubInterval is 1ns; it must be between 1m and 8760h, or 0 (off)",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("faults (-want +got):\n%s", diff)
	}
}
